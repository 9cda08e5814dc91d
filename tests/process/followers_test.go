package process

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
)

// polledService is a cluster with a service at /app/instances, and a document of the same size at /app/settings. A policy
// protects both.
type polledService struct {
	*harness.Cluster
	t    testing.TB
	root *client.Client
}

func startPolledService(t testing.TB, instances int) *polledService {
	s := &polledService{Cluster: bin.NewCluster(t, 3, harness.Env{"HOLT_SUPER": rootDigest}).Start(), t: t}
	var err error
	s.root, err = client.New(client.Config{Endpoints: s.URLs(0), User: "root", Password: "root"})
	s.require(err)
	t.Cleanup(func() { s.root.Close() })
	const annDigest = "ann:sJFyGPfHsG2eFJ35Vs+yJ/xfYJVAGpCBwgPW3pdL8CQ="
	_, err = s.root.SetPolicy(t.Context(), "/app", []wire.ACLEntry{{Scheme: "digest", ID: annDigest, Perms: "r"}})
	s.require(err)
	session, err := s.root.OpenSession(t.Context(), 5*time.Minute)
	s.require(err)
	for i := range instances {
		name := fmt.Sprintf("/instance-%010d", i)
		_, err := session.Client().Commit(t.Context(), []wire.Op{
			client.CreateOp("/app/instances"+name, []byte("10.0.0.1:8080"), client.Making{Mode: client.Ephemeral, Parents: true}),
			client.CreateOp("/app/settings"+name, bytes.Repeat([]byte("x"), 77), client.Making{Parents: true}),
		})
		s.require(err)
	}
	return s
}

func (s *polledService) require(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// pollerFleet is a number of clients that follow one route with long polls, and move to the next member after a failure.
type pollerFleet struct {
	*polledService
	http     http.Client
	failures atomic.Int64
	values   []atomic.Int64 // the number in the first child, as each poller last saw it
	stop     func()
}

func (s *polledService) startPollers(count int, route string) *pollerFleet {
	f := &pollerFleet{polledService: s, values: make([]atomic.Int64, count)}
	f.http.Transport = &http.Transport{MaxIdleConnsPerHost: count}
	ctx, cancel := context.WithCancel(s.t.Context())
	var pollers sync.WaitGroup
	for i := range count {
		pollers.Go(func() {
			for member, tag := i, ""; ctx.Err() == nil; {
				var err error
				if tag, err = f.poll(ctx, s.Members[member%len(s.Members)].URL+route, tag, &f.values[i]); err != nil {
					f.failures.Add(1)
					member++
					time.Sleep(50 * time.Millisecond)
				}
			}
		})
		time.Sleep(100 * time.Microsecond) // All connections at once would overflow the members' backlogs.
	}
	f.stop = func() {
		cancel()
		pollers.Wait()
		f.http.CloseIdleConnections()
	}
	s.t.Cleanup(f.stop)
	return f
}

// poll sends one request, stores the value in its response, and returns the ETag for the next.
func (f *pollerFleet) poll(ctx context.Context, url, tag string, value *atomic.Int64) (string, error) {
	req, err := http.NewRequestWithContext(ctx, "GET", url+"&wait=5m", nil)
	if err != nil {
		return tag, err
	}
	req.SetBasicAuth("ann", "ann")
	req.Header.Set("If-None-Match", tag)
	res, err := f.http.Do(req)
	if err != nil {
		return tag, err
	}
	defer res.Body.Close()
	start := make([]byte, 128)
	if _, err := io.ReadFull(res.Body, start); err != nil || res.StatusCode != http.StatusOK {
		return tag, fmt.Errorf("unexpected response: %s", res.Status)
	}
	if _, err := io.Copy(io.Discard, res.Body); err != nil {
		return tag, err
	}
	var seen int64
	_, number, _ := strings.Cut(string(start), "value-")
	_, _ = fmt.Sscanf(number, "%d", &seen) // The initial value counts as 0.
	if before := value.Swap(seen); seen < before {
		f.t.Errorf("a poller saw the value %d after %d, want no older value", seen, before)
	}
	return res.Header.Get("ETag"), nil
}

// change writes the next value to the first child of a parent, and waits until every poller has it.
func (f *pollerFleet) change(parent string) {
	value := f.values[0].Load() + 1
	_, err := f.root.Put(f.t.Context(), parent+"/instance-0000000000", fmt.Append(nil, "value-", value), client.Any())
	f.require(err)
	for i := range f.values {
		harness.EventuallyObserved(f.t, time.Minute, fmt.Sprintf("poller %d has the value %d", i, value), func() (any, bool) {
			got := f.values[i].Load()
			return got, got == value
		})
	}
}

func TestClientsThatPollAChildListSeeEachChangeAcrossLeaderKills(t *testing.T) {
	t.Parallel()
	s := startPolledService(t, 10)
	fleet := s.startPollers(30, "/v1/children/app/instances?include=data")
	for range 3 {
		fleet.change("/app/instances")
		leader := s.Leader()
		leader.Kill()
		fleet.change("/app/instances")
		fleet.change("/app/instances")
		leader.Start().Ready()
	}
}

// BenchmarkFollowers compares the members' CPU time for a follower of 1,000 ephemeral instances with that for a follower of
// a document of the same size. The polls are linearizable, as in the recipe. It also reports the sum of the members' peak
// memory while the instances were followed.
func BenchmarkFollowers(b *testing.B) {
	for _, pollers := range []int{1000, 10_000} {
		for _, isBusy := range []bool{false, true} {
			b.Run(fmt.Sprintf("pollers=%d/busy=%t", pollers, isBusy), func(b *testing.B) {
				s := startPolledService(b, 1000)
				if isBusy {
					defer s.writeElsewhere()()
				}
				service := s.measureFollower(b, pollers, "/v1/children/app/instances?include=data&", "/app/instances")
				b.ReportMetric(s.peakMegabytes(), "peak-MB")
				document := s.measureFollower(b, pollers, "/v1/documents/app/settings?", "/app/settings")
				b.ReportMetric(service, "µs/service")
				b.ReportMetric(document, "µs/document")
				b.ReportMetric(service/document, "ratio")
			})
		}
	}
}

// writeElsewhere writes to another subtree about 50 times a second, until stop is called.
func (s *polledService) writeElsewhere() (stop func()) {
	var stopped atomic.Bool
	var writer sync.WaitGroup
	writer.Go(func() {
		for !stopped.Load() {
			if _, err := s.root.Put(s.t.Context(), "/elsewhere", nil, client.Any()); err != nil {
				s.t.Errorf("a background write failed: %v", err)
			}
			time.Sleep(20 * time.Millisecond)
		}
	})
	return func() {
		stopped.Store(true)
		writer.Wait()
	}
}

// measureFollower returns the members' CPU time in microseconds for each poller and change.
func (s *polledService) measureFollower(b *testing.B, pollers int, route, parent string) float64 {
	const changes = 10
	fleet := s.startPollers(pollers, route+"consistency=linearizable")
	defer fleet.stop()
	change := func() (cpuSoFar time.Duration) {
		fleet.change(parent)
		time.Sleep(300 * time.Millisecond) // The pollers begin to wait again.
		for _, m := range s.Members {
			cpuSoFar += threadTime(b, m)
		}
		return cpuSoFar
	}
	before := change()
	var after time.Duration
	for range changes * b.N {
		after = change()
	}
	if failures := fleet.failures.Load(); failures > 0 {
		b.Errorf("%d requests for %s failed", failures, route)
	}
	return float64((after - before).Microseconds()) / float64(changes*b.N*pollers)
}

func (s *polledService) peakMegabytes() (sum float64) {
	for _, m := range s.Members {
		peak, err := peakMemory(m)
		s.require(err)
		sum += float64(peak) / 1e6
	}
	return sum
}

// peakMemory returns the most bytes that a member's process has had in memory.
func peakMemory(m *harness.Member) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.Pid))
	if err != nil {
		return 0, err
	}
	var kibibytes int64
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(peak, &kibibytes)
	return kibibytes << 10, err
}
