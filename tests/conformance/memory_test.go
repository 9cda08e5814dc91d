package conformance

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/service"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// waiter opens the request with the number i, whose client then reads nothing.
type waiter func(w *world, i int) net.Conn

// httpWaiter sends a request in which {n} stands for its number and {etag} for the current ETag of its target.
func httpWaiter(request httpRequest) waiter {
	const asRoot = "Host: localhost\r\nAuthorization: Basic cm9vdDpyb290\r\n"
	return func(w *world, i int) net.Conn {
		header, method, target, body := request.parts()
		target = w.placeholders.Replace(strings.ReplaceAll(target, "{n}", fmt.Sprint(i)))
		conn := w.dial(httpAddr)
		if strings.Contains(header, "{etag}") {
			fmt.Fprintf(conn, "HEAD %s HTTP/1.1\r\n"+asRoot+"\r\n", strings.Replace(target, "wait=5m", "wait=0s", 1))
			res, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: http.MethodHead})
			w.check(err)
			header = strings.ReplaceAll(header, "{etag}", res.Header.Get("ETag"))
		}
		if header == "" {
			header = fmt.Sprint("Content-Length: ", len(body))
		}
		fmt.Fprintf(conn, "%s %s HTTP/1.1\r\n"+asRoot+"%s\r\n\r\n%s",
			method, target, w.placeholders.Replace(header), body)
		return conn
	}
}

// http2Waiter sends a GET request with such large windows that the connection stalls, and not only the stream.
func http2Waiter(target string) waiter {
	return func(w *world, _ int) net.Conn {
		const headers, settings, windowUpdate, endStreamAndHeaders = 1, 4, 8, 5
		const initialWindow, gibibyte = "\x00\x04", "\x40\x00\x00\x00"
		frame := func(kind, flags, stream byte, payload string) string {
			return string([]byte{0, 0, byte(len(payload)), kind, flags, 0, 0, 0, stream}) + payload
		}
		field := func(name, value string) string {
			return fmt.Sprintf("\x00%c%s%c%s", len(name), name, len(value), value)
		}
		fields := field(":method", "GET") + field(":scheme", "http") + field(":authority", "localhost") + field(":path", target)
		conn := w.dial(httpAddr)
		fmt.Fprint(conn, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", frame(settings, 0, 0, initialWindow+gibibyte),
			frame(windowUpdate, 0, 0, gibibyte), frame(headers, endStreamAndHeaders, 1, fields))
		return conn
	}
}

// zookeeperWaiter sends a request several times in a new session.
func zookeeperWaiter(times, opcode int, fields ...any) waiter {
	return func(w *world, _ int) net.Conn {
		c := w.connectZooKeeper(0, service.SessionID{})
		c.send(strings.Repeat(c.frame(1, opcode, fields), times))
		return c.conn
	}
}

// overwrite replaces the given number of MiB below /big.
func (w *world) overwrite(mib int) {
	value := strings.Repeat("x", 128<<10)
	for i := range 8 * mib {
		op := znode.PutOp(znode.MustPath(fmt.Sprint("/big/", i)), value)
		op.Parents = true
		w.apply(nil, op)
	}
}

func liveHeapMiB() int {
	synctest.Wait()
	runtime.GC()
	runtime.GC() // The second collection empties the pools.
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc >> 20)
}

// heapGrowth opens each request at a different state of the given size, and returns the MiB that they all keep in memory.
func (w *world) heapGrowth(open waiter, requests, stateMiB int) (grown int, conns []net.Conn) {
	w.node.SetSettings(znode.Settings{}) // The history would keep the old values too.
	w.overwrite(stateMiB)
	before := liveHeapMiB()
	for i := range requests {
		conns = append(conns, open(w, i))
		time.Sleep(50 * time.Millisecond)
		w.overwrite(stateMiB)
	}
	time.Sleep(4 * time.Second) // A stalled HTTP/2 connection has a grace period.
	return liveHeapMiB() - before, conns
}

// Long polls, streams, watches and unfinished uploads must not keep old versions of the tree on the heap while they wait.
func TestWaitingRequestsKeepNoOldState(t *testing.T) {
	const unchanged, requests, stateMiB = "If-None-Match: {etag}\n", 8, 1
	const line = `{"op":"children","path":"/big"}` + "\n"
	for name, open := range map[string]waiter{
		"poll for a new znode":      httpWaiter("GET /v1/znodes/absent?wait=5m"),
		"poll of data":              httpWaiter(unchanged + "GET /v1/znodes/app?wait=5m"),
		"poll of children":          httpWaiter(unchanged + "GET /v1/children/app?wait=5m"),
		"poll of instances":         httpWaiter(unchanged + "GET /v1/children/app?include=data&wait=5m"),
		"poll of an ACL":            httpWaiter(unchanged + "GET /v1/acl/app?wait=5m"),
		"poll of a lock":            httpWaiter(unchanged + "GET /v1/locks/app/lock?wait=5m"),
		"lock waiter":               httpWaiter("Holt-Session: {session}\nPOST /v1/locks/app/lock?wait=5m&holder=h{n}"),
		"stream":                    httpWaiter("GET /v1/watch/app"),
		"stream with initial state": httpWaiter("GET /v1/watch/app?initial=true&recursive=true&include=data"),
		"resumed stream":            httpWaiter("GET /v1/watch/app?recursive=true&since=1"),
		"stream of a session":       httpWaiter("GET /v1/sessions/{session}/events"),
		"idle pipeline":             httpWaiter("Content-Length: 1000000000\nPOST /v1/pipeline " + line),
		"unfinished import":         httpWaiter("Content-Length: 1000\nPUT /v1/tree/new{n} " + `{"path":"/a","mode":"persistent","data":""}` + "\n"),
		"ZooKeeper data watch":      zookeeperWaiter(1, 4, "/app", true),
		"ZooKeeper child watch":     zookeeperWaiter(1, 8, "/app", true),
		"ZooKeeper recursive watch": zookeeperWaiter(1, 106, "/app", 1),
	} {
		t.Run(name, func(t *testing.T) {
			withWorld(t, options{}, func(w *world) {
				grown, conns := w.heapGrowth(open, requests, stateMiB)
				if grown >= requests*stateMiB/2 {
					t.Errorf("%d requests keep %d MiB of a state of %d MiB, want less than %d MiB", requests, grown, stateMiB, requests*stateMiB/2)
				}
				conns[0].SetDeadline(time.Now().Add(time.Millisecond))
				if got, err := io.ReadAll(conns[0]); err == nil || strings.Contains(string(got), "Content-Length") {
					t.Errorf("reading the first response returned %q, %v; want a timeout because the request is still waiting", got, err)
				}
			})
		})
	}
}

// Fourteen clients stop reading large responses, each from a different version of a 12 MiB tree. The heap must grow by
// 12 to 114 MiB, so the member keeps at least one of those versions, but not all of them.
func TestSlowReadersKeepALimitedNumberOfOldStates(t *testing.T) {
	tier.Slow(t)
	const requests, stateMiB = 14, 12
	const limitMiB = 3*stateMiB + 64 + requests // Each connection also has buffers.
	for name, open := range map[string]waiter{
		"export":          httpWaiter("GET /v1/tree/big?include=data"),
		"HTTP/2":          http2Waiter("/v1/tree/big?include=data"),
		"listing":         httpWaiter("GET /v1/children/big?include=data"),
		"initial state":   httpWaiter("GET /v1/watch/big?initial=true&recursive=true&include=data"),
		"ZooKeeper reads": zookeeperWaiter(100, 4, "/big/0", false),
	} {
		t.Run(name, func(t *testing.T) {
			withWorld(t, options{}, func(w *world) {
				if grown, _ := w.heapGrowth(open, requests, stateMiB); grown > limitMiB || grown < stateMiB {
					t.Errorf("%d slow readers keep %d MiB, want %d to %d MiB", requests, grown, stateMiB, limitMiB)
				}
			})
		})
	}
}

// A slow snapshot download completes although 14 stalled exports each hold an old version of the tree.
func TestASlowBackupOutlastsStalledReaders(t *testing.T) {
	withWorld(t, options{}, func(w *world) {
		const stateMiB = 12
		w.overwrite(stateMiB)
		res, err := http.ReadResponse(bufio.NewReader(httpWaiter("GET /v1/snapshot")(w, 0)), nil)
		w.check(err)
		w.heapGrowth(func(w *world, i int) net.Conn {
			if _, err := io.CopyN(io.Discard, res.Body, 512<<10); err != nil {
				w.t.Fatalf("the snapshot download (status %d) failed beside %d stalled exports: %v, want it to continue", res.StatusCode, i, err)
			}
			return httpWaiter("GET /v1/tree/big?include=data")(w, i)
		}, 14, stateMiB)
		if _, err := io.Copy(io.Discard, res.Body); err != nil {
			w.t.Fatalf("the rest of the snapshot download failed beside the stalled exports: %v, want it to complete", err)
		}
	})
}
