package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"holt/tests/peers/client"
	"holt/tests/peers/report"
)

// holt takes a snapshot whenever its log has grown by an amount that depends on the size of the tree. A window of fixed
// length would therefore contain a snapshot for some clusters and none for others. This suite measures exactly one
// snapshot cycle of each cluster instead: from the moment at which all members have completed a snapshot until all have
// completed the next one.

const (
	// cycleSlice is the minimum length of a slice. It is long compared with a garbage collection of the large tree.
	cycleSlice = 4 * time.Second
	// maxCycleTime limits the time under load in which a cluster must complete a snapshot.
	maxCycleTime = 3 * time.Minute
	// Up to maxFillerWrites values of fillerBytes are written to reach the first snapshot quickly.
	fillerBytes, maxFillerWrites = 256 << 10, 8192
)

var errNoSnapshot = errors.New("the members did not complete a snapshot in time")

// snapshotCycle is the measurement of one cluster.
type snapshotCycle struct {
	probe
	load           load
	startSnapshots []string // the newest snapshot of each member at the start of the cycle
	result         loadResult
	finished       bool
	outcome        report.Measurement
	err            error
}

// treeWriteSuite compares writes to a large tree with the same writes to an almost empty one.
func (b *benchmark) treeWriteSuite() {
	table := b.report.AddTable(fmt.Sprintf("Writes of %d clients during one snapshot cycle", b.treeWriters))
	candidates, metrics := []*service{holtService, baselineService}, append(slices.Clone(loadMetrics), "length of the cycle (s)")
	empty := table.AddWorkload("empty tree", metrics...)
	large := table.AddWorkload(report.Count(b.znodes)+" znodes", metrics...)
	ratio := table.AddWorkload("large tree ÷ empty tree", "requests/s", "p99")

	var cycles []*snapshotCycle
	for _, p := range append(b.probes(empty, setup{name: "empty"}, candidates, nil), b.probes(large, setup{name: "large"}, candidates, nil)...) {
		c := &snapshotCycle{probe: p, load: load{operation: write, clients: b.treeWriters, options: defaultOptions}, err: p.target.ready()}
		if c.err == nil && p.workload == large {
			c.err = p.target.createTree(b.znodes, valueBytes)
		}
		if c.err == nil {
			c.err = c.advanceToStart()
		}
		cycles = append(cycles, c)
	}
	for pending := slices.Clone(cycles); len(pending) > 0; {
		for _, c := range pending {
			c.runSlice()
			if c.finished {
				b.record(c.workload, c.target.name, c.outcome, c.err)
			}
		}
		pending = slices.DeleteFunc(pending, func(c *snapshotCycle) bool { return c.finished })
	}
	for _, s := range candidates {
		if empty.Results[s.name] != nil && large.Results[s.name] != nil {
			m, err := compareCycles(large.Results[s.name], empty.Results[s.name])
			b.record(ratio, s.name, m, err)
		}
	}
}

func compareCycles(large, empty *report.Result) (m report.Measurement, err error) {
	if large.Failure != "" || empty.Failure != "" {
		return m, errors.New("one of the two cycles was not measured")
	}
	for _, metric := range []string{loadMetrics[throughputMetric], loadMetrics[p99Metric]} {
		m.Values = append(m.Values, large.Samples[metric][0]/empty.Samples[metric][0])
	}
	return m, nil
}

// provokeSnapshot fills the log with large writes until a snapshot begins.
func (c *snapshotCycle) provokeSnapshot() error {
	t := c.target
	t.awaitIdle(maxTreeSettleTime)
	c.startSnapshots, _ = t.snapshots()
	return t.withConn(0, defaultOptions, func(conn client.Conn) error {
		filler := randomValue(fillerBytes)
		for range maxFillerWrites {
			if newest, writing := t.snapshots(); writing || !slices.Equal(newest, c.startSnapshots) {
				return write(conn, keys[0])
			}
			if err := conn.Write(keys[0], filler); err != nil {
				return err
			}
		}
		return errNoSnapshot
	})
}

// advanceToStart brings the cluster to the start of a cycle. The usual load runs until all members have completed a
// snapshot, as it will at the end of the cycle.
func (c *snapshotCycle) advanceToStart() error {
	t := c.target
	if err := c.provokeSnapshot(); err != nil {
		return err
	}
	var completed bool
	if err := c.load.run(t, &loadResult{}, func() { completed = c.awaitEnd(maxCycleTime) }); err != nil {
		return err
	}
	if !completed {
		return errNoSnapshot
	}
	t.awaitIdle(maxTreeSettleTime)
	c.startSnapshots, _ = t.snapshots()
	return nil
}

// runSlice runs the load for one slice, and sets c.finished if the cycle has ended or failed.
func (c *snapshotCycle) runSlice() {
	var ended bool
	if c.err == nil {
		c.err = c.load.run(c.target, &c.result, func() { ended = c.awaitEnd(cycleSlice) })
		c.target.awaitIdle(maxTreeSettleTime)
	}
	if c.err == nil {
		c.err = c.target.checkRunning()
	}
	if c.err == nil && !ended && c.result.elapsed > maxCycleTime {
		c.err = errNoSnapshot
	}
	if c.err == nil && ended {
		c.outcome, c.err = c.result.measurement()
		c.outcome.Values = append(c.outcome.Values, c.result.elapsed.Seconds())
	}
	c.finished = ended || c.err != nil
}

// awaitEnd waits for the given time, and returns true as soon as every member has a newer snapshot than at the start. It
// waits longer while a snapshot is being written, so that the whole snapshot competes with the load.
func (c *snapshotCycle) awaitEnd(wait time.Duration) bool {
	for start := time.Now(); time.Since(start) < max(wait, maxCycleTime); time.Sleep(2 * pollInterval) {
		newest, writing := c.target.snapshots()
		ended := allDiffer(newest, c.startSnapshots)
		if ended || !writing && time.Since(start) > wait {
			return ended
		}
	}
	return false
}

// snapshots returns the name of the newest complete snapshot of each member of a holt cluster, or "" for a member that
// has none. It also reports whether any member is writing a snapshot.
func (c *cluster) snapshots() (newest []string, writing bool) {
	for _, m := range c.members {
		var name, latest string
		entries, _ := os.ReadDir(filepath.Join(m.dataDir, "snapshots")) // A missing directory has no snapshots.
		for _, entry := range entries {
			// A name consists of the term, the index and the time in milliseconds, separated by hyphens.
			created := entry.Name()[strings.LastIndex(entry.Name(), "-")+1:]
			if strings.HasSuffix(created, ".tmp") {
				writing = true
			} else if created > latest {
				name, latest = entry.Name(), created
			}
		}
		newest = append(newest, name)
	}
	return newest, writing
}
