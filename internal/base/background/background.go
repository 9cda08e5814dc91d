// Package background keeps the list of a member's standing failures, and provides the pause between two attempts of a task.
//
// A background task has no caller to return an error to, so it reports the result of each attempt to its Status. The log,
// the diagnosis and the metric all derive from these reports, and a new task needs no check, metric or alert of its own.
// The list travels with the member's logger, which every component already has.
package background

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// StuckAfter is how long an attempt in Status.Do may take before it counts as a failure.
	StuckAfter = 5 * time.Second
	// logPause is the minimum interval between two log lines about one failure whose error keeps changing.
	logPause = 10 * time.Second
	// maxErrorBytes limits Failure.Error.
	maxErrorBytes = 500
)

// Task describes a background task to an operator.
type Task struct {
	// Name is a constant such as "snapshot", which becomes a label of the metric. Several tasks may share it.
	Name string
	// Problem says what is wrong while the task fails, and Action what to do next. Unlike the error, they may be shown to
	// unprivileged callers. Commands in Action are enclosed in single quotes.
	Problem, Action string
	// Peer names the other member that the task needs, if any. If that member is down, the diagnosis reports only that.
	Peer string `json:",omitempty"`
	// Grace is how long the attempts must keep failing before that is reported. It suits a task that an election interrupts.
	Grace time.Duration `json:"-"`
	// Lapse, if set, clears a failure that has not been repeated for this long. It suits a task that has no success to report.
	Lapse time.Duration `json:"-"`
	// Severe logs the failure as an error instead of a warning.
	Severe bool `json:"-"`
}

// AcceptTask describes the accept loop of a listener. Once the cause is gone, such a loop may wait indefinitely for a connection.
func AcceptTask() Task {
	return Task{
		Name: "listener", Problem: "accepting a connection failed", Lapse: 15 * time.Second,
		Action: "raise the limit of open files (LimitNOFILE= in systemd, or ulimit -n), or find the client that holds them with 'holt top'",
	}
}

// Failure describes a task whose latest attempt has failed. Members exchange it as JSON.
type Failure struct {
	Task
	Since time.Time // the time of the first failure since the last success
	Error string    // the latest error
}

// Status tracks one task. It is safe for concurrent use.
type Status struct {
	task Task
	log  *slog.Logger
	list *List

	// list.mu guards these fields.
	since       time.Time // zero unless the latest attempt has failed
	failedAt    time.Time
	loggedAt    time.Time
	loggedError string
}

// Track returns the Status of a task that has not failed yet. Unless log derives from List.Logger, failures are only logged.
// log may be nil.
func Track(log *slog.Logger, task Task) *Status {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	s := &Status{task: task, log: log, list: NewList()}
	if h, ok := log.Handler().(handler); ok {
		s.list = h.list
	}
	s.list.mu.Lock()
	defer s.list.mu.Unlock()
	s.list.names[task.Name] = true
	return s
}

// Report records the result of an attempt: an error sets the standing failure, and nil clears it. It logs when the failure
// begins, changes or ends, and adds attrs to that line.
func (s *Status) Report(err error, attrs ...any) {
	if err == nil {
		if s.Clear() {
			s.log.With(attrs...).Info("a background task works again", "task", s.task.Name)
		}
		return
	}
	if !s.fail(err.Error()) {
		return
	}
	level := slog.LevelWarn
	if s.task.Severe {
		level = slog.LevelError
	}
	attrs = append(slices.Clip(attrs), "error", err, "task", s.task.Name, "next", s.task.Action)
	s.log.Log(context.Background(), level, s.task.Problem, attrs...)
}

// fail records an error and reports whether it should be logged.
func (s *Status) fail(text string) bool {
	now := time.Now()
	s.list.mu.Lock()
	defer s.list.mu.Unlock()
	s.list.removeLapsed()
	s.failedAt = now
	if s.since.IsZero() {
		s.since = now
	}
	if now.Sub(s.since) < s.task.Grace {
		return false
	}
	_, known := s.list.failing[s]
	s.list.failing[s] = Failure{s.task, s.since, strings.ToValidUTF8(text[:min(len(text), maxErrorBytes)], "")}
	if known && (text == s.loggedError || now.Sub(s.loggedAt) < logPause) {
		return false
	}
	s.loggedAt = now
	s.loggedError = text
	return true
}

// Clear removes the standing failure without logging, and reports whether there was one. A task calls it when it is no longer
// needed.
func (s *Status) Clear() bool {
	s.list.mu.Lock()
	defer s.list.mu.Unlock()
	_, known := s.list.failing[s]
	delete(s.list.failing, s)
	s.since = time.Time{}
	return known
}

var errStuck = fmt.Errorf("it has been blocked for more than %v", StuckAfter)

// Do runs an attempt that cannot be interrupted, such as file I/O, and reports its result. If the attempt takes longer than
// StuckAfter, the task counts as failing in the meantime.
func (s *Status) Do(attempt func() error) {
	reported := make(chan struct{})
	timer := time.AfterFunc(StuckAfter, func() {
		s.Report(errStuck)
		close(reported)
	})
	err := attempt()
	if !timer.Stop() {
		<-reported
	}
	s.Report(err)
}

// Sleep waits until d has passed or ctx is done, and reports whether ctx is still active.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// List holds the standing failures of one member. It is safe for concurrent use.
type List struct {
	mu      sync.Mutex // guards the fields below
	names   map[string]bool
	failing map[*Status]Failure
}

// NewList returns an empty List.
func NewList() *List { return &List{names: map[string]bool{}, failing: map[*Status]Failure{}} }

// Logger returns a logger that writes to h. Tasks that are tracked with it, or with a logger derived from it, report to l.
func (l *List) Logger(h slog.Handler) *slog.Logger { return slog.New(handler{h, l}) }

// Names returns the sorted names of all tasks that have been tracked.
func (l *List) Names() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.names))
}

// Failures returns the standing failures, the oldest first.
func (l *List) Failures() []Failure {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeLapsed()
	return slices.SortedFunc(maps.Values(l.failing), func(a, b Failure) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Name, b.Name))
	})
}

// removeLapsed applies Task.Lapse. The caller holds l.mu.
func (l *List) removeLapsed() {
	for s := range l.failing {
		if s.task.Lapse > 0 && time.Since(s.failedAt) > s.task.Lapse {
			delete(l.failing, s)
			s.since = time.Time{}
		}
	}
}

// handler carries a List through slog.Logger.With.
type handler struct {
	slog.Handler
	list *List
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.list}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.list}
}
