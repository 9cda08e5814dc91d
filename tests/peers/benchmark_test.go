package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/tests/peers/client"
	"holt/tests/peers/report"
)

func TestInvalidFlagsAreRejected(t *testing.T) {
	for args, want := range map[string]string{
		"-suite read,reed":   `unknown suite "reed"`,
		"-programs lock,lok": `unknown program "lok"`,
		"-peers consul":      `unknown service "consul"`,
		"-peers holt-zk":     "needs the flag -holt",
		"-etcd /nonexistent": "no such file",
		"-rounds 0":          "must be positive",
		"read":               "unexpected argument",
	} {
		if _, err := parseOptions(strings.Fields(args), io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("parseOptions(%q) returned the error %v, want one that contains %q", args, err, want)
		}
	}
}

// By default, the benchmark selects the programs suite but not the long tree-write suite. -suite tree-write selects the
// latter instead, and -suite default,tree-write selects both.
func TestLongSuitesRunOnlyOnRequest(t *testing.T) {
	for args, want := range map[string][2]bool{"": {true, false}, "-suite tree-write": {false, true}, "-suite default,tree-write": {true, true}} {
		o, err := parseOptions(strings.Fields(args), io.Discard)
		if err != nil {
			t.Fatalf("parseOptions(%q) failed: %v, want success", args, err)
		}
		if got := [2]bool{o.hasSuite("programs"), o.hasSuite("tree-write")}; got != want {
			t.Errorf("%q selects programs and tree-write: %v, want %v", args, got, want)
		}
	}
}

// benchmark.alternate measures the services in reverse order in the second round, and skips one that has failed. It runs
// only one round if the time is used up.
func TestAlternateReversesTheOrderAndContinuesAfterAFailure(t *testing.T) {
	b := &benchmark{options: &options{out: t.TempDir(), cellTime: time.Hour}, report: &report.Report{}, launcher: &launcher{ctx: t.Context()}}
	workload := b.report.AddTable("table").AddWorkload("workload", "metric")
	var order []string
	measure := func(target *target) (report.Measurement, error) {
		order = append(order, target.name)
		if target.service == baselineService {
			return report.Measurement{}, errors.New("broken")
		}
		return measured(1), nil
	}
	var probes []probe
	for _, s := range []*service{holtService, baselineService, etcdService} {
		probes = append(probes, probe{workload, &target{service: s, cluster: &cluster{}, ready: func() error { return nil }}, measure})
	}
	b.alternate(probes, 2)
	if want := []string{"holt", "baseline", "etcd", "etcd", "holt"}; !slices.Equal(order, want) {
		t.Errorf("the order was %v, want %v", order, want)
	}
	if !workload.Failed("baseline") || workload.Failed("etcd") {
		t.Errorf("Failed() = %t for the baseline and %t for etcd, want true and false", workload.Failed("baseline"), workload.Failed("etcd"))
	}

	order, b.cellTime = nil, time.Nanosecond
	b.alternate(probes, 2)
	if want := []string{"holt", "etcd"}; !slices.Equal(order, want) {
		t.Errorf("with no time for repetitions, the order was %v, want %v", order, want)
	}
}

// truncatingConn returns a value that is too short from its first read.
type truncatingConn struct {
	client.Conn
	reads     *int
	recovered chan struct{} // closed at the third read
}

func (c truncatingConn) Read(string) ([]byte, error) {
	switch *c.reads++; *c.reads {
	case 1:
		return []byte("short"), nil
	case 3:
		close(c.recovered)
	}
	return writtenValue, nil
}

func (truncatingConn) Close() {}

// The benchmark's load generator counts a read that returns a truncated value as one error, and opens a new connection.
func TestLoadCountsErrorsAndReconnects(t *testing.T) {
	conn, dials := truncatingConn{reads: new(int), recovered: make(chan struct{})}, 0
	s := &service{dial: func(string, client.Options) (client.Conn, error) { dials++; return conn, nil }}
	self := &member{process: &process{Process: &os.Process{Pid: os.Getpid()}}}
	var result loadResult
	err := load{operation: localRead, clients: 1}.run(&target{service: s, cluster: &cluster{members: []*member{self}}}, &result,
		func() { <-conn.recovered })
	if err != nil || result.errors.count != 1 || dials != 2 {
		t.Errorf("run() = %v after %d failed requests and %d connections, want nil, 1 and 2", err, result.errors.count, dials)
	}
}

// The benchmark opens new sessions to wake a ZooKeeper server that has stalled.
func TestWakeRegularlyConnectsToZooKeeperAfterTheWakeInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dialed := make(chan struct{})
		s := &service{server: zooKeeperServer, dial: func(string, client.Options) (client.Conn, error) {
			close(dialed)
			return truncatingConn{}, nil
		}}
		start := time.Now()
		stop := (&target{service: s, cluster: &cluster{members: []*member{{}}}}).wakeRegularly()
		<-dialed
		stop()
		if waited := time.Since(start); waited != wakeInterval {
			t.Errorf("the session was opened after %v, want %v", waited, wakeInterval)
		}
	})
}

// The benchmark's snapshotCycle ends only when every member has written a snapshot since the cycle began. A .tmp directory
// counts as a snapshot that is still being written.
func TestCycleEndsWhenEveryMemberHasANewSnapshot(t *testing.T) {
	c := &cluster{members: []*member{{dataDir: t.TempDir()}, {dataDir: t.TempDir()}}}
	create := func(member int, name string) {
		if err := os.MkdirAll(filepath.Join(c.members[member].dataDir, "snapshots", name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	create(0, "2-900-1700000000001")
	cycle := &snapshotCycle{target: &target{cluster: c}}
	cycle.startSnapshots, _ = c.snapshots()
	create(0, "2-1800-1700000000002")
	if cycle.awaitEnd(0) {
		t.Error("the cycle ended before the second member had a snapshot")
	}
	create(1, "2-1801-1700000000003.tmp")
	if newest, writing := c.snapshots(); !writing || !slices.Equal(newest, []string{"2-1800-1700000000002", ""}) {
		t.Errorf("got the snapshots %q and writing=%v while the second member writes its first snapshot, want only the first member's newest, and true", newest, writing)
	}
	create(1, "2-1801-1700000000003")
	if !cycle.awaitEnd(0) {
		t.Error("the cycle did not end although both members have a new snapshot")
	}
}
