// Package raftfsmtest runs a whole cluster inside a test. The members run real Raft over an in-memory network, with
// in-memory disks and a virtual clock. Tests can inject the faults that operators encounter: crashes, cut links, and
// slow, full or broken disks.
//
// A Cluster runs in a testing/synctest bubble, so minutes pass in milliseconds and a test cannot leak goroutines. A
// crash stops the process but preserves the disk: writes made before the crash are present after a restart, and later
// writes are not. A power loss also discards unsynced writes. Raft's own timers are random. A test that needs a
// repeatable schedule of faults derives it from a seed.
//
// Every Cluster checks the rules of Raft and of the lease while it runs; see Rule.
//
// The package does not model disks that return wrong data or networks that reorder it. Package guard has the tests for
// damaged disks.
package raftfsmtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holt/internal/base/background"
	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/guard"
	"holt/raftfsm/guard/guardtest"
	"holt/raftfsm/internal/simulation"
	"holt/raftfsm/peer"
	"holt/raftfsm/peer/peertest"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
)

const (
	// MaxMembers is the maximum number of members in a test cluster, including non-voters.
	MaxMembers = 16
	// MaxLogBytes limits the members' log output that is kept for display when a test fails.
	MaxLogBytes = 1 << 20
	// Patience is how long WaitLeader, WaitReady and Converge wait, in virtual time, before they fail the test.
	Patience = 2 * time.Minute
	// LogLevelVariable names the environment variable that sets the log level: debug, info or warn (the default).
	LogLevelVariable = "HOLT_TEST_LOG"
)

// Cluster consists of the members, their disks and the network between them. Its methods must be called from the test's
// goroutine unless they are documented otherwise.
type Cluster struct {
	t       testing.TB
	cfg     Config
	members []raftfsm.Member // the initial members
	hosts   []*host
	byIndex [MaxMembers]atomic.Pointer[host] // the same hosts, safe to read from any goroutine
	net     *peertest.Network
	network atomic.Pointer[Network] // the latest argument of SetNetwork
	dialed  dialed
	dying   sync.WaitGroup // tracks members that are crashing after a fatal error
	logs    *tailBuffer
	logger  *slog.Logger
	tasks   *background.List

	verdicts verdicts
	raft     *raftRecord
	leases   leaseRecord
}

// host is a simulated machine. Its disk outlives its process.
type host struct {
	name        string
	disk        *Disk
	snaps       *guardtest.Snapshots
	up          atomic.Pointer[process] // nil while it is down
	last        atomic.Pointer[process] // the latest process that has been up, or nil
	fatal       atomic.Pointer[error]   // the first fatal error since the process started
	index       int
	clockOffset atomic.Int64 // see SetClockOffset

	addr       string // the address that the member listens on and advertises
	advertised string // replaces addr as the advertised address, unless it is ""
	joined     bool   // the member joins an existing cluster instead of bootstrapping one
}

// hostName returns the initial name of host i and of its machine.
func hostName(i int) string { return fmt.Sprintf("m%d", i) }

// machine returns the host part of the member's address, by which the network knows it.
func (h *host) machine() string {
	name, _, _ := strings.Cut(h.addr, ":")
	return name
}

// process is one run of a member on a host, from its start until it stops or crashes.
type process struct {
	pausedUntil atomic.Pointer[time.Time] // see Cluster.Pause

	host       *host
	node       *raftfsm.Node
	disk       *mounted
	attachment Attachment
	exit       sync.Once     // disconnects it
	dead       atomic.Bool   // set when it crashes
	unheard    atomic.Bool   // set later in the crash, once nothing that it sends can arrive
	closed     chan struct{} // closed once its goroutines have ended
}

// awaitExit waits until the goroutines of a member that is down have ended. They could otherwise write to its disk.
func (h *host) awaitExit() {
	if p := h.last.Load(); p != nil {
		<-p.closed
	}
}

// New starts a cluster and stops it when the test ends. It must be called in a synctest bubble.
func New(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	c := NewStopped(t, cfg)
	for i := range c.hosts {
		c.Start(i)
	}
	return c
}

// NewStopped is like New but does not start the members.
func NewStopped(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	if cfg.Members == 0 {
		cfg.Members = 3
	}
	if cfg.JournalBytes == 0 {
		cfg.JournalBytes = 64 << 10
	}
	all := cfg.Members + cfg.NonVoters
	if all > MaxMembers {
		t.Fatalf("the cluster has %d members, but the limit is %d", all, MaxMembers)
	}
	c := &Cluster{t: t, cfg: cfg, net: peertest.New(), logs: &tailBuffer{}}
	c.verdicts.t = t
	c.raft = newRaftRecord(&c.verdicts)
	c.leases = leaseRecord{verdicts: &c.verdicts, promises: make(map[znode.Owner]*promise)}
	c.net.DeadAfter = peer.UserTimeout
	c.SetNetwork(cfg.Network)
	level := slog.LevelWarn
	if s := os.Getenv(LogLevelVariable); s != "" {
		if err := level.UnmarshalText([]byte(s)); err != nil {
			t.Fatalf("%s: %v", LogLevelVariable, err)
		}
	}
	c.tasks = background.NewList()
	c.logger = c.tasks.Logger(slog.NewTextHandler(c.logs, &slog.HandlerOptions{Level: level}))
	for i := range all {
		name := hostName(i)
		c.members = append(c.members, raftfsm.Member{Name: name, RaftAddr: name + ":7", URL: "http://" + name})
		c.addHost(name)
	}
	if cfg.NonVoters > 0 {
		c.bootstrap()
	}
	t.Cleanup(c.close)
	return c
}

// bootstrap writes an initial configuration that includes non-voters, which raftfsm itself does not create.
func (c *Cluster) bootstrap() {
	var conf raft.Configuration
	for i, m := range c.members {
		s := raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(m.Name), Address: raft.ServerAddress(m.RaftAddr)}
		if i >= c.cfg.Members {
			s.Suffrage = raft.Nonvoter
			s.Address += raft.ServerAddress(" " + m.URL + " observer")
		}
		conf.Servers = append(conf.Servers, s)
	}
	for _, h := range c.hosts {
		rc := raft.DefaultConfig()
		rc.LocalID = raft.ServerID(h.name)
		if err := raft.BootstrapCluster(rc, h.disk, h.disk, h.snaps, nil, conf); err != nil {
			c.t.Fatal(err)
		}
	}
}

// Len returns the number of members, whether they are up or down.
func (c *Cluster) Len() int { return len(c.hosts) }

// Node returns the Node of member i, or nil if the member is down. It may be called from any goroutine.
func (c *Cluster) Node(i int) *raftfsm.Node {
	if p := c.byIndex[i].Load().up.Load(); p != nil {
		return p.node
	}
	return nil
}

// Disk returns the disk of member i, even if the member is down.
func (c *Cluster) Disk(i int) *Disk { return c.hosts[i].disk }

// Name returns the name of member i.
func (c *Cluster) Name(i int) string { return c.hosts[i].name }

// Fatal returns the first fatal error of member i or its storage since the member started, or nil.
func (c *Cluster) Fatal(i int) error {
	if p := c.hosts[i].fatal.Load(); p != nil {
		return *p
	}
	return nil
}

// Start starts a member that is down.
func (c *Cluster) Start(i int) {
	c.t.Helper()
	if err := c.TryStart(i); err != nil {
		c.t.Fatalf("starting %s: %v", c.hosts[i].name, err)
	}
}

// TryStart is like Start, but it returns a startup error instead of failing the test.
func (c *Cluster) TryStart(i int) error {
	c.t.Helper()
	h := c.hosts[i]
	if h.up.Load() != nil {
		c.t.Fatalf("%s is already running", h.name)
	}
	h.awaitExit()
	p, err := c.open(h)
	if err != nil {
		return err
	}
	h.last.Store(p)
	h.up.Store(p)
	if h.fatal.Load() != nil { // the member hit a fatal error during startup
		c.crash(h)
	}
	return nil
}

// open performs the startup of a member's process.
func (c *Cluster) open(h *host) (_ *process, err error) {
	h.fatal.Store(nil)
	p := &process{host: h, closed: make(chan struct{})}
	fatal := func(err error) { c.die(p, err) }
	if p.disk, err = h.disk.mount(fatal); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.disk.Close())
		}
	}()
	observer := &raftObserver{raftRecord: c.raft, process: p, name: h.name, snaps: h.snaps}
	stall := &guard.Stall{}
	logs, stable, err := guard.NewStores(guard.Config{
		Raw: observedLog{p.disk, observer}, Stall: stall, CheckEntry: checkEntry, CacheEntries: 64, Fatal: fatal,
	})
	if err != nil {
		return nil, err
	}
	observer.restarted(stable)
	snaps, err := guard.NewSnaps(observedSnaps{h.snaps, observer}, logs)
	if err != nil {
		return nil, err
	}
	ln, err := c.net.Listen(h.addr)
	if err != nil {
		return nil, err
	}
	mux, err := peer.Listen(peer.Config{
		Name: h.name, Cluster: raftfsm.ClusterID(c.members), Secret: []byte("in the bubble"), Listener: ln,
		Dial: c.dialed.dialer(h.machine(), &p.dead, c.net.Dialer(h.machine())), Logger: c.logger,
	})
	if err != nil {
		return nil, err
	}
	if c.cfg.Attach != nil {
		p.attachment = c.cfg.Attach(h.index)
	}
	if p.attachment.Cluster != "" {
		mux.SetCluster(p.attachment.Cluster)
	}
	sessions := p.attachment.Sessions
	if sessions != nil {
		sessions = observedSessions{sessions, &c.leases, p}
	}
	p.node, err = raftfsm.Open(raftfsm.Config{
		Watchers: p.attachment.Watchers, Sessions: sessions, Now: h.clock(p.attachment.Now), Streams: p.attachment.Streams,
		Version: cmp.Or(p.attachment.Version, "of "+h.name), Inspect: p.attachment.Inspect, Elected: p.attachment.Elected,
		Reconfigured: p.attachment.Reconfigured,
		Name:         h.name, Members: c.members, Joined: h.joined, RaftAdvertise: cmp.Or(h.advertised, h.addr), Mux: mux, Logger: c.logger,
		Storage: &raftfsm.Storage{
			Logs: logs, Stable: processStable{stable, observer}, Snaps: snaps, Stall: stall, DropOlder: h.snaps.DropOlder,
			Shrink: logs.Shrink, TrialWrite: h.disk.trialWrite,
		},
		Heartbeat: cmp.Or(p.attachment.Heartbeat, c.cfg.Heartbeat), MaxStall: c.cfg.MaxStall, SnapshotBytes: c.cfg.SnapshotBytes,
		FreeBytes: h.disk.Free, DiskReserve: c.cfg.DiskReserve, HoldUpgrade: p.attachment.HoldUpgrade, AwaitData: p.attachment.AwaitData,
		AwaitInit: p.attachment.AwaitInit, AwaitImport: p.attachment.AwaitImport, HasSeed: p.attachment.HasSeed, Listen: p.attachment.Listen,
		MeantForOthers: p.attachment.MeantForOthers,
		DigestEvery:    c.cfg.DigestEvery, LogVersion: p.attachment.LogVersion, Capacity: p.attachment.Capacity, Fatal: fatal, MaxOutcomes: c.cfg.MaxOutcomes,
		OldestVersion: p.attachment.OldestVersion, Meter: observer, Simulation: simulation.Hooks{Started: observer.started, TrailingLogs: c.cfg.TrailingLogs},
	})
	if err != nil {
		return nil, errors.Join(err, mux.Close())
	}
	if p.attachment.Opened != nil {
		p.attachment.Opened(p.node)
	}
	return p, nil
}

// close closes the attachment, the node and the disk, in that order.
func (p *process) close() error {
	defer close(p.closed)
	if p.attachment.Closed != nil {
		p.attachment.Closed()
	}
	return errors.Join(p.node.Close(), p.disk.Close())
}

func checkEntry(l *raft.Log) error {
	if l.Type != raft.LogCommand {
		return nil
	}
	return command.CheckEntry(l.Data)
}

// Stop shuts member i down gracefully. If the member is the leader, it transfers leadership first.
func (c *Cluster) Stop(i int) {
	c.t.Helper()
	h := c.hosts[i]
	p := h.up.Swap(nil)
	if p == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := p.node.HandOver(ctx); err != nil {
		c.t.Logf("%s could not transfer leadership: %v", h.name, err)
	}
	if err := p.close(); err != nil && !p.dead.Load() {
		c.t.Errorf("closing %s: %v", h.name, err)
	}
}

// Crash simulates kill -9 of member i. Its connections are reset, its port refuses connections, and its disk is
// preserved.
func (c *Cluster) Crash(i int) { c.crash(c.hosts[i]) }

// LosePower simulates a crash of the whole machine, which discards the unsynced writes on its disk. It may also be
// called for a member that has already crashed.
func (c *Cluster) LosePower(i int) {
	c.Crash(i)
	c.hosts[i].disk.losePower()
}

func (c *Cluster) crash(h *host) {
	if p := h.up.Swap(nil); p != nil {
		p.exit.Do(func() { c.disconnect(p) })
		_ = p.close() // this only stops the goroutines; errors from a crashed process are irrelevant
	}
	h.awaitExit()
}

// disconnect takes the network and the disk from a process, so that its remaining goroutines have no effect.
//
// The network must fail before the disk freezes. Any write that still reaches the disk then counts as made just
// before the crash, and the process cannot acknowledge a later write that it wrongly believes to be stored.
func (c *Cluster) disconnect(p *process) {
	p.dead.Store(true)
	c.net.Kill(p.host.machine())
	p.unheard.Store(true)
	c.net.SetPaused(p.host.machine(), false)
	p.host.disk.freeze()
}

// die records a fatal error of a member or its storage, unless the process has already crashed. When die returns, the process
// has no effect any more, as if it had exited.
func (c *Cluster) die(p *process, err error) {
	p.exit.Do(func() {
		p.host.fatal.Store(&err)
		c.disconnect(p)
		c.dying.Go(func() {
			if p.host.up.CompareAndSwap(p, nil) {
				_ = p.close()
			}
		})
	})
}

// processStable is the stable store of a process. It reports terms and votes to the observer.
//
// A real process exits on a fatal error, but the goroutines of a simulated one run on for a moment, and Raft panics if it cannot
// store a term. The store therefore hides that failure from a dead process.
type processStable struct {
	*guard.Stable
	observer *raftObserver
}

// SetUint64 stores a number, such as the term.
func (s processStable) SetUint64(key []byte, val uint64) error {
	if string(key) == keyVoteTerm {
		s.observer.voting(val)
	}
	defer s.observer.termStored()
	return s.unlessDead(s.Stable.SetUint64(key, val))
}

// SetTermAndVote stores a term and the vote that is expected in it.
func (s processStable) SetTermAndVote(term uint64, candidate []byte) error {
	defer s.observer.termStored()
	return s.unlessDead(s.Stable.SetTermAndVote(term, candidate))
}

// Set stores a value, such as the candidate of a vote.
func (s processStable) Set(key, val []byte) error {
	err := s.Stable.Set(key, val)
	if err == nil && string(key) == keyVoteCandidate {
		s.observer.voted(string(val))
	}
	return err
}

// unlessDead returns err, or nil if the process has lost its network and disk, so that other members cannot see the result.
func (s processStable) unlessDead(err error) error {
	if s.observer.process.dead.Load() {
		return nil
	}
	return err
}

// SnapshotIndex returns the Raft index of the newest snapshot on the disk of member i, or 0 if there is none.
func (c *Cluster) SnapshotIndex(i int) uint64 {
	all, err := c.hosts[i].snaps.List()
	if err != nil || len(all) == 0 {
		return 0
	}
	return all[0].Index
}

// SnapshotReads returns how many times member i has read a snapshot from its disk. A member reads one at startup, after
// receiving one, and in order to send one.
func (c *Cluster) SnapshotReads(i int) int { return c.hosts[i].snaps.Reads() }

// Restart crashes a member, unless it is down, and starts it again.
func (c *Cluster) Restart(i int) {
	c.t.Helper()
	c.Crash(i)
	c.Start(i)
}

// close stops all members at the end of the test.
func (c *Cluster) close() {
	var wg sync.WaitGroup
	for i := range c.hosts {
		wg.Go(func() { c.Crash(i) })
	}
	wg.Wait()
	c.dying.Wait()
	if c.t.Failed() {
		c.t.Logf("recent log output of the members:\n%s", c.logs.String())
	}
}

// tailBuffer is a writer that keeps only the most recent output.
type tailBuffer struct {
	text testutil.Buffer
}

// Write never fails.
func (l *tailBuffer) Write(p []byte) (int, error) {
	defer l.text.Trim(2 * MaxLogBytes)
	return l.text.Write(p)
}

func (l *tailBuffer) String() string {
	text := l.text.String()
	return strings.ToValidUTF8(text[max(0, len(text)-MaxLogBytes):], "")
}

// Failures returns the standing failures of all members, including those that have stopped.
func (c *Cluster) Failures() []background.Failure { return c.tasks.Failures() }
