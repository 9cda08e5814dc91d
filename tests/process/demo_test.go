package process

import (
	"encoding/json"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/tier"
)

// demoTime bounds the demonstration for each round of kills.
const demoTime = 5 * time.Minute

// holt demo master-worker kills a master, a worker and a member, and causes a partition, all with tasks in flight. Both
// its output and the ledger in the tree must show that each task ran once.
func TestTheMasterWorkerSystemDoesEachTaskOnce(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	const script = `
holt demo master-worker --pause 0s --keep --rounds "$ROUNDS" >told 2>&1 & demo=$!
until grep -q 'keeps running until' told || ! kill -0 $demo; do sleep 0.1; done
cat told
member=$(sed -n 's|.*\(http://.*\)/ui/.*|\1|p' told)
curl -s "$member/v1/children/ledger?include=data&limit=10000&consistency=linearizable"
echo
kill -INT $demo; wait $demo
echo "ended with $?, left $(ls "$TMPDIR" | wc -l)"
`
	log := harness.NewLog(t, "the demonstration")
	dir := t.TempDir()
	rounds := kills(t) / defaultKills
	before := "PATH=" + filepath.Dir(bin.Path) + ":$PATH ROUNDS=" + strconv.Itoa(rounds) + "\nexport TMPDIR=$PWD/tmp; mkdir tmp\n"
	shell := bin.Shell(t, log, dir, before+script)
	shell.Exit(time.Duration(rounds) * demoTime)
	for _, want := range []string{"each was done once", "refused by the fencing token", "refused by its completion mark", "ended with 0, left 0"} {
		if !log.Has(want) {
			t.Errorf("the demo's output lacks %q", want)
		}
	}
	var ledger struct{ Children []struct{ Data string } }
	for line := range strings.Lines(log.String()) {
		if strings.HasPrefix(line, "{") {
			if err := json.Unmarshal([]byte(line), &ledger); err != nil {
				t.Fatalf("decoding the ledger %.200q failed: %v, want a JSON list of children", line, err)
			}
		}
	}
	times := map[string]int{}
	for _, line := range ledger.Children {
		if times[line.Data]++; times[line.Data] > 1 {
			t.Errorf("the ledger lists the task %s more than once", line.Data)
		}
	}
	if !log.Has(strconv.Itoa(len(times))+" tasks, and", "each was done once") || len(times) < 3 {
		t.Errorf("the ledger has %d tasks, want at least 3 and the number that the demo printed", len(times))
	}
}
