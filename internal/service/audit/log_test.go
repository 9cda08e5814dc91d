package audit_test

import (
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/service/audit"
)

var discard = slog.New(slog.DiscardHandler)

// destination is a destination that can block or run out of space.
type destination struct {
	unblocked chan struct{} // if not nil, writes wait until it is closed

	mu   sync.Mutex // guards text and free
	text strings.Builder
	free int
}

func (d *destination) Write(b []byte) (int, error) {
	if d.unblocked != nil {
		<-d.unblocked
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	n := min(len(b), d.free)
	d.text.Write(b[:n])
	d.free -= n
	if n < len(b) {
		return n, errors.New("no space left")
	}
	return n, nil
}

func (d *destination) Close() error { return nil }

func parse(t *testing.T, text string) (records []audit.Record) {
	t.Helper()
	for line := range strings.Lines(text) {
		var r audit.Record
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatalf("decoding the line %q failed: %v, want a JSON record", line, err)
		}
		records = append(records, r)
	}
	return records
}

// While writes to the audit log's destination block, Record returns immediately and drops the lines that exceed the
// queue. Once writes continue, a gap record reports the number of dropped lines.
func TestStuckDestinationDropsLinesWithoutBlocking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &destination{unblocked: make(chan struct{}), free: 1 << 30}
		log := audit.New(audit.Config{Destination: d, Logger: discard})
		log.Record(audit.Record{Op: "first"})
		synctest.Wait()
		const lines = 20
		begun := time.Now()
		for range lines {
			log.Record(audit.Record{Op: "large", Target: strings.Repeat("x", audit.MaxQueuedBytes/16)})
		}
		log.Record(audit.Record{Op: "small"})
		if time.Since(begun) != 0 || log.Dropped() != 6 {
			t.Errorf("recording took %v and dropped %d lines, want no time and 6 lines", time.Since(begun), log.Dropped())
		}
		close(d.unblocked)
		time.Sleep(time.Second)
		log.Record(audit.Record{Op: "last"})
		log.Close()
		got := parse(t, d.text.String())
		if len(got) != 18 || got[16].Op != "gap" || got[16].Dropped != 6 || got[17].Op != "last" || log.Written() != 17 {
			t.Errorf("the log has %d lines, %d count as written, and it ends with %q; want 18 and 17, ending with a gap of 6 and the op \"last\"",
				len(got), log.Written(), d.text.String()[max(0, d.text.Len()-300):])
		}
	})
}

// While the audit log's destination has no space, records are dropped and one warning is logged. Once it has space, the
// log terminates the partial line and writes a gap record with the number of dropped records.
func TestFullDestinationRecoversAndReportsTheGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var warnings strings.Builder
		d := &destination{free: 10}
		log := audit.New(audit.Config{Destination: d, Logger: slog.New(slog.NewTextHandler(&warnings, nil))})
		for range 3 {
			log.Record(audit.Record{Op: "lost"})
			time.Sleep(time.Minute)
		}
		d.mu.Lock()
		d.free = 1 << 20
		d.mu.Unlock()
		time.Sleep(time.Minute) // The gap is reported without waiting for another record.
		d.mu.Lock()
		fragment, rest, _ := strings.Cut(d.text.String(), "\n")
		d.mu.Unlock()
		log.Close()
		if got := parse(t, rest); len(fragment) != 10 || len(got) != 1 || got[0].Dropped != 3 || log.Dropped() != 3 || log.Written() != 0 {
			t.Errorf("Dropped() = %d and Written() = %d with the output %q, want 3 and 0 with a 10-byte fragment and a gap of 3", log.Dropped(), log.Written(), d.text.String())
		}
		if n := strings.Count(warnings.String(), "no space left"); n != 1 {
			t.Errorf("logged %d warnings, want 1:\n%s", n, &warnings)
		}
	})
}

func TestCloseGivesUpOnAStuckDestination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &destination{unblocked: make(chan struct{})}
		defer close(d.unblocked)
		log := audit.New(audit.Config{Destination: d, Logger: discard})
		log.Record(audit.Record{Op: "stuck"})
		begun := time.Now()
		log.Close()
		if time.Since(begun) > 5*time.Second {
			t.Errorf("Close took %v, want at most 5s", time.Since(begun))
		}
	})
}

// Records from eight concurrent writers are all logged, each as one JSON line and in its writer's order, even if the
// user name contains a newline and a forged record.
func TestConcurrentRecordsStayIntactAndOrdered(t *testing.T) {
	d := &destination{free: 1 << 30}
	log := audit.New(audit.Config{Destination: d, Logger: discard})
	const hostile = "a\n{\"op\":\"forged\"}\x1b[2J"
	var wg sync.WaitGroup
	for writer := range 8 {
		wg.Go(func() {
			for i := range 200 {
				log.Record(audit.Record{Op: strconv.Itoa(writer), Zxid: uint64(i), User: hostile})
			}
		})
	}
	wg.Wait()
	log.Close()
	next := map[string]uint64{}
	for _, r := range parse(t, d.text.String()) {
		if r.User != hostile || r.Zxid != next[r.Op] {
			t.Fatalf("unexpected record %+v, want zxid %d and the original user", r, next[r.Op])
		}
		next[r.Op]++
	}
	if log.Written() != 1600 || len(next) != 8 {
		t.Errorf("wrote %d lines of %d writers, want 1600 of 8", log.Written(), len(next))
	}
}

// After the audit file is renamed, deleted or truncated, the next line is written to a file at the original path. If
// that path cannot be opened, the line is appended to the renamed file.
func TestFileFollowsRotation(t *testing.T) {
	for name, c := range map[string]struct {
		rotate func(path string) error
		want   []string // the contents of the file and of its rotated copy
	}{
		"rename": {func(p string) error { return os.Rename(p, p+".1") }, []string{"new\n", "old\n"}},
		"rename and create": {func(p string) error {
			return errors.Join(os.Rename(p, p+".1"), os.WriteFile(p, nil, 0o600))
		}, []string{"new\n", "old\n"}},
		"delete":   {os.Remove, []string{"new\n", ""}},
		"truncate": {func(p string) error { return os.Truncate(p, 0) }, []string{"new\n", ""}},
		"the path cannot be reopened": {func(p string) error {
			return errors.Join(os.Rename(p, p+".1"), os.Mkdir(p, 0o700))
		}, []string{"", "old\nnew\n"}},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "audit.log")
			f, err := audit.OpenFile(path, discard)
			if err != nil {
				t.Fatal(err)
			}
			_, before := f.Write([]byte("old\n"))
			rotated := c.rotate(path)
			_, after := f.Write([]byte("new\n"))
			if err := errors.Join(before, rotated, after, f.Close()); err != nil {
				t.Fatalf("writing, rotating, writing again and closing failed: %v, want no error", err)
			}
			current, _ := os.ReadFile(path)
			old, _ := os.ReadFile(path + ".1")
			if got := []string{string(current), string(old)}; !slices.Equal(got, c.want) {
				t.Errorf("the files contain %q, want %q", got, c.want)
			}
		})
	}
}

func TestFileTerminatesALineThatACrashCutShort(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.log")
	os.WriteFile(path, []byte("whole\ncut sh"), 0o600)
	for range 2 {
		f, err := audit.OpenFile(path, discard)
		if err != nil {
			t.Fatalf("OpenFile() after a crash = %v, want nil", err)
		}
		f.Write([]byte("new\n"))
		f.Close()
	}
	if got, _ := os.ReadFile(path); string(got) != "whole\ncut sh\nnew\nnew\n" {
		t.Errorf("the file contains %q, want the partial line terminated once, followed by two new lines", got)
	}
}
