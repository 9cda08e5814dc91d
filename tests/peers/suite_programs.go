package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"holt/tests/peers/client"
	"holt/tests/peers/report"
)

// programSliceLengths is the length of a slice of this suite, as a multiple of -slice. A single step can take 300 ms.
const programSliceLengths = 3

// largeWriteSlices is the number of slices that a measurement of large writes lasts on ZooKeeper.
const largeWriteSlices = 5

var programMetrics = []string{"operations/s", "p50 of a step (ms)", "p99 of a step (ms)", "server CPU (µs/operation)",
	"client CPU (µs/operation)", "disk writes of a member (KiB/operation)"}

// programsSuite measures the workloads of real programs, one group after the other on the same clusters.
func (b *benchmark) programsSuite() {
	table := b.report.AddTable("Workloads of HTTP programs")
	for _, p := range httpPrograms() {
		b.measurePrograms(table, setup{}, []program{p}, etcdService, holtService, baselineService)
	}
	b.stopClusters()
	table = b.report.AddTable("Workloads of ZooKeeper programs")
	for _, group := range programGroups() {
		candidates := []*service{zooKeeperService, holtZooKeeperService, baselineZooKeeperService}
		if strings.HasSuffix(group[0].name, "multi") {
			candidates = append(candidates, noHistoryService)
		}
		b.measurePrograms(table, setup{}, group, candidates...)
	}
}

// measurePrograms measures programs in turn. They share the time of one warm-up.
func (b *benchmark) measurePrograms(table *report.Table, s setup, group []program, candidates ...*service) {
	group = slices.DeleteFunc(group, func(p program) bool { return !slices.Contains(b.programs, p.name) })
	for _, p := range group {
		w := table.AddWorkload(p.name+": "+p.description, programMetrics...)
		if p.clients == 1 {
			w.Summary = programMetrics[:p99Metric+1]
		}
		probes := b.probes(w, s, candidates, nil)
		runs := make([]*programRun, len(probes))
		for i := range probes {
			runs[i] = &programRun{program: p, slice: programSliceLengths * b.slice}
			probes[i].measure = runs[i].measure
		}
		b.fillHistories(probes)
		b.warmUpFor(probes, b.programWarmUp/time.Duration(len(group)))
		if p.writesLargeValues() {
			b.alternateFor(probes, (b.rounds+2)/3, maxCycleTime)
		} else {
			b.alternate(probes, (b.rounds+1)/2)
		}
		for _, run := range runs {
			run.close()
		}
	}
}

// programRun is one program on one target.
type programRun struct {
	program
	slice   time.Duration
	workers []*worker // nil until the first slice
}

// measure runs one slice. Before the first, it prepares the run and lets the clients take some unmeasured steps.
func (r *programRun) measure(t *target) (report.Measurement, error) {
	if r.workers == nil {
		if err := r.prepare(t); err != nil {
			return report.Measurement{}, fmt.Errorf("preparing the workload: %w", err)
		}
		if _, err := r.runSlice(t, r.slice/4); err != nil {
			return report.Measurement{}, err
		}
	}
	if r.writesLargeValues() { // The sessions may have expired during the long slices of the other services.
		r.close()
		if err := inParallel(len(r.workers), func(i int) error { return r.workers[i].open() }); err != nil {
			return report.Measurement{}, err
		}
	}
	written := t.writtenBytes()
	serverCPU, clientCPU, start := t.cpuTime(), cpuTime(os.Getpid()), time.Now()
	latencies, err := r.runSlice(t, r.slice)
	if err != nil {
		return report.Measurement{}, err
	}
	elapsed, serverCPU, clientCPU := time.Since(start), t.cpuTime()-serverCPU, cpuTime(os.Getpid())-clientCPU
	operations := len(latencies) * r.operations
	slices.Sort(latencies)
	return measured(float64(operations)/elapsed.Seconds(), report.Percentile(latencies, 50), report.Percentile(latencies, 99),
		microsecondsEach(serverCPU, operations), microsecondsEach(clientCPU, operations),
		float64(t.writtenBytes()-written)/float64(operations*len(t.members))/1024), nil
}

// runSlice repeats the steps for the given time. Large writes last longer, and on holt until every member has completed
// another snapshot. Each slice after the first is thus a whole snapshot cycle.
func (r *programRun) runSlice(t *target, d time.Duration) (latencies []float64, err error) {
	switch {
	case !r.writesLargeValues():
		return r.repeatSteps(d)
	case t.server == zooKeeperServer: // It takes a snapshot only after 50,000 writes or more.
		return r.repeatSteps(largeWriteSlices * d)
	}
	before, _ := t.snapshots()
	for start := time.Now(); time.Since(start) < maxCycleTime; {
		more, err := r.repeatSteps(r.slice / 2)
		latencies = append(latencies, more...)
		if newest, _ := t.snapshots(); err != nil || allDiffer(before, newest) {
			return latencies, err
		}
	}
	return nil, errNoSnapshot
}

func allDiffer(a, b []string) bool {
	return slices.EqualFunc(a, b, func(x, y string) bool { return x != y })
}

// prepare creates the program's znodes, waits until all members have them, and connects the clients.
func (r *programRun) prepare(t *target) error {
	root := "/" + r.name
	znodes, children := []client.Znode{{Path: root}}, make([]string, r.children)
	for i := range children {
		children[i] = childPath(root, i)
		znodes = append(znodes, client.Znode{Path: children[i], Value: r.value})
	}
	err := t.withConn(0, defaultOptions, func(c client.Conn) error {
		const maxBatchBytes = 256 << 10 // ZooKeeper rejects a request of 1 MiB.
		for batch := range slices.Chunk(znodes, min(createBatch, max(1, maxBatchBytes/(len(r.value)+1)))) {
			if err := c.Create(batch); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		err = t.awaitPath(znodes[len(znodes)-1].Path)
	}
	leader := 0
	if err == nil {
		leader, err = t.findLeader()
	}
	for id := 0; id < r.clients && err == nil; id++ {
		w := &worker{id: id, root: root, children: children, value: r.value}
		// A single client uses a follower of every service.
		w.connect = func(offset int) (client.Conn, error) { return t.connect(leader+1+id+offset, defaultOptions) }
		if err = w.open(); err == nil {
			r.workers = append(r.workers, w)
		}
	}
	return err
}

// repeatSteps lets every client start steps for the given time, and returns the latencies of all steps once the last one
// has ended. Steps are long compared with a slice, so cutting them off would distort the rate.
func (r *programRun) repeatSteps(d time.Duration) ([]float64, error) {
	var clients sync.WaitGroup
	latencies, errs := make([][]float64, len(r.workers)), make([]error, len(r.workers))
	deadline := time.Now().Add(d)
	for i, w := range r.workers {
		clients.Go(func() {
			for start := time.Now(); errs[i] == nil; {
				w.steps++
				errs[i] = r.step(w)
				end := time.Now()
				if !w.uncounted {
					latencies[i] = append(latencies[i], milliseconds(end.Sub(start)))
				}
				if start = end; start.After(deadline) {
					return
				}
			}
			w.conn.Close() // Other clients may be waiting for its lock.
		})
	}
	clients.Wait()
	return slices.Concat(latencies...), cmp.Or(errs...)
}

func (r *programRun) close() {
	var conns []client.Conn
	for _, w := range r.workers {
		conns = append(conns, w.conn, w.watcher)
	}
	closeAll(conns)
}
