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
	must(t, err)
	must(t, lock.Unlock(ctx))
	failed, err := queue.Take(ctx, time.Minute)
	must(t, err)
	must(t, failed.Extend(ctx))
	_, err = failed.MoveTo(ctx, "/pay/dead")
	must(t, err)
	for range items - 1 {
		item, err := queue.Take(ctx, time.Minute)
		must(t, err)
		must(t, item.Done(ctx))
	}
	for path, want := range map[string]int64{"/pay/jobs": 0, "/pay/dead": 1} {
		if got := server.State().Tree.Get(znode.MustPath(path)).NumChildren(); got != want {
			t.Errorf("%s has %d items, want %d", path, got, want)
		}
	}
}
