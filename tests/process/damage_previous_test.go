package process

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// holt check finds no damage after members switch between this release and the release of cluster version 8, or after
// either release runs holt readdress. The older release does not maintain checksums. Once all members run this release,
// the cluster version rises to 9, and the older release refuses the data directory.
func TestChecksumsSurviveAReturnToThePreviousRelease(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	previous, err := harness.BuildVersion8()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = previous.Close() })
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SNAPSHOT_BYTES": "65536"})
	rounds := 0
	runWith := func(programs ...*harness.Binary) {
		for i, m := range c.Members {
			m.StartAs(nil, programs[i].Path, "serve")
		}
		for _, m := range c.Members {
			m.Ready()
		}
		rounds++
		putValues(t, c.Client(0), fmt.Sprintf("round%d-", rounds), 30+rounds%2*200)
		c.Equal()
	}
	stopAndCheck := func() {
		for _, m := range c.Members {
			m.Kill()
			if status, out := holt(t, "check", m.Dir); status != 0 {
				t.Fatalf("after round %d, holt check of member %s exited with status %d, want 0: %s", rounds, m.Name, status, out)
			}
		}
	}
	readdress := func(program *harness.Binary) {
		var list []string
		for _, m := range c.Members {
			m.Move()
			list = append(list, m.Name+"="+m.RaftAddr+"="+m.URL)
		}
		for _, m := range c.Members {
			if out, err := program.Command(t.Context(), "readdress", "--data-dir", m.Dir, strings.Join(list, ",")).CombinedOutput(); err != nil {
				t.Fatalf("holt readdress: %v: %s", err, out)
			}
		}
	}
	for _, readdresser := range []*harness.Binary{previous, bin} {
		runWith(bin, bin, previous)
		stopAndCheck()
		readdress(readdresser)
		runWith(bin, previous, bin)
		stopAndCheck()
		runWith(previous, previous, previous)
		stopAndCheck()
	}

	runWith(bin, bin, bin)
	m := c.Members[0]
	harness.Eventually(t, harness.SettleTime, "the data directory is upgraded", func() bool {
		return bytes.Contains(readBytes(t, filepath.Join(m.Dir, identityFile)), []byte("cluster version 9"))
	})
	m.Kill()
	status := m.StartAs(nil, previous.Path, "serve").Exit(endTime)
	if status != exitStorage || !m.Log.Has("DO NOT DELETE: upgraded to cluster version 9") {
		t.Errorf("the previous release exited with status %d (message logged: %t), want %d and a message about cluster version 9",
			status, m.Log.Has("DO NOT DELETE: upgraded to cluster version 9"), exitStorage)
	}
	m.Start().Ready()
	c.Equal()
}
