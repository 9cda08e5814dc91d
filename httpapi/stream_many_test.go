//go:build linux

package httpapi_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holt/httpapi"
)

// streamClients simulates many stream clients cheaply, with plain loopback sockets and one thread that counts events. That thread's
// CPU time is measured, so that it can be subtracted from that of the process.
type streamClients struct {
	marker  []byte // occurs once in each event
	poll    int
	fds     []int
	heads   atomic.Int64 // response headers received
	got     atomic.Int64 // events received
	want    atomic.Int64 // the count at which to signal reached
	reached chan struct{}
	stop    atomic.Bool
	ended   chan struct{}
	cpu     atomic.Int64 // the thread's CPU time in ns
}

// connectStreamClients serves h and connects the given number of clients, which all request target.
func connectStreamClients(b *testing.B, h http.Handler, many int, target string) *streamClients {
	b.Helper()
	return connectCountingClients(b, h, many, target, `"events":`)
}

// connectCountingClients is like connectStreamClients, for events that contain the marker.
func connectCountingClients(b *testing.B, h http.Handler, many int, target, marker string) *streamClients {
	b.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	srv := httpapi.NewServer("", h, slog.New(slog.DiscardHandler))
	served := make(chan struct{})
	go func() { _ = srv.Serve(httpapi.Listener(l)); close(served) }()
	c := &streamClients{marker: []byte(marker), reached: make(chan struct{}, 1), ended: make(chan struct{})}
	if c.poll, err = unix.EpollCreate1(0); err != nil {
		b.Fatal(err)
	}
	go c.read()
	b.Cleanup(func() {
		c.stop.Store(true)
		<-c.ended
		for _, fd := range c.fds {
			_ = unix.Close(fd)
		}
		_ = unix.Close(c.poll)
		_ = srv.Close()
		<-served
	})
	to := &unix.SockaddrInet4{Port: l.Addr().(*net.TCPAddr).Port, Addr: [4]byte{127, 0, 0, 1}}
	request := []byte("GET " + target + " HTTP/1.1\r\nHost: localhost\r\n\r\n")
	for range many {
		if err := c.join(to, request); err != nil {
			b.Fatal(err)
		}
	}
	for begun := time.Now(); c.heads.Load() < int64(many); runtime.Gosched() {
		if time.Since(begun) > time.Minute {
			b.Fatalf("after a minute, %d streams have begun, want %d", c.heads.Load(), many)
		}
	}
	return c
}

func (c *streamClients) join(to unix.Sockaddr, request []byte) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	if err != nil {
		return err
	}
	c.fds = append(c.fds, fd)
	if err := unix.Connect(fd, to); err != nil {
		return err
	}
	if _, err := unix.Write(fd, request); err != nil {
		return err
	}
	return unix.EpollCtl(c.poll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)})
}

// read counts the responses and events on all sockets until stop is set.
func (c *streamClients) read() {
	defer close(c.ended)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var ready [512]unix.EpollEvent
	buf := make([]byte, 64<<10)
	for !c.stop.Load() {
		n, err := unix.EpollWait(c.poll, ready[:], 100)
		if err != nil && err != unix.EINTR {
			panic(err)
		}
		for _, e := range ready[:max(n, 0)] {
			k, err := unix.Read(int(e.Fd), buf)
			if err != nil || k == 0 {
				panic(fmt.Sprintf("reading a stream: %v", err))
			}
			c.heads.Add(int64(bytes.Count(buf[:k], []byte("HTTP/1.1 200"))))
			c.got.Add(int64(bytes.Count(buf[:k], c.marker)))
		}
		c.cpu.Store(cpuTime(unix.RUSAGE_THREAD))
		if want := c.want.Load(); want > 0 && c.got.Load() >= want && c.want.CompareAndSwap(want, 0) {
			c.reached <- struct{}{}
		}
	}
}

// await waits until the count of events has reached before+more.
func (c *streamClients) await(b *testing.B, before, more int64) {
	c.want.Store(before + more)
	select {
	case <-c.reached:
	case <-time.After(time.Minute):
		b.Fatalf("received %d events, want %d", c.got.Load()-before, more)
	}
}

// serverCPU returns the CPU time of the process without the reading thread, in ns.
func (c *streamClients) serverCPU() int64 { return cpuTime(unix.RUSAGE_SELF) - c.cpu.Load() }

func cpuTime(who int) int64 {
	var u unix.Rusage
	if err := unix.Getrusage(who, &u); err != nil {
		panic(err)
	}
	return u.Utime.Nano() + u.Stime.Nano()
}

// heapInUse returns the bytes of heap and stack in use after a garbage collection.
func heapInUse() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}
