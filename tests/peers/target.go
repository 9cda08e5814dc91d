package main

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"holt/tests/peers/client"
)

const (
	// The workloads use keyCount znodes with values of valueBytes each.
	keyCount   = 1024
	valueBytes = 256
	// createBatch is the number of znodes in one call of Create.
	createBatch = 500
	// maxParallelCalls limits how many connections are opened or closed at the same time.
	maxParallelCalls = 128
	// readyTimeout is the usual result of cluster.patience.
	readyTimeout = time.Minute
	pollInterval = 10 * time.Millisecond
)

var (
	// defaultOptions has the longest session timeout that ZooKeeper allows, so that connections need no pings.
	defaultOptions = client.Options{Timeout: 30 * time.Second, SessionTimeout: 40 * time.Second}
	// pollOptions is for requests to a cluster that may be unavailable.
	pollOptions = client.Options{Timeout: 2 * time.Second, SessionTimeout: 4 * time.Second}
)

var keys = func() (paths []string) {
	for i := range keyCount {
		paths = append(paths, fmt.Sprintf("/bench/k%04d", i))
	}
	return paths
}()

// randomValue returns random text, which needs no escaping and gives little advantage to a server that compresses.
func randomValue(size int) []byte {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	value := make([]byte, size)
	var bits uint64
	for i := range value {
		if i%10 == 0 {
			bits = rand.Uint64()
		}
		value[i], bits = alphabet[bits%64], bits/64
	}
	return value
}

// target is a service on a running cluster.
type target struct {
	*service
	*cluster
	// ready waits until the cluster has started and has the workloads' znodes. If it fails, so do all measurements of the
	// target, and the cluster may be nil.
	ready func() error
	// undisturbed turns wakeRegularly off.
	undisturbed bool
}

// connect opens a connection to member i. The index wraps around, so that consecutive indexes use all members.
func (t *target) connect(i int, options client.Options) (client.Conn, error) {
	m := t.members[i%len(t.members)]
	if t.secondPort {
		return t.dial(m.secondAddr, m.secureOptions(options, m.tlsSessions[1]))
	}
	return t.dial(m.clientAddr, m.secureOptions(options, m.tlsSessions[0]))
}

// withConn calls f with a new connection to member i.
func (t *target) withConn(i int, options client.Options, f func(client.Conn) error) error {
	conn, err := t.connect(i, options)
	if err != nil {
		return err
	}
	defer conn.Close()
	return f(conn)
}

// retry calls f until it succeeds, a member exits, or its patience ends.
func (t *target) retry(f func() error) error {
	for deadline := time.Now().Add(t.patience()); ; time.Sleep(pollInterval) {
		err := f()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		if err := t.checkRunning(); err != nil {
			return err
		}
	}
}

// findLeader returns the index of the leader. It waits for an election if necessary.
func (t *target) findLeader() (leader int, err error) {
	err = t.retry(func() (err error) {
		for leader = range t.members {
			var found bool
			err = t.withConn(leader, pollOptions, func(c client.Conn) (err error) { found, err = c.IsLeader(); return err })
			if found {
				return nil
			}
		}
		return cmp.Or(err, errors.New("the cluster has no leader"))
	})
	return leader, err
}

// awaitPath waits until every member serves a linearizable read of the path.
func (t *target) awaitPath(path string) error {
	for i := range t.members {
		err := t.retry(func() error {
			return t.withConn(i, pollOptions, func(c client.Conn) error { _, err := c.ReadLinearizable(path); return err })
		})
		if err != nil {
			return fmt.Errorf("waiting for member %d: %w", i+1, err)
		}
	}
	return nil
}

// createKeys waits until a new cluster is ready, and creates the znodes that the workloads use.
func (t *target) createKeys() error {
	if t.service == bareHTTPService {
		return t.awaitPath(keys[0])
	}
	if err := t.setUpAccess(); err != nil {
		return err
	}
	// The first write is retried until the cluster is ready. An attempt that timed out may still have been applied.
	err := t.retry(func() error {
		return t.withConn(0, pollOptions, func(c client.Conn) error {
			if _, err := c.Read("/bench"); err == nil {
				return nil
			}
			return c.Create([]client.Znode{{Path: "/bench"}})
		})
	})
	if err != nil {
		return err
	}
	if err := t.createAll(keys); err != nil {
		return err
	}
	return t.awaitPath(keys[keyCount-1])
}

// createAll creates znodes with random values, in parallel batches. Their parents must exist.
func (t *target) createAll(paths []string) error {
	return t.createEach(len(paths), func(i int) string { return paths[i] }, valueBytes)
}

// createEach is like createAll for the paths with the indexes below count, and for values of the given size.
func (t *target) createEach(count int, path func(int) string, size int) error {
	const loaders = 8
	return inParallel(min(loaders, (count+createBatch-1)/createBatch), func(loader int) error {
		return t.withConn(loader, defaultOptions, func(c client.Conn) error {
			for first := loader * createBatch; first < count; first += loaders * createBatch {
				var znodes []client.Znode
				for i := first; i < min(first+createBatch, count); i++ {
					znodes = append(znodes, client.Znode{Path: path(i), Value: randomValue(size)})
				}
				if err := c.Create(znodes); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// inParallel calls f for each index below n and returns the first error. After an error, it starts no more calls.
func inParallel(n int, f func(i int) error) error {
	var calls sync.WaitGroup
	slots, failed := make(chan struct{}, maxParallelCalls), make(chan error, n)
	for i := 0; i < n && len(failed) == 0; i++ {
		slots <- struct{}{}
		calls.Go(func() {
			if err := f(i); err != nil {
				failed <- err
			}
			<-slots
		})
	}
	calls.Wait()
	close(failed)
	return <-failed
}

// closeAll closes the connections that are not nil.
func closeAll(conns []client.Conn) {
	_ = inParallel(len(conns), func(i int) error {
		if conns[i] != nil {
			conns[i].Close()
		}
		return nil
	})
}

// shareOf returns the size of part i when total is divided into nearly equal parts.
func shareOf(total, parts, i int) int { return (total + parts - 1 - i) / parts }
