package process

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/wire"
	"holt/tests/harness"
)

const (
	// pipeWriters is the number of concurrent pipelines.
	pipeWriters = 4
	// pipeBurst is the number of lines that a writer sends between two pauses.
	pipeBurst = 20
	// pipeLifetime is the longest time before a writer deliberately breaks its connection.
	pipeLifetime = 800 * time.Millisecond
	// pipeWindow limits a writer's unacknowledged lines.
	pipeWindow = 1000
	// For one response in pipeLoseOneIn, a writer discards the response and breaks its connection.
	pipeLoseOneIn = 200
)

// pipeJob returns the path that a writer's line n creates if all lines are applied in order.
func pipeJob(writer, n int) string { return fmt.Sprintf("/pipe%d/n-%010d", writer, n) }

// pipeLine returns a writer's line n, a transaction that creates a sequential child and stores n in the parent.
func pipeLine(writer, n int) string {
	return fmt.Sprintf(`{"id":%d,"idempotency_key":"w%d-%d","txn":[{"op":"create","path":"/pipe%d/n-","mode":"persistent_sequential","data":"%d"},{"op":"set","path":"/pipe%d","data":"%d"}]}`+"\n",
		n, writer, n, writer, n, writer, n)
}

// pipeWriter sends lines in order. After a disconnect, it resumes at the first unacknowledged line.
type pipeWriter struct {
	t      *testing.T
	c      *harness.Cluster
	number int
	done   *atomic.Int64

	acknowledged int    // the number of acknowledged lines
	zxid         uint64 // the zxid of the last acknowledged line
	replayed     int
	connected    int
}

// run sends new lines until ctx is canceled, and then retries until all of them are acknowledged.
func (w *pipeWriter) run(ctx context.Context) {
	transports := make([]*http.Transport, len(pipeProtocols))
	for i, p := range pipeProtocols {
		transports[i] = pipeTransport(w.t, p)
	}
	sent := 0
	lastProgress := time.Now()
	for ctx.Err() == nil || w.acknowledged < sent {
		if time.Since(lastProgress) > harness.SettleTime {
			w.t.Errorf("pipeline %d: line %d got no response for %v", w.number, w.acknowledged, harness.SettleTime)
			return
		}
		before := w.acknowledged
		p, err := openPipe(w.t.Context(), transports[w.connected%len(transports)], w.c.Members[rand.IntN(len(w.c.Members))], pipeIdleTimeout)
		if err != nil {
			<-time.After(keyedPause)
			continue
		}
		w.connected++
		end := time.AfterFunc(pipeLifetime/4+rand.N(pipeLifetime*3/4), p.cancel)
		var sender sync.WaitGroup
		var acked atomic.Int64
		acked.Store(int64(w.acknowledged))
		sender.Go(func() { sent = max(sent, w.send(ctx, p, w.acknowledged, sent, &acked)) })
		ok := w.receive(p, &acked)
		p.close()
		end.Stop()
		sender.Wait()
		if !ok {
			return
		}
		if w.acknowledged > before {
			lastProgress = time.Now()
		}
	}
}

// send resends the lines in [from, known), and then sends new ones until ctx is canceled. It returns the number of the
// next line.
func (w *pipeWriter) send(ctx context.Context, p *pipe, from, known int, acked *atomic.Int64) int {
	n := from
	for {
		var burst strings.Builder
		for range pipeBurst {
			if n < known || ctx.Err() == nil && n-int(acked.Load()) < pipeWindow {
				burst.WriteString(pipeLine(w.number, n))
				n++
			}
		}
		if _, err := io.WriteString(p.in, burst.String()); err != nil {
			return n
		}
		if ctx.Err() != nil && n >= known {
			_ = p.in.Close()
			return n
		}
		time.Sleep(pauseAfter(n))
	}
}

// receive reads responses until the connection ends or must be replaced. It returns false if a response is wrong.
func (w *pipeWriter) receive(p *pipe, acked *atomic.Int64) bool {
	for {
		a, err := p.next()
		switch {
		case err != nil, a.Ended:
			return true
		case a.Code == wire.OutcomeUnknown, a.Code == wire.NoLeader, a.Code == wire.ShuttingDown, a.Code == wire.Throttled:
			return true // No later line is applied.
		case rand.IntN(pipeLoseOneIn) == 0:
			return true // as if the connection had ended just before
		case !w.accept(a.PipelineResult):
			return false
		}
		acked.Store(int64(w.acknowledged))
	}
}

// accept checks and counts the response to the next line, and reports whether it is correct.
func (w *pipeWriter) accept(a wire.PipelineResult) bool {
	path := pipeJob(w.number, w.acknowledged)
	if a.Code != "ok" || string(a.ID) != fmt.Sprint(w.acknowledged) || a.Zxid <= w.zxid || !strings.Contains(string(a.Results), `"`+path+`"`) {
		w.t.Errorf("pipeline %d: line %d returned %+v %s, want ok for %s at a zxid above %d", w.number, w.acknowledged, a, a.Results, path, w.zxid)
		return false
	}
	if a.Replayed {
		w.replayed++
	}
	w.zxid = a.Zxid
	w.acknowledged++
	w.done.Add(1)
	return true
}

// runWithClient is like run, but uses the Go client, which reconnects and resends by itself.
func (w *pipeWriter) runWithClient(ctx context.Context) {
	c := w.c.Client(w.number)
	p := c.Pipeline(w.t.Context())
	defer p.Close()
	var sender sync.WaitGroup
	defer sender.Wait()
	sender.Go(func() {
		defer p.CloseSend()
		for n := 0; ctx.Err() == nil; n++ {
			if err := p.SendText([]byte(strings.TrimSuffix(pipeLine(w.number, n), "\n"))); err != nil {
				w.t.Errorf("pipeline %d, line %d cannot be sent: %v", w.number, n, err)
				return
			}
			if n%pipeBurst == 0 {
				time.Sleep(pauseAfter(n))
			}
		}
	})
	for {
		r, err := p.Receive()
		if err == io.EOF {
			return
		}
		if err != nil {
			w.t.Errorf("pipeline %d: Receive() failed after %d lines: %v", w.number, w.acknowledged, err)
			return
		}
		a, err := r.Decode()
		if err != nil || !w.accept(a) {
			w.t.Errorf("pipeline %d: line %d returned %s (decoding error: %v), want ok", w.number, w.acknowledged, r.Text, err)
			return
		}
	}
}

// pauseAfter returns the pause after a burst that ends with the given line. It grows in a long test. Otherwise, on a slow
// machine, each restart would leave time for more lines, which would make the next restart slower.
func pauseAfter(line int) time.Duration {
	const fastLines = 10_000
	return min(keyedPause*time.Duration(1+max(line-fastLines, 0)/500), pipeLifetime/2)
}
