package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"holt/tests/peers/client"
	"holt/tests/peers/report"
)

const (
	// hugeValueBytes lets three members of either service fit into 20 GiB of memory with ten million znodes.
	hugeValueBytes = 100
	// hugePatience replaces readyTimeout in this suite, and also limits the wait for a snapshot.
	hugePatience = 5 * time.Minute
	// hugeSettleTime limits the wait for the snapshots that the load has caused.
	hugeSettleTime = time.Minute
	// snapshotWriters is the number of clients that write while the members take snapshots.
	snapshotWriters = 64
	// zooKeeperSnapshotSettles is the time after its last change at which a snapshot file of ZooKeeper counts as complete.
	zooKeeperSnapshotSettles = 2 * time.Second
)

// hugeRun is the sequence of measurements on one cluster.
type hugeRun struct {
	*benchmark
	crowd *crowd
	seen  crowdCounts // at the end of the previous step
}

// hugeSuite measures a cluster of ten times the usual size. Only one fits into memory, so the services cannot alternate,
// and every value is a single sample.
func (b *benchmark) hugeSuite() {
	table := b.report.AddTable(fmt.Sprintf("%s znodes and %s connections", report.Count(b.hugeZnodes), report.Count(b.hugeConnections)))
	const memory = "memory of a member (MB)"
	withSessions := func(name string, metrics ...string) *report.Workload {
		return table.AddWorkload(name, append(metrics, "disconnects", "expired sessions")...)
	}
	r := &hugeRun{benchmark: b}
	steps := []struct {
		workload *report.Workload
		measure  measureFunc
	}{
		{table.AddWorkload("load", "znodes/s", memory, "disk of a member (MB)"), r.loadTree},
		{withSessions("connect", "time until all have their watches (s)", memory, "idle CPU (% of one CPU)"), r.withSessions(r.connect)},
		{withSessions("one change", "time until all are notified (s)"), r.withSessions(r.notifyAll)},
		{withSessions("writes during snapshots", "longest write (ms)", "p99 (ms)", "requests/s", memory), r.withSessions(r.writeThroughSnapshots)},
		{withSessions("restart of a follower", "time to the first read (s)"), r.withSessions(func(t *target) ([]float64, error) { return r.restart(t, false) })},
		{withSessions("catch-up of an empty member", "time to the first read (s)"), r.withSessions(func(t *target) ([]float64, error) { return r.restart(t, true) })},
		{withSessions("leader killed", "time to the first acknowledged write (s)", "time until all clients are back (s)"), r.withSessions(r.killLeader)},
	}
	for _, s := range []*service{holtZooKeeperService, baselineZooKeeperService, zooKeeperService} {
		if !slices.Contains(b.services, s) {
			continue
		}
		t := b.targetFor(setup{huge: true}, s)
		for _, step := range steps {
			m, err := probe{step.workload, t, step.measure}.run()
			b.record(step.workload, s.name, m, err)
			if err != nil {
				break
			}
		}
		if r.crowd != nil {
			r.crowd.stop()
		}
		*r = hugeRun{benchmark: b}
		b.stopClusters()
	}
}

// withSessions extends a step by what it has cost the crowd, which it waits for.
func (r *hugeRun) withSessions(step func(*target) ([]float64, error)) measureFunc {
	return func(t *target) (report.Measurement, error) {
		values, err := step(t)
		if err != nil {
			return report.Measurement{}, err
		}
		before := r.seen
		r.seen, err = r.crowd.awaitConnected(t)
		return measured(append(values, float64(r.seen.Disconnects-before.Disconnects), float64(r.seen.Expired-before.Expired))...), err
	}
}

func (t *target) megabytesPerMember() float64 { return t.residentBytes() / clusterSize / 1e6 }

func (r *hugeRun) loadTree(t *target) (report.Measurement, error) {
	start := time.Now()
	if err := t.createTree(r.hugeZnodes, hugeValueBytes); err != nil {
		return report.Measurement{}, err
	}
	rate := float64(r.hugeZnodes) / time.Since(start).Seconds()
	t.awaitIdle(hugeSettleTime)
	return measured(rate, t.megabytesPerMember(), diskBytes(t.members[0].dataDir)/1e6), nil
}

func (r *hugeRun) connect(t *target) (values []float64, err error) {
	start := time.Now()
	if r.crowd, err = r.startCrowd(t); err != nil {
		return nil, err
	}
	_, err = r.crowd.awaitConnected(t)
	return []float64{time.Since(start).Seconds(), t.megabytesPerMember(), t.cpuPercent(crowdSessionTimeout / 3)}, err
}

func (r *hugeRun) notifyAll(t *target) ([]float64, error) {
	var start time.Time
	err := t.withConn(0, defaultOptions, func(c client.Conn) error {
		start = time.Now()
		return write(c, crowdKey)
	})
	if err != nil {
		return nil, err
	}
	err = t.retry(func() error {
		counts, err := r.crowd.counts()
		if got := counts.Notifications - r.seen.Notifications; err == nil && got < counts.Connected {
			err = fmt.Errorf("%d of %d clients were notified", got, counts.Connected)
		}
		return err
	})
	return []float64{time.Since(start).Seconds()}, err
}

// writeThroughSnapshots measures small writes until every member has completed another snapshot.
func (r *hugeRun) writeThroughSnapshots(t *target) ([]float64, error) {
	writes := load{clients: snapshotWriters, options: defaultOptions, operation: func(c client.Conn, key string) error {
		if key == crowdKey {
			key = keys[0]
		}
		return write(c, key)
	}}
	await := t.awaitZooKeeperSnapshots
	if t.server != zooKeeperServer { // Small writes would take minutes to make a snapshot due.
		cycle := &snapshotCycle{target: t}
		if err := cycle.provokeSnapshot(); err != nil {
			return nil, err
		}
		await = func() bool { return cycle.awaitEnd(hugePatience) }
	}
	var result loadResult
	var completed bool
	if err := writes.run(t, &result, func() { completed = await() }); err != nil {
		return nil, err
	}
	m, err := result.measurement()
	if err = cmp.Or(err, m.LastError); err != nil {
		return nil, err
	}
	if !completed {
		return nil, errNoSnapshot
	}
	return []float64{slices.Max(result.latencies), m.Values[p99Metric], m.Values[throughputMetric], t.megabytesPerMember()}, nil
}

// awaitZooKeeperSnapshots reports whether every member completes a snapshot within hugePatience.
func (t *target) awaitZooKeeperSnapshots() bool {
	start, pending := time.Now(), slices.Clone(t.members)
	for ; len(pending) > 0 && time.Since(start) < hugePatience; time.Sleep(zooKeeperSnapshotSettles / 10) {
		pending = slices.DeleteFunc(pending, func(m *member) bool {
			files, _ := filepath.Glob(filepath.Join(m.dataDir, "version-2", "snapshot.*"))
			return slices.ContainsFunc(files, func(file string) bool {
				info, err := os.Stat(file)
				return err == nil && info.Size() > 0 && info.ModTime().After(start) && time.Since(info.ModTime()) > zooKeeperSnapshotSettles
			})
		})
	}
	return len(pending) == 0
}

// restart kills a follower, optionally deletes its data, and measures the time from its start until it serves the whole tree.
func (r *hugeRun) restart(t *target, empty bool) ([]float64, error) {
	leader, err := t.findLeader()
	if err != nil {
		return nil, err
	}
	follower := (leader + 1) % clusterSize
	m := t.members[follower]
	m.process.killAndWait()
	if empty {
		if err := errors.Join(os.RemoveAll(m.dataDir), os.Mkdir(m.dataDir, 0o700), t.server.configure(r.options, t.members, follower)); err != nil {
			return nil, err
		}
	}
	start := time.Now()
	if err := t.startMember(follower); err != nil {
		return nil, err
	}
	err = t.retry(func() error {
		return t.withConn(follower, pollOptions, func(c client.Conn) error { _, err := c.Read(treePath(r.hugeZnodes - 1)); return err })
	})
	return []float64{time.Since(start).Seconds()}, err
}

// killLeader kills the leader and does not restart it.
func (r *hugeRun) killLeader(t *target) ([]float64, error) {
	leader, err := t.findLeader()
	if err != nil {
		return nil, err
	}
	start := time.Now()
	if err := t.members[leader].process.Signal(syscall.SIGKILL); err != nil {
		return nil, err
	}
	var attempts sync.WaitGroup
	outage, err := timeToFirstWrite(t, leader, &attempts)
	attempts.Wait()
	t.members = slices.Delete(t.members, leader, leader+1)
	if err == nil {
		time.Sleep(time.Second) // The clients of the leader must have noticed that it is gone.
		_, err = r.crowd.awaitConnected(t)
	}
	return []float64{outage.Seconds(), time.Since(start).Seconds()}, err
}
