package member

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"holt/internal/base/background"
	"holt/internal/base/filename"
	"holt/internal/base/textfile"
	"holt/internal/member/diagnosis"
)

const (
	// startsFile in the data directory lists the member's latest maxStarts starts, because a process that crashes soon cannot
	// tell the others. It serves only the diagnosis, so it is not synced, and errors in reading or writing it are ignored.
	startsFile = "starts.json"
	maxStarts  = 10
	// maxNoteBytes limits the small files that this package keeps in the data directory.
	maxNoteBytes = 64 << 10
	// A crash loop is at least minCrashes consecutive crashes within crashWindow.
	minCrashes  = 3
	crashWindow = 10 * time.Minute
)

// recordStart adds this start and the earlier ones to the timeline, and reports a crash loop.
func (m *member) recordStart() {
	if b, err := textfile.Read(filename.Join(m.folder.Dir, startsFile), maxNoteBytes); err != nil || json.Unmarshal(b, &m.starts) != nil {
		m.starts = nil
	}
	start := diagnosis.Start{Time: time.Now(), Version: m.process.Version}
	start.AfterCrash = len(m.starts) > 0 && !m.starts[len(m.starts)-1].Stopped
	m.starts = append(m.starts[max(0, len(m.starts)+1-maxStarts):], start)
	m.saveStarts()
	for _, s := range m.starts {
		m.memory.RecordStart(s)
	}
	status := background.Track(m.log, background.Task{
		Name: diagnosis.CrashLoopTask, Problem: "the process keeps crashing or being killed", Lapse: crashWindow,
		Action: "read the end of the previous process's log, and look for a memory limit or a liveness probe that kills it",
	})
	if n := recentCrashes(m.starts); n >= minCrashes {
		status.Report(fmt.Errorf("it has restarted %d times within %v without a shutdown", n, crashWindow))
	}
}

func recentCrashes(starts []diagnosis.Start) (n int) {
	for _, s := range slices.Backward(starts) {
		if !s.AfterCrash || time.Since(s.Time).Abs() > crashWindow {
			break
		}
		n++
	}
	return n
}

// recordStop notes that this process was asked to stop.
func (m *member) recordStop() {
	m.starts[len(m.starts)-1].Stopped = true
	m.saveStarts()
}

func (m *member) saveStarts() {
	dir, err := m.folder.OpenDir()
	if err != nil {
		return
	}
	defer dir.Close()
	if b, err := json.Marshal(m.starts); err == nil {
		_ = dir.WriteFile(startsFile, b, 0o600)
	}
}
