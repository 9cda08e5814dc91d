package process

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/raftfsm/znode"
	"holt/tests/harness"
	"holt/tests/properties"
)

const (
	// liveSessions is the number of sessions that are kept alive during faults.
	liveSessions = 24
	// liveSessionTimeout is the timeout of those sessions.
	liveSessionTimeout = 5 * time.Second
	// shortTimeout is the timeout of the sessions that are left to expire.
	shortTimeout = 2 * time.Second
)

// injectRoundFault causes and then repairs the fault of the given round. A leader stays frozen for twice the session
// timeout, so all its session deadlines have passed when it resumes.
func injectRoundFault(t *testing.T, c *harness.Cluster, round int, awaitWrites func(int)) {
	t.Helper()
	switch round % 8 {
	case 0, 5:
		killed := c.Leader()
		killed.Kill()
		awaitWrites(40)
		killed.Start().Ready()
	case 1, 7:
		frozen := c.Leader()
		frozen.Signal(syscall.SIGSTOP)
		<-time.After(2 * liveSessionTimeout)
		awaitWrites(40)
		frozen.Signal(syscall.SIGCONT)
	case 2:
		killed := c.Followers()[round/8%2]
		killed.Kill()
		awaitWrites(80)
		killed.Start().Ready()
	case 3:
		for _, m := range c.Members {
			m.Signal(syscall.SIGKILL)
		}
		for _, m := range c.Members {
			m.Kill()
			m.Start()
		}
		for _, m := range c.Members {
			m.Ready()
		}
	case 6:
		stopped := c.Leader()
		stopped.Signal(syscall.SIGTERM)
		if code := stopped.Exit(endTime); code != 0 {
			t.Errorf("in round %d, the leader exited with status %d after SIGTERM, want 0", round+1, code)
		}
		stopped.Start().Ready()
	case 4:
		frozen := c.Followers()[round/8%2]
		frozen.Signal(syscall.SIGSTOP)
		awaitWrites(80)
		frozen.Signal(syscall.SIGCONT)
	}
}

// streamFilters maps the URLs of the streams to follow to their equivalent filters.
func streamFilters(t *testing.T) map[string]properties.Filter {
	all := pathFilter(t, true, true, false, "/")
	return map[string]properties.Filter{
		"/v1/watch?path=/&recursive=true&since=0":                                                   all,
		"/v1/watch/?recursive=true&include=data":                                                    all,
		"/v1/watch" + churnParent(0):                                                                pathFilter(t, false, true, true, churnParent(0)),
		"/v1/watch" + churnParent(1) + "?events=children":                                           pathFilter(t, false, false, true, churnParent(1)),
		"/v1/watch?path=" + churnChild(0, 0) + "&path=" + churnParent(1) + "&path=/app&events=data": pathFilter(t, false, true, false, churnChild(0, 0), churnParent(1), "/app"),
		"/v1/watch" + churnParent(2) + "?recursive=true&initial=true":                               pathFilter(t, true, true, false, churnParent(2)),
		"/v1/watch" + churnChild(3, 2):                                                              pathFilter(t, false, true, true, churnChild(3, 2)),
		"/v1/watch/silent?events=data,children":                                                     pathFilter(t, false, true, true, "/silent"),
	}
}

// Under one sequence of faults, streams with various filters deliver each event once and in order, renewed sessions
// survive, and unrenewed sessions expire no earlier than their timeout.
func TestStreamsAndSessionsWhileMembersAreKilledAndFrozen(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SNAPSHOT_BYTES": "65536"}).Start()
	for _, p := range []string{"/live", "/silent"} {
		if _, err := c.Client(0).Put(t.Context(), p, nil, client.Any()); err != nil {
			t.Fatal(err)
		}
	}
	ch := startChurn(t, c)
	streams := streamFilters(t)
	var followers []*harness.Follower
	for target := range streams {
		hold := time.Duration(len(followers)%2) * 700 * time.Millisecond // Every second client also switches members voluntarily.
		followers = append(followers, c.FollowMoving(len(followers), target, hold).Open())
	}
	alive := keepAlive(t, c, liveSessions, liveSessionTimeout, "/live")
	byClient := watchWithClient(t, c.Client(2), "/app")
	// The Go client abandons a session after a full timeout without a response. All members may be down for a while, so
	// it needs a longer timeout than the plain HTTP sessions.
	session, err := c.Client(1).OpenSession(t.Context(), 4*liveSessionTimeout)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := session.Client().Create(t.Context(), "/by-client", nil, client.Ephemeral); err != nil {
		t.Fatal(err)
	}

	var silent []*httpSession
	begun := time.Now()
	for round := range kills(t) {
		for range 2 {
			silent = append(silent, openHTTPSession(t, c, shortTimeout, fmt.Sprintf("/silent/%d", len(silent))))
		}
		ch.awaitWrites(40)
		injectRoundFault(t, c, round, ch.awaitWrites)
		t.Logf("round %d finished after %v", round+1, time.Since(begun).Round(time.Millisecond))
	}
	awaitNoChildren(t, c, "/silent", harness.SettleTime)
	alive.checkAlive("/live")
	alive.expire("/live")
	if err := session.Err(); err != nil {
		t.Errorf("the Go client lost its session: %v", err)
	}
	if err := session.Close(t.Context()); err != nil {
		t.Errorf("closing the Go client's session: %v", err)
	}

	last := ch.end()
	c.Equal()
	truth := readTruth(t, c, last, c.Zxid())
	ch.verify(truth)
	for _, f := range followers {
		if opened := checkStream(t, truth, f, streams[f.Target]); opened < 2 {
			t.Errorf("the stream %s was never resumed, want the faults to force a reconnection", f.Target)
		}
	}
	byClient.verify(truth)
	checkExpiries(t, followers, silent)
}

// awaitNoChildren waits until a znode has no children.
func awaitNoChildren(t *testing.T, c *harness.Cluster, path string, within time.Duration) {
	t.Helper()
	cl := c.Client(0)
	harness.EventuallyObserved(t, within, path+" has no children", func() (any, bool) {
		p, err := cl.Children(t.Context(), path, client.ChildrenQuery{})
		if err != nil {
			return err, false
		}
		return p.Children, len(p.Children) == 0
	})
}

// checkExpiries checks that a stream reported the expiry of each silent session, and that none expired early.
func checkExpiries(t *testing.T, followers []*harness.Follower, silent []*httpSession) {
	t.Helper()
	seen := map[string]time.Time{}
	for _, f := range followers {
		for _, m := range f.Messages() {
			if m.Event != "message" {
				continue
			}
			for _, e := range eventsOf(t, parseMessage(t, m.Message)) {
				if at, found := seen[e.Path.String()]; e.Type == znode.NodeDeleted && e.Cause == znode.Expired && (!found || m.At.Before(at)) {
					seen[e.Path.String()] = m.At
				}
			}
		}
	}
	var shortest, longest time.Duration
	for i, l := range silent {
		at, found := seen[fmt.Sprintf("/silent/%d", i)]
		if !found {
			t.Errorf("no stream reported that session %s expired", l.Owner)
			continue
		}
		lifetime := at.Sub(l.renewed)
		if lifetime < l.timeout() {
			t.Errorf("session %s ended %v after its last renewal, want at least %v", l.Owner, lifetime, l.timeout())
		}
		if shortest == 0 || lifetime < shortest {
			shortest = lifetime
		}
		longest = max(longest, lifetime)
	}
	t.Logf("%d silent sessions of %v ended %v to %v after their last renewal", len(silent), shortTimeout,
		shortest.Round(time.Millisecond), longest.Round(time.Millisecond))
}
