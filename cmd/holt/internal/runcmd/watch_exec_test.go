package runcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
)

// A burst causes one run, for its last change. Changes that never pause still cause runs.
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

// Changes that come while CMD runs are one further run, for the last of them, which is waited for.
func TestWatchExecGathersChanges(t *testing.T) {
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
		t.Errorf("%v, %q", err, printed())
	}
}

func TestLaterChangesHideNoPathOfAReset(t *testing.T) {
	for restart, want := range map[bool]string{false: "/c HOLT_ZXID=0;/b HOLT_ZXID=1;/a HOLT_ZXID=3;", true: "/a HOLT_ZXID=3;"} {
		cmd := &Watch{Paths: []string{"/a", "/b", "/c"}, Restart: restart}
		changes := newPendingChange(0)
		for _, e := range cmd.eventsOf(client.Message{Kind: client.Reset}) {
			changes.add(cmd.runFor(0, e, nil))
		}
		for i, path := range []string{"/b", "/a/child", "/a"} {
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
