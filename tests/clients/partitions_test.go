package clients

import (
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
)

const partitions = 24

// startConsumer runs the example of docs/guides/partitions.md. The first batch of each partition fails. Every other one logs its
// partition, the size of the group, and its fencing token.
func startConsumer(t *testing.T, m *harness.Member, name string) *queueWorker {
	program := `import holt, os, threading, time
client, me, failed = holt.Client(), "` + name + `", set()
def process_batch(partition, offset, token):
    if partition not in failed:
        failed.add(partition)
        raise ConnectionError("the database is restarting")
    names = frozenset(group.value)
    if assign(names).get(partition) == me:
        os.write(1, f"\nbatch {partition} {len(names)} {token}\n".encode())
    time.sleep(0.5)
    return offset + 1
` + codeBlocks(readPage(t, "guides/partitions.md"), "python")[0] + `
def loop(partition):
    while True: serve(partition)
for partition in range(PARTITIONS): threading.Thread(target=loop, args=(partition,), daemon=True).start()
threading.Event().wait()`
	w := &queueWorker{name: name, args: []string{python(), "-c", program}, endpoints: []string{m.URL}, log: harness.NewLog(t, name)}
	w.start(t)
	return w
}

// awaitOwners waits until each partition has had a further batch in a group of the given consumers, and returns its owner.
func awaitOwners(t *testing.T, group ...*queueWorker) (owners [partitions]string) {
	t.Helper()
	seen := map[*queueWorker]int{}
	for _, w := range group {
		seen[w] = len(w.log.String())
	}
	harness.EventuallyObserved(t, 5*time.Minute, fmt.Sprint("every partition has an owner among ", len(group)), func() (any, bool) {
		var tokens [partitions]int
		load := map[string]int{}
		for _, w := range group {
			for line := range strings.Lines(w.log.String()[seen[w]:]) {
				var partition, size, token int
				if _, err := fmt.Sscanf(line, "batch %d %d %d\n", &partition, &size, &token); err == nil && size == len(group) && token > tokens[partition] {
					owners[partition], tokens[partition] = w.name, token
				}
			}
		}
		for _, owner := range owners {
			load[owner]++
		}
		for _, w := range group {
			if load[w.name] != partitions/len(group) {
				return load, false
			}
		}
		return load, true
	})
	return owners
}

// Consumers join, meet errors, freeze and die. Each batch advances its checkpoint by one, so a write by a former owner would
// leave a checkpoint that disagrees with its version.
func TestEachPartitionGetsOneOwnerAndFewMove(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	cluster := bin.NewSplit(t, 1, harness.Env{"HOLT_SESSION_TIMEOUT_MAX": "5s"}).Start()
	m := cluster.Members[0]
	a, b, c := startConsumer(t, m, "a"), startConsumer(t, m, "b"), startConsumer(t, m, "c")
	before := awaitOwners(t, a, b, c)
	d := startConsumer(t, m, "d")
	moved := 0
	for partition, owner := range awaitOwners(t, a, b, c, d) {
		if owner != before[partition] {
			moved++
		}
	}
	if t.Logf("the join moved %d partitions", moved); moved > 9 {
		t.Errorf("the join moved %d of %d partitions, want at most 9", moved, partitions)
	}
	a.signal(t, syscall.SIGSTOP)
	awaitOwners(t, b, c, d)
	a.signal(t, syscall.SIGCONT)
	awaitOwners(t, a, b, c, d)
	b.signal(t, syscall.SIGKILL)
	awaitOwners(t, a, c, d)

	for z, err := range cluster.Client(0).AllChildren(t.Context(), "/checkpoints", client.ChildrenQuery{WithStat: true, WithData: true}) {
		check(t, err)
		if want := strconv.FormatInt(z.Stat.Version+1, 10); string(z.Data) != want {
			t.Errorf("the checkpoint of partition %s is %s, want %s, the number of its writes", z.Name, z.Data, want)
		}
	}
}
