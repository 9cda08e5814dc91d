package bench

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httputil"
	"strconv"
	"sync"
	"time"
)

const (
	// pipeWindow limits the lines in flight on one pipeline.
	pipeWindow = 4096
	// pipeBlock is the number of lines per write.
	pipeBlock = 64
	// pipeBuffer is the size of the response buffer in bytes.
	pipeBuffer = 64 << 10
)

// pipes is a set of pipelines. Each opens a new connection for every turn.
type pipes struct {
	hosts []host
	n     int
	line  func(out []byte, number int64, rnd *rand.Rand) []byte
}

// pipeline returns n pipelines that set the dataset's znodes. The data has the same length as in other workloads, but
// is text, as is usual in JSON.
func (a *dataset) pipeline(n int) *pipes {
	text := base64.RawURLEncoding.EncodeToString(a.data)[:len(a.data)]
	run := base64.RawURLEncoding.EncodeToString(a.data[:min(len(a.data), 9)])
	return &pipes{hosts: a.hosts, n: n, line: func(out []byte, number int64, rnd *rand.Rand) []byte {
		out = append(out, `{"id":`...)
		out = strconv.AppendInt(out, number, 10)
		if a.cfg.Keyed {
			out = append(append(out, `,"idempotency_key":"`...), run...)
			out = strconv.AppendUint(append(out, '-'), rnd.Uint64(), 36)
			out = append(strconv.AppendInt(append(out, '-'), number, 10), '"')
		}
		out = append(append(append(out, `,"op":"set","path":"`...), a.root...), '/')
		out = appendKey(out, rnd.IntN(a.cfg.Keys))
		return append(append(append(out, `","data":"`...), text...), "\"}\n"...)
	}}
}

// run runs all pipelines for d or until ctx is done, waits for the remaining responses and returns the combined
// results.
func (p *pipes) run(ctx context.Context, d time.Duration) sample {
	workers := make([]*pipe, p.n)
	var all sync.WaitGroup
	began := time.Now()
	for i := range workers {
		w := &pipe{sent: make(chan block, pipeWindow/pipeBlock)}
		workers[i] = w
		all.Go(func() {
			w.firstErr = w.run(ctx, p.hosts[i%len(p.hosts)], began.Add(d), p.line)
		})
	}
	all.Wait()
	s := sample{took: time.Since(began)}
	for _, w := range workers {
		s.lat.merge(&w.latency)
		s.errors += w.refused
		if s.firstErr == nil && w.firstErr != nil {
			s.firstErr = w.firstErr
			s.errors++
		}
	}
	return s
}

// pipe is one pipeline.
type pipe struct {
	sent     chan block // the window of blocks that are awaiting responses
	latency  histogram
	refused  int64
	firstErr error
}

// block is a group of lines that were sent together.
type block struct {
	lines int
	at    time.Time
}

// run sends lines from a separate goroutine until end, and reads the responses.
func (w *pipe) run(ctx context.Context, to host, end time.Time, line func([]byte, int64, *rand.Rand) []byte) error {
	c, err := to.dial(ctx, time.Time{})
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.SetDeadline(end.Add(drainTime)); err != nil {
		return err
	}
	var sender sync.WaitGroup
	defer sender.Wait()
	stop := make(chan struct{}) // closed when reading has finished
	defer close(stop)
	sender.Go(func() {
		defer close(w.sent)
		if err := w.send(ctx, c, to.headers(), end, stop, line); err != nil {
			c.Close() // The reader then reports the failure.
		}
	})
	in := bufio.NewReaderSize(c, pipeBuffer)
	res, err := http.ReadResponse(in, nil)
	if err != nil {
		return err
	}
	if res.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(io.LimitReader(res.Body, maxErrorBody))
		return &statusError{res.StatusCode, string(body)}
	}
	return w.receive(res.Body)
}

func (w *pipe) send(ctx context.Context, c net.Conn, host string, end time.Time, stop <-chan struct{}, line func([]byte, int64, *rand.Rand) []byte) error {
	if _, err := fmt.Fprintf(c, "POST /v1/pipeline HTTP/1.1\r\nHost: %s\r\nContent-Type: application/x-ndjson\r\nTransfer-Encoding: chunked\r\n\r\n", host); err != nil {
		return err
	}
	out := httputil.NewChunkedWriter(c)
	rnd := rand.New(rand.NewPCG(rand.Uint64(), 1))
	var buf []byte
	for number := int64(0); ; {
		now := time.Now()
		if !now.Before(end) || ctx.Err() != nil {
			if err := out.Close(); err != nil {
				return err
			}
			_, err := io.WriteString(c, "\r\n")
			return err
		}
		buf = buf[:0]
		for range pipeBlock {
			number++
			buf = line(buf, number, rnd)
		}
		select {
		case w.sent <- block{pipeBlock, now}:
		case <-stop:
			return nil
		}
		if _, err := out.Write(buf); err != nil {
			return err
		}
	}
}

// receive reads all responses. To keep the load generator cheap, it only looks at the result code.
func (w *pipe) receive(body io.Reader) error {
	in := bufio.NewReaderSize(body, pipeBuffer)
	var oldest block
	for {
		text, err := in.ReadSlice('\n')
		if err == io.EOF && len(text) == 0 {
			break
		}
		if err != nil {
			return err
		}
		if bytes.HasPrefix(text, []byte(`{"ended"`)) {
			return fmt.Errorf("the pipeline ended: %.*s", maxErrorBody, text)
		}
		for oldest.lines == 0 {
			var more bool
			if oldest, more = <-w.sent; !more {
				return errors.New("received more responses than lines were sent")
			}
		}
		oldest.lines--
		if !bytes.Contains(text[:min(len(text), 120)], []byte(`"code":"ok"`)) {
			w.refused++
			if w.firstErr == nil {
				w.firstErr = fmt.Errorf("refused: %.*s", maxErrorBody, text)
			}
			continue
		}
		w.latency.add(time.Since(oldest.at))
	}
	if _, more := <-w.sent; more || oldest.lines > 0 {
		return errors.New("received fewer responses than lines were sent")
	}
	return w.firstErr
}
