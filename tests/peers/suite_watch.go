package main

import (
	"cmp"
	"os"
	"sync/atomic"
	"time"

	"holt/tests/peers/client"
	"holt/tests/peers/report"
)

const (
	// Each set of watchers receives warmUpChanges that are not measured, and then measuredChanges.
	warmUpChanges, measuredChanges = 1, 5
	// changePause separates the changes, so that each one finds the watchers waiting.
	changePause = 30 * time.Millisecond
)

var watchMetrics = []string{"last delivery after the write is sent (ms)", "last delivery after it is acknowledged (ms)",
	"server CPU (µs/delivery)", "client CPU (µs/delivery)"}

// watchSuite measures how long one change takes to reach many watchers.
func (b *benchmark) watchSuite() {
	table := b.report.AddTable("One change to " + report.Count(b.watchers) + " watchers")
	probes := b.probes(table.AddWorkload("one connection per watcher", watchMetrics...), setup{}, servicesWithBothBaselines,
		b.fanOut(b.watchers, defaultOptions))
	probes = append(probes, b.probes(table.AddWorkload("one shared connection per member", watchMetrics...), setup{}, []*service{etcdService},
		b.fanOut(min(clusterSize, b.watchers), defaultOptions))...)
	b.warmUpAgain(probes)
	b.alternate(probes, b.repeats)
}

// fanOut returns the function that measures watchers which share the given number of connections.
func (b *benchmark) fanOut(connections int, options client.Options) measureFunc {
	return func(t *target) (report.Measurement, error) { return measureFanOut(t, b.watchers, connections, options) }
}

// change is one write that all watchers must receive.
type change struct {
	value   []byte
	waiting atomic.Int64   // the number of connections that have not received the value
	done    chan time.Time // receives the time of the last delivery
}

// measureFanOut registers watchers on one key, changes the key several times, and returns the medians.
func measureFanOut(t *target, watchers, connections int, options client.Options) (m report.Measurement, err error) {
	conns := make([]client.Conn, connections)
	defer closeAll(conns)
	err = inParallel(connections, func(i int) (err error) {
		options := options
		options.Shared = shareOf(watchers, connections, i)
		if conns[i], err = t.connect(i, options); err != nil {
			return err
		}
		return conns[i].Watch(keys[0])
	})
	if err != nil {
		return m, err
	}
	leader, err := t.findLeader()
	if err != nil {
		return m, err
	}
	changes := make([]change, warmUpChanges+measuredChanges)
	for i := range changes {
		changes[i].value, changes[i].done = randomValue(valueBytes), make(chan time.Time, 1)
		changes[i].waiting.Store(int64(connections))
	}
	// The watchers report only after the last change or an error, so they do no extra work during a measurement.
	finished := make(chan error, connections)
	failed := make(chan error, connections)
	for _, conn := range conns {
		go func() {
			err := receiveChanges(conn, changes)
			if err != nil {
				failed <- err
			}
			finished <- err
		}()
	}
	err = t.withConn(leader, defaultOptions, func(writer client.Conn) (err error) {
		m, err = measureChanges(t, writer, changes, watchers, failed)
		return err
	})
	for range conns {
		err = cmp.Or(err, <-finished) // After an error, the other watchers time out.
	}
	return m, err
}

func receiveChanges(conn client.Conn, changes []change) error {
	for i := range changes {
		if err := conn.AwaitValue(changes[i].value); err != nil {
			return err
		}
		if changes[i].waiting.Add(-1) == 0 {
			changes[i].done <- time.Now()
		}
	}
	return nil
}

// measureChanges writes each change and waits until it has been delivered or a watcher has failed.
func measureChanges(t *target, writer client.Conn, changes []change, watchers int, failed <-chan error) (m report.Measurement, err error) {
	samples := make([][]float64, len(watchMetrics))
	for i := range changes {
		time.Sleep(changePause)
		serverCPU, clientCPU, sent := t.cpuTime(), cpuTime(os.Getpid()), time.Now()
		if err := writer.Write(keys[0], changes[i].value); err != nil {
			return m, err
		}
		acknowledged := time.Now()
		select {
		case err := <-failed:
			return m, err
		case delivered := <-changes[i].done:
			for metric, value := range []float64{milliseconds(delivered.Sub(sent)), milliseconds(delivered.Sub(acknowledged)),
				microsecondsEach(t.cpuTime()-serverCPU, watchers), microsecondsEach(cpuTime(os.Getpid())-clientCPU, watchers)} {
				samples[metric] = append(samples[metric], value)
			}
		}
	}
	for _, values := range samples {
		m.Values = append(m.Values, report.Median(values[warmUpChanges:]))
	}
	return m, nil
}
