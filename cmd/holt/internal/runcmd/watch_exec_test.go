package runcmd

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
)

// With a debounce time, a burst of changes causes one run of the --exec command, for its last change, once the changes
// have paused for that time. If they do not pause, the command still runs after ten times the debounce time.
func TestDebounceDelaysUntilChangesPause(t *testing.T) {
	for _, c := range []struct {
		changes int // one every 600 ms, with a debounce time of one second
		want    string
	}{
		{1, "1 at 1s;"},
		{5, "5 at 3.4s;"},
		{20, "17 at 10s;20 at 12.4s;"},
	} {
		synctest.Test(t, func(t *testing.T) {
			changes, began, result := newPendingChange(time.Second), time.Now(), make(chan string)
			go func() {
				runs := ""
				for range changes.ready {
					run, closed := changes.take()
					if run.env != nil {
						runs += fmt.Sprintf("%s at %v;", run.env[0], time.Since(began))
					}
					if closed {
						break
					}
				}
				result <- runs
			}()
			for n := range c.changes {
				changes.add(pendingRun{env: []string{fmt.Sprint(n + 1)}})
				time.Sleep(600 * time.Millisecond)
			}
			time.Sleep(time.Minute)
			changes.close()
			if got := <-result; got != c.want {
				t.Errorf("%d changes ran %q, want %q", c.changes, got, c.want)
			}
		})
	}
}

// Changes that arrive while the command runs cause one more run, for the last of them. runEach waits for that run.
func TestWatchExecCoalescesChanges(t *testing.T) {
	hold := filepath.Join(t.TempDir(), "hold")
	if err := os.WriteFile(hold, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	printed := func() string {
		text, _ := os.ReadFile(output.Name())
		return string(text)
	}
	cmd := &Watch{Exec: `echo begin $HOLT_ZXID; while [ -e ` + hold + ` ]; do sleep 0.02; done; echo end $HOLT_ZXID`}
	sh, err := newShellRunner(&cmd.ClientFlags, &cli.Console{Out: output, Err: output})
	if err != nil {
		t.Fatal(err)
	}
	defer sh.close()
	changes, finished := newPendingChange(0), make(chan error)
	go func() { finished <- cmd.runEach(t.Context(), sh, changes) }()
	change := func(z uint64) {
		changes.add(cmd.runFor(z, client.Event{Type: "NodeDataChanged", Path: "/a"}, nil))
	}
	change(1)
	for deadline := time.Now().Add(time.Minute); printed() == "" && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
	}
	change(2)
	change(3)
	change(4)
	if err := os.Remove(hold); err != nil {
		t.Fatal(err)
	}
	changes.close()
	if err := <-finished; err != nil || printed() != "begin 1\nend 1\nbegin 4\nend 4\n" {
		t.Errorf("runEach() = %v with the output %q, want nil and complete runs for the zxids 1 and 4", err, printed())
	}
}

// A reset event, which says that the watch has missed changes, queues a run of the command for each watched path. Only
// a later change of exactly that path replaces the run. With --restart, only the last change remains.
func TestWatchExecRunsForEachResetPathDespiteLaterChanges(t *testing.T) {
	for restart, want := range map[bool]string{false: "/c HOLT_ZXID=0;/b HOLT_ZXID=1;/a HOLT_ZXID=3;/c/child HOLT_ZXID=4;", true: "/c/child HOLT_ZXID=4;"} {
		cmd := &Watch{Paths: []string{"/a", "/b", "/c"}, Restart: restart}
		changes := newPendingChange(0)
		for _, e := range cmd.eventsOf(client.Message{Kind: client.Reset}) {
			changes.add(cmd.runFor(0, e, nil))
		}
		for i, path := range []string{"/b", "/a/child", "/a", "/c/child"} {
			changes.add(cmd.runFor(uint64(i+1), client.Event{Type: "NodeDataChanged", Path: path}, nil))
		}
		got := ""
		for run, _ := changes.take(); run.env != nil; run, _ = changes.take() {
			got += run.path + " " + run.env[0] + ";"
		}
		if got != want {
			t.Errorf("with --restart=%t, the runs are %q, want %q", restart, got, want)
		}
	}
}

// changeOf returns the message for a transaction that changes the given paths.
func changeOf(zxid uint64, paths string) client.Message {
	m := client.Message{Kind: client.Changed, Zxid: zxid}
	for path := range strings.FieldsSeq(paths) {
		m.Events = append(m.Events, client.Event{Type: "NodeDataChanged", Path: path})
	}
	return m
}

func addRuns(cmd *Watch, changes *pendingChange, m client.Message) {
	for _, e := range cmd.eventsOf(m) {
		changes.add(cmd.runFor(m.Zxid, e, nil))
	}
}

// Each run is for the last change at or below its watched path. With --restart, only the last change of all remains.
func TestWatchExecKeepsOnePendingRunForEachWatchedPath(t *testing.T) {
	for _, c := range []struct {
		watched      string
		restart      bool
		transactions []string
		want         string
	}{
		{"/cert /key", false, []string{"/cert /key"}, "/cert@1 /key@1"},
		{"/cert /key", false, []string{"/cert", "/key", "/cert"}, "/key@2 /cert@3"},
		{"/cert /key", true, []string{"/cert /key"}, "/key@1"},
		{"/cert /key", true, []string{"/cert", "/key"}, "/key@2"},
		{"/a /ab", false, []string{"/a/1 /ab/1 /a/2 /ab/2"}, "/a/2@1 /ab/2@1"},
		{"/ /a/b", false, []string{"/a/b/c /a/bc /x"}, "/a/b/c@1 /x@1"},
		{"/a", false, []string{"/a/1 /a/2", "/a/3"}, "/a/3@2"},
	} {
		cmd, changes := &Watch{Paths: strings.Fields(c.watched), Restart: c.restart}, newPendingChange(0)
		for i, paths := range c.transactions {
			addRuns(cmd, changes, changeOf(uint64(i+1), paths))
		}
		var got []string
		for run, _ := changes.take(); run.env != nil; run, _ = changes.take() {
			got = append(got, fmt.Sprintf("%s@%d", run.path, run.zxid))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%+v: the runs are %q, want %q", c, got, c.want)
		}
	}
}

// If all three watched paths change again before each run of the command, the runs take the paths in turn, so that no
// path is starved.
func TestWatchExecRotatesAmongPathsThatKeepChanging(t *testing.T) {
	cmd, changes := &Watch{Paths: []string{"/a", "/b", "/c"}}, newPendingChange(0)
	got := ""
	for zxid := range uint64(6) {
		addRuns(cmd, changes, changeOf(zxid, "/a /b /c"))
		run, _ := changes.take()
		got += run.path
	}
	if want := "/a/b/c/a/b/c"; got != want {
		t.Errorf("the runs are for %s, want %s", got, want)
	}
}

func TestWatchOnceFailsIfTheCommandFailsForOneOfTheChangedPaths(t *testing.T) {
	cmd, changes := &Watch{Paths: []string{"/cert", "/key"}, Once: true, Exec: `[ $HOLT_PATH = /key ]`}, newPendingChange(0)
	sh, err := newShellRunner(&cmd.ClientFlags, &cli.Console{Out: io.Discard, Err: io.Discard})
	if err != nil {
		t.Fatal(err)
	}
	defer sh.close()
	addRuns(cmd, changes, changeOf(1, "/cert /key"))
	changes.close()
	if err := cmd.runEach(t.Context(), sh, changes); err == nil {
		t.Error("runEach() = nil, want the failure of the run for /cert")
	}
}
