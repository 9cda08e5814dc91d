package process

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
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
