package zookeeper

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holt/tests/ensemble"
	"holt/tests/zookeeper/zktest"
)

// BenchmarkTakeoverPause compares two pauses with a million znodes of 100 bytes: a restart of three ZooKeeper servers, and
// their replacement by three members. Each lasts from the kill until an existing session has completed a write. Run it
// with -benchtime 1x.
func BenchmarkTakeoverPause(b *testing.B) {
	const directories, children = 1000, 1000
	quorum := ensemble.NewQuorum(b, 3)
	for _, s := range quorum.Servers {
		s.JavaFlags = []string{"-Xmx2g"} // the default collector and compilers
	}
	x := prepareTakeover(b, quorum.Start().Servers...)
	c := &rawClient{timeout: zktest.Patience, patience: zktest.Patience}
	defer c.disconnect()
	awaitWrite(b, c, quorum.Addrs())
	for i := range directories {
		dir := fmt.Sprintf("/service-%03d", i)
		batch := rawRequest{op: opMulti, items: []rawRequest{{op: opCreate, path: dir, perms: permAll}}}
		for j := range children - 1 {
			data := fmt.Appendf(nil, `{"address":"10.%d.%d.%d","checksum":"%064x"}`, i%256, j/256, j%256, (i*children+j)*0x9e3779b9)
			batch.items = append(batch.items, rawRequest{op: opCreate, path: fmt.Sprintf("%s/instance-%03d", dir, j), data: data, perms: permAll})
		}
		if frames, err := c.pipeline(batch); err != nil || !changesTree(&frames[0].result) {
			b.Fatalf("creating %s failed: %v", dir, err)
		}
	}
	// pause runs an operation that begins by killing the servers.
	pause := func(operation func()) time.Duration {
		quorum.Kill()
		began, took := time.Now(), make(chan time.Duration, 1)
		go func() {
			awaitWrite(b, c, quorum.Addrs())
			took <- time.Since(began)
		}()
		operation()
		return <-took
	}
	restart := func() { quorum.Start() }
	restarts := min(pause(restart), pause(restart)) // The first restart may have to replay a long log.
	switched := pause(func() { b.Log(x.runImport()) })
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(restarts.Seconds(), "restart-s")
	b.ReportMetric(switched.Seconds(), "takeover-s")
	b.ReportMetric(switched.Seconds()/restarts.Seconds(), "takeover/restart")
}

// awaitWrite returns once the client has written through any of the servers, in its existing session if it has one.
func awaitWrite(b *testing.B, c *rawClient, addrs []string) {
	session := c.session
	for i, deadline := 0, time.Now().Add(zktest.Patience); time.Now().Before(deadline); i++ {
		time.Sleep(20 * time.Millisecond)
		addr := addrs[i%len(addrs)]
		if !strings.Contains(zktest.Word(addr, "srvr"), "Mode: ") || c.connect(addr) != nil {
			continue
		}
		if _, err := c.pipeline(rawRequest{op: opSetData, path: "/", argument: anyVersion}); err == nil {
			if session != 0 && c.session != session {
				b.Error("the client lost its session")
			}
			return
		}
	}
	b.Error("no server accepted a write")
}
