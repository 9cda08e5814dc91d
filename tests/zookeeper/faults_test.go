package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/zookeeper/zktest"
)

const (
	// numRegisters is the number of znodes that the workers write. It is small so that their writes conflict.
	numRegisters = 4
	// numWorkers gives each of the three members one worker of each kind. See newWorker.
	numWorkers = 12
	// shortTimeout is the shortest session timeout that a member grants.
	shortTimeout = 2 * time.Second
	// minPatience is how long an impatient worker waits before it moves to the next member. The time doubles after each
	// failure, so that the worker also makes progress on a busy machine.
	minPatience = 300 * time.Millisecond
	// workerPause separates a worker's pipelines. It keeps the history small enough for the members to retain all of it.
	workerPause = 30 * time.Millisecond
	// sessionsPath is the parent of the ephemeral znodes, and counterPath is written by every multi.
	sessionsPath, counterPath = "/sessions", "/counter"
)

func registerPath(i int) string { return fmt.Sprintf("/register-%d", i) }

// While members are killed and frozen, ZooKeeper clients that pipeline requests and move between members get
// linearizable writes, monotonic reads and ordered watch events, and their sessions do not expire early.
func TestHistoriesUnderFaults(t *testing.T) {
	t.Parallel()
	t.Run("leader", func(t *testing.T) {
		recordAndCheck(t, func(c *zktest.Cluster, awaitWrites func()) {
			leader := c.Leader()
			leader.Kill()
			awaitWrites()
			zktest.AwaitServing(t, leader.Start())

			leader = c.Leader()
			leader.Signal(syscall.SIGSTOP)
			thaw := time.After(shortTimeout)
			awaitWrites()
			<-thaw
			leader.Signal(syscall.SIGCONT)
		})
	})
	if !harness.Long() {
		return
	}
	for round := range 5 {
		t.Run(fmt.Sprint("all members ", round), func(t *testing.T) {
			recordAndCheck(t, func(c *zktest.Cluster, awaitWrites func()) { c.Disrupt(2*shortTimeout, awaitWrites) })
		})
	}
}

// recordAndCheck runs the workers against a new cluster while injectFaults runs, and checks their histories.
func recordAndCheck(t *testing.T, injectFaults func(c *zktest.Cluster, awaitWrites func())) {
	c := zktest.Start(t, bin, 3, nil)
	paths := []string{sessionsPath, counterPath}
	for i := range numRegisters {
		paths = append(paths, registerPath(i))
	}
	for _, path := range paths {
		_, err := c.Client(0).Put(t.Context(), path, nil, client.CreateOnly())
		check(t, err)
	}

	var (
		running sync.WaitGroup
		writes  atomic.Int64
		workers []*worker
	)
	ctx, stop := context.WithCancel(t.Context())
	defer running.Wait()
	defer stop()
	for id, addrs := 0, c.Addrs(); id < numWorkers; id++ {
		w := newWorker(id, addrs, &writes)
		workers = append(workers, w)
		running.Go(func() {
			if err := w.run(ctx); err != nil {
				t.Errorf("worker %d failed: %v", w.id, err)
			}
		})
	}
	awaitWrites := func() {
		want := writes.Load() + 100
		harness.Eventually(t, zktest.Patience, "writes are acknowledged", func() bool { return writes.Load() >= want })
	}
	awaitWrites()
	injectFaults(c, awaitWrites)
	awaitWrites()
	stop()
	running.Wait()

	conn := zktest.Connect(t, roomyTimeout, c.Addrs()...)
	harness.Eventually(t, zktest.Patience, "all ephemeral znodes are deleted", func() bool {
		_, syncErr := conn.Sync("/")
		names, _, err := conn.Children(sessionsPath)
		return syncErr == nil && err == nil && len(names) == 0
	})
	checkHistory(t, readTruth(t, c), workers)
	c.Equal()
}

// exchange is one pipeline with the frames that arrived for it. Fewer responses than requests mean a lost connection.
type exchange struct {
	session    *sessionRecord
	connection int
	requests   []rawRequest
	frames     []frame
	sent       time.Time
	// fenced is when a later handshake resumed the session or reported its expiry. The unanswered requests must not take
	// effect after that.
	fenced time.Time
}

// sessionRecord describes one session of a worker.
type sessionRecord struct {
	id        int64
	ephemeral string // the path of its ephemeral znode
	created   bool   // whether the worker knows that this znode was created
	expired   bool   // whether a handshake reported the expiry
	closing   bool   // whether the worker has sent closeSession
}

// worker is a client that reads and writes the registers, and records everything that it receives.
type worker struct {
	id        int
	client    rawClient
	patient   bool // whether it waits for a frozen member instead of moving on
	recursive bool // whether it has a recursive watch on the root instead of one-shot watches on the registers
	addrs     []string
	writes    *atomic.Int64 // counts the acknowledged writes of all workers

	connections int
	versions    map[string]int32 // the latest version that it saw of each register
	session     *sessionRecord   // the latest session
	exchanges   []*exchange
}

// newWorker returns a worker that starts on member id%3. Two kinds of worker have long sessions and leave a silent member
// quickly. The third stays with a frozen member until it resumes. The fourth also stays, and has sessions that expire.
func newWorker(id int, addrs []string, writes *atomic.Int64) *worker {
	kind := id / len(addrs)
	w := &worker{id: id, addrs: addrs, writes: writes, patient: kind >= 2, recursive: kind%2 == 0, versions: map[string]int32{}}
	w.client.timeout = 2 * zktest.Patience
	if kind == 3 {
		w.client.timeout = shortTimeout
	}
	return w
}

// run works until ctx ends and the outcome of every request is decided. It then closes its session.
func (w *worker) run(ctx context.Context) error {
	defer w.client.disconnect()
	w.resetPatience()
	for succeeded := time.Now(); time.Since(succeeded) < zktest.Patience; time.Sleep(workerPause) {
		switch err := w.step(); {
		case errors.Is(err, errProtocol):
			return err
		case err != nil:
			w.client.disconnect()
			w.client.patience = min(2*w.client.patience, zktest.Patience)
			continue
		case ctx.Err() != nil:
			if w.closeSession() == nil {
				return nil
			}
			w.client.disconnect()
		case w.client.timeout == shortTimeout && rand.IntN(30) == 0:
			w.client.forgetSession() // The session is left to expire.
		case !w.patient && rand.IntN(20) == 0:
			w.client.disconnect()
		}
		succeeded = time.Now()
		w.resetPatience()
	}
	return fmt.Errorf("no request succeeded for %v", zktest.Patience)
}

func (w *worker) resetPatience() {
	w.client.patience = minPatience
	if w.patient {
		w.client.patience = zktest.Patience
	}
}

func (w *worker) closeSession() error {
	w.client.patience, w.session.closing = zktest.Patience, true
	_, err := w.client.pipeline(rawRequest{op: opCloseSession})
	return err
}

// step connects if necessary, and sends one pipeline.
func (w *worker) step() error {
	if w.client.conn == nil {
		if err := w.connect(); err != nil {
			return err
		}
	}
	var requests []rawRequest
	for range 1 + rand.IntN(4) {
		path, value := registerPath(rand.IntN(numRegisters)), fmt.Appendf(nil, "%d/%d/%d", w.id, len(w.exchanges), len(requests))
		set, get := rawRequest{op: opSetData, path: path, data: value, argument: anyVersion}, rawRequest{op: opGetData, path: path}
		switch rand.IntN(6) {
		case 0:
			requests = append(requests, set)
		case 1:
			set.argument = w.versions[path]
			requests = append(requests, set)
		case 2:
			requests = append(requests, rawRequest{op: opMulti, items: []rawRequest{set, {op: opSetData, path: counterPath, argument: anyVersion}}})
		case 3:
			requests = append(requests, rawRequest{op: opSync, path: path}, get)
		default:
			get.watch = !w.recursive
			requests = append(requests, get)
		}
	}
	frames, err := w.record(requests, w.client.pipeline)
	for _, f := range frames {
		if f.stat != nil {
			w.versions[f.request.path] = f.stat.version
		}
		if changesTree(&f.result) {
			w.writes.Add(1)
		}
	}
	return err
}

// connect connects to the next member, and makes sure that the session has its watches and its ephemeral znode.
func (w *worker) connect() error {
	isNew := w.client.session == 0
	err := w.client.connect(w.addrs[(w.id+w.connections)%len(w.addrs)])
	w.connections++
	if err != nil && !errors.Is(err, errSessionExpired) {
		return err
	}
	if n := len(w.exchanges); n > 0 && w.exchanges[n-1].fenced.IsZero() {
		w.exchanges[n-1].fenced = time.Now()
	}
	if err != nil {
		w.session.expired = true
		return err
	}
	if isNew {
		previous := w.session
		w.session = &sessionRecord{id: w.client.session, ephemeral: fmt.Sprintf("%s/%d", sessionsPath, w.client.session)}
		if previous != nil && previous.expired {
			frames, err := w.client.pipeline(rawRequest{op: opExists, path: previous.ephemeral})
			if err != nil {
				return err
			}
			if frames[0].code != codeNoNode {
				return fmt.Errorf("%w: %s exists after its session was reported as expired", errProtocol, previous.ephemeral)
			}
		}
	}
	if w.recursive && len(w.client.watches[recursiveWatches]) == 0 {
		_, err = w.record([]rawRequest{{op: opAddWatch, path: "/", argument: modeRecursive}}, w.client.pipeline)
	} else {
		_, err = w.record(nil, func(...rawRequest) ([]frame, error) { return w.client.restoreWatches() })
	}
	if err != nil {
		return err
	}
	return w.ensureEphemeral()
}

// ensureEphemeral creates the session's ephemeral znode unless that is known to have happened, and checks its owner.
func (w *worker) ensureEphemeral() error {
	s := w.session
	requests := []rawRequest{{op: opCreate, path: s.ephemeral, perms: permAll, argument: flagEphemeral}, {op: opExists, path: s.ephemeral}}
	if s.created {
		requests = requests[1:]
	}
	frames, err := w.record(requests, w.client.pipeline)
	if err != nil {
		return err
	}
	if last := frames[len(frames)-1]; last.stat == nil || last.stat.owner != s.id {
		return fmt.Errorf("%w: live session %d finds its ephemeral znode with code %d and stat %+v", errProtocol, s.id, last.code, last.stat)
	}
	s.created = true
	return nil
}

// record sends requests with send, and appends the exchange to the worker's history.
func (w *worker) record(requests []rawRequest, send func(...rawRequest) ([]frame, error)) (_ []frame, err error) {
	x := &exchange{session: w.session, connection: w.connections, requests: requests, sent: time.Now()}
	w.exchanges = append(w.exchanges, x)
	x.frames, err = send(requests...)
	return x.frames, err
}
