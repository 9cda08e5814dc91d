package zookeeper

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/httpapi/client"
	"holt/tests/ensemble"
	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// After random requests on ZooKeeper and holt import --exact, every znode has the same data, children, ACL and stat on
// holt, and containers, TTLs and quotas are kept. Every client resumes its session and its watches without an event,
// and closing an imported session deletes its ephemeral znodes. The requests run concurrently, so that ZooKeeper's
// frequent snapshots are fuzzy. The long tier has three servers, and an election between two rounds of requests.
func TestExactImportKeepsEveryStatAndSession(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	properties := []string{"zookeeper.snapCount=150", "zookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"}
	var servers []*ensemble.Server
	var clients []*rawClient
	if harness.Long() {
		quorum := ensemble.NewQuorum(t, 3, properties...).Start()
		servers, clients = quorum.Servers, runLiveSequences(t, quorum.Addrs(), 100, 4)
		clients = append(clients, runLiveSequences(t, quorum.Start().Addrs(), 0, 12)...)
	} else {
		servers = []*ensemble.Server{ensemble.Start(t, properties...)}
		clients = runLiveSequences(t, []string{servers[0].Addr}, 0, 3)
	}
	x := prepareTakeover(t, servers...)
	createUnusualZnodes(t, servers[0].Client())
	for i, c := range clients {
		resume(t, c, servers[i%len(servers)].Addr) // This delivers the events that the client has missed.
	}
	want := readWholeTree(t, clients[0])

	x.switchOver()
	watches := 0
	for i, c := range clients {
		if frames := resume(t, c, servers[(i+1)%len(servers)].Addr); len(frames) != 1 {
			t.Errorf("session %#x received %+v when it restored its watches, want no events", c.session, frames)
		}
		watches += len(c.watches[dataWatches]) + len(c.watches[childWatches])
	}
	got, ephemerals := readWholeTree(t, clients[0]), 0
	for name, results := range want {
		if !reflect.DeepEqual(got[name], results) {
			t.Errorf("%s is %+v with %+v on holt, want %+v with %+v", name, got[name], got[name][0].stat, results, results[0].stat)
		}
		if results[0].stat.owner != 0 {
			ephemerals++
		}
	}
	if len(got) != len(want) || ephemerals == 0 || watches == 0 {
		t.Errorf("holt has %d of %d znodes; the sequences left %d ephemerals and %d watches, want all znodes and some of each", len(got), len(want), ephemerals, watches)
	}
	checkUnusualZnodes(t, x.Client(0))

	for _, c := range clients[1:] {
		_, err := c.pipeline(rawRequest{op: opCloseSession})
		if err != nil {
			t.Fatalf("closing the imported session %#x failed: %v, want it to succeed", c.session, err)
		}
		if err := c.connect(servers[0].Addr); !errors.Is(err, errSessionExpired) {
			t.Errorf("resuming a closed session = %v, want %v", err, errSessionExpired)
		}
	}
	for name, results := range readWholeTree(t, clients[0]) {
		if owner := results[0].stat.owner; owner != 0 && owner != clients[0].session {
			t.Errorf("%s outlives its session %#x", name, owner)
		}
	}
}

// runLiveSequences runs n sequences, each in its own subtree, and returns their clients with the sessions still open.
func runLiveSequences(t *testing.T, addrs []string, firstSeed, n uint64) (clients []*rawClient) {
	defer keepAwake(t, addrs)()
	var running sync.WaitGroup
	for seed := firstSeed; seed < firstSeed+n; seed++ {
		s := newTarget(t, addrs)
		clients = append(clients, s.clients[:]...)
		running.Go(func() {
			if err := runLiveSequence(s, newGenerator(seed, fmt.Sprintf("/seed-%d", seed))); err != nil {
				t.Errorf("the sequence with seed %d failed: %v", seed, err)
			}
		})
	}
	running.Wait()
	if t.Failed() {
		t.FailNow()
	}
	return clients
}

func runLiveSequence(s *target, g *generator) error {
	for i := range s.clients {
		if err := s.connect(i); err != nil {
			return err
		}
	}
	if _, err := s.clients[0].pipeline(rawRequest{op: opCreate, path: g.root, perms: permAll}); err != nil {
		return err
	}
	for range stepsPerSeed {
		i := g.IntN(numSessions)
		requests := g.pipeline(i)
		closes := g.IntN(30) == 0
		if closes {
			requests = []rawRequest{{op: opCloseSession}}
		}
		frames, err := s.clients[i].pipeline(requests...)
		if err == nil && closes {
			s.clients[i].forgetSession()
			s.clients[i].lastZxid = 0 // Otherwise a server that lags would refuse the new session.
			err = s.connect(i)
		}
		if err != nil {
			return err
		}
		for _, f := range frames {
			if f.event == 0 {
				g.learn(f.request, &f.result)
			}
		}
	}
	return nil
}

// resume moves a client to a server, and returns the frames that it receives while it restores its watches.
func resume(t *testing.T, c *rawClient, addr string) []frame {
	t.Helper()
	harness.Eventually(t, zktest.Patience, "a client resumes its session", func() bool { // A server that lags refuses the client.
		err := c.connect(addr)
		if errors.Is(err, errSessionExpired) || errors.Is(err, errProtocol) {
			t.Fatalf("resuming a session on %s failed: %v, want the session to be alive", addr, err)
		}
		return err == nil
	})
	frames, err := c.restoreWatches()
	if err != nil {
		t.Fatalf("restoring the watches of session %#x on %s failed: %v, want it to succeed", c.session, addr, err)
	}
	_, err = c.pipeline(rawRequest{op: opSync, path: "/"}, rawRequest{op: opExists, path: "/"})
	if err != nil {
		t.Fatalf("a sync and a read in the resumed session %#x on %s failed: %v, want them to succeed", c.session, addr, err)
	}
	return frames
}

// readWholeTree returns the data, children and ACL of each znode, each with its stat.
func readWholeTree(t *testing.T, c *rawClient) map[string][3]result {
	tree := map[string][3]result{}
	_, err := c.pipeline(rawRequest{op: opSync, path: "/"})
	check(t, err)
	for pending := []string{"/"}; len(pending) > 0; pending = pending[1:] {
		name := pending[0]
		frames, err := c.pipeline(rawRequest{op: opGetData, path: name}, rawRequest{op: opGetChildren2, path: name}, rawRequest{op: opGetACL, path: name})
		check(t, err)
		frames = frames[len(frames)-3:] // Events may come first.
		if frames[0].code != codeOK {
			t.Fatalf("getData of %s returned the code %d, want 0", name, frames[0].code)
		}
		tree[name] = [3]result{frames[0].result, frames[1].result, frames[2].result}
		for _, child := range frames[1].list {
			if child != "zookeeper" {
				pending = append(pending, path.Join(name, child))
			}
		}
	}
	return tree
}

// createUnusualZnodes creates the kinds of znode that the random sequences leave out.
func createUnusualZnodes(t *testing.T, conn *zk.Conn) {
	_, err := conn.CreateContainer("/container", nil, zk.FlagContainer, openACL)
	check(t, err)
	_, err = conn.CreateTTL("/container/ttl", nil, zk.FlagTTL, openACL, time.Hour)
	check(t, err)
	mixedACL := append(zk.WorldACL(zk.PermRead|zk.PermAdmin), zk.DigestACL(zk.PermAll, "ann", "secret")...)
	_, err = conn.Create("/guarded", nil, 0, append(mixedACL, zk.ACL{Perms: zk.PermWrite, Scheme: "sasl", ID: "bob"}))
	check(t, err)
	_, err = conn.Set("/", []byte("root"), anyVersion)
	check(t, err)
	// These are the znodes that "setquota -n 5 /container" creates.
	for _, name := range []string{"", "/zookeeper_limits"} {
		_, err = conn.Create("/zookeeper/quota/container"+name, []byte("count=5,bytes=-1"), 0, openACL)
		check(t, err)
	}
}

func checkUnusualZnodes(t *testing.T, c *client.Client) {
	for name, want := range map[string]string{"/container": "container 0s", "/container/ttl": "persistent_with_ttl 1h0m0s"} {
		tree, err := c.Tree(t.Context(), name, client.TreeQuery{WithData: true})
		if err != nil {
			t.Fatalf("Tree(%s) failed after the import: %v, want the znode to exist", name, err)
		}
		defer tree.Close()
		line, err := tree.Next()
		check(t, err)
		n, err := client.ParseTreeLine(line)
		check(t, err)
		if got := fmt.Sprint(n.Mode, " ", n.TTL); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	q, err := c.Quota(t.Context(), "/container", client.Linearizable)
	if err != nil || *q.Count != 5 || q.UsedCount != 2 || q.Hard {
		got, _ := json.Marshal(q) // Unlike %+v, this shows the limits instead of their addresses.
		t.Errorf("Quota(/container) = %s, %v, want a soft limit of 5 znodes with 2 used", got, err)
	}
}
