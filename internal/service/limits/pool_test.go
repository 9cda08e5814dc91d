package limits

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// One client can fill a pool to its limit, and a new client still gets a unit. The first client then cannot take back a
// unit that it releases. Closing both clients frees all units.
func TestOneClientMayUseAWholePoolAndANewcomerIsStillAdmitted(t *testing.T) {
	for _, p := range []Pool{Requests, Streams, Pipelines, TreeReads, Searches, Backups, InitialStates, SmallWrites, RenewalLane, OperatorLane} {
		table := newTable(t, Config{})
		hog, newcomer := open(table, "hog"), open(table, "newcomer")
		if got := fill(hog, p); got != table.Limit(p) {
			t.Errorf("%s: one client got %d of %d units, want all of them", p, got, table.Limit(p))
		}
		if err := newcomer.Acquire(p, 1); err != nil {
			t.Errorf("%s: Acquire() by a new client = %v, want nil", p, err)
		}
		hog.Release(p, 1)
		if err := hog.Acquire(p, 1); !isFull(err, p) || !strings.Contains(err.Error(), `client "hog" holds`) {
			t.Errorf("%s: Acquire() by the heaviest client after it released a unit = %v, want a full pool that names the client", p, err)
		}
		hog.Close()
		newcomer.Close()
		if used := table.InUse(p); used != 0 {
			t.Errorf("%s: %d units are in use after Close, want 0", p, used)
		}
	}
}

// The headroom is the capacity above a pool's limit that is reserved for light clients. Each further client that takes all
// it can gets less than the previous one, and a new client is still admitted.
func TestSeveralHeavyClientsCannotExhaustTheHeadroom(t *testing.T) {
	table := newTable(t, Config{MaxStreams: 20_000})
	previous := int64(20_001)
	for i := range 6 {
		got := fill(open(table, fmt.Sprint("hog", i)), Streams)
		if got == 0 || got >= previous {
			t.Errorf("client %d got %d streams, after %d for the one before, want fewer but at least 1", i, got, previous)
		}
		previous = got
	}
	if err := open(table, "newcomer").Acquire(Streams, 1); err != nil {
		t.Errorf("after six heavy clients, Acquire() by a new client = %v, want nil", err)
	}
}

func TestAPoolStopsAtItsLimitIfEveryClientHoldsOneUnit(t *testing.T) {
	table := newTable(t, Config{MaxStreams: 100})
	for i := range 101 {
		if err := open(table, fmt.Sprint(i)).Acquire(Streams, 1); (err == nil) != (i < 100) {
			t.Fatalf("client %d: Acquire() = %v, want success only for the first 100", i, err)
		}
	}
}

// A client's share is measured in bytes rather than requests. Many small requests are admitted beyond the pool's limit,
// but neither a large one nor one of the heaviest client is.
func TestSharesAreWeightedByCost(t *testing.T) {
	table := newTable(t, Config{MaxBytes: 1000})
	large, small := open(table, "large"), open(table, "small")
	if !large.TryAcquire(Bytes, 950) {
		t.Fatal("TryAcquire() of 950 bytes from an empty pool of 1000 = false, want true")
	}
	for i := range 100 {
		if !small.TryAcquire(Bytes, 1) {
			t.Fatalf("small request %d was rejected, although one large request holds far more", i)
		}
	}
	if large.TryAcquire(Bytes, 1) || open(table, "other").TryAcquire(Bytes, 400) {
		t.Errorf("a request of the heaviest client or one for 400 bytes was admitted, leaving %d bytes in use, want both rejected and 1050", table.InUse(Bytes))
	}
}

func TestAnEmptyPoolAdmitsAnOversizedRequestAndRejectsTheClientsNextOne(t *testing.T) {
	table := newTable(t, Config{MaxBytes: 1000})
	c := open(table, "a")
	if !c.TryAcquire(Bytes, 5000) || c.TryAcquire(Bytes, 1) {
		t.Errorf("after requests for 5000 bytes and for 1 byte, %d bytes are in use, want only the first request admitted", table.InUse(Bytes))
	}
}

// The Restores pool admits only one restore at a time. A second one is admitted after the first is released.
func TestARestoreIsExclusive(t *testing.T) {
	table := newTable(t, Config{})
	first := open(table, "a")
	if err := first.Acquire(Restores, 1); err != nil || open(table, "b").TryAcquire(Restores, 1) {
		t.Errorf("the first Acquire() = %v and %d restores are admitted, want nil and 1", err, table.InUse(Restores))
	}
	first.Release(Restores, 1)
	if !open(table, "b").TryAcquire(Restores, 1) {
		t.Error("TryAcquire() after the first restore was released = false, want true")
	}
}

// The bytes that a claim holds count against its user instead of its address after a login. A closed claim no longer
// changes the pool.
func TestUnitsMoveToTheUserAfterALogin(t *testing.T) {
	table := newTable(t, Config{})
	var c Claim
	table.Open(&c, address(1), time.Now())
	c.Force(Bytes, 7)
	table.Open(&c, ClientID{User: "ann", Address: address(1).Address}, time.Now())
	if before, after := usageOf(table, address(1)), usageOf(table, ClientID{User: "ann"}); before.Held[Bytes] != 0 || after.Held[Bytes] != 7 {
		t.Errorf("the address holds %d bytes and the user %d, want 0 and 7", before.Held[Bytes], after.Held[Bytes])
	}
	c.Close()
	c.Release(Bytes, 7)
	if c.TryAcquire(Bytes, 1) || table.InUse(Bytes) != 0 {
		t.Errorf("after Release() and TryAcquire() on a closed claim, %d bytes are in use, want a rejection and 0", table.InUse(Bytes))
	}
}

// The limit on concurrent small writes grows to its maximum under many fast writes, and falls to its minimum under many
// slow ones. A few writes of either kind do not change it.
func TestTheLimitOfWritesFollowsTheirLatency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTable(t, Config{})
		c := open(table, "a")
		round := func(n int64, latency time.Duration) int64 {
			writes := make([]Write, n)
			for i := range writes {
				var err error
				if writes[i], err = c.BeginWrite(t.Context(), 1, false); err != nil {
					t.Fatalf("BeginWrite() %d of %d = %v, want nil", i+1, n, err)
				}
			}
			time.Sleep(latency)
			for i := range writes {
				writes[len(writes)-1-i].Finish()
			}
			return table.Limit(SmallWrites)
		}
		if got := round(10, time.Millisecond); got != minSmallWrites {
			t.Errorf("a few fast writes changed the limit to %d, want %d", got, minSmallWrites)
		}
		for range 15 {
			round(table.Limit(SmallWrites), time.Millisecond)
		}
		if got := round(10, time.Second); got != MaxWriteWork {
			t.Errorf("the limit is %d after many fast writes and a few slow ones, want %d", got, MaxWriteWork)
		}
		if got := round(2000, time.Second); got != minSmallWrites {
			t.Errorf("the limit is %d after a backlog of slow writes, want %d", got, minSmallWrites)
		}
	})
}

// A slow write lowers the limit on concurrent small writes far below the number that one client holds. That client is
// then rejected and another client gets a few units, both before and after the backlog has shrunk to the new limit.
func TestALightClientIsAdmittedAfterTheLimitOfWritesHasFallen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTable(t, Config{})
		table.pools[SmallWrites].capacity = withHeadroom(MaxWriteWork, 0)
		hog, light := open(table, "hog"), open(table, "light")
		hog.Force(SmallWrites, MaxWriteWork/2)
		slow, err := hog.BeginWrite(t.Context(), 1, false)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * slowSmallWrite)
		slow.Finish()
		for _, when := range []string{"before", "after"} {
			if hog.TryAcquire(SmallWrites, 1) {
				t.Errorf("the heavy client was admitted %s the backlog was applied", when)
			}
			got := fill(light, SmallWrites)
			if got == 0 || got > minSmallWrites/4 {
				t.Errorf("the light client got %d units %s the backlog was applied, want 1 to %d", got, when, minSmallWrites/4)
			}
			light.Release(SmallWrites, got)
			hog.Release(SmallWrites, MaxWriteWork/2-minSmallWrites)
		}
	})
}

// In the last sixteenth of MaxSessions, the pool counts as scarce. It then rejects the client with the most sessions
// and admits a client that has few.
func TestTheLastSessionSlotsAreReservedForLightClients(t *testing.T) {
	table := newTable(t, Config{MaxSessions: 1600})
	if table.Scarce(Sessions, 1499) || !table.Scarce(Sessions, 1500) || table.Scarce(Sessions, 1600) || table.Scarce(Watches, 1<<30) {
		t.Errorf("Scarce() at 1499, 1500 and 1600 sessions = %t, %t and %t, and for watches = %t, want true only at 1500",
			table.Scarce(Sessions, 1499), table.Scarce(Sessions, 1500), table.Scarce(Sessions, 1600), table.Scarce(Watches, 1<<30))
	}
	c := open(table, "a")
	if err := c.AdmitReplicated(Sessions, 1500, 1400, 1400); !isFull(err, Sessions) {
		t.Errorf("AdmitReplicated() for the heaviest client = %v, want a full pool", err)
	}
	if err := c.AdmitReplicated(Sessions, 1500, 1400, 100); err != nil {
		t.Errorf("AdmitReplicated() for a light client = %v, want nil", err)
	}
}

// During random acquisitions and releases, a pool's usage equals the sum of its claims and exceeds the limit by at most
// a quarter. A request within the limit is always admitted, and one above it only if its client would hold at most half
// as much as the heaviest client.
func TestRandomOperationsKeepTheCountsExact(t *testing.T) {
	const limit, clients = 400, 6
	table, random := newTable(t, Config{MaxBytes: limit}), rand.New(rand.NewPCG(1, 2))
	var claims [3 * clients]Claim
	var held [len(claims)]int64
	reopen := func(i int) { table.Open(&claims[i], address(i%clients), time.Now()) }
	for i := range claims {
		reopen(i)
	}
	for step := range 20_000 {
		var used, heaviest int64
		var byClient [clients]int64
		for i, n := range held {
			used += n
			byClient[i%clients] += n
			heaviest = max(heaviest, byClient[i%clients])
		}
		if got := table.InUse(Bytes); got != used || used > limit*5/4 {
			t.Fatalf("step %d: InUse() = %d, want the %d units that the claims hold, and at most %d", step, got, used, limit*5/4)
		}
		i, n := random.IntN(1+random.IntN(len(claims))), 1+random.Int64N(30)
		switch op := random.IntN(20); {
		case op == 0:
			claims[i].Close()
			reopen(i)
			held[i] = 0
		case op < 5:
			claims[i].Release(Bytes, n)
			held[i] -= min(n, held[i])
		case claims[i].TryAcquire(Bytes, n):
			held[i] += n
			if used+n > limit && 2*(byClient[i%clients]+n) > heaviest {
				t.Fatalf("step %d: a client with %d units got %d more from the headroom, want a total of at most half of the heaviest client's %d", step, byClient[i%clients], n, heaviest)
			}
		case used+n <= limit:
			t.Fatalf("step %d: %d units were rejected with %d in use, want them admitted within the limit of %d", step, n, used, limit)
		}
	}
}
