package process

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

// strace makes writes or syncs of the journal and the log file fail with EIO. The member exits, and has every
// acknowledged write after a restart.
func TestADiskErrorStopsTheMemberWithoutLosingWrites(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	needs.Program(t, "strace")
	for round := range max(1, kills(t)/defaultKills) {
		for _, call := range []string{"fdatasync", "pwrite64"} {
			at := 40 + 25*round // Calls are counted per thread, and startup needs fewer than this.
			t.Run(fmt.Sprint(call, " ", at), func(t *testing.T) { failAt(t, call, at) })
		}
	}
}

// With one of three members dead and another's disk syncs failing, no write is acknowledged and no leader is elected.
// The failing member exits. Each sync fails only after a second, so that a response sent before the sync would have time
// to arrive.
func TestAMemberSyncsItsFilesBeforeItAcknowledgesOrVotes(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	failSyncs := func(m *harness.Member, file string) {
		m.InjectIntoCalls("fdatasync,fsync", "error=EIO:delay_enter=1s", filepath.Join(m.Dir, file))
	}
	t.Run("acknowledgment", func(t *testing.T) {
		t.Parallel()
		c := bin.NewCluster(t, 3, nil).Start()
		leader, followers := c.Leader(), c.Followers()
		followers[1].Kill()
		failSyncs(followers[0], "raft.journal")
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			<-followers[0].Done()
			cancel()
		}()
		if _, err := leader.Client().Put(ctx, "/a", nil, client.Any()); err == nil {
			t.Fatal("a write was acknowledged although only one member of three had synced it")
		}
		if status := followers[0].Exit(endTime); status != exitStorage {
			t.Errorf("the follower with failing syncs exited with status %d, want %d", status, exitStorage)
		}
	})
	t.Run("vote", func(t *testing.T) {
		t.Parallel()
		c := bin.NewCluster(t, 3, nil).Start()
		leader, followers := c.Leader(), c.Followers()
		failing, healthy := followers[0], followers[1]
		wins := func(m *harness.Member) int { return strings.Count(m.Log.String(), " leader="+m.Name+" term=") }
		harness.Eventually(t, harness.SettleTime, "the leader has logged its election", func() bool { return wins(leader) > 0 })
		failSyncs(failing, "raft.db")
		leader.Signal(syscall.SIGSTOP)
		before := wins(failing) + wins(healthy)
		leader.Kill()
		harness.Eventually(t, harness.SettleTime, "the member has exited", func() bool {
			exited := failing.Ended()
			if wins(failing)+wins(healthy) > before {
				t.Fatal("a leader was elected although only one member of three had synced its vote")
			}
			return exited
		})
	})
}

// holt snapshot save syncs the directory after it has renamed the file into place, and fails if that sync does.
func TestSavingAFileSyncsItsDirectory(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	needs.Program(t, "strace")
	m := bin.NewMember(t, "a").Start().Ready()
	o := newOperator(t, harness.Env{"HOLT_ENDPOINTS": m.URL})
	// With -P, only the calls on the directory itself fail.
	const failSyncs = `strace -f -qq -o /dev/null -P "$(pwd -P)" -e trace=fsync,fdatasync -e inject=fsync,fdatasync:error=EIO `
	o.wantFailure(failSyncs+"holt snapshot save saved.snapshot", "input/output error")
	o.must("holt snapshot verify saved.snapshot") // The file would be missing if the sync had preceded the rename.
}

// failAt runs a member in which each thread's system call fails from its at-th use on, and checks the exit and the
// restart.
func failAt(t *testing.T, call string, at int) {
	t.Helper()
	m := bin.NewMember(t, "failing")
	m.StartAs(nil, "strace", "-D", "-f", "--seccomp-bpf", "-qq", "-o", os.DevNull, "-e", "trace="+call,
		"-e", fmt.Sprintf("inject=%s:error=EIO:when=%d+", call, at), bin.Path, "serve").Ready()
	c, err := client.New(client.Config{Endpoints: []string{m.URL}, Timeout: 2 * time.Second, Unreachable: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	n, data := 0, bytes.Repeat([]byte{'x'}, 40_000) // large enough to fill the journal several times
	for ; err == nil && n < 10_000; n++ {
		_, err = c.Put(t.Context(), fmt.Sprintf("/n%d", n), data, client.Any())
	}
	n-- // the last was not acknowledged
	if code := m.Exit(endTime); code != exitStorage || !m.Log.Has("input/output error") {
		t.Errorf("after %d writes, the member exited with %d, want %d and the I/O error in its log", n, code, exitStorage)
	}
	again := m.Start().Ready().Client()
	for i := range n {
		if _, err := again.Get(t.Context(), fmt.Sprintf("/n%d", i), client.Local); err != nil {
			t.Fatalf("write %d of %d was acknowledged and is lost: %v", i, n, err)
		}
	}
	t.Logf("all %d writes survived", n)
	m.Kill()
}

// Recently acknowledged writes exist only in the journal, so a member must refuse to start if it is damaged.
func TestAFlippedByteInTheJournalIsFound(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "flipped").Start().Ready()
	for _, data := range []string{marker, "more"} {
		if _, err := m.Client().Put(t.Context(), "/marked", []byte(data), client.Any()); err != nil {
			t.Fatal(err)
		}
	}
	m.Signal(syscall.SIGTERM)
	m.Exit(endTime)
	path := filepath.Join(m.Dir, journalFile)
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	at := bytes.Index(b, []byte(marker))
	if at < 0 {
		t.Fatal("the data is not in the journal: nothing to damage")
	}
	b[at] ^= 1
	write(t, path, b)
	if code := m.Start().Exit(endTime); code != exitStorage || !m.Log.Has(path, "cannot be read", "what to do: ") {
		t.Errorf("the member exited with %d, want %d and a message with the file and a remedy:\n%s", code, exitStorage, m.Log)
	}
}
