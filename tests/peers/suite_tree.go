package main

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"holt/tests/peers/client"
	"holt/tests/peers/report"
)

const (
	znodesPerParent = 1000
	// maxTreeSettleTime limits the wait for a cluster with a large tree to finish a snapshot or a garbage collection.
	maxTreeSettleTime = 10 * time.Second
)

// treeSuite measures the size of a large tree on a single member, and the time to restart with it.
func (b *benchmark) treeSuite() {
	table := b.report.AddTable(report.Count(b.znodes) + " znodes on one member")
	candidates, single := []*service{holtService, baselineService, zooKeeperService, etcdService}, setup{single: true}
	loading := table.AddWorkload("load", "znodes/s", "growth of resident memory (bytes/znode)", "disk (bytes/znode)")
	restart := table.AddWorkload("restart after SIGKILL", "time to the first read (s)", "resident memory (bytes/znode)", "private memory (bytes/znode)")
	b.alternate(b.probes(loading, single, candidates, b.measureTreeLoad), 1)
	b.alternate(b.probes(restart, single, candidates, func(t *target) (report.Measurement, error) {
		if loading.Results[t.name] == nil || loading.Failed(t.name) {
			return report.Measurement{}, errors.New("the tree was not loaded")
		}
		return b.measureRestart(t)
	}), b.repeats)
}

func treeParent(i int) string { return fmt.Sprintf("/tree/d%04d", i/znodesPerParent) }

func treePath(i int) string { return fmt.Sprintf("%s/k%06d", treeParent(i), i) }

// createTree creates a large tree with values of the given size, and waits until all members have it.
func (t *target) createTree(znodes, size int) error {
	parents := (znodes + znodesPerParent - 1) / znodesPerParent
	// The last znode is created after all others, so a member that has it has the whole tree.
	for _, group := range []struct {
		count int
		path  func(int) string
	}{
		{1, func(int) string { return "/tree" }},
		{parents, func(i int) string { return treeParent(i * znodesPerParent) }},
		{znodes - 1, treePath},
		{1, func(int) string { return treePath(znodes - 1) }},
	} {
		if err := t.createEach(group.count, group.path, size); err != nil {
			return err
		}
	}
	return t.awaitPath(treePath(znodes - 1))
}

func (b *benchmark) measureTreeLoad(t *target) (report.Measurement, error) {
	memoryBefore, start := t.residentBytes(), time.Now()
	if err := t.createTree(b.znodes, valueBytes); err != nil {
		return report.Measurement{}, err
	}
	n, elapsed := float64(b.znodes), time.Since(start)
	time.Sleep(time.Second)
	t.awaitIdle(maxTreeSettleTime)
	return measured(n/elapsed.Seconds(), (t.residentBytes()-memoryBefore)/n, diskBytes(t.members[0].dataDir)/n), nil
}

// diskBytes returns the space that is allocated to the files below a directory. It ignores files that the server
// deletes in the meantime.
func diskBytes(dir string) (total float64) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		var stat unix.Stat_t
		if unix.Lstat(path, &stat) == nil {
			total += float64(stat.Blocks) * 512
		}
		return nil
	})
	return total
}

// measureRestart kills the only member, and measures the time from its start until it serves the last znode.
func (b *benchmark) measureRestart(t *target) (report.Measurement, error) {
	t.members[0].process.killAndWait()
	start := time.Now()
	if err := t.startMember(0); err != nil {
		return report.Measurement{}, err
	}
	err := t.retry(func() error {
		return t.withConn(0, pollOptions, func(c client.Conn) error { return localRead(c, treePath(b.znodes-1)) })
	})
	return measured(time.Since(start).Seconds(), t.residentBytes()/float64(b.znodes), t.privateBytes()/float64(b.znodes)), err
}
