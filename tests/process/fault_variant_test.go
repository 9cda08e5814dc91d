package process

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"holt/tests/harness"
)

// faultSupport is appended to one file of each package that has a fault.
const faultSupport = `
func injectedFault(name string) string {
	value, _ := faultos.ReadFile(faultos.Getenv("HOLT_DATA_DIR") + "." + name)
	return string(value)
}

func injectedDuration(name string) time.Duration {
	d, _ := time.ParseDuration(injectedFault(name))
	return d
}

func injectedNow() time.Time { return time.Now().Add(injectedDuration("skew")) }
`

// damagedValue is the text that the fault "damage" replaces in the commands that a member applies.
const damagedValue = "intact"

// faultEdits lists the changes to the source that add the faults.
var faultEdits = []struct {
	file, old, new string
	support        bool
}{
	{"internal/member/metrics.go", "Applied(took time.Duration) {", `Applied(took time.Duration) {
		time.Sleep(injectedDuration("slow"))
		for injectedFault("stuck") != "" {
			time.Sleep(time.Second)
		}
		`, true},
	{"internal/member/member.go", "NewRecorder(time.Now)", "NewRecorder(injectedNow)", false},
	{"internal/member/node.go", "NewDoctor(m.node, time.Now)", "NewDoctor(m.node, injectedNow)", false},
	{"raftfsm/fsm.go", "if err := f.cmd.Decode(b);", `if damage := injectedFault("damage"); damage != "" {
			b = faultbytes.ReplaceAll(b, []byte("` + damagedValue + `"), []byte(damage))
		}
		if err := f.cmd.Decode(b);`, true},
}

// variantMu lets the first test build the variant for all others.
var variantMu sync.Mutex

// buildWithFaults builds a variant of holt that obeys injectFault. The faults are added with an overlay, so the released
// program contains no trace of them.
func buildWithFaults(t *testing.T) (path string) {
	t.Helper()
	variantMu.Lock()
	defer variantMu.Unlock()
	path = bin.Path + "-with-faults" // Closing bin removes the directory.
	if _, err := os.Stat(path); err == nil {
		return path
	}
	dir, replaced := t.TempDir(), map[string]string{}
	for _, edit := range faultEdits {
		source := readFile(t, edit.file)
		if !strings.Contains(source, edit.old) {
			t.Fatalf("%s no longer contains %q", edit.file, edit.old)
		}
		source = strings.Replace(source, edit.old, edit.new, 1)
		if edit.support {
			source = strings.Replace(source, "import (", "import (\nfaultos \"os\"\nfaultbytes \"bytes\"", 1) + faultSupport + "var _ = faultbytes.Equal\n"
		}
		source += "var _ time.Time // The edit may have removed the only use of the package.\n"
		changed := filepath.Join(dir, filepath.Base(edit.file))
		write(t, changed, []byte(source))
		replaced[filepath.Join(bin.Root, edit.file)] = changed
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "overlay.json"), overlay)
	build := exec.Command("go", "build", "-overlay", filepath.Join(dir, "overlay.json"), "-o", path, "./cmd/holt")
	build.Dir, build.Env = bin.Root, append(os.Environ(), harness.GoEnv()...)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the variant: %v\n%s", err, out)
	}
	return path
}

// injectFault sets a fault of a member that runs the variant. The value "" removes it.
//
//   - stuck: the apply goroutine blocks.
//   - slow: applying each batch of entries takes this duration longer.
//   - skew: the clock that the diagnosis reads is ahead by this duration.
//   - damage: the member applies this text in place of damagedValue. The two must have the same length.
func injectFault(t *testing.T, m *harness.Member, name, value string) {
	t.Helper()
	write(t, m.Dir+"."+name, []byte(value))
}

// startWithFaults starts three members that obey injectFault, and returns the path of their program too.
func startWithFaults(t *testing.T, env harness.Env) (c *harness.Cluster, variant string) {
	t.Helper()
	c, variant = bin.NewCluster(t, 3, env), buildWithFaults(t)
	for _, m := range c.Members {
		m.StartAs(nil, variant, "serve")
	}
	for _, m := range c.Members {
		m.Ready()
	}
	return c, variant
}
