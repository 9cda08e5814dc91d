package httpapi_test

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
)

// pipeListener accepts the connections that are sent to it.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if c, ok := <-l; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error   { close(l); return nil }
func (l pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// Of 1,000 simultaneous handshakes, all begin, but at most a quarter do so while Go's run queue is long. Raft's
// heartbeats would have to wait behind that queue.
func TestSimultaneousTLSHandshakesAreNotAllRunnableAtOnce(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		const crowd, handshakeRecord = 1000, 0x16
		var begun, crowded atomic.Int64
		config := func() *tls.Config {
			runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
			metrics.Read(runnable)
			if runnable[0].Value.Uint64() > crowd/4 {
				crowded.Add(1)
			}
			begun.Add(1)
			return &tls.Config{}
		}
		pipes := make(pipeListener)
		l := httpapi.SecureListener(pipes, httpapi.TLS{Config: config, Logger: slog.New(slog.DiscardHandler)})
		var clients sync.WaitGroup
		start := make(chan struct{})
		for range crowd {
			client, server := net.Pipe()
			pipes <- server
			clients.Go(func() {
				<-start
				if _, err := client.Write([]byte{handshakeRecord}); err != nil {
					t.Errorf("starting a handshake: %v", err)
				}
			})
		}
		synctest.Wait()
		close(start)
		clients.Wait()
		synctest.Wait()
		if begun.Load() != crowd || crowded.Load() > crowd/4 {
			t.Errorf("%d of %d handshakes began, %d of them ahead of a long queue; want all, and at most a quarter", begun.Load(), crowd, crowded.Load())
		}
		l.Close()
	})
}

// The TLS port closes a connection that stays silent, stalls in its handshake or speaks plaintext.
func TestTheTLSPortClosesConnectionsWithoutAHandshake(t *testing.T) {
	for _, sent := range []string{"", "\x16", "G"} {
		synctest.Test(t, func(t *testing.T) {
			pipes := make(pipeListener)
			l := httpapi.SecureListener(pipes, httpapi.TLS{Config: func() *tls.Config { return &tls.Config{} }, Logger: slog.New(slog.DiscardHandler)})
			defer l.Close()
			client, server := net.Pipe()
			pipes <- server
			_ = client.SetDeadline(time.Now().Add(httpapi.HandshakeTimeout + time.Second))
			if _, err := io.WriteString(client, sent); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadAll(client); err != nil {
				t.Errorf("after sending %q, reading failed with %v, want the server to close the connection", sent, err)
			}
		})
	}
}

func TestFinishedHandshakesDoNotCountAgainstTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pipes := make(pipeListener)
		defer httpapi.SecureListener(pipes, httpapi.TLS{}).Close()
		client, server := net.Pipe()
		client.Close()
		timeUp := time.After(time.Minute)
		for i := range httpapi.MaxHandshakes + 1 {
			select {
			case pipes <- server:
			case <-timeUp:
				t.Fatalf("the listener stopped accepting after %d closed connections", i)
			}
		}
	})
}
