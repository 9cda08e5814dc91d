package process

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// All members get new addresses at once, as when a rack is moved. Their log and holt status suggest holt readdress, which
// restores the cluster with its data. The peer secret is given in three ways: as a variable, in a Unix text file and in a
// Windows one.
func TestReaddressRecoversAClusterWhoseMembersAllMoved(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_HEARTBEAT": "2s"}) // A busy CPU must not cause an election.
	secret := c.Members[0].Env["HOLT_PEER_SECRET"]
	for i, text := range []string{secret + "\n", "\ufeff" + secret + "\r\n"} {
		m, file := c.Members[i+1], filepath.Join(t.TempDir(), "secret.txt")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		delete(m.Env, "HOLT_PEER_SECRET")
		m.Env["HOLT_PEER_SECRET_FILE"] = file
	}
	c.Start()
	if _, err := c.Client(0).Put(t.Context(), "/kept", []byte("all of it"), client.CreateOnly()); err != nil {
		t.Fatal(err)
	}
	for _, m := range c.Members {
		m.Kill()
	}
	var list []string
	for _, m := range c.Members {
		m.Move()
		list = append(list, m.Name+"="+m.RaftAddr+"="+m.URL)
		m.Start()
	}
	lost := c.Members[0].Listening()
	harness.Eventually(t, harness.SettleTime, "the log suggests holt readdress", func() bool { return lost.Log.Has("there is no leader", "b at ", "holt readdress") })
	newOnCall(t, lost).awaitFailingTask(lost, "registration", "failed to register")
	out, err := bin.Command(t.Context(), "status", "--endpoints", lost.URL).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "c at ") || !strings.Contains(string(out), "holt readdress") {
		t.Errorf("holt status returned %v, want a failure that names member c and suggests holt readdress:\n%s", err, out)
	}
	for _, m := range c.Members {
		m.Kill()
		if code, out := holt(t, "readdress", "--data-dir", m.Dir, strings.Join(list, ", ")); code != 0 || !strings.Contains(out, m.RaftAddr) {
			t.Fatalf("holt readdress on %s exited with %d, want 0 and the new address %s:\n%s", m.Name, code, m.RaftAddr, out)
		}
	}
	c.Start()
	if z, err := c.Client(1).Get(t.Context(), "/kept", client.Linearizable); err != nil || string(z.Data) != "all of it" {
		t.Errorf("Get(/kept) after the move = %+v, %v, want the old data", z, err)
	}
	if _, err := c.Client(2).Put(t.Context(), "/kept", []byte("and more"), client.Any()); err != nil {
		t.Errorf("a write after the move failed: %v", err)
	}
	for _, m := range c.Members {
		if known := c.Known(m.Name); known.RaftAddr != m.RaftAddr || known.URL != m.URL {
			t.Errorf("%s is listed as %+v, want its new addresses %s and %s", m.Name, known, m.RaftAddr, m.URL)
		}
	}
}
