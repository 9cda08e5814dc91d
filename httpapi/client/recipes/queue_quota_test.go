package recipes

import (
	"errors"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/raftfsm/znode"
)

// When a hard quota rejects further items, a worker can still take a lock below the quota's znode, and can take,
// extend, finish and move items until the queue is empty.
func TestAQueueAtItsHardQuotaCanBeDrained(t *testing.T) {
	server, c := cluster(t)
	ctx, worker := testContext(t), session(t, c)
	server.Apply(znode.SetQuotaOp(znode.MustPath("/pay"), znode.QuotaLimits{Count: 10, Bytes: 32, Hard: true}))
	queue := NewQueue(worker, "/pay/jobs")
	const items = 8
	for range items {
		_, err := queue.Put(ctx, []byte("work"))
		must(t, err)
	}
	if _, err := queue.Put(ctx, nil); !errors.Is(err, client.QuotaExceeded) {
		t.Fatalf("Put() on a full queue = %v, want %v", err, client.QuotaExceeded)
	}

	lock, err := worker.Lock(ctx, "/pay/cleanup", client.LockOptions{})
	succeed(t, "Lock() at the quota", err)
	succeed(t, "Unlock() at the quota", lock.Unlock(ctx))
	failed, err := queue.Take(ctx, time.Minute)
	succeed(t, "Take() at the quota", err)
	succeed(t, "Extend() at the quota", failed.Extend(ctx))
	_, err = failed.MoveTo(ctx, "/pay/dead")
	succeed(t, "MoveTo() at the quota", err)
	for range items - 1 {
		item, err := queue.Take(ctx, time.Minute)
		succeed(t, "Take() while draining the queue", err)
		succeed(t, "Done() while draining the queue", item.Done(ctx))
	}
	for path, want := range map[string]int64{"/pay/jobs": 0, "/pay/dead": 1} {
		if got := server.State().Tree.Get(znode.MustPath(path)).NumChildren(); got != want {
			t.Errorf("%s has %d items, want %d", path, got, want)
		}
	}
}
