package httpapi_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/raftfsm"
	"holt/raftfsm/acl"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
	"holt/sessions"
	"holt/tests/tier"
)

// documentCluster is three real Raft members in virtual time, each with an API. It keeps every state that a member has published.
type documentCluster struct {
	*raftfsmtest.Cluster
	t    *testing.T
	apis [3]*httpapi.API

	mu     sync.Mutex // guards states
	states map[znode.Zxid]*znode.State
}

// recordingHub records each state before a stream can learn of it.
type recordingHub struct {
	*watch.Hub
	c *documentCluster
}

func (h recordingHub) Publish(s *znode.State) {
	h.c.mu.Lock()
	h.c.states[s.Zxid] = s
	h.c.mu.Unlock()
	h.Hub.Publish(s)
}

func (c *documentCluster) attach(i int) raftfsmtest.Attachment {
	hub, leases, status := watch.NewHub(watch.Config{}), sessions.New(sessions.Config{}), apitest.NewNode()
	opened := func(n *raftfsm.Node) {
		leases.Start(n)
		cfg := status.Config()
		cfg.ServiceConfig = apitest.ServiceConfig{Proposer: n, Reader: n, Monitor: n, Sessions: leases, Hub: hub}
		var err error
		if c.apis[i], err = cfg.NewAPI(); err != nil {
			c.t.Error(err)
		}
	}
	closed := func() {
		hub.Close()
		status.Close()
		_ = leases.Close()
	}
	return raftfsmtest.Attachment{Watchers: recordingHub{hub, c}, Sessions: leases, Opened: opened, Closed: closed}
}

// fixedReader is a member whose state never changes.
type fixedReader struct {
	*apitest.Node
	state *znode.State
}

func (r fixedReader) State() (*znode.State, error) { return r.state, nil }

// getAt returns the document that a user's GET returns in a state, or "error" if the GET fails. It uses a new API, which shares
// nothing with any other read.
func (c *documentCluster) getAt(state *znode.State, user string) string {
	n := apitest.NewNode()
	defer n.Close()
	cfg := n.Config()
	cfg.Reader = fixedReader{n, state}
	api, err := cfg.NewAPI()
	if err != nil {
		c.t.Fatal(err)
	}
	w := httptest.NewRecorder()
	api.Handler().ServeHTTP(w, requestOf(c.t.Context(), user, "/v1/documents/a"))
	switch w.Code {
	case http.StatusOK:
		return strings.TrimSuffix(w.Body.String(), "\n")
	case http.StatusNotFound:
		return "null"
	default:
		return "error"
	}
}

func requestOf(ctx context.Context, user, target string) *http.Request {
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+target, nil)
	if user != "" {
		r.SetBasicAuth(user, user)
	}
	return r
}

// blockingResponse is a response whose body blocks until it is read.
type blockingResponse struct {
	*httptest.ResponseRecorder
	body *io.PipeWriter
}

func (p blockingResponse) Write(b []byte) (int, error) { return p.body.Write(b) }

// documentFollower is a client that resumes its stream on a random member whenever it ends.
type documentFollower struct {
	user  string
	delay time.Duration // after each event
	stay  time.Duration // the longest time on one connection

	mu     sync.Mutex // guards the fields below
	member int        // -1 while it is not connected
	events []sseEvent
}

func (f *documentFollower) follow(ctx context.Context, c *documentCluster, rng *rand.Rand) {
	for lastID := ""; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		connected, leave := context.WithTimeout(ctx, f.stay)
		r := requestOf(connected, f.user, documentOfA)
		r.Header.Set("Last-Event-ID", lastID)
		member := rng.IntN(len(c.apis))
		out, in := io.Pipe()
		go func() {
			defer in.Close()
			serveUntilAborted(c.apis[member].Handler(), blockingResponse{httptest.NewRecorder(), in}, r)
		}()
		reader := &eventReader{r: bufio.NewReader(out)}
		for e, err := reader.next(); err == nil; e, err = reader.next() {
			lastID = e.id
			f.mu.Lock()
			f.member = member
			f.events = append(f.events, e)
			f.mu.Unlock()
			time.Sleep(f.delay)
		}
		leave()
		f.mu.Lock()
		f.member = -1
		f.mu.Unlock()
	}
}

// shown returns the follower's member, and its last document or "error".
func (f *documentFollower) shown() (member int, text string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range f.events {
		switch e.name {
		case "message":
			text = e.data
		case "error":
			text = "error"
		}
	}
	return f.member, text
}

// randomChange returns a transaction that changes the document /a, its protection or its surroundings. It may be rejected.
func randomChange(rng *rand.Rand, session *znode.SessionKey) *znode.Txn {
	paths := []string{"/a", "/a/x", "/a/y", "/a/x/z", "/other"}
	p := znode.MustPath(paths[rng.IntN(len(paths))])
	readers := []acl.List{readableBy("ann"), readableBy("bob"), readableBy("ann", "bob")}[rng.IntN(3)]
	put := func(p znode.Path, data string) znode.Op {
		op := znode.PutOp(p, data)
		op.Parents = true
		return op
	}
	value := strconv.Itoa(rng.IntN(1000))
	var ops []znode.Op
	switch n := rng.IntN(40); {
	case n < 3:
		ops = append(ops, znode.SetACLOp(p, readers))
	case n < 8:
		ops = append(ops, znode.SetACLOp(p, acl.List{}))
	case n < 10:
		ops = append(ops, znode.SetPolicyOp(p, readers))
	case n < 18:
		ops = append(ops, znode.RemovePolicyOp(p))
	case n < 22:
		op := znode.DeleteOp(p)
		op.Recursive = true
		ops = append(ops, op)
	case n < 24:
		ops = append(ops, znode.CreateOp(p, value, znode.Ephemeral))
	case n < 25:
		ops = append(ops, put(p, "\xff"))
	case n < 26:
		ops = append(ops, put(p, strings.Repeat(value, 20_000)))
	case n < 31:
		ops = append(ops, put(znode.MustPath("/a/x"), value), put(znode.MustPath("/a/y"), value))
	default:
		ops = append(ops, put(p, value))
	}
	root, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
	return &znode.Txn{Who: root, Session: session, Ops: ops}
}

// disturb runs random changes, cuts and restores for some seconds.
func (c *documentCluster) disturb(rng *rand.Rand, session znode.SessionKey) {
	backup, _ := c.Node(c.WaitLeader()).State()
	withinASecond := func(f func(ctx context.Context, n *raftfsm.Node)) {
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
		defer cancel()
		f(ctx, c.Node(rng.IntN(c.Len())))
	}
	withinASecond(func(ctx context.Context, n *raftfsm.Node) {
		_, _ = n.Propose(ctx, &znode.Txn{Ops: []znode.Op{znode.OpenSessionOp(session, 20_000)}})
	})
	for range 60 {
		switch n := rng.IntN(60); {
		case n < 2:
			c.Heal()
			c.Isolate(rng.IntN(c.Len()))
		case n < 5:
			c.Heal()
		case n < 6:
			withinASecond(func(ctx context.Context, n *raftfsm.Node) { _, _ = n.Restore(ctx, backup, true) })
		default:
			withinASecond(func(ctx context.Context, n *raftfsm.Node) {
				var of *znode.SessionKey
				if state, err := n.State(); err == nil && state.Sessions.ByKey(session) != nil {
					of = &session
				}
				_, _ = n.Propose(ctx, randomChange(rng, of))
			})
		}
		time.Sleep(time.Duration(rng.IntN(3)*rng.IntN(100)) * time.Millisecond)
	}
}

// wantCurrent checks that each follower is on a healthy member and shows the result of its GET. It must be called after a
// period without changes.
func (c *documentCluster) wantCurrent(followers []*documentFollower) {
	state, _ := c.Node(c.WaitLeader()).Linearizable(c.t.Context())
	for i, f := range followers {
		c.Eventually("a follower is connected", func() bool { member, _ := f.shown(); return member >= 0 })
		member, got := f.shown()
		if want := c.getAt(state, f.user); got != want || c.Node(member).Health().Level != command.Healthy {
			c.t.Errorf("follower %d (%q) on member %d (%+v) shows %.100s, want %.100s from a healthy member",
				i, f.user, member, c.Node(member).Health(), got, want)
		}
	}
}

// wantTruth checks the IDs of all events and the data of all documents. It returns the number of events by name.
func (c *documentCluster) wantTruth(followers []*documentFollower) map[string]int {
	counts := make(map[string]int)
	for i, f := range followers {
		var last uint64
		for _, e := range f.events {
			counts[e.name]++
			id, err := strconv.ParseUint(e.id, 10, 64)
			if err != nil || id < last {
				c.t.Fatalf("follower %d got the event %.100s after the ID %d, want an ID that is not lower", i, e, last)
			}
			last = id
			if e.name != "message" {
				continue
			}
			state := c.states[znode.Zxid(id)]
			if state == nil {
				c.t.Fatalf("follower %d got the event %.100s, but no member has had that zxid", i, e)
			}
			if want := c.getAt(state, f.user); e.data != want {
				c.t.Fatalf("follower %d (%q) got the event %.100s, but its GET at that zxid returns %.100s", i, f.user, e, want)
			}
		}
	}
	return counts
}

// Each document is the one that its caller's GET returns at its ID, and IDs never decrease. After each round, all followers
// become current, even if a member is still cut off.
func TestStreamsOfWholeDocumentsTellTheTruthUnderFaults(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	for _, seed := range tier.Seeds(t, 3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { followDocumentsUnderFaults(t, seed) })
		})
	}
}

func followDocumentsUnderFaults(t *testing.T, seed uint64) {
	c := &documentCluster{t: t, states: make(map[znode.Zxid]*znode.State)}
	c.Cluster = raftfsmtest.New(t, raftfsmtest.Config{Attach: c.attach, SnapshotBytes: 64 << 10, Network: raftfsmtest.RandomNetwork(seed)})
	c.WaitReady()
	c.Eventually("the newest rules are in force", func() bool { return c.Converge().Rules == znode.NewestRules })

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	var followers []*documentFollower
	for i := range 9 {
		f := &documentFollower{user: []string{"", "ann", "bob"}[i%3], stay: time.Hour, member: -1}
		switch i / 3 {
		case 1:
			f.delay = 300 * time.Millisecond
		case 2:
			f.stay = 700 * time.Millisecond
		}
		followers = append(followers, f)
		running.Go(func() { f.follow(ctx, c, rand.New(rand.NewPCG(seed, uint64(i+1)))) })
	}
	rng := rand.New(rand.NewPCG(seed, 0))
	for round := range 4 {
		c.disturb(rng, znode.SessionKey{byte(round + 1)})
		time.Sleep(time.Minute) // The session expires, and a member that is cut off notices it.
		c.wantCurrent(followers)
	}
	stop()
	running.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := c.wantTruth(followers)
	t.Logf("checked the events %v", counts)
	if counts["message"] < 50 || counts["error"] == 0 {
		t.Errorf("the followers got the events %v, want at least 50 messages and an error", counts)
	}
}
