package zookeeper

import (
	"errors"
	"fmt"
	"hash/adler32"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holt/internal/zookeeper/jute"
	"holt/tests/ensemble"
	"holt/tests/zookeeper/zktest"
)

// longestPause limits each pause, and is the timeout of the session that waits for its end.
const longestPause = 5 * time.Minute

// BenchmarkTakeoverPause compares two pauses with a million znodes of 100 bytes: a restart of three ZooKeeper servers, and
// their replacement by three members. Each lasts from the kill until an existing session has completed a write. Run it
// with -benchtime 1x.
func BenchmarkTakeoverPause(b *testing.B) {
	quorum, snapshot := ensemble.NewQuorum(b, 3), millionZnodes()
	for _, s := range quorum.Servers {
		s.JavaFlags = []string{"-Xmx2g"} // with the default collector and compilers
		dir := filepath.Join(s.Dir, "version-2")
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "snapshot.1"), snapshot, 0o600)); err != nil {
			b.Fatal(err)
		}
	}
	x := prepareTakeover(b, quorum.Start().Servers...)
	c := &rawClient{timeout: longestPause, patience: zktest.Patience}
	defer c.disconnect()
	awaitWrite(b, c, quorum.Addrs())
	// pause kills the servers and measures how long the operation takes to restore the service.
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
	restarted := pause(func() { quorum.Start() })
	switched := pause(func() { b.Log(x.runImport()) })
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(restarted.Seconds(), "restart-s")
	b.ReportMetric(switched.Seconds(), "takeover-s")
	b.ReportMetric(switched.Seconds()/restarted.Seconds(), "takeover/restart")
}

// awaitWrite returns once the client has written through any of the servers, in its existing session if it has one.
func awaitWrite(b *testing.B, c *rawClient, addrs []string) {
	session := c.session
	for i, deadline := 0, time.Now().Add(longestPause); time.Now().Before(deadline); i++ {
		time.Sleep(20 * time.Millisecond)
		addr := addrs[i%len(addrs)]
		if !strings.Contains(zktest.Word(addr, "srvr"), "Mode: ") || c.connect(addr) != nil {
			continue
		}
		if _, err := c.pipeline(rawRequest{op: opSetData, path: "/", argument: anyVersion}); err == nil {
			if session != 0 && c.session != session {
				b.Errorf("after the pause, the client has session %#x, want its earlier session %#x", c.session, session)
			}
			return
		}
	}
	b.Errorf("none of the servers %v accepted a write within %v", addrs, longestPause)
}

// millionZnodes returns a snapshot with 1,000 directories of 1,000 znodes. Creating them through a client would take minutes,
// and would leave a long log, which makes ZooKeeper's restart slower.
func millionZnodes() []byte {
	b := jute.AppendLong(jute.AppendInt([]byte("ZKSN"), 2), -1) // the format version and the database ID
	b = jute.AppendInt(jute.AppendInt(b, 0), 0)                 // no sessions and no ACLs
	add := func(path, data string, children int32) {
		b = jute.AppendText(jute.AppendText(b, path), data)
		for _, v := range []int64{-1, 1, 1, 0, 0} { // the open ACL, czxid, mzxid, ctime and mtime
			b = jute.AppendLong(b, v)
		}
		b = jute.AppendInt(jute.AppendInt(jute.AppendInt(b, 0), children), 0) // the three versions
		b = jute.AppendLong(jute.AppendLong(b, 0), 1)                         // the owner and pzxid
	}
	add("", "", 1000)
	add("/zookeeper", "", 0)
	add("/zookeeper/quota", "", 0)
	add("/zookeeper/config", "", 0)
	for i := range 1000 {
		add(fmt.Sprintf("/service-%03d", i), "", 1000)
		for j := range 1000 {
			data := fmt.Sprintf(`{"address":"10.%d.%d.%d","checksum":"%060x"}`, i%256, j/256, j%256, uint64(i*1000+j)*0x9e3779b97f4a7c15)
			add(fmt.Sprintf("/service-%03d/instance-%03d", i, j), data, 0)
		}
	}
	b = jute.AppendText(b, "/")
	return jute.AppendText(jute.AppendLong(b, int64(adler32.Checksum(b))), "/")
}
