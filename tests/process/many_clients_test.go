package process

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/internal/zookeeper/jute"
	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

const (
	// fewClients and manyClients are the numbers of clients in short and long runs.
	fewClients, manyClients = 100, 5000
	// openAtOnce limits the clients that start concurrently.
	openAtOnce = 32
	// maxClientGoroutines and maxClientMemory, in bytes, limit the cost of one client.
	maxClientGoroutines, maxClientMemory = 24, 256 << 10
)

// Many Go clients, each with a session, a lock and a watch, run in one process. Each uses a bounded amount of goroutines
// and memory, and all receive an event.
func TestManyClientsLiveInOneProcess(t *testing.T) {
	n := fewClients
	if harness.Long() {
		n = manyClients
	}
	m := bin.NewMember(t, "alone").Start().Ready()
	holt := m.Client()
	if _, err := holt.Create(t.Context(), "/news", nil, client.Persistent); err != nil {
		t.Fatal(err)
	}
	ctx, end := context.WithCancel(t.Context())
	before, memory := runtime.NumGoroutine(), memoryInUse()
	var open, notified, all sync.WaitGroup
	slots := make(chan struct{}, openAtOnce)
	open.Add(n)
	notified.Add(n)
	for i := range n {
		all.Go(func() {
			slots <- struct{}{}
			s, err := holt.OpenSession(ctx, 5*time.Minute)
			if err == nil {
				_, err = s.Lock(ctx, fmt.Sprint("/lock-", i), client.LockOptions{})
			}
			if err != nil {
				t.Errorf("opening a session and taking its lock: %v", err)
				open.Done()
				notified.Done()
				<-slots
				return
			}
			for message, err := range s.Client().Watch(ctx, client.WatchOptions{Paths: []string{"/news"}}) {
				switch {
				case ctx.Err() != nil:
				case err != nil:
					t.Errorf("the watch failed: %v", err)
				case message.Kind == client.Open:
					<-slots
					open.Done()
				case message.Kind == client.Changed:
					notified.Done()
				}
			}
			s.Leave() // The member is discarded, so the session need not be closed.
		})
	}
	open.Wait()
	harness.Eventually(t, harness.SettleTime, "every lock is watched, too", func() bool { return m.Metric("holt_streams") >= float64(2*n) })
	goroutines, bytes := (runtime.NumGoroutine()-before)/n, (memoryInUse()-memory)/n
	t.Logf("%d clients with a session, a lock and a watch each: %d goroutines and %d bytes a client", n, goroutines, bytes)
	if goroutines > maxClientGoroutines || bytes > maxClientMemory {
		t.Errorf("a client uses %d goroutines and %d bytes, want at most %d and %d", goroutines, bytes, maxClientGoroutines, maxClientMemory)
	}
	if _, err := holt.Put(t.Context(), "/news", []byte("all hear it"), client.Any()); err != nil {
		t.Fatal(err)
	}
	notified.Wait()
	end()
	all.Wait()
}

// memoryInUse returns the bytes of heap and stack in use after a garbage collection.
func memoryInUse() int {
	runtime.GC()
	var s runtime.MemStats
	runtime.ReadMemStats(&s)
	return int(s.HeapInuse + s.StackInuse)
}

// A member with 512 MiB serves 8,000 ZooKeeper clients that each write every few seconds, and therefore never ping. They keep
// their connections, and a new client's large write waits for no memory.
func TestASmallMemberServesALargeZooKeeperFleet(t *testing.T) {
	tier.Long(t)
	const clients, period, length, memory = 8000, 4 * time.Second, 5 * time.Minute, 512 << 20
	m := zktest.Start(t, bin, 1, harness.Env{"GOMEMLIMIT": fmt.Sprint(memory)}).Members[0]
	if _, err := m.Client().Put(t.Context(), "/status", nil, client.CreateOnly()); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	sleep := func(d time.Duration) (elapsed bool) {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(d):
			return true
		}
	}
	var fleet sync.WaitGroup
	defer fleet.Wait()
	defer stop()
	var conns []net.Conn
	for range clients {
		conns = append(conns, openZooKeeperSession(t, zktest.Addr(m)))
	}
	for i, conn := range conns {
		fleet.Go(func() {
			for pause := period * time.Duration(i) / clients; sleep(pause); pause = period {
				if err := setStatus(conn, 2000); err != nil {
					t.Errorf("a write of client %d failed: %v", i, err)
					stop()
				}
			}
		})
	}
	sleep(length)

	began := time.Now()
	if err := setStatus(openZooKeeperSession(t, zktest.Addr(m)), 100_000); err != nil {
		t.Errorf("the write of a new client failed: %v", err)
	}
	took := time.Since(began)
	if held := m.Metric(`holt_pool_in_use{pool="bytes"}`); held > m.Metric(`holt_pool_limit{pool="bytes"}`)/2 {
		t.Errorf("the fleet holds %.0f bytes, want less than half of the pool", held)
	}
	peak, err := peakMemory(m)
	if err != nil || peak > memory {
		t.Errorf("the member's peak memory = %d MiB, %v; want at most %d MiB", peak>>20, err, memory>>20)
	}
	t.Logf("the new client connected and wrote in %v, and the member's peak memory was %d MiB", took, peak>>20)
}

// openZooKeeperSession speaks the protocol directly, because a library's buffers for thousands of clients would take gigabytes.
func openZooKeeperSession(t *testing.T, addr string) net.Conn {
	const timeoutMs = 40_000
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	request := jute.AppendInt(jute.AppendLong(jute.AppendInt(nil, 0), 0), timeoutMs)
	if _, err := exchangeFrames(conn, jute.AppendNull(jute.AppendLong(request, 0))); err != nil {
		t.Fatalf("opening a session: %v", err)
	}
	return conn
}

func setStatus(conn net.Conn, size int) error {
	const xid, opSetData, anyVersion = 1, 5, -1
	request := jute.AppendText(jute.AppendInt(jute.AppendInt(nil, xid), opSetData), "/status")
	response, err := exchangeFrames(conn, jute.AppendInt(jute.AppendText(request, strings.Repeat("s", size)), anyVersion))
	if err != nil {
		return err
	}
	d := jute.NewDecoder(response)
	if _, _, code := d.Int(), d.Long(), d.Int(); code != 0 {
		return fmt.Errorf("setData returned the code %d", code)
	}
	return nil
}

func exchangeFrames(conn net.Conn, request []byte) (response []byte, err error) {
	conn.SetDeadline(time.Now().Add(harness.Patience))
	if _, err := conn.Write(jute.AppendText(nil, string(request))); err != nil {
		return nil, err
	}
	var size int32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	response = make([]byte, size)
	_, err = io.ReadFull(conn, response)
	return response, err
}
