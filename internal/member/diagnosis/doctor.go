package diagnosis

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holt/httpapi/wire"
	"holt/internal/base/background"
	"holt/raftfsm"
	"holt/raftfsm/znode"
)

const (
	// examineEvery is the interval of the background examinations, which tell when a finding first appeared.
	examineEvery = 10 * time.Second
	// examinePause separates two examinations, however many callers wait.
	examinePause = 100 * time.Millisecond
	// factsTimeout limits the wait for a member's facts.
	factsTimeout = time.Second
	// maxLag is how long a member may take to apply what another has applied.
	maxLag = 5 * time.Second
)

// TopicFacts is the topic of Node.Inspect for which a member returns its Facts as JSON.
const TopicFacts = "facts"

// Node is the examining member. *raftfsm.Node implements it.
type Node interface {
	Status() raftfsm.Status
	IsMember() bool
	State() (*znode.State, error)
	Reports(ctx context.Context) map[string]raftfsm.Report
	Inspect(ctx context.Context, member, topic string) ([]byte, error)
}

// Doctor examines the cluster from one member. It implements httpapi.Diagnoser while Run is running.
type Doctor struct {
	// Accepted names the checks whose warnings are reported as notes. It must not change once Run has been called.
	Accepted []string

	node Node
	now  func() time.Time
	wake chan struct{}

	mu   sync.Mutex // guards next
	next *round     // the examination that has not begun yet

	levels atomic.Pointer[map[string]int] // by check, from the latest examination

	// These fields belong to Run.
	firstSeen map[findingKey]time.Time
	applied   []appliedMark // oldest first; only the first is older than maxLag
}

// round is one examination. Its result is immutable once done is closed.
type round struct {
	done        chan struct{}
	examination *Examination
	findings    []finding
}

type appliedMark struct {
	at    time.Time
	index uint64
}

// NewDoctor returns a Doctor that reads the member's wall clock with now.
func NewDoctor(node Node, now func() time.Time) *Doctor {
	return &Doctor{node: node, now: now, wake: make(chan struct{}, 1), next: &round{done: make(chan struct{})}}
}

// Run examines the cluster periodically and on request, until ctx is done.
func (d *Doctor) Run(ctx context.Context) {
	for stopping := false; !stopping; {
		select {
		case <-d.wake:
		case <-time.After(examineEvery):
		case <-ctx.Done():
		}
		stopping = ctx.Err() != nil
		d.mu.Lock()
		r := d.next
		if !stopping { // Otherwise later callers get this last result.
			d.next = &round{done: make(chan struct{})}
		}
		d.mu.Unlock()
		r.examination = d.collect(ctx)
		r.findings = d.date(examine(r.examination), r.examination.Now)
		d.levels.Store(new(levelsOf(r.findings)))
		close(r.done)
		background.Sleep(ctx, examinePause)
	}
}

// await returns an examination that began after the call, or nil if ctx ends first.
func (d *Doctor) await(ctx context.Context) *round {
	d.mu.Lock()
	r := d.next
	d.mu.Unlock()
	select {
	case d.wake <- struct{}{}:
	default:
	}
	select {
	case <-r.done:
		return r
	case <-ctx.Done():
		return nil
	}
}

// Diagnose implements httpapi.Diagnoser.
func (d *Doctor) Diagnose(ctx context.Context, detailed bool) []wire.Finding {
	if r := d.await(ctx); r != nil {
		return publish(r.findings, detailed)
	}
	return nil
}

// Level returns the severity of a check's worst finding in the latest examination: 0 for none, 1 for a note, 2 for a
// warning and 3 for a critical finding. It does not wait, and starts no examination.
func (d *Doctor) Level(check string) int {
	if levels := d.levels.Load(); levels != nil {
		return (*levels)[check]
	}
	return 0
}

func levelsOf(findings []finding) map[string]int {
	levels := make(map[string]int)
	for _, f := range findings {
		levels[f.Check] = max(levels[f.Check], 1+urgency[f.Severity])
	}
	return levels
}

// CheckNames returns the names of all checks.
func CheckNames() []string {
	names := make([]string, len(checks))
	for i, c := range checks {
		names[i] = c.name
	}
	return names
}

// collect asks all members at once.
func (d *Doctor) collect(ctx context.Context) *Examination {
	e := &Examination{Status: d.node.Status(), Outside: !d.node.IsMember(), Accepted: d.Accepted}
	e.Members = make([]Member, len(e.Status.Members))
	for i, status := range e.Status.Members {
		e.Members[i].MemberStatus = status
	}
	if e.member(e.Status.Name) == nil {
		e.Members = append(e.Members, Member{Name: e.Status.Name})
	}
	var wg sync.WaitGroup
	for i := range e.Members {
		wg.Go(func() { d.collectFacts(ctx, &e.Members[i]) })
	}
	reports := d.node.Reports(ctx)
	wg.Wait()
	var applied uint64
	for i := range e.Members {
		if r, ok := reports[e.Members[i].Name]; ok {
			e.Members[i].Report, applied = &r, max(applied, r.AppliedIndex)
		}
	}
	e.Now, e.SettledIndex = d.now(), d.settledIndex(applied)
	if state, err := d.node.State(); err == nil {
		e.State = state
	}
	return e
}

func (d *Doctor) collectFacts(ctx context.Context, m *Member) {
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	asked, began := d.now(), time.Now()
	b, err := d.node.Inspect(ctx, m.Name, TopicFacts)
	var facts Facts
	if err == nil {
		err = json.Unmarshal(b, &facts)
	}
	if err != nil {
		m.Err = err
		return
	}
	m.Facts, m.ClockError = &facts, time.Since(began)/2
	m.ClockOffset = facts.Now.Sub(asked.Add(m.ClockError))
}

// settledIndex records the highest applied index, and returns the latest such index that is at least maxLag old.
func (d *Doctor) settledIndex(applied uint64) uint64 {
	d.applied = append(d.applied, appliedMark{time.Now(), applied})
	for len(d.applied) > 1 && time.Since(d.applied[1].at) >= maxLag {
		d.applied = d.applied[1:]
	}
	if time.Since(d.applied[0].at) < maxLag {
		return 0
	}
	return d.applied[0].index
}

// date gives each finding that does not know its beginning the time at which it first appeared, and sorts them.
func (d *Doctor) date(findings []finding, now time.Time) []finding {
	seen := make(map[findingKey]time.Time, len(findings))
	for i := range findings {
		f := &findings[i]
		if f.Since.IsZero() {
			f.Since = cmp.Or(d.firstSeen[f.key()], now)
		}
		seen[f.key()] = f.Since
	}
	d.firstSeen = seen
	slices.SortStableFunc(findings, func(a, b finding) int { return urgency[b.Severity] - urgency[a.Severity] })
	return findings
}

var urgency = map[wire.Severity]int{wire.Info: 0, wire.Warning: 1, wire.Critical: 2}
