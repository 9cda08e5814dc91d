package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"holt/tests/peers/client"
	"holt/tests/peers/report"
)

// programSliceLengths is the length of a slice of this suite, as a multiple of -slice. A single step can take 300 ms.
const programSliceLengths = 3

// The slices of workloads with values of more than bulkValueBytes are bulkSliceFactor times as long. They then contain the
// snapshots that they cause, which a server could otherwise finish between two slices.
const bulkValueBytes, bulkSliceFactor = 64 << 10, 3

var (
	programMetrics  = []string{"operations/s", "p50 of a step (ms)", "p99 of a step (ms)", "server CPU (µs/operation)", "client CPU (µs/operation)"}
	programServices = []*service{zooKeeperService, holtZooKeeperService, baselineZooKeeperService}
)

// programsSuite measures the workloads of real ZooKeeper programs, one group after the other on the same clusters.
func (b *benchmark) programsSuite() {
	table := b.report.AddTable("Workloads of ZooKeeper programs")
	for _, group := range programGroups() {
		var probes []probe
		var runs []*programRun
		for _, p := range group {
			if !slices.Contains(b.programs, p.name) {
				continue
			}
			w := table.AddWorkload(p.name+": "+p.description, programMetrics...)
			if p.clients == 1 {
				w.Summary = programMetrics[:p99Metric+1]
			}
			for _, probe := range b.probes(w, setup{}, programServices, nil) {
				run := &programRun{program: p, slice: programSliceLengths * b.slice}
				if len(p.value) > bulkValueBytes {
					run.slice *= bulkSliceFactor
				}
				probe.measure = run.measure
				probes, runs = append(probes, probe), append(runs, run)
			}
		}
		b.warmUpFor(probes, b.programWarmUp)
		b.alternate(probes, (b.rounds+1)/2)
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
		if _, err := r.repeatSteps(r.slice / 4); err != nil {
			return report.Measurement{}, err
		}
	}
	serverCPU, clientCPU, start := t.cpuTime(), cpuTime(os.Getpid()), time.Now()
	latencies, err := r.repeatSteps(r.slice)
	if err != nil {
		return report.Measurement{}, err
	}
	elapsed, serverCPU, clientCPU := time.Since(start), t.cpuTime()-serverCPU, cpuTime(os.Getpid())-clientCPU
	operations := len(latencies) * r.operations
	slices.Sort(latencies)
	return measured(float64(operations)/elapsed.Seconds(), report.Percentile(latencies, 50), report.Percentile(latencies, 99),
		microsecondsEach(serverCPU, operations), microsecondsEach(clientCPU, operations)), nil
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
		w.connect = func() (client.Session, error) {
			conn, err := t.connect(leader+1+id, defaultOptions) // A single client uses a follower of every service.
			session, _ := conn.(client.Session)
			return session, err
		}
		if w.Session, err = w.connect(); err == nil {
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
				latencies[i] = append(latencies[i], milliseconds(end.Sub(start)))
				if start = end; start.After(deadline) {
					return
				}
			}
			w.Close() // Other clients may be waiting for its lock.
		})
	}
	clients.Wait()
	return slices.Concat(latencies...), cmp.Or(errs...)
}

func (r *programRun) close() {
	_ = inParallel(len(r.workers), func(i int) error { r.workers[i].Close(); return nil })
}
