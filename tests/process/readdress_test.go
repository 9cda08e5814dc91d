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

// All members get other addresses at once, as when a rack is moved. They say what is to be done, and lose nothing by it. Each has the secret
// from elsewhere, as people save it.
func TestAllMembersHaveMovedAtOnce(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_HEARTBEAT": "2s"}) // nobody's office is to end for want of a processor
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
	harness.Eventually(t, harness.SettleTime, "the log says what to do", func() bool { return lost.Log.Has("there is no leader", "b at ", "holt readdress") })
	newOnCall(t, lost).awaitFailingTask(lost, "registration", "failed to register")
	out, err := bin.Command(t.Context(), "status", "--endpoints", lost.URL).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "c at ") || !strings.Contains(string(out), "holt readdress") {
		t.Errorf("holt status: %v\n%s", err, out)
	}
	for _, m := range c.Members {
		m.Kill()
		if code, out := holt(t, "readdress", "--data-dir", m.Dir, strings.Join(list, ", ")); code != 0 || !strings.Contains(out, m.RaftAddr) {
			t.Fatalf("holt readdress: exit code %d\n%s", code, out)
		}
	}
	c.Start()
	if z, err := c.Client(1).Get(t.Context(), "/kept", client.Linearizable); err != nil || string(z.Data) != "all of it" {
		t.Errorf("%+v, %v", z, err)
	}
	if _, err := c.Client(2).Put(t.Context(), "/kept", []byte("and more"), client.Any()); err != nil {
		t.Error(err)
	}
	for _, m := range c.Members {
		if is := c.Known(m.Name); is.RaftAddr != m.RaftAddr || is.URL != m.URL {
			t.Errorf("%s is known as %+v", m.Name, is)
		}
	}
}
