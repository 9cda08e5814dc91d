package process

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// The commands and files of docs/operations/production.md start a cluster; only addresses, directories and the scrape interval are
// replaced. Prometheus detects an outage. Two members that lose their disks refuse writes, and
// holt doctor advises running holt recover on the third.
func TestTheProductionPage(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c, dir := bin.NewCluster(t, 3, nil), t.TempDir()
	var addresses []string
	for i, m := range c.Members {
		name := fmt.Sprintf("m%d.example.com", i+1)
		host, _, _ := net.SplitHostPort(m.HTTPAddr)
		addresses = append(addresses, name+":7070", m.HTTPAddr, name+":7071", m.RaftAddr, name, host)
	}
	block := func(heading, language string) string {
		return strings.NewReplacer(addresses...).Replace(codeBlock(t, "docs/operations/production.md", heading, language))
	}
	shell := func(script string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", `holt() { "$0" "$@"; }`+"\n"+script, bin.Path)
		cmd.Dir, cmd.Env = dir, bin.Command(t.Context()).Env
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("the script %q failed: %v\n%s", script, err, out)
		}
		return strings.TrimSpace(string(out))
	}

	_, digest, _ := strings.Cut(shell(block("Create the secrets", "sh")), "root:")
	for i, m := range c.Members {
		name := fmt.Sprint("m", i+1)
		shell(fmt.Sprintf("mkdir %[1]s; cp certs/ca.crt peer.secret users %[1]s; cp certs/%[1]s.crt %[1]s/member.crt; cp certs/%[1]s.key %[1]s/member.key", name))
		own := filepath.Join(dir, name)
		file := strings.NewReplacer("HOLT_NAME=m1", "HOLT_NAME="+name, "DIGEST", digest, "0.0.0.0:7070", m.HTTPAddr, "0.0.0.0:7071", m.RaftAddr,
			"/etc/holt", own, "/var/log/holt", own, "/var/backups/holt", own).Replace(block("Start the members", "ini"))
		m.Env = harness.Env{"HOLT_DATA_DIR": m.Dir, "HOLT_DISK_RESERVE": "1"}
		for line := range strings.SplitSeq(file, "\n") {
			if variable, value, ok := strings.Cut(line, "="); ok && !strings.HasPrefix(line, "#") {
				m.Env[variable] = value
			}
		}
		m.Start()
	}
	for _, m := range c.Members {
		m.AwaitLog("msg=ready")
	}
	login := block("Start the members", "sh")
	shell(login)
	login, _, _ = strings.Cut(login, "\nholt ")

	shell(fmt.Sprintf("cp certs/ca.crt %q .", monitoringFile("alerts.yaml")))
	config := filepath.Join(dir, "prometheus.yaml")
	write(t, config, []byte(strings.ReplaceAll(block("Scrape the members", "yaml"), "15s", "1s")))
	survivor := c.Members[0]
	for _, m := range c.Members {
		m.Kill()
	}
	survivor.Start()
	query := startPrometheusWith(t, config)
	harness.Eventually(t, harness.SettleTime, "Prometheus sees the outage on the restarted member", func() bool {
		return len(query(`ALERTS{alertname="HoltNoLeader"}`)) == 1
	})

	// Two members lose their disks, and start while the survivor is down.
	survivor.Kill()
	for _, m := range c.Members[1:] {
		m.Wipe()
		m.Start()
	}
	harness.Eventually(t, harness.SettleTime, "the empty members have a leader", func() bool { return len(query("holt_raft_has_leader == 1")) == 2 })
	if out := shell(login + "\n! holt set /second-cluster x --timeout 3s"); !strings.Contains(out, "awaiting data") {
		t.Errorf("a write to the empty members printed %q, want a message that they are awaiting data", out)
	}
	survivor.Start().AwaitLog("belong to different clusters")
	if out := shell(login + "\nholt doctor || :"); !strings.Contains(out, "holt recover") {
		t.Errorf("holt doctor printed %q, want the advice to recover the survivor", out)
	}
}
