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
	// fewClients and manyClients are how many live in this process, the latter in long runs.
	fewClients, manyClients = 100, 5000
	// openAtOnce is how many of them begin at a time.
	openAtOnce = 32
	// mostGoroutines and mostMemory bound what one of them takes, in goroutines and bytes.
	mostGoroutines, mostMemory = 24, 256 << 10
)

// Clients with a session, a lock and a watch each live in one process. What each takes is bounded, and said.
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
	before, memory := runtime.NumGoroutine(), used()
	var open, heard, all sync.WaitGroup
	places := make(chan struct{}, openAtOnce)
	open.Add(n)
	heard.Add(n)
	for i := range n {
		all.Go(func() {
			places <- struct{}{}
			s, err := holt.OpenSession(ctx, 5*time.Minute)
			if err == nil {
				_, err = s.Lock(ctx, fmt.Sprint("/lock-", i), client.LockOptions{})
			}
			if err != nil {
				t.Error(err)
				open.Done()
				heard.Done()
				<-places
				return
			}
			for message, err := range s.Client().Watch(ctx, client.WatchOptions{Paths: []string{"/news"}}) {
				switch {
				case ctx.Err() != nil:
				case err != nil:
					t.Error(err)
				case message.Kind == client.Open:
					<-places
					open.Done()
				case message.Kind == client.Changed:
					heard.Done()
				}
			}
			s.Leave() // its end goes with the member's
		})
	}
	open.Wait()
	harness.Eventually(t, harness.SettleTime, "every lock is watched, too", func() bool { return m.Metric("holt_streams") >= float64(2*n) })
	goroutines, bytes := (runtime.NumGoroutine()-before)/n, (used()-memory)/n
	t.Logf("%d clients with a session, a lock and a watch each: %d goroutines and %d bytes a client", n, goroutines, bytes)
	if goroutines > mostGoroutines || bytes > mostMemory {
		t.Errorf("that is more than %d goroutines or %d bytes", mostGoroutines, mostMemory)
	}
	if _, err := holt.Put(t.Context(), "/news", []byte("all hear it"), client.Any()); err != nil {
		t.Fatal(err)
	}
	heard.Wait()
	end()
	all.Wait()
}

// used is the memory that is in use, with stacks, in bytes.
func used() int {
	runtime.GC()
	var s runtime.MemStats
	runtime.ReadMemStats(&s)
	return int(s.HeapInuse + s.StackInuse)
}
