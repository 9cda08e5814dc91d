package limits

import (
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// withCPUs runs a test in virtual time, with the Table of a host that has the given number of CPUs.
func withCPUs(t *testing.T, cpus int, test func(*testing.T, *Table)) {
	synctest.Test(t, func(t *testing.T) {
		previous := runtime.GOMAXPROCS(cpus)
		table := newTable(t, Config{})
		runtime.GOMAXPROCS(previous)
		test(t, table)
		if u := table.Usage(Compute); u.InUse != 0 || u.Waiting != 0 {
			t.Errorf("after the test, Usage(Compute) = %+v, want nothing in use or waiting", u)
		}
	})
}

// parseFor starts a parse that lasts for d, and sends the name of its user to begun unless it is rejected.
func parseFor(t *testing.T, table *Table, user string, bytes int64, d time.Duration, begun chan<- string) {
	go func() {
		c := open(table, user)
		if c.WaitToParse(t.Context(), bytes) == nil {
			begun <- user
			time.Sleep(d)
			c.EndParse()
		}
	}()
	synctest.Wait()
}

// The parses that lack memory hold no unit of Compute, and only the large ones are rejected when they have waited too long.
func TestMemoryLimitsSimultaneousParses(t *testing.T) {
	const parses = 40
	for _, tt := range []struct {
		name             string
		cpus             int
		bytes            int64
		atOnce, admitted int64
	}{
		{"larger than the budget", 128, 2 * MaxParseBytes, 1, 1},
		{"large", 128, MaxParseBytes / 3, 3, 3},
		{"small", 128, smallParseBytes, 4, parses},
		{"tiny", 128, 1, 32, parses},
		{"tiny on two CPUs", 2, 1, 1, 1},
	} {
		withCPUs(t, tt.cpus, func(t *testing.T, table *Table) {
			begun := make(chan string, parses)
			for range parses {
				parseFor(t, table, "ann", tt.bytes, 2*MaxQueueWait, begun)
			}
			if u := table.Usage(Compute); u.InUse != tt.atOnce || u.Waiting != parses-tt.atOnce {
				t.Errorf("%s: Usage(Compute) = %+v, want %d in use and the rest waiting", tt.name, u, tt.atOnce)
			}
			time.Sleep(time.Hour)
			if rejected := table.Usage(Compute).Rejections; int64(len(begun)) != tt.admitted || rejected != parses-tt.admitted {
				t.Errorf("%s: %d parses ran and %d were rejected, want %d and the rest", tt.name, len(begun), rejected, tt.admitted)
			}
		})
	}
}

// While large parses wait for memory, reads get all other CPUs, a small parse starts at once, and the clients take turns.
func TestLargeParsesDelayOnlyEachOther(t *testing.T) {
	withCPUs(t, 128, func(t *testing.T, table *Table) {
		begun := make(chan string, 5)
		for _, user := range []string{"hog", "hog", "hog", "modest"} {
			parseFor(t, table, user, MaxParseBytes, time.Millisecond, begun)
		}
		reads := open(table, "hog")
		if got := fill(reads, Compute); got != 63 {
			t.Errorf("reads got %d units beside one parse, want 63", got)
		}
		reads.Close()
		parseFor(t, table, "small", smallParseBytes, time.Millisecond, begun)
		time.Sleep(time.Second)
		got := []string{<-begun, <-begun, <-begun, <-begun, <-begun}
		if want := []string{"hog", "small", "hog", "modest", "hog"}; !slices.Equal(got, want) {
			t.Errorf("the parses began in the order %q, want %q", got, want)
		}
	})
}
