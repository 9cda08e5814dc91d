package process

import (
	"encoding/json"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/tests/harness"
)

// Three hosts call holt once in every period while leaders and followers are killed and restarted. Each round of calls
// runs the job, and no two runs start less than 90% of a period apart.
func TestOnceRunsEachPeriodOnOneHostWhileMembersAreKilled(t *testing.T) {
	t.Parallel()
	const period, hosts, killEvery = time.Second, 3, 4
	periods := 8
	if harness.Long() {
		periods = 50
	}
	c := bin.NewCluster(t, hosts, nil).Start()
	// callAll calls holt once on every host at the same time. The job prints the record of its own run.
	callAll := func() (starts []time.Time) {
		var calls sync.WaitGroup
		outputs := make([][]byte, hosts)
		for host := range hosts {
			calls.Go(func() {
				endpoints := strings.Join(c.URLs(host), ",")
				cmd := bin.Command(t.Context(), "once", "/cron/job", "--every", period.String(), "--timeout", "1m",
					"--endpoints", endpoints, "--", bin.Path, "get", "/cron/job", "--consistency", "linearizable", "--timeout", "1m")
				var err error
				if outputs[host], err = cmd.CombinedOutput(); err != nil {
					t.Errorf("holt once on host %d failed: %v: %s", host, err, outputs[host])
				}
			})
		}
		calls.Wait()
		for _, out := range outputs {
			var record struct{ Start time.Time }
			if len(out) == 0 {
				continue
			}
			if err := json.Unmarshal(out, &record); err != nil {
				t.Fatalf("the job printed %q, want a JSON record", out)
			}
			starts = append(starts, record.Start)
		}
		return starts
	}

	var all []time.Time
	var down *harness.Member
	for n := range periods {
		switch n % killEvery {
		case 1: // the calls of this period race with the election if the victim is the leader
			down = c.Leader()
			if n/killEvery%2 == 1 {
				down = c.Followers()[0]
			}
			down.Kill()
		case killEvery - 1:
			down.Start().Ready()
		}
		// An election can delay a call into a later period, where a second run is correct. Only the distance between
		// runs, which is checked below, can show a duplicate.
		starts := callAll()
		if len(starts) == 0 {
			t.Errorf("the job did not run in period %d", n)
		}
		all = append(all, starts...)
		time.Sleep(period)
	}
	for i, a := range all {
		for _, b := range all[:i] {
			if distance := a.Sub(b).Abs(); distance < period*9/10 {
				t.Errorf("two runs started only %v apart, want at least 90%% of the period of %v", distance, period)
			}
		}
	}
	t.Logf("%d runs in %d periods", len(all), periods)
}
