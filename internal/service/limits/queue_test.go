package limits

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func isGranted(k *Ticket) bool {
	select {
	case <-k.Granted():
		return true
	default:
		return false
	}
}

// A client that queues behind 100 requests of another client gets the second free unit. The other client's requests
// then continue in order.
func TestClientsTakeTurnsRegardlessOfTheirBacklog(t *testing.T) {
	table := newTable(t, Config{})
	hog, other := open(table, "hog"), open(table, "other")
	fill(hog, Restores)
	var backlog []*Ticket
	for range 100 {
		backlog = append(backlog, hog.Enqueue(Restores, 1))
	}
	late := other.Enqueue(Restores, 1)
	hog.Release(Restores, 1)
	hog.Release(Restores, 1)
	if !isGranted(backlog[0]) || !isGranted(late) || isGranted(backlog[1]) {
		t.Fatalf("after two releases, granted: the backlog's first request = %t, the other client's = %t, the backlog's second = %t; want true, true and false",
			isGranted(backlog[0]), isGranted(late), isGranted(backlog[1]))
	}
	other.Close()
	if !isGranted(backlog[1]) || table.Usage(Restores).Waiting != 98 {
		t.Errorf("after the other client left, the second queued request is granted = %t with the usage %+v, want true and 98 waiting", isGranted(backlog[1]), table.Usage(Restores))
	}
}

// Freed capacity goes to the waiting client that holds the fewest bytes, although another client queued first.
func TestTheQueueServesTheLightestClientFirst(t *testing.T) {
	table := newTable(t, Config{MaxBytes: 100})
	heavy, lighter := open(table, "heavy"), open(table, "lighter")
	heavy.Force(Bytes, 60)
	lighter.Force(Bytes, 40)
	first, second := heavy.Enqueue(Bytes, 10), lighter.Enqueue(Bytes, 10)
	heavy.Release(Bytes, 10)
	if isGranted(first) || !isGranted(second) {
		t.Errorf("granted to the heavier client = %t and to the lighter one = %t, want false and true", isGranted(first), isGranted(second))
	}
}

// A small request queues behind a waiting large one although it would fit, and is admitted when the large one is
// canceled.
func TestSmallRequestsDoNotStarveALargeOne(t *testing.T) {
	table := newTable(t, Config{MaxBytes: 100})
	c := open(table, "a")
	c.Force(Bytes, 50)
	large := c.Enqueue(Bytes, 90)
	small := c.Enqueue(Bytes, 1)
	if small == nil || isGranted(small) {
		t.Fatal("the small request overtook the large one")
	}
	if !large.Cancel() || !isGranted(small) || small.Cancel() {
		t.Errorf("after the large request's Cancel(), the small one is granted = %t, want true, with Cancel() succeeding only for the large one", isGranted(small))
	}
}

// Wait fails after MaxQueueWait. Once a client has a request that has waited for staleQueue, its further calls fail
// immediately, but other clients are admitted.
func TestWaitRejectsAfterItsLimitAndThenAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTable(t, Config{})
		c := open(table, "a")
		fill(c, SmallWrites)
		begun, waited := time.Now(), make(chan error)
		go func() { waited <- c.Wait(t.Context(), SmallWrites, 1) }()
		time.Sleep(staleQueue)
		if err := c.Wait(t.Context(), SmallWrites, 1); !isFull(err, SmallWrites) || time.Since(begun) != staleQueue {
			t.Errorf("Wait() behind a stale queue = %v after %s, want an immediate rejection", err, time.Since(begun)-staleQueue)
		}
		if err := open(table, "b").Wait(t.Context(), SmallWrites, 1); err != nil || time.Since(begun) != staleQueue {
			t.Errorf("Wait() for another client = %v after %s, want immediate success", err, time.Since(begun)-staleQueue)
		}
		if err := <-waited; !isFull(err, SmallWrites) || time.Since(begun) != MaxQueueWait {
			t.Errorf("the queued Wait() = %v after %s, want a rejection after %s", err, time.Since(begun), MaxQueueWait)
		}
		if u := table.Usage(SmallWrites); u.Waiting != 0 || u.Rejections != 2 {
			t.Errorf("the pool reports %+v, want no waiters and 2 rejections", u)
		}
	})
}

func TestBlockWaitsForCapacityOrCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTable(t, Config{MaxBytes: 100})
		c := open(table, "a")
		c.Force(Bytes, 100)
		time.AfterFunc(time.Hour, func() { c.Release(Bytes, 10) })
		if err := c.Block(t.Context(), Bytes, 10); err != nil {
			t.Errorf("Block() = %v, want nil once capacity is released", err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Hour, cancel)
		if err := c.Block(ctx, Bytes, 10); !isFull(err, Bytes) || table.Usage(Bytes) != (PoolUsage{InUse: 100, Limit: 100}) {
			t.Errorf("canceled Block() = %v with the usage %+v, want a full pool with 100 of 100 bytes in use and no waiters or rejections", err, table.Usage(Bytes))
		}
	})
}

// Wait fails immediately if the client's queued requests already total maxQueuedBytes times the pool's limit.
func TestTheBytesThatOneClientWaitsForAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := open(newTable(t, Config{MaxBytes: 100}), "a")
		for range 1 + maxQueuedBytes {
			c.Enqueue(Bytes, 100)
		}
		begun := time.Now()
		if err := c.Wait(t.Context(), Bytes, 1); err == nil || time.Since(begun) != 0 {
			t.Errorf("Wait() = %v after %s, want an immediate error", err, time.Since(begun))
		}
	})
}
