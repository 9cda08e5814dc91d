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

// storiesEach is how many stories run at once for each processor: most of them wait for time, elections and disks.
const storiesEach = 4

// SideBySide lets parallel tests run side by side in such numbers, unless -parallel says otherwise. It is for TestMain.
func SideBySide() {
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given {
		_ = flag.Set("test.parallel", strconv.Itoa(storiesEach*runtime.GOMAXPROCS(0))) // it is there, and takes a number
	}
}

// apartVariable names the story that a process was started for by Apart.
const apartVariable = "HOLT_TEST_APART"

// Apart tells a story in a process of its own. It is for one with hundreds of busy goroutines: on a slow machine those of the other stories
// would wait behind them for seconds, longer than their sessions last.
func Apart(t *testing.T, story func(*testing.T)) {
	if os.Getenv(apartVariable) == t.Name() {
		story(t)
		return
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$", "-test.timeout="+flag.Lookup("test.timeout").Value.String())
	cmd.Env = append(os.Environ(), apartVariable+"="+t.Name())
	out, err := cmd.CombinedOutput()
	t.Logf("its process said:\n%s", out)
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Errorf("it did not pass there: %v", err)
	}
}
