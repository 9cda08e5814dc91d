package harness

import (
	"flag"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"testing"
)

// testsPerCPU is the number of parallel tests per CPU. The tests spend most of their time waiting for timers, elections
// and disks.
const testsPerCPU = 4

// SideBySide allows testsPerCPU parallel tests per CPU, unless the -parallel flag was given. Call it from TestMain.
func SideBySide() {
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given {
		_ = flag.Set("test.parallel", strconv.Itoa(testsPerCPU*runtime.GOMAXPROCS(0))) // The flag exists and accepts any number.
	}
}

// apartVariable is the environment variable that names the test to run in a process started by Apart.
const apartVariable = "HOLT_TEST_APART"

// Apart runs a test in a separate process. Use it for tests with hundreds of busy goroutines. On a slow machine, those
// would delay the goroutines of other tests by seconds, long enough for their sessions to expire.
func Apart(t *testing.T, test func(*testing.T)) {
	if os.Getenv(apartVariable) == t.Name() {
		test(t)
		return
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$", "-test.timeout="+flag.Lookup("test.timeout").Value.String())
	cmd.Env = append(os.Environ(), apartVariable+"="+t.Name())
	out, err := cmd.CombinedOutput()
	t.Logf("output of the separate test process:\n%s", out)
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Errorf("the test did not pass in its separate process: %v", err)
	}
}
