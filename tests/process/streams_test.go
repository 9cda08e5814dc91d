package process

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/tier"
)

// quorumTime is long enough for a member to notice that it has lost its quorum.
const quorumTime = 2 * time.Second

// hasEvent returns a predicate that matches a message with the given event type and path.
func hasEvent(event, path string) func(harness.Message) bool {
	part := fmt.Sprintf(`{"type":%q,"path":%q`, event, path)
	return func(m harness.Message) bool { return m.Event == "message" && strings.Contains(m.Data, part) }
}

// On SIGTERM, each stream ends with a bookmark and a retry delay, and resumes on another member. A waiting long poll gets
// 503.
func TestAStoppingMemberClosesItsStreamsCleanly(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	stopped := c.Leader()
	first := 0
	for i, m := range c.Members {
		if m == stopped {
			first = i
		}
	}
	var followers []*harness.Follower
	const streams = 20
	for range streams {
		followers = append(followers, c.Follow(first, "/v1/watch/n"))
	}
	for _, f := range followers {
		f.Open()
	}
	poll := make(chan int, 1)
	go func() {
		status, _, _ := stopped.Get("/v1/znodes/n?wait=9s")
		poll <- status
	}()
	harness.Eventually(t, endTime, "the long poll is held", func() bool { return stopped.Metric("holt_streams") == streams+1 })
	stopped.Signal(syscall.SIGTERM)
	if code := stopped.Exit(endTime); code != 0 {
		t.Errorf("after SIGTERM, the member exited with status %d, want 0", code)
	}
	if status := <-poll; status != http.StatusServiceUnavailable { // 404 would mean that the shutdown waited for the poll's timeout.
		t.Errorf("the long poll returned %d, want 503 so that the client tries another member", status)
	}
	if _, err := c.Client(first+1).Put(t.Context(), "/n", nil, client.Any()); err != nil {
		t.Fatal(err)
	}
	for _, f := range followers {
		f.Await(harness.SettleTime, "the event", hasEvent("NodeCreated", "/n"))
		conn := f.Connections()[0]
		last := conn.Messages[len(conn.Messages)-1]
		if !conn.InOrder || last.Event != "bookmark" || conn.Retry <= 0 {
			t.Errorf("the stream ended (cleanly: %v) with a %s message and retry %v, want a clean end, a bookmark and a retry delay",
				conn.InOrder,
				last.Event, conn.Retry)
		}
	}
}

// A member without a quorum sends the initial state and an open message with an empty leader. After an election, the
// watch delivers new events, and new streams name the leader.
func TestAStreamOpensWhereThereIsNoLeader(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	survivor, others := c.Members[0], c.Members[1:]
	if _, err := survivor.Client().Put(t.Context(), "/n", nil, client.Any()); err != nil {
		t.Fatal(err)
	}
	before := c.Zxid()
	for _, m := range others {
		m.Kill()
	}
	harness.Eventually(t, endTime, "the member notices that it is alone", func() bool {
		return survivor.Status("/readyz") == http.StatusServiceUnavailable
	})
	alone := survivor.Alone()
	f := alone.Follow(0, "/v1/watch/n?recursive=true&initial=true")
	open := f.Await(harness.SettleTime, "open", func(m harness.Message) bool { return m.Event == "open" })
	if s := parseMessage(t, open.Message); s.Leader == nil || *s.Leader != "" || s.Zxid < before {
		t.Errorf(`without a leader, the open message is %s, want leader "" and a zxid of at least %d`, open.Data, before)
	}
	if first := f.Messages()[0]; first.Event != "state" || parseMessage(t, first.Message).Path != "/n" {
		t.Errorf("the first message without a leader is %+v, want the state of /n", first)
	}
	others[0].Start().Ready()
	if _, err := survivor.Client().Put(t.Context(), "/n/later", nil, client.Any()); err != nil {
		t.Fatalf("a write after the quorum returned failed: %v, want it to succeed", err)
	}
	f.Await(harness.SettleTime, "the first event after the election", hasEvent("NodeCreated", "/n/later"))
	harness.Eventually(t, harness.SettleTime, "a new stream names the leader", func() bool {
		g := alone.Follow(0, "/v1/watch/n").Open()
		defer g.Stop()
		return *parseMessage(t, g.Messages()[0].Message).Leader != ""
	})
}

// A member that catches up from a snapshot never applies the entries that it missed, but still delivers their events to a
// resumed stream.
func TestAStreamResumesOnAMemberThatInstalledASnapshot(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SNAPSHOT_BYTES": "65536"}).Start()
	ch := startChurn(t, c)
	lagging := c.Followers()[0]
	f := lagging.Alone().Follow(0, "/v1/watch/app?recursive=true").Open()
	ch.awaitWrites(50)
	index := lagging.Metric("holt_raft_last_index")
	lagging.Kill()
	leader := c.Leader()
	// Write entries of 16 KiB until the leader has compacted the entries that the killed member needs.
	for i := 0; i%50 > 0 || leader.Metric("holt_raft_last_index") < index+400; i++ {
		if _, err := leader.Client().Put(t.Context(), fmt.Sprintf("/big%d", i%8), make([]byte, 16<<10), client.Any()); err != nil {
			t.Fatal(err)
		}
	}
	ch.awaitWrites(50)
	lagging.Start().Ready()
	awaitSnapshotRestored(t, lagging)
	ch.awaitWrites(50)
	truth := readTruth(t, c, ch.end(), c.Zxid())
	ch.verify(truth)
	if opened := checkStream(t, truth, f, pathFilter(t, true, true, false, "/app")); opened < 2 {
		t.Errorf("the stream was opened %d times, want at least twice because it resumes after the member's restart", opened)
	}
}

// The leader and then a follower are isolated. The isolated member acknowledges no keepalive, no renewed session expires,
// and every stream delivers each event once and in order.
func TestStreamsAndSessionsInAPartition(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	s := bin.NewSplit(t, 3, nil).Start()
	c := s.Cluster
	if _, err := c.Client(0).Put(t.Context(), "/live", nil, client.Any()); err != nil {
		t.Fatal(err)
	}
	ch := startChurn(t, c)
	alive := keepAlive(t, c, liveSessions, liveSessionTimeout, "/live")
	var stay, move []*harness.Follower
	target := "/v1/watch/app?recursive=true"
	for i, m := range c.Members {
		stay = append(stay, m.Alone().Follow(0, target).Open())
		move = append(move, c.FollowMoving(i, target, 500*time.Millisecond).Open())
	}
	for i := range 2 {
		isolated, wait := c.Leader(), 2*liveSessionTimeout // long enough for the old leader to try to expire every session
		if i == 1 {
			isolated, wait = c.Followers()[0], quorumTime
		}
		s.Isolate(isolated)
		<-time.After(wait)
		ch.awaitWrites(50)
		status, body := send(t.Context(), http.MethodPost, isolated.URL+"/v1/sessions/"+alive.sessions[0].ID+"/keepalive", "", "")
		if status == http.StatusOK {
			t.Errorf("%s acknowledged a renewal without a majority: %s", isolated.Name, body)
		}
		s.Heal()
		isolated.Ready()
	}
	alive.checkAlive("/live")
	alive.expire("/live")
	truth := readTruth(t, c, ch.end(), c.Zxid())
	ch.verify(truth)
	for _, f := range append(stay, move...) {
		checkStream(t, truth, f, pathFilter(t, true, true, false, "/app")) // Some streams never had to reconnect.
	}
}

// A watch on several paths receives all matching events of a transaction in one message.
func TestATransactionIsOneMessage(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	f := c.Follow(1, "/v1/watch?path=/a&path=/a/b&path=/").Open()
	data := "x"
	if _, err := c.Client(0).Txn(t.Context(), []wire.Op{{Op: "create", Path: "/a"}, {Op: "create", Path: "/a/b"}, {Op: "create", Path: "/a/c"},
		{Op: "set", Path: "/a/b", Data: &data}, {Op: "create", Path: "/d"}}); err != nil {
		t.Fatal(err)
	}
	got := f.Await(endTime, "the message", hasEvent("NodeCreated", "/a"))
	want := fmt.Sprintf(`{"zxid":%s,"events":[{"type":"NodeCreated","path":"/a"},{"type":"NodeCreated","path":"/a/b"},`+
		`{"type":"NodeChildrenChanged","path":"/a"},{"type":"NodeDataChanged","path":"/a/b"},{"type":"NodeChildrenChanged","path":"/"}]}`, got.ID)
	if got.Data != want {
		t.Errorf("the transaction's message is\n%s\nwant\n%s", got.Data, want)
	}
}

// HTTP/1.0 has no chunks, so only a reset tells a client or a proxy that the stream has ended without its change.
func TestAStreamWithOnceOverHTTP10IsResetUnlessItHasItsChange(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	endAfter := func(event func()) error {
		c, err := net.DialTimeout("tcp", m.HTTPAddr, endTime)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := io.WriteString(c, "GET /v1/watch/a?once=true HTTP/1.0\r\nHost: localhost\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		if err := awaitText(c, "event: open\n"); err != nil {
			t.Fatal(err)
		}
		event()
		_, err = io.Copy(io.Discard, c)
		return err
	}
	change := func() {
		if _, err := m.Client().Put(t.Context(), "/a", nil, client.Any()); err != nil {
			t.Fatal(err)
		}
	}
	if err := endAfter(change); err != nil {
		t.Errorf("after its change, the stream ended with %v, want a normal end", err)
	}
	if err := endAfter(func() { m.Signal(syscall.SIGTERM) }); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("at a shutdown, the stream ended with %v, want a reset", err)
	}
	m.Exit(endTime)
	m.Start().Ready()
	if err := endAfter(m.Kill); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("at a crash, the stream ended with %v, want a reset", err)
	}
}

// nginx takes a reset below TLS for the normal end of a response, so the member must send an alert first.
func TestAStreamWithOnceOverHTTP10AndTLSEndsWithAnAlertAtAShutdown(t *testing.T) {
	t.Parallel()
	m, dir := bin.NewMember(t, "a"), t.TempDir()
	host, _, _ := net.SplitHostPort(m.HTTPAddr)
	certificates(t, dir, "a="+host)
	m.Env["HOLT_TLS_CERT"] = filepath.Join(dir, "a.crt")
	m.Env["HOLT_TLS_KEY"] = filepath.Join(dir, "a.key")
	m.URL = "https://" + m.HTTPAddr
	m.TLS = clientTLSConfig(t, dir)
	m.Start().Ready()
	c, err := tls.DialWithDialer(&net.Dialer{Timeout: endTime}, "tcp", m.HTTPAddr, m.TLS)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := io.WriteString(c, "GET /v1/watch/a?once=true HTTP/1.0\r\nHost: localhost\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	if err := awaitText(c, "event: open\n"); err != nil {
		t.Fatal(err)
	}
	m.Signal(syscall.SIGTERM)
	if _, err := io.Copy(io.Discard, c); err == nil || !strings.Contains(err.Error(), "tls:") {
		t.Errorf("the stream ended with %v, want an error of TLS", err)
	}
}
