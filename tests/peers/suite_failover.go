package main

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"syscall"
	"time"

	"holt/tests/peers/client"
	"holt/tests/peers/report"
)

const (
	// attemptInterval is the time between two attempts to write after the fault, and so the resolution of the result.
	attemptInterval = 5 * time.Millisecond
	// The load runs for between one and two times loadBeforeFault, so that the fault is not aligned with any timer.
	loadBeforeFault = 300 * time.Millisecond
	// failoverSyncDelay is the time that the suite slow-failover adds to each sync.
	failoverSyncDelay = 250 * time.Millisecond
	// slowCellTimes is how many times -cell-time that suite may use, because restarting a member takes many syncs.
	slowCellTimes = 8
)

var failoverLoad = load{operation: write, clients: 16, options: pollOptions}

// failoverSuite measures how long a cluster accepts no writes after it loses its leader.
func (b *benchmark) failoverSuite() {
	probes := b.failoverProbes("Loss of the leader", setup{})
	// A failover restarts a JVM, so the warm-up consists only of the writes.
	var writers []probe
	for _, p := range probes {
		writers = append(writers, probe{p.workload, p.target, b.sliceOf(failoverLoad)})
	}
	if !b.hasSuite("write") { // That suite has used the same clusters.
		b.warmUp(writers)
	}
	b.alternate(probes, b.repeats)
}

// slowFailoverSuite is like failoverSuite on a simulated slow disk. The syncs dominate, so the JVM needs no warm-up.
func (b *benchmark) slowFailoverSuite() {
	title := fmt.Sprintf("Loss of the leader with syncs %v slower", failoverSyncDelay)
	b.alternateFor(b.failoverProbes(title, setup{syncDelay: failoverSyncDelay}), b.repeats, slowCellTimes*b.cellTime)
}

// failoverProbes adds a table to the report, and returns the probes for a killed and for a frozen leader.
func (b *benchmark) failoverProbes(title string, s setup) []probe {
	table := b.report.AddTable(title)
	const metric = "time to the first acknowledged write (ms)"
	return append(
		b.probes(table.AddWorkload("leader killed (SIGKILL)", metric), s, coordinationServices, failoverAfter(syscall.SIGKILL)),
		b.probes(table.AddWorkload("leader frozen (SIGSTOP)", metric), s, coordinationServices, failoverAfter(syscall.SIGSTOP))...)
}

// failoverAfter returns the function that sends a signal to the leader under load, measures the outage, and restarts the
// leader. Requests are expected to fail during the outage, so they are not reported as errors.
func failoverAfter(signal syscall.Signal) measureFunc {
	return func(t *target) (report.Measurement, error) {
		leader, err := t.findLeader()
		if err != nil {
			return report.Measurement{}, err
		}
		var outage time.Duration
		var attempts sync.WaitGroup
		loadErr := failoverLoad.run(t, &loadResult{}, func() {
			time.Sleep(loadBeforeFault + rand.N(loadBeforeFault))
			if err = t.members[leader].process.Signal(signal); err == nil {
				outage, err = timeToFirstWrite(t, leader, &attempts)
			}
			err = cmp.Or(err, t.startMember(leader))
		})
		attempts.Wait()
		return measured(milliseconds(outage)), cmp.Or(loadErr, err, t.awaitPath(keys[0]))
	}
}

// timeToFirstWrite starts a write on a new connection at every attemptInterval, through each surviving member in turn,
// and returns the time until one is acknowledged. The attempts overlap, so that the result does not depend on a client's
// timeout or backoff. Some are still running when the function returns; the caller must wait for them.
func timeToFirstWrite(t *target, lostLeader int, attempts *sync.WaitGroup) (time.Duration, error) {
	start, acknowledged := time.Now(), make(chan time.Duration, 1)
	ticker := time.NewTicker(attemptInterval)
	defer ticker.Stop()
	for i := 0; time.Since(start) < t.patience(); i++ {
		select {
		case outage := <-acknowledged:
			return outage, nil
		case <-ticker.C:
		}
		attempts.Go(func() {
			_ = t.withConn(lostLeader+1+i%(clusterSize-1), pollOptions, func(c client.Conn) error {
				err := write(c, keys[0])
				if err == nil {
					select {
					case acknowledged <- time.Since(start):
					default:
					}
				}
				return err
			})
		})
	}
	return 0, errors.New("no write was acknowledged within " + t.patience().String())
}
