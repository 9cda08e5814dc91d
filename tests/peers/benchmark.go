package main

import (
	"cmp"
	"fmt"
	"log"
	"slices"
	"strings"
	"sync"
	"time"

	"holt/tests/peers/client"
	"holt/tests/peers/report"
)

const (
	clusterSize = 3
	// maxSettleTime limits the wait for a cluster to become idle after a measurement.
	maxSettleTime = 400 * time.Millisecond
	// wakeInterval bounds a stall of ZooKeeper; see wakeRegularly.
	wakeInterval = time.Second
)

// benchmark holds the state of one run.
type benchmark struct {
	*options
	report   *report.Report
	dataDir  string
	launcher *launcher
	slow     map[time.Duration]*launcher // the launchers that slowLauncher has created, by delay
	lastPort int
	targets  map[targetKey]*target // the targets whose clusters are running
}

// setup describes the clusters of a workload. Workloads with equal setups share their clusters.
type setup struct {
	// name separates the clusters of workloads that must not affect each other.
	name      string
	single    bool          // one member instead of clusterSize
	secure    bool          // set up as in production; see security
	huge      bool          // sized for the suite huge
	syncDelay time.Duration // the time that is added to each sync
	roundTrip time.Duration // the delay between the members
}

type targetKey struct {
	setup
	*service
}

// probe measures one workload on one target.
type probe struct {
	workload *report.Workload
	target   *target
	measure  measureFunc
}

// measureFunc performs one repetition of a measurement.
type measureFunc func(*target) (report.Measurement, error)

// probes returns a probe for each of the candidates that the flags select, and starts the clusters that they need.
func (b *benchmark) probes(w *report.Workload, s setup, candidates []*service, measure measureFunc) (probes []probe) {
	for _, service := range candidates {
		if slices.Contains(b.services, service) && strings.Contains(w.Name, b.only) {
			probes = append(probes, probe{w, b.targetFor(s, service), measure})
		}
	}
	return probes
}

// targetFor returns the service's target for a setup. It starts a cluster unless the server already has one.
func (b *benchmark) targetFor(s setup, service *service) *target {
	t := &target{service: service}
	for key, other := range b.targets {
		if key.setup == s && key.server == service.server {
			t.cluster, t.ready = other.cluster, other.ready
			return t
		}
	}
	err := b.startTarget(t, s)
	// Waiting is left to the first use, so that the clusters of a suite start at the same time.
	t.ready = sync.OnceValue(func() error {
		if err == nil {
			err = t.createKeys()
		}
		if err != nil {
			return fmt.Errorf("starting the cluster: %w", err)
		}
		return nil
	})
	if b.targets == nil {
		b.targets = map[targetKey]*target{}
	}
	b.targets[targetKey{s, service}] = t
	return t
}

func (b *benchmark) startTarget(t *target, s setup) (err error) {
	l, size := b.launcher, clusterSize
	if s.single {
		size = 1
	}
	if s.syncDelay > 0 {
		if l, err = b.slowLauncher(s.syncDelay); err != nil {
			return err
		}
	}
	t.cluster, err = b.startCluster(t.server, size, s, l)
	return err
}

// stopClusters stops all running clusters.
func (b *benchmark) stopClusters() {
	for _, t := range b.targets {
		if t.cluster != nil {
			t.stop()
		}
	}
	b.targets = nil
}

// warmUp repeats ZooKeeper's probes and discards their results, so that the JVM has compiled the code that they use.
// The other servers are compiled ahead of time.
func (b *benchmark) warmUp(probes []probe) { b.warmUpFor(probes, b.jvmWarmUp) }

// warmUpAgain is like warmUp, but takes a third of the time if an earlier suite has warmed up the same cluster.
func (b *benchmark) warmUpAgain(probes []probe) {
	if b.hasSuite("read") || b.hasSuite("write") {
		b.warmUpFor(probes, b.jvmWarmUp/3)
	} else {
		b.warmUp(probes)
	}
}

// warmUpFor is like warmUp, with the given time in place of jvmWarmUp.
func (b *benchmark) warmUpFor(probes []probe, d time.Duration) {
	probes = slices.DeleteFunc(slices.Clone(probes), func(p probe) bool {
		return p.target.ready() != nil || p.target.server != zooKeeperServer
	})
	if len(probes) == 0 || d <= 0 {
		return
	}
	log.Printf("warming up ZooKeeper for %v", d)
	for i, start := 0, time.Now(); time.Since(start) < d; i++ {
		p := probes[i%len(probes)]
		if _, err := p.run(); err != nil {
			p.workload.Record(p.target.name, report.Measurement{}, fmt.Errorf("during the warm-up: %w", err))
			time.Sleep(time.Second)
		}
	}
}

// historySteps is the number of steps of createAndDeleteMany that overfill holt's largest default history.
const historySteps = 300

// fillHistories makes each of holt's clusters evict previous versions and events, as one does that has run for a while.
func (b *benchmark) fillHistories(probes []probe) {
	for _, p := range probes {
		t := p.target
		if t.server != holtServer && t.server != baselineServer || t.ready() != nil || t.aged {
			continue
		}
		t.aged = true
		log.Printf("filling the history of %s", t.server.name)
		port := &target{service: holtZooKeeperService, cluster: t.cluster}
		err := port.withConn(0, defaultOptions, func(c client.Conn) (err error) {
			w := &worker{Session: c.(client.Session), root: "/bench/history-of-deleted-znodes", value: writtenValue}
			for err = w.doAll(w.create(w.root, 0)); err == nil && w.steps < historySteps; w.steps++ {
				err = createAndDeleteMany(w)
			}
			return err
		})
		if err != nil {
			p.workload.Record(t.name, report.Measurement{}, fmt.Errorf("filling the history: %w", err))
		}
		t.awaitIdle(maxSettleTime)
	}
}

// alternate runs every probe once per round. It reverses the order after each round, so that a steady drift in the
// machine's speed favors no service. A probe is not repeated after it has failed or has used up cellTime.
func (b *benchmark) alternate(probes []probe, rounds int) { b.alternateFor(probes, rounds, b.cellTime) }

// alternateFor is like alternate, with the given limit in place of cellTime.
func (b *benchmark) alternateFor(probes []probe, rounds int, cellTime time.Duration) {
	for _, p := range probes {
		_ = p.target.ready() // No cluster may still be starting during a measurement. The probe reports any error.
	}
	spent := make([]time.Duration, len(probes))
	for round := range rounds {
		order := slices.All(probes)
		if round%2 == 1 {
			order = slices.Backward(probes)
		}
		for i, p := range order {
			if spent[i] < cellTime && !p.workload.Failed(p.target.name) {
				start := time.Now()
				m, err := p.run()
				spent[i] += time.Since(start)
				b.record(p.workload, p.target.name, m, err)
			}
		}
	}
}

// run performs one measurement, and then waits for the cluster to become idle.
func (p probe) run() (report.Measurement, error) {
	if err := p.target.ready(); err != nil {
		return report.Measurement{}, err
	}
	stopWaking := p.target.wakeRegularly()
	m, err := p.measure(p.target)
	stopWaking()
	p.target.awaitIdle(maxSettleTime)
	return m, cmp.Or(p.target.checkRunning(), err)
}

// wakeRegularly opens and closes a session on a ZooKeeper cluster after every wakeInterval, until stop is called.
//
// The CommitProcessor of ZooKeeper 3.8.0 checks its queues before it takes the lock on which it waits, so it can miss a
// wakeup, and then sleeps until the next request. Real clients ping, but here all clients may be waiting. A new session
// is a commit, which wakes every member. A slice that has not stalled ends before the first one.
func (t *target) wakeRegularly() (stop func()) {
	if t.server != zooKeeperServer || t.undisturbed {
		return func() {}
	}
	var waker sync.WaitGroup
	stopped := make(chan struct{})
	waker.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stopped:
				return
			case <-time.After(wakeInterval):
				_ = t.withConn(i, pollOptions, func(client.Conn) error { return nil }) // The member may have been killed.
			}
		}
	})
	return func() { close(stopped); waker.Wait() }
}

// record adds a measurement to the report, logs it, and saves the report.
func (b *benchmark) record(w *report.Workload, column string, m report.Measurement, failure error) {
	if b.launcher.ctx.Err() != nil {
		select {} // A signal has killed the servers, so the measurement is invalid. The program is about to exit.
	}
	w.Record(column, m, failure)
	if failure != nil {
		log.Printf("%-9s %s: failed: %v", column, w.Name, failure)
	} else {
		log.Printf("%-9s %s: %.2f, %d errors", column, w.Name, m.Values, m.Errors)
	}
	if err := b.report.Save(b.out); err != nil {
		log.Print(err)
	}
}

// measured returns a measurement without errors.
func measured(values ...float64) report.Measurement { return report.Measurement{Values: values} }

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// microsecondsEach divides a duration among n operations.
func microsecondsEach(d time.Duration, n int) float64 {
	return float64(d) / float64(time.Microsecond) / float64(n)
}
