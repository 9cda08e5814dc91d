package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holt/tests/peers/client"
	"holt/tests/peers/report"
)

const (
	// reconnectPause is how long a client waits after an error before it reconnects.
	reconnectPause = 100 * time.Millisecond
	// maxSliceLengths limits how often a slice is extended because no request has completed in it.
	maxSliceLengths = 10
)

// operation performs one request on a key.
type operation func(c client.Conn, key string) error

func localRead(c client.Conn, key string) error { return checkValue(c.Read(key)) }

func linearizableRead(c client.Conn, key string) error { return checkValue(c.ReadLinearizable(key)) }

func checkValue(value []byte, err error) error {
	if err == nil && len(value) != valueBytes {
		return fmt.Errorf("a read returned %d bytes instead of %d", len(value), valueBytes)
	}
	return err
}

var writtenValue = randomValue(valueBytes)

func write(c client.Conn, key string) error { return c.Write(key, writtenValue) }

// load is a closed-loop workload: each client has its own connection, and sends a request as soon as it has the response
// to the previous one. Client i connects to member firstMember+i.
type load struct {
	operation   operation
	clients     int
	firstMember int
	options     client.Options
	// rampUp is how long the clients run before the measurement starts, after each has completed its first request.
	rampUp time.Duration
	// pooled keeps the connections open for the next run.
	pooled bool
	// oneMember connects all clients to firstMember. It cannot be combined with pooled.
	oneMember bool
	// meanPause, if set, makes each client pause for a random time after each response, as unrelated programs do.
	meanPause time.Duration
}

// connect opens the connection of client i.
func (l load) connect(t *target, i int) (client.Conn, error) {
	if l.oneMember {
		return t.connect(l.firstMember, l.options)
	}
	return t.connect(l.firstMember+i, l.options)
}

// pause waits between two requests of a client, or until stop is closed.
func (l load) pause(stop <-chan struct{}) {
	if l.meanPause > 0 {
		select {
		case <-time.After(time.Duration(rand.ExpFloat64() * float64(l.meanPause))):
		case <-stop:
		}
	}
}

// loadResult describes the requests that completed during one or more windows of a load.
type loadResult struct {
	latencies                     []float64 // in milliseconds, for successful requests only
	elapsed, serverCPU, clientCPU time.Duration
	errors                        errorCounter
	progressed                    atomic.Bool // whether a request has completed during a window
}

// errorCounter counts failed requests. It is safe for concurrent use.
type errorCounter struct {
	mu    sync.Mutex // guards count and last
	count int
	last  error
}

func (e *errorCounter) add(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.count++
	e.last = err
}

// measured returns a measurement with the given values and the errors so far.
func (e *errorCounter) measured(values ...float64) report.Measurement {
	e.mu.Lock()
	defer e.mu.Unlock()
	return report.Measurement{Values: values, Errors: e.count, LastError: e.last}
}

// run applies the load to a target, and adds the requests that complete while window runs to the result. Errors are
// counted during the ramp-up too.
func (l load) run(t *target, result *loadResult, window func()) error {
	conns := make([]client.Conn, l.clients)
	if l.pooled {
		conns = t.pooledConns(l)
	} else {
		defer closeAll(conns)
	}
	err := inParallel(l.clients, func(i int) (err error) {
		if conns[i] == nil {
			conns[i], err = l.connect(t, i)
		}
		return err
	})
	if err != nil {
		return err
	}
	var measuring atomic.Bool
	running, stop := context.WithCancel(context.Background())
	var clients, firstRequests sync.WaitGroup
	firstRequests.Add(l.clients)
	latencies := make([][]float64, l.clients)
	for i := range conns {
		clients.Go(func() {
			for key := i; running.Err() == nil; key += l.clients {
				start := time.Now()
				if err := l.request(t, &conns[i], i, keys[key%keyCount]); err != nil {
					result.errors.add(err)
					time.Sleep(reconnectPause)
				} else if measuring.Load() {
					latencies[i] = append(latencies[i], milliseconds(time.Since(start)))
					if len(latencies[i]) == 1 {
						result.progressed.Store(true)
					}
				}
				if key == i {
					firstRequests.Done()
				}
				l.pause(running.Done())
			}
		})
	}
	firstRequests.Wait()
	time.Sleep(l.rampUp)
	serverCPU, clientCPU, start := t.cpuTime(), cpuTime(os.Getpid()), time.Now()
	measuring.Store(true)
	window()
	measuring.Store(false)
	result.elapsed += time.Since(start)
	result.serverCPU += t.cpuTime() - serverCPU
	result.clientCPU += cpuTime(os.Getpid()) - clientCPU
	stop()
	clients.Wait()
	result.latencies = append(result.latencies, slices.Concat(latencies...)...)
	return nil
}

// request performs one operation of client i. After an error it closes the connection, and the next call reconnects.
func (l load) request(t *target, conn *client.Conn, i int, key string) (err error) {
	if *conn == nil {
		if *conn, err = l.connect(t, i); err != nil {
			return err
		}
	}
	if err = l.operation(*conn, key); err != nil {
		(*conn).Close()
		*conn = nil
	}
	return err
}

// loadMetrics names the values that loadResult.measurement returns.
var loadMetrics = []string{"requests/s", "p50 (ms)", "p99 (ms)", "server CPU (µs/request)", "client CPU (µs/request)"}

// latencyMetrics are the loadMetrics that summarize a single client.
var latencyMetrics = loadMetrics[p50Metric : p99Metric+1]

// The indexes of three of the loadMetrics.
const throughputMetric, p50Metric, p99Metric = 0, 1, 2

func (r *loadResult) measurement() (report.Measurement, error) {
	n := len(r.latencies)
	if n == 0 {
		return r.errors.measured(), errors.New("no request succeeded")
	}
	slices.Sort(r.latencies)
	return r.errors.measured(float64(n)/r.elapsed.Seconds(), report.Percentile(r.latencies, 50), report.Percentile(r.latencies, 99),
		microsecondsEach(r.serverCPU, n), microsecondsEach(r.clientCPU, n)), nil
}

// sliceOf returns the function that measures one slice of a load. If the server pauses for the whole slice, the slice is
// extended, so that the pause gives a low sample instead of a failure.
func (b *benchmark) sliceOf(l load) measureFunc {
	l.rampUp, l.pooled = b.slice/8, true
	return func(t *target) (report.Measurement, error) {
		var result loadResult
		err := l.run(t, &result, func() {
			for i := 0; i < maxSliceLengths && !result.progressed.Load(); i++ {
				time.Sleep(b.slice)
			}
		})
		if err != nil {
			return report.Measurement{}, err
		}
		return result.measurement()
	}
}
