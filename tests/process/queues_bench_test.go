package process

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/httpapi/wire"
	"holt/tests/harness"
)

// queueLoad is one case of BenchmarkQueue.
type queueLoad struct {
	members, workers, items, delayed int
}

// maxMeasuredItems bounds the part of a backlog that is worked off.
const maxMeasuredItems = 2000

// BenchmarkQueue measures how fast Go clients take and complete the items of a full queue, and the requests and server
// CPU time per item. The figures exclude the request that adds an item.
func BenchmarkQueue(b *testing.B) {
	for _, load := range []queueLoad{
		{1, 1, 100, 0}, {1, 100, 100, 0}, {1, 1, 100_000, 0}, {1, 100, 100_000, 0}, {1, 100, 10_000, 10_000}, {1, 100, 10_000, 0}, {3, 100, 10_000, 0},
	} {
		b.Run(strings.Trim(fmt.Sprintf("%+v", load), "{}"), load.run)
	}
}

// queueTransport counts requests.
type queueTransport struct {
	http.Transport
	requests atomic.Int64
}

func (t *queueTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	t.requests.Add(1)
	return t.Transport.RoundTrip(r)
}

func (load queueLoad) fill(b *testing.B, c *client.Client) {
	var ops []wire.Op
	for i := range load.delayed + load.items {
		ops = append(ops, client.CreateOp("/jobs/item-", []byte("sweep"), client.Making{Mode: client.PersistentSequential, Parents: true}))
		if i < load.delayed {
			ops = append(ops, client.CreateOp(fmt.Sprintf("/jobs/item-%010d/taken", i), nil, client.Making{Mode: client.PersistentWithTTL, TTL: time.Hour}))
		}
	}
	for batch := range slices.Chunk(ops, 1000) {
		if _, err := c.Commit(b.Context(), batch); err != nil {
			b.Fatal(err)
		}
	}
}

func (load queueLoad) run(b *testing.B) {
	cluster := bin.NewCluster(b, load.members, nil).Start()
	load.fill(b, cluster.Client(0))
	transport := &queueTransport{MaxIdleConnsPerHost: load.workers}
	defer transport.CloseIdleConnections()
	var queues []*recipes.Queue
	for i := range load.workers {
		c, err := client.New(client.Config{Endpoints: cluster.URLs(i % load.members), HTTP: &http.Client{Transport: transport}, Timeout: harness.Patience})
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(c.Close)
		s, err := c.OpenSession(b.Context(), time.Hour)
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(s.Leave)
		queues = append(queues, recipes.NewQueue(s, "/jobs"))
	}
	serverCPU := func() (seconds float64) {
		for _, m := range cluster.Members {
			seconds += m.Metric("process_cpu_seconds_total")
		}
		return seconds
	}
	items := int64(min(load.items, maxMeasuredItems))
	var taken atomic.Int64
	var workers sync.WaitGroup
	transport.requests.Store(0)
	cpu, began := serverCPU(), time.Now()
	for _, q := range queues {
		workers.Go(func() {
			for taken.Add(1) <= items && !b.Failed() {
				item, err := q.Take(b.Context(), time.Hour)
				if err == nil {
					err = item.Done(b.Context())
				}
				if err != nil {
					b.Errorf("a worker failed: %v", err)
				}
			}
		})
	}
	workers.Wait()
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(items)/time.Since(began).Seconds(), "items/s")
	b.ReportMetric(float64(transport.requests.Load())/float64(items), "requests/item")
	b.ReportMetric((serverCPU()-cpu)*1e6/float64(items), "server-µs/item")
}

// The sizes that BenchmarkManyQueues compares.
const fewQueues, manyQueues = 500, 5000

// BenchmarkManyQueues measures the member's CPU time for queues that each have a waiting worker. Ten
// times the queues should cost at most 15 times as much, and idle queues no more after a large transaction than before it.
// The workers of the control wait for a plain znode instead, which shows how the cost of their connections grows.
func BenchmarkManyQueues(b *testing.B) {
	for _, delayed := range []int{0, 40} {
		b.Run(fmt.Sprint("jobs/delayed=", delayed), func(b *testing.B) { benchmarkJobs(b, delayed, waitForItem) })
		b.Run(fmt.Sprint("idle/delayed=", delayed), func(b *testing.B) { benchmarkIdleQueues(b, delayed) })
	}
	b.Run("jobs/control", func(b *testing.B) { benchmarkJobs(b, 0, waitForZnode) })
}

// workerPoll is the format of the URL at which a worker waits for the znode item-new in its queue.
type workerPoll string

const (
	waitForItem  workerPoll = "%s/v1/queues%s?wait=5m"
	waitForZnode workerPoll = "%s/v1/znodes%s/item-new?wait=5m"
)

// benchmarkJobs alternates between two members that get the same number of jobs, because the machine's speed changes.
func benchmarkJobs(b *testing.B, delayedItems int, poll workerPoll) {
	const rounds, factor = 12, manyQueues / fewQueues
	few, many := newWaitingWorkers(b, fewQueues, delayedItems), newWaitingWorkers(b, manyQueues, delayedItems)
	var small, large float64
	for range rounds {
		large += many.giveJobs(poll) / rounds
		for range factor {
			small += few.giveJobs(poll) / (rounds * factor)
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(small*1000, "ms/500-queues")
	b.ReportMetric(large*1000, "ms/5000-queues")
	b.ReportMetric(large/small, "ratio")
}

func benchmarkIdleQueues(b *testing.B, delayedItems int) {
	const idleSamples = 15
	w := newWaitingWorkers(b, manyQueues, delayedItems)
	w.wait(waitForItem)
	idle := func() float64 {
		samples := make([]float64, idleSamples) // Their median leaves out a snapshot or a garbage collection.
		for i := range samples {
			samples[i] = w.cpuTime(func() { time.Sleep(time.Second) })
		}
		slices.Sort(samples)
		return samples[idleSamples/2]
	}
	before := idle()
	w.commit(func(queue string) wire.Op {
		return client.CreateOp("/unrelated"+queue, nil, client.Making{Parents: true})
	})
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(before*1000, "idle-ms/s-before")
	b.ReportMetric(idle()*1000, "idle-ms/s-after")
}

// waitingWorkers is a member with many queues, at each of which one worker can wait.
type waitingWorkers struct {
	b         *testing.B
	member    *harness.Member
	client    *client.Client
	transport *http.Transport
	queues    []string
}

func newWaitingWorkers(b *testing.B, queues, delayedItems int) *waitingWorkers {
	m := bin.NewMember(b, "a").Start().Ready()
	w := &waitingWorkers{b: b, member: m, client: m.Client(), transport: &http.Transport{MaxIdleConnsPerHost: queues}}
	b.Cleanup(w.transport.CloseIdleConnections)
	for i := range queues {
		w.queues = append(w.queues, fmt.Sprint("/hosts/", i))
	}
	w.commit(func(queue string) wire.Op { return client.CreateOp(queue, nil, client.Making{Parents: true}) })
	for i := range delayedItems {
		w.commit(func(queue string) wire.Op {
			delay := client.Making{Mode: client.PersistentWithTTL, TTL: time.Hour, Parents: true}
			return client.CreateOp(fmt.Sprint(queue, "/item-", i, "/taken"), nil, delay)
		})
	}
	return w
}

// commit applies one transaction with an op for each queue.
func (w *waitingWorkers) commit(op func(queue string) wire.Op) {
	var ops []wire.Op
	for _, queue := range w.queues {
		ops = append(ops, op(queue))
	}
	if _, err := w.client.Commit(w.b.Context(), ops); err != nil {
		w.b.Fatal(err)
	}
}

// giveJobs returns the member's CPU time for one transaction with a job for each waiting worker, including their responses.
func (w *waitingWorkers) giveJobs(poll workerPoll) (seconds float64) {
	answered := w.wait(poll)
	seconds = w.cpuTime(func() {
		w.commit(func(queue string) wire.Op { return client.CreateOp(queue+"/item-new", nil, client.Making{}) })
		answered()
	})
	w.commit(func(queue string) wire.Op { return wire.Op{Op: "delete", Path: queue + "/item-new"} })
	return seconds
}

// wait returns once a worker waits at each queue. The returned function blocks until all of them have an item.
func (w *waitingWorkers) wait(poll workerPoll) (answered func()) {
	var workers sync.WaitGroup
	w.b.Cleanup(workers.Wait)
	for _, queue := range w.queues {
		workers.Go(func() {
			if err := w.poll(poll, queue); err != nil && w.b.Context().Err() == nil {
				w.b.Errorf("waiting for an item: %v", err)
			}
		})
	}
	harness.EventuallyObserved(w.b, time.Minute, fmt.Sprintf("all %d workers wait", len(w.queues)), func() (any, bool) {
		waiting := int(w.member.Metric("holt_long_polls"))
		return waiting, waiting == len(w.queues)
	})
	return workers.Wait
}

// poll waits for an item with one request. The Go client would also renew its wait and probe the member.
func (w *waitingWorkers) poll(poll workerPoll, queue string) error {
	r, err := http.NewRequestWithContext(w.b.Context(), http.MethodGet, fmt.Sprintf(string(poll), w.member.URL, queue), nil)
	if err != nil {
		return err
	}
	res, err := w.transport.RoundTrip(r)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err == nil && (res.StatusCode != http.StatusOK || strings.Contains(string(body), `"ready":0`)) {
		err = fmt.Errorf("the wait ended with %s, want an item", body)
	}
	return err
}

func (w *waitingWorkers) cpuTime(action func()) (seconds float64) {
	before := w.member.Metric("process_cpu_seconds_total")
	action()
	return w.member.Metric("process_cpu_seconds_total") - before
}
