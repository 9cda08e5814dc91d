package process

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/needs"
)

// operator runs subcommands in a directory of its own, with the given environment and no other.
type operator struct {
	t   *testing.T
	dir string
	env harness.Env
}

func newOperator(t *testing.T, env harness.Env) *operator {
	o := &operator{t, t.TempDir(), harness.Env{"PATH": filepath.Dir(bin.Path) + ":" + os.Getenv("PATH")}}
	maps.Copy(o.env, env)
	return o
}

// run runs a shell command, and returns its exit status and its combined output.
func (o *operator) run(command string) (int, string) {
	o.t.Helper()
	cmd := exec.CommandContext(o.t.Context(), "bash", "-o", "pipefail", "-c", command)
	cmd.Dir, cmd.Env = o.dir, []string{"HOME=" + o.dir}
	for name, value := range o.env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	out, err := cmd.CombinedOutput()
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		o.t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), strings.TrimSpace(string(out))
}

func (o *operator) must(command string) string {
	o.t.Helper()
	status, out := o.run(command)
	if status != 0 {
		o.t.Fatalf("%s exited with status %d, want 0\n%s", command, status, out)
	}
	return out
}

func (o *operator) wantFailure(command, message string) {
	o.t.Helper()
	if status, out := o.run(command); status == 0 || !strings.Contains(out, message) {
		o.t.Errorf("%s exited with status %d, want a failure with %q\n%s", command, status, message, out)
	}
}

// newKey creates the file key.txt with the age program, and returns the public key.
func (o *operator) newKey() string {
	needs.Program(o.t, "age")
	return o.must("age-keygen -o key.txt 2>/dev/null && age-keygen -y key.txt")
}

type listedBackup struct {
	File, Lineage string
	Zxid          uint64
}

func (o *operator) list(location string) (backups []listedBackup) {
	o.t.Helper()
	for line := range strings.Lines(o.must("holt snapshot ls --json " + location)) {
		var b listedBackup
		if err := json.Unmarshal([]byte(line), &b); err != nil {
			o.t.Fatalf("holt snapshot ls --json printed %q, want a JSON object: %v", line, err)
		}
		backups = append(backups, b)
	}
	return backups
}

// awaitBackup waits until the location has a backup of the cluster's current state, and returns it.
func (o *operator) awaitBackup(location string) (found listedBackup) {
	o.t.Helper()
	var cluster listedBackup
	if err := json.Unmarshal([]byte(o.must("holt stat / --consistency linearizable >/dev/null; holt cluster --json")), &cluster); err != nil {
		o.t.Fatal(err)
	}
	what := fmt.Sprintf("%s has a backup of lineage %s at zxid %d or later", location, cluster.Lineage, cluster.Zxid)
	harness.EventuallyObserved(o.t, harness.SettleTime, what, func() (any, bool) {
		backups := o.list(location)
		for _, found = range backups {
			if found.Lineage == cluster.Lineage && found.Zxid >= cluster.Zxid {
				return backups, true
			}
		}
		time.Sleep(200 * time.Millisecond)
		return backups, false
	})
	return found
}

// The steps in docs/runbooks/large-backup.md leave a new cluster awaiting data if the backup is missing, or if the access file is
// missing or has no rules. With both files, they restore the data and its policy, even if the regular export of the rules
// has run on the new cluster. Without the commands for the rules, they need no access file.
func TestTheStepsForALargeBackupStopIfItCannotBeRead(t *testing.T) {
	t.Parallel()
	o := newOperator(t, harness.Env{"HOLT_USER": "root", "HOLT_PASSWORD_FILE": "root.pw"})
	o.must("echo secret >root.pw")
	newMember := func(name string) *harness.Member {
		m := bin.NewMember(t, name)
		m.Env["HOLT_SUPER"] = "root"
		m.Env["HOLT_SUPER_PASSWORD_FILE"] = filepath.Join(o.dir, "root.pw")
		return m
	}
	o.env["HOLT_ENDPOINTS"] = newMember("lost").Start().Ready().URL
	saveRules := manualText(t, "runbooks/large-backup.md", "Save the rules regularly with `(.*?)`")
	o.must("holt set /app kept && holt snapshot save plain && holt policy set /app group:pay:cdrwa && holt snapshot save backup && " + saveRules)

	awaitsData := func() bool {
		_, report := o.run("holt cluster --json")
		return strings.Contains(report, `"awaiting_data":true`)
	}
	rebuild := func(name string) {
		m := newMember(name)
		m.Env["HOLT_AWAIT_DATA"] = "true"
		o.env["HOLT_ENDPOINTS"] = m.Start().Listening().URL
		harness.Eventually(t, harness.SettleTime, "the new cluster awaits data", awaitsData)
	}
	rebuild("rebuilt")
	steps := manualText(t, "runbooks/large-backup.md", `(?s)enough memory for the whole tree:\s+(.*?)\n\n`)
	o.wantFailure(steps, "no such file")
	if !awaitsData() {
		t.Fatal("the cluster serves an empty tree after the export has failed, want it to await data")
	}

	o.wantFailure("mv backup FILE && mv access.yaml rules && "+steps, "access.yaml")
	if !awaitsData() {
		t.Fatal("the cluster serves the tree without its rules, want it to await data")
	}

	for _, writeFile := range []string{"touch access.yaml", "holt access export >access.yaml"} {
		o.must(writeFile)
		if status, out := o.run(steps); status == 0 || !awaitsData() {
			t.Fatalf("after %q, the steps exited with status %d and awaiting data = %t, want a failure and true\n%s",
				writeFile, status, awaitsData(), out)
		}
	}

	// With an account, the export of the new cluster is no longer empty.
	o.must("mv rules access.yaml && holt user add ops --new-password-file root.pw")
	o.run(`holt() { command holt "$@" --timeout 2s; }; ` + saveRules)
	o.must(steps)
	if got := o.must("holt get /app && holt policy get /app"); !strings.HasPrefix(got, "kept") || !strings.Contains(got, "group:pay") {
		t.Errorf("after the steps, the data and the policy of /app are %q, want those of the lost cluster", got)
	}

	rebuild("without-rules")
	commands := slices.DeleteFunc(strings.Split(steps, "&&"), func(command string) bool {
		return strings.Contains(command, "access.yaml") || strings.Contains(command, "holt policy set")
	})
	o.must("rm access.yaml tree.ndjson && mv plain FILE && " + strings.Join(commands, "&&"))
	if got := o.must("holt get /app"); !strings.HasPrefix(got, "kept") {
		t.Errorf("after the steps for a cluster without rules, /app = %q, want kept", got)
	}
	if status, out := o.run(saveRules); status == 0 {
		t.Errorf("the regular export saved a file without rules, want a failure\n%s", out)
	}
}
