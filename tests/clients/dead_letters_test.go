package clients

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/httpapi/wire"
	"holt/tests/harness"
)

// failingWorkers returns programs that give up on every item of /jobs. Each reason ends with the program's name and the item's data.
func failingWorkers(t *testing.T) map[string][]string {
	return map[string][]string{
		"curl": {"sh", "-c", readPage(t, "recipes.sh") + `
			while request '/claims/jobs?ttl=5m' -d curl; do
				if [ "$code" = 204 ]; then sleep 0.2; continue; fi
				request "/queues$(field .path)?fencing_token=$(field .fencing_token)&to=/failed" -X DELETE -d "curl $(field .data)"
			done`},
		"command": {bin.Path, "queue", "work", "/jobs", "--dead-letter", "/failed", "--max-attempts", "1", "--",
			"sh", "-c", `echo "command $HOLT_DATA" >"$HOLT_REASON_FILE"; exit 1`},
		"python": {python(), "-c", `import holt
client = holt.Client()
while True:
    with client.take("/jobs", dead_letter="/failed", max_attempts=1) as job:
        job.fail("python " + job.text)`},
		"asyncio": {python(), "-c", `import asyncio, contextlib, holt
async def main():
    async with holt.AsyncClient() as client:
        while True:
            with contextlib.suppress(RuntimeError):
                async with client.take("/jobs", dead_letter="/failed", max_attempts=1) as job:
                    raise RuntimeError("asyncio " + job.text)
asyncio.run(main())`},
		"typescript": {"node", "--input-type=module", "-e", `import { Client } from "holt-client/node";
			const holt = Client.fromEnv();
			const fail = (job) => { throw new Error("typescript " + job.text); };
			for (;;) await holt.take("/jobs", fail, { deadLetter: "/failed", maxAttempts: 1 }).catch(() => {});`},
	}
}

func allItems(t *testing.T, c *client.Client, queue string) (items []wire.QueueItem) {
	for after := ""; ; {
		page, err := c.QueueStatus(t.Context(), queue, after, client.Linearizable)
		check(t, err)
		items = append(items, page.Items...)
		if after = page.Next; after == "" {
			return items
		}
	}
}

// Each item arrives once, with its own reason, under consecutive numbers, and only its former reader can read either.
func TestWorkersInAllLanguagesGiveUpAtOnceWhileTheLeaderIsKilled(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	cluster := bin.NewSplit(t, 3, harness.Env{"HOLT_SESSION_TIMEOUT_MIN": "10m"}).Start()
	var endpoints []string
	for _, m := range cluster.Members {
		p := newProxy(t, m)
		proxies{p}.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			r.SetBasicAuth("worker", "secret")
			next.ServeHTTP(w, r)
		})
		endpoints = append(endpoints, p.url)
	}
	c, err := client.New(client.Config{Endpoints: endpoints, Timeout: time.Minute})
	check(t, err)
	t.Cleanup(func() { c.Close() })

	programs := failingWorkers(t)
	for name, args := range programs {
		(&queueWorker{args: args, endpoints: endpoints, log: harness.NewLog(t, name)}).start(t)
	}
	var goWorker sync.WaitGroup
	t.Cleanup(goWorker.Wait)
	queue := recipes.NewQueue(openSession(t, c), "/jobs")
	goWorker.Go(func() {
		for ctx := t.Context(); ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			if job, err := queue.Take(ctx, 5*time.Minute); err == nil {
				_, _ = job.GiveUp(ctx, "/failed", "go "+string(job.Data)) // If it fails, the item is missed below.
			}
		}
	})

	data := map[string]string{} // by the item's path
	digest := sha256.Sum256([]byte("worker:secret"))
	closed := "digest:worker:" + base64.StdEncoding.EncodeToString(digest[:]) + ":cdrw"
	feed := func() {
		for range 3 * len(programs) {
			text := fmt.Sprint("job-", len(data))
			item, err := recipes.Enqueue(t.Context(), c, "/jobs", []byte(text), closed)
			check(t, err)
			data[item.Path] = text
		}
	}
	// feedAll keeps a backlog until every worker has given up on an item after the zxid since.
	feedAll := func(since uint64) {
		harness.EventuallyObserved(t, 5*time.Minute, "every worker has given up on an item", func() (any, bool) {
			if len(allItems(t, c, "/jobs")) < 2*len(programs) {
				feed()
			}
			workers := map[string]bool{}
			for _, item := range allItems(t, c, "/failed") {
				if words := strings.Fields(item.DeadLetter.Reason); item.ID > since && strings.HasPrefix(words[len(words)-1], "job-") {
					workers[words[len(words)-2]] = true
				}
			}
			return workers, len(workers) == len(programs)+1
		})
	}
	feedAll(0)
	feed()
	end := kill.begin(cluster, cluster.Leader())
	feed()
	feedAll(c.Zxid())
	end()
	harness.Eventually(t, 5*time.Minute, "the queue is empty", func() bool { return len(allItems(t, c, "/jobs")) == 0 })

	stranger, total := cluster.Client(0), len(data)
	for i, item := range allItems(t, c, "/failed") {
		z, err := c.Get(t.Context(), item.Path, client.Local)
		check(t, err)
		record := item.DeadLetter
		isOwnReason := strings.HasSuffix(record.Reason, " "+string(z.Data)) || record.Attempts > 1 // A claim may have been lost.
		if want := fmt.Sprintf("/failed/item-%010d", i); item.Path != want || data[record.From] != string(z.Data) || !isOwnReason {
			t.Errorf("%s has the data %q and the record %+v, want %s, once, with the origin and reason of that data", item.Path, z.Data, record, want)
		}
		delete(data, record.From)
		for _, path := range []string{item.Path, item.Path + "/dead-letter"} {
			if _, err := stranger.Get(t.Context(), path, client.Linearizable); client.CodeOf(err) != client.NoAuth {
				t.Errorf("a stranger's read of %s returned %v, want no_auth", path, err)
			}
		}
	}
	if len(data) > 0 {
		t.Errorf("these of the %d items have not arrived: %v", total, data)
	}
}
