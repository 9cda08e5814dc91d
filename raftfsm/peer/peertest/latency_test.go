package peertest

import (
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func networkWith(latency Latency) *Network {
	n := New()
	n.SetLatency(func(_, _ string) Latency { return latency })
	return n
}

func TestLatencyDelaysBytesInOrderWithoutBlockingTheWriter(t *testing.T) {
	const parts, partBytes = 100, 2000 // more than Buffer in total
	for _, tt := range []struct {
		name             string
		latency          Latency
		earliest, latest time.Duration
	}{
		{"delay", Latency{Delay: time.Second}, time.Second, time.Second},
		{"jitter", Latency{Delay: time.Second, Jitter: time.Second}, time.Second + 1, 2 * time.Second},
		{"bandwidth", Latency{Delay: time.Second, BytesPerSecond: 10 * partBytes}, 11 * time.Second, 11 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, b := connect(t, networkWith(tt.latency))
				start := time.Now()
				var sent strings.Builder
				for i := range parts {
					io.WriteString(io.MultiWriter(a, &sent), strings.Repeat(string(rune(i)), partBytes))
				}
				a.Close()
				if took := time.Since(start); took != 0 {
					t.Errorf("the writer was blocked for %v, want no wait", took)
				}
				if got, err := io.ReadAll(b); err != nil || string(got) != sent.String() {
					t.Errorf("ReadAll() = %d bytes, %v; want the %d written bytes in order", len(got), err, sent.Len())
				}
				if took := time.Since(start); took < tt.earliest || took > tt.latest {
					t.Errorf("the stream ended after %v, want %v to %v", took, tt.earliest, tt.latest)
				}
			})
		})
	}
}

func TestDialTakesOneRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		connect(t, networkWith(Latency{Delay: time.Second}))
		if took := time.Since(start); took != 2*time.Second {
			t.Errorf("the dial took %v, want 2s", took)
		}
	})
}

func TestBytesInTransitMayArriveOrBeLostWhenTheirSenderIsKilled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		received := map[string]bool{}
		for range 100 {
			n := networkWith(Latency{Delay: time.Second})
			a, b := connect(t, n)
			io.WriteString(a, "1")
			io.WriteString(a, "2")
			time.Sleep(time.Millisecond)
			n.Kill("a")
			got, err := io.ReadAll(b)
			if !errors.Is(err, syscall.ECONNRESET) {
				t.Fatalf("ReadAll() = %q, %v; want ECONNRESET", got, err)
			}
			received[string(got)] = true
		}
		if len(received) != 3 || !received[""] || !received["1"] || !received["12"] {
			t.Errorf("the readers received %v, want each prefix of the two writes and nothing else", received)
		}
	})
}
