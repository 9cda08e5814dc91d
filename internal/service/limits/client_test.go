package limits

import (
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A client's rates match its recent traffic. When it is idle, its request rate decays while its total stays, and after
// idleClientTime it is no longer listed.
func TestRatesFollowRecentActivity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTable(t, Config{})
		for range 60 * 50 {
			c := open(table, "a")
			c.Count(0, 100)
			c.Close()
			time.Sleep(time.Second / 50)
		}
		u := usageOf(table, ClientID{User: "a"})
		if u.Requests.Total != 3000 || u.Bytes.Total != 300_000 || math.Abs(u.Requests.Rate-50) > 1 || math.Abs(u.Bytes.Rate-5000) > 100 {
			t.Errorf("after a minute at 50 requests per second: %+v, %+v, want 3000 requests at 50/s and 300000 bytes at 5000/s", u.Requests, u.Bytes)
		}
		time.Sleep(time.Minute)
		if u := usageOf(table, ClientID{User: "a"}); u.Requests.Total != 3000 || u.Requests.Rate > 0.2 {
			t.Errorf("after an idle minute: %+v, want a total of 3000 and a rate near 0", u.Requests)
		}
		time.Sleep(idleClientTime)
		if all := table.Clients(); len(all) != 0 {
			t.Errorf("after idleClientTime, Clients() = %+v, want none", all)
		}
	})
}

// After many clients have connected and left, the Table remembers only a bounded number of them, but it keeps a client
// that still holds a stream.
func TestOnlyIdleClientsAreForgotten(t *testing.T) {
	table := newTable(t, Config{})
	open(table, "holder").Force(Streams, 1)
	for i := range 10 * maxIdleClients {
		var c Claim
		table.Open(&c, address(i), time.Now())
		c.Close()
	}
	if n := len(table.Clients()); n > 2*maxIdleClients+1 || usageOf(table, ClientID{User: "holder"}).Held[Streams] != 1 {
		t.Errorf("%d clients are remembered and the holder has %d streams, want at most %d and 1", n, usageOf(table, ClientID{User: "holder"}).Held[Streams], 2*maxIdleClients+1)
	}
}

// A client that is throttled continuously for 25 s causes three warnings, with its name escaped. Two quota rejections
// cause one warning, and many throttled clients together cause only maxWarnings in one period.
func TestWarningsAreRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		table := newTable(t, Config{MaxStreams: 5, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		hog := open(table, "hog\nforged")
		fill(hog, Streams)
		for range 25 * 10 {
			_ = hog.Acquire(Streams, 1)
			time.Sleep(time.Second / 10)
		}
		const line = `msg="client throttled" client="hog\nforged" pool=streams held=5 limit=5 rejections=`
		if strings.Count(log.String(), line) != 3 || strings.Count(log.String(), "\n") != 3 {
			t.Errorf("25 seconds of throttling logged:\n%swant exactly 3 lines, each with %s", &log, line)
		}
		time.Sleep(warningPeriod)
		log.Reset()
		hog.CountRejection()
		hog.CountRejection()
		if n := strings.Count(log.String(), `msg="client exceeded a quota" client="hog`); n != 1 {
			t.Errorf("two rejections by a quota caused %d warnings, want 1", n)
		}
		for i := range 100 {
			_ = open(table, fmt.Sprint(i)).Reject(Streams)
		}
		if n := strings.Count(log.String(), "\n"); n != maxWarnings {
			t.Errorf("100 clients caused %d warnings, want %d", n, maxWarnings)
		}
	})
}

func TestAdmissionAllocatesNothing(t *testing.T) {
	table := newTable(t, Config{})
	var c Claim
	allocations := testing.AllocsPerRun(100, func() {
		table.Open(&c, address(1), time.Now())
		write, err := c.BeginWrite(t.Context(), 1, false)
		if err != nil || c.Acquire(Requests, 1) != nil {
			t.Fatalf("BeginWrite() or the following Acquire() was rejected (BeginWrite() = %v), want both admitted", err)
		}
		write.Finish()
		c.Count(0, 256)
		c.Close()
	})
	if allocations != 0 {
		t.Errorf("a write takes %v allocations, want 0", allocations)
	}
}
