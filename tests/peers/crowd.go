package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"holt/tests/peers/client"
)

const (
	// maxCrowdShare is the number of connections of one helper process, which is below the usual limits on open files.
	maxCrowdShare = 17_000
	// crowdHosts is the number of loopback addresses from which the crowd connects. With a single one, the kernel would spend
	// most of the CPU time on the search for free ports.
	crowdHosts = 250
	// crowdWatches is the number of watches of each connection: one on crowdKey, and the others on random znodes of the tree.
	crowdWatches = 10
	// crowdSessionTimeout is the default of most of ZooKeeper's client libraries and applications.
	crowdSessionTimeout = 30 * time.Second
	// crowdControlFile is the descriptor of the socket on which a helper process reports its counts.
	crowdControlFile = 3
)

// crowdKey is the znode that the whole crowd watches. The loads write only the keys before it.
var crowdKey = keys[keyCount-1]

// largestCrowd returns the default size of a crowd. The members that remain after a failure must be able to hold all of it.
func largestCrowd() int {
	const most, otherFiles = 50_000, 2000
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) != nil {
		return most
	}
	return min(most, (clusterSize-1)*max(int(min(files.Max, most))-otherFiles, otherFiles/10))
}

// crowd is a large number of idle ZooKeeper clients with watches. They run in helper processes.
type crowd struct {
	size      int
	processes []*process
	controls  []*os.File
}

// crowdShare is the part of a crowd that one process runs.
type crowdShare struct {
	Addrs            []string
	Watchers, Znodes int
}

// crowdCounts is a snapshot of client.WatcherCounts.
type crowdCounts struct{ Connected, Disconnects, Expired, Notifications int64 }

// startCrowd starts the helper processes. It does not wait for their connections.
func (b *benchmark) startCrowd(t *target) (*crowd, error) {
	c, share := &crowd{size: b.hugeConnections}, crowdShare{Znodes: b.hugeZnodes}
	for _, m := range t.members {
		share.Addrs = append(share.Addrs, m.clientAddr)
		if t.secondPort {
			share.Addrs[len(share.Addrs)-1] = m.secondAddr
		}
	}
	parts := (c.size + maxCrowdShare - 1) / maxCrowdShare
	for i := range parts {
		share.Watchers = shareOf(c.size, parts, i)
		if err := c.startShare(t, share); err != nil {
			c.stop()
			return nil, err
		}
	}
	return c, nil
}

func (c *crowd) startShare(t *target, share crowdShare) error {
	argument, err := json.Marshal(share)
	if err != nil {
		return err
	}
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	theirs := os.NewFile(uintptr(pair[1]), "control")
	defer theirs.Close()
	c.controls = append(c.controls, os.NewFile(uintptr(pair[0]), "control"))
	p, err := t.launcher.start([]string{ownExecutable, runCrowdCommand, string(argument)}, nil, filepath.Join(t.dir, "crowd.log"), theirs)
	if err == nil {
		c.processes = append(c.processes, p)
	}
	return err
}

func (c *crowd) stop() {
	for _, p := range c.processes {
		p.killAndWait()
	}
	for _, control := range c.controls {
		control.Close()
	}
}

// counts returns the totals of all helper processes.
func (c *crowd) counts() (total crowdCounts, err error) {
	for _, control := range c.controls {
		var part crowdCounts
		if _, err = control.Write([]byte{0}); err == nil {
			_, err = fmt.Fscanln(control, &part.Connected, &part.Disconnects, &part.Expired, &part.Notifications)
		}
		if err != nil {
			return total, fmt.Errorf("asking a process of the crowd: %w", err)
		}
		total.Connected += part.Connected
		total.Disconnects += part.Disconnects
		total.Expired += part.Expired
		total.Notifications += part.Notifications
	}
	return total, nil
}

// awaitConnected waits until the whole crowd is connected, and returns its counts.
func (c *crowd) awaitConnected(t *target) (counts crowdCounts, err error) {
	err = t.retry(func() error {
		if counts, err = c.counts(); err == nil && counts.Connected < int64(c.size) {
			err = fmt.Errorf("%d of %d clients are connected", counts.Connected, c.size)
		}
		return err
	})
	return counts, err
}

// runCrowd is the main function of a helper process. It reports its counts whenever it reads a byte from the control socket.
func runCrowd(argument string) error {
	var share crowdShare
	if err := json.Unmarshal([]byte(argument), &share); err != nil {
		return err
	}
	var counts client.WatcherCounts
	go func() {
		connecting := make(chan struct{}, maxParallelCalls)
		for i := range share.Watchers {
			first := i % len(share.Addrs)
			w := &client.Watcher{
				Addrs: slices.Concat(share.Addrs[first:], share.Addrs[:first]), Paths: []string{crowdKey},
				SessionTimeout: crowdSessionTimeout, Counts: &counts, From: netip.AddrFrom4([4]byte{127, 0, 1, byte(1 + rand.IntN(crowdHosts))}),
			}
			if i/len(share.Addrs)%2 == 1 { // The clients of a lost member spread over both others.
				slices.Reverse(w.Addrs[1:])
			}
			for len(w.Paths) < crowdWatches {
				w.Paths = append(w.Paths, treePath(rand.IntN(share.Znodes)))
			}
			connecting <- struct{}{}
			go w.Run(func() { <-connecting })
		}
	}()
	control := os.NewFile(crowdControlFile, "control")
	for {
		_, readErr := control.Read(make([]byte, 1))
		_, writeErr := fmt.Fprintln(control, counts.Connected.Load(), counts.Disconnects.Load(), counts.Expired.Load(), counts.Notifications.Load())
		if err := errors.Join(readErr, writeErr); err != nil {
			return err
		}
	}
}
