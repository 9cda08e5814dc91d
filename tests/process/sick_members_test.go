package process

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// The waiters' sessions last long enough that no client leaves a member merely because its own timer has run out. The
// simulation in package raftfsm asserts the time limits; these tests only log them, because the machine may be loaded.
const (
	sickSessionTimeout = 5 * time.Minute
	sickPatience       = 40 * time.Second
)

// lockWaiters are clients that wait at one member: the Go client, holt lock and a ZooKeeper client for a lock each, and
// a plain stream and long poll, which know no other member.
type lockWaiters struct {
	t        *testing.T
	victim   *harness.Member
	other    *harness.Member
	holder   *client.Session
	acquired chan error // one result from each lock waiter
	ended    chan int   // the statuses of the stream and the long poll
}

// startLockWaiters returns once all clients wait at victim. other is a member that stays healthy.
func startLockWaiters(t *testing.T, victim, other *harness.Member) *lockWaiters {
	t.Helper()
	w := &lockWaiters{t: t, victim: victim, other: other, acquired: make(chan error, 3), ended: make(chan int, 2)}
	zktest.AwaitServing(t, victim)
	var err error
	if w.holder, err = other.Client().OpenSession(t.Context(), sickSessionTimeout); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.holder.Leave)
	for _, lock := range []string{"/go", "/command", "/zk"} {
		if _, err := w.holder.Lock(t.Context(), lock, client.LockOptions{}); err != nil {
			t.Fatal(err)
		}
	}

	session, err := harness.NewClient(t, victim.URL, other.URL).OpenSession(t.Context(), sickSessionTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(session.Leave)
	go func() {
		_, err := session.Lock(t.Context(), "/go", client.LockOptions{})
		w.acquired <- err
	}()

	command := bin.Command(t.Context(), "lock", "/command", "--", "/bin/sh", "-c", "true")
	command.Env = []string{"HOLT_ENDPOINTS=" + victim.URL + "," + other.URL}
	go func() {
		out, err := command.CombinedOutput()
		if err != nil {
			err = fmt.Errorf("holt lock: %w: %s", err, out)
		}
		w.acquired <- err
	}()

	conn := zktest.Connect(t, sickSessionTimeout, zktest.Addr(victim), zktest.Addr(other))
	queue, _, err := conn.Children("/zk")
	if err != nil {
		t.Fatal(err)
	}
	_, _, released, err := conn.ExistsW("/zk/" + queue[0])
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		var err error
		if e := <-released; e.Type != zk.EventNodeDeleted {
			err = fmt.Errorf("the ZooKeeper waiter got %+v, want the deletion of its predecessor", e)
		}
		w.acquired <- err
	}()

	for _, path := range []string{"/v1/watch/never", "/v1/znodes/never?wait=5m"} {
		go func() { w.ended <- statusAtEnd(t.Context(), victim.URL+path) }()
	}
	harness.EventuallyObserved(t, harness.SettleTime, "the victim has at least 3 long polls and a stream", func() (any, bool) {
		polls, streams := victim.Metric("holt_long_polls"), victim.Sum(`holt_event_streams\{.*\}`)
		return fmt.Sprintf("%v long polls and %v streams", polls, streams), polls >= 3 && streams >= 1
	})
	return w
}

// statusAtEnd reads a response to its end and returns its status, or 0 after an error.
func statusAtEnd(ctx context.Context, url string) int {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0
	}
	req.Header.Set("Accept", "text/event-stream, */*")
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0
	}
	defer res.Body.Close()
	if _, err := io.Copy(io.Discard, res.Body); err != nil {
		return 0
	}
	return res.StatusCode
}

// await writes through the healthy member until check returns true, and logs how long that took since the fault. A
// timeout reports the last value that check observed.
func (w *lockWaiters) await(fault time.Time, what string, check func() (observed any, ok bool)) {
	w.t.Helper()
	writer := w.other.Client()
	harness.EventuallyObserved(w.t, sickPatience, what, func() (any, bool) {
		ctx, cancel := context.WithTimeout(w.t.Context(), 200*time.Millisecond)
		defer cancel()
		_, _ = writer.Put(ctx, "/load", []byte("x"), client.Any()) // Writes fail until a sick leader is replaced.
		return check()
	})
	w.t.Logf("%s after %v", what, time.Since(fault).Round(100*time.Millisecond))
}

// awaitCause waits until the victim's /readyz names the cause, and checks that the victim then refuses ZooKeeper clients
// but serves local reads.
func (w *lockWaiters) awaitCause(fault time.Time, cause string) {
	w.t.Helper()
	w.await(fault, "/readyz reports "+cause, func() (any, bool) {
		status, _, body := w.victim.Get("/readyz")
		return fmt.Sprintf("%d %s", status, body), status == http.StatusServiceUnavailable && strings.Contains(body, cause+":")
	})
	if got := w.victim.Sum(`holt_unhealthy\{cause="` + cause + `"\}`); got != 1 {
		w.t.Errorf("holt_unhealthy for %s = %v, want 1", cause, got)
	}
	w.await(fault, "the ZooKeeper client is disconnected", func() (any, bool) {
		sessions := w.victim.Metric("holt_zookeeper_sessions")
		return fmt.Sprintf("%v sessions", sessions), sessions == 0
	})
	if got := zktest.Word(zktest.Addr(w.victim), "isro"); got == "rw" {
		w.t.Errorf("isro = %q on the unhealthy member, want a response that it is not serving", got)
	}
	if got := w.victim.Status("/v1/znodes/go"); got != http.StatusServiceUnavailable {
		w.t.Errorf("a plain read got status %d, want 503", got)
	}
	if got := w.victim.Status("/v1/znodes/go?consistency=local"); got != http.StatusOK {
		w.t.Errorf("a read with consistency=local got status %d, want 200", got)
	}
}

// checkWaitsEnded checks that the victim has ended the stream cleanly and the long poll with 503.
func (w *lockWaiters) checkWaitsEnded() {
	w.t.Helper()
	harness.Eventually(w.t, sickPatience, "the stream and the long poll end", func() bool { return len(w.ended) == 2 })
	if a, b := <-w.ended, <-w.ended; min(a, b) != http.StatusOK || max(a, b) != http.StatusServiceUnavailable {
		w.t.Errorf("the stream and the long poll ended with statuses %d and %d, want 200 and 503", a, b)
	}
}

// release releases the locks and checks that every waiter learns of it in its original session.
func (w *lockWaiters) release(fault time.Time) {
	w.t.Helper()
	if err := w.holder.Close(w.t.Context()); err != nil {
		w.t.Fatalf("closing the lock holder's session through the healthy member failed: %v, want it to succeed", err)
	}
	w.await(fault, "all waiters have their locks", func() (any, bool) {
		n := len(w.acquired)
		return fmt.Sprintf("%d of %d waiters have returned", n, cap(w.acquired)), n == cap(w.acquired)
	})
	for range cap(w.acquired) {
		if err := <-w.acquired; err != nil {
			w.t.Errorf("a waiter did not get its lock: %v", err)
		}
	}
}

// While its disk is hung or full, a follower fails /readyz, ends its streams and long polls, and disconnects ZooKeeper
// clients, but passes /livez and serves local reads. Its lock waiters get their locks through another member. It logs
// the problem once, and serves again when the disk recovers.
func TestAFollowerWithAFailingDiskStepsAsideAndReturns(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for name, fault := range map[string][2]string{
		"hung": {"fdatasync,fsync", "delay_enter=300s"},
		"full": {"pwrite64,pwritev,fallocate", "error=ENOSPC"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := zktest.Start(t, bin, 3, nil)
			followers := c.Followers()
			victim := followers[0]
			w := startLockWaiters(t, victim, followers[1])
			endFault := victim.InjectIntoCalls(fault[0], fault[1])
			begun := time.Now()
			w.awaitCause(begun, "disk_stalled")
			w.checkWaitsEnded()
			w.release(begun)
			if got := victim.Status("/livez"); got != http.StatusOK {
				t.Errorf("/livez = %d, want 200", got)
			}
			endFault()
			zktest.AwaitServing(t, victim)
			victim.AwaitLog("sends its clients")
			if got := strings.Count(victim.Log.String(), "sends its clients"); got != 1 {
				t.Errorf("the member logged %d times that it sends its clients away, want once", got)
			}
		})
	}
}

// If the leader's inbound peer connections are blocked, another member becomes the leader. Clients that were waiting for
// locks on the old leader still get them.
func TestALeaderThatCannotBeDialedHandsOver(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	s := bin.NewSplit(t, 3, nil)
	zktest.New(t, bin, s.Cluster)
	leader, followers := s.Start().Leader(), s.Followers()
	w := startLockWaiters(t, leader, followers[0])
	s.BlockInbound(leader)
	begun := time.Now()
	w.await(begun, "another member leads", func() (any, bool) {
		leaders := followers[0].Metric("holt_raft_is_leader") + followers[1].Metric("holt_raft_is_leader")
		return fmt.Sprintf("%v other members lead", leaders), leaders == 1
	})
	w.release(begun)
}

// An isolated follower fails /readyz with no_quorum and disconnects ZooKeeper clients, but keeps serving consistency=local,
// an HTTP stream and a long poll. Its lock waiters get their locks through another member. It accepts ZooKeeper clients
// again after the partition heals.
func TestAMemberWithoutAQuorumClosesZooKeeperConnectionsAndKeepsStreams(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	s := bin.NewSplit(t, 3, nil)
	zktest.New(t, bin, s.Cluster)
	followers := s.Start().Followers()
	w := startLockWaiters(t, followers[0], followers[1])
	s.Isolate(followers[0])
	begun := time.Now()
	w.awaitCause(begun, "no_quorum")
	w.release(begun)
	if len(w.ended) > 0 {
		t.Errorf("the isolated member ended a stream or a long poll with status %d, want both to stay open", <-w.ended)
	}
	s.Heal()
	zktest.AwaitServing(t, followers[0])
}

// A leader that stops applying entries fails /readyz and /livez, ends its clients' waits, and gives up leadership. The
// waiters still get their locks, and the stuck member exits cleanly on SIGTERM.
func TestALeaderWithAStuckApplyHandsOverAndFailsLivez(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	variant, c := buildWithFaults(t), zktest.New(t, bin, bin.NewCluster(t, 3, nil))
	for _, m := range c.Members {
		m.StartAs(nil, variant, "serve")
	}
	for _, m := range c.Members {
		m.Ready()
	}
	leader, followers := c.Leader(), c.Followers()
	w := startLockWaiters(t, leader, followers[0])
	injectFault(t, leader, "stuck", "yes")
	begun := time.Now()
	w.awaitCause(begun, "apply_stuck")
	w.checkWaitsEnded()
	w.release(begun)
	if leader.Log.Has(`msg="this member makes no progress" `) {
		t.Errorf("the leader reported a stall of all members before it noticed that the others were ahead")
	}
	if got := leader.Status("/livez"); got != http.StatusInternalServerError || !leader.Log.Has("stuck", "ApplyBatch") {
		t.Errorf("/livez = %d, want 500 and the stack in the log", got)
	}
	w.await(begun, "the stuck member gives up leadership", func() (any, bool) {
		isLeader := leader.Metric("holt_raft_is_leader")
		return fmt.Sprintf("holt_raft_is_leader %v", isLeader), isLeader == 0
	})
	leader.Signal(syscall.SIGTERM)
	if status := leader.Exit(30 * time.Second); status != 0 {
		t.Errorf("the stuck member exited with status %d after SIGTERM, want 0", status)
	}
}

// After all members were frozen together, none may consider itself unhealthy and turn its clients away.
func TestAPauseOfAllMembersIsNotASickness(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	writer := c.Client(0)
	for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGCONT} {
		go func() { _, _ = writer.Put(t.Context(), "/in-flight", nil, client.Any()) }()
		for _, m := range c.Members {
			m.Signal(signal)
		}
		time.Sleep(6 * time.Second)
	}
	for _, m := range c.Members {
		if m.Ready().Log.Has("sends its clients") {
			t.Errorf("after the pause, member %s logged that it sends its clients away, want it to remain healthy", m.Name)
		}
	}
}
