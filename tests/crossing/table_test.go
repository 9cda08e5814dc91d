package crossing

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// relation says where and when the other row of a cell runs, as seen from one row.
type relation string

const (
	alone relation = "alone"

	after        relation = "after"
	before       relation = "before"
	afterUseOf   relation = "in the lingering znode of"
	endedBefore  relation = "lingering before"
	belowEarlier relation = "below an earlier"
	belowLater   relation = "below a later"
	aboveEarlier relation = "above an earlier"
	aboveLater   relation = "above a later"
)

// insideEarlier and insideLater are the relations of a lock at an inner path of the other row.
func insideEarlier(inner string) relation { return relation("at " + inner + " of an earlier") }
func insideLater(inner string) relation   { return relation("at " + inner + " of a later") }

// aroundEarlier and aroundLater are the relations of a row that has a lock at one of its inner paths.
func aroundEarlier(inner string) relation { return relation("with, at " + inner + ", an earlier") }
func aroundLater(inner string) relation   { return relation("with, at " + inner + ", a later") }

// position identifies one row in one cell.
type position struct {
	row      string
	relation relation
	other    string
}

func (p position) String() string { return fmt.Sprintf("%q %s %q", p.row, p.relation, p.other) }

// role is the part that a row has in a cell.
type role struct {
	position
	feature feature
	path    string // below the cell's root
	actor   *actor // nil until it has started
}

// cell has one or two roles, in the order in which they start.
type cell []*role

// isExpensive reports whether c is left to the long tier. A row that starts a process otherwise meets only the locks and the
// containers, which cause most differences.
func (c cell) isExpensive() bool {
	runsHolt := func(r *role) bool { return r.feature.runsHolt }
	isTemporary := func(r *role) bool { return r.feature.isLock || r.feature.lingers }
	return len(c) > 1 && slices.ContainsFunc(c, runsHolt) && !slices.ContainsFunc(c, isTemporary)
}

// cellsOf returns the cells in which first starts first.
func cellsOf(first feature) []cell {
	const shared, child = "/shared", "/shared/child"
	cells := []cell{{{position: position{first.name, alone, ""}, feature: first, path: shared}}}
	for _, second := range features {
		add := func(firstPath string, firstIs relation, secondPath string, secondIs relation) {
			cells = append(cells, cell{
				{position: position{first.name, firstIs, second.name}, feature: first, path: firstPath},
				{position: position{second.name, secondIs, first.name}, feature: second, path: secondPath},
			})
		}
		add(shared, before, shared, after)
		add(shared, aboveLater, child, belowEarlier)
		add(child, belowLater, shared, aboveEarlier)
		if first.lingers {
			add(shared, endedBefore, shared, afterUseOf)
		}
		if second.isLock {
			for _, inner := range first.inner {
				add(shared, aroundLater(inner), shared+inner, insideEarlier(inner))
			}
		}
		if first.isLock {
			for _, inner := range second.inner {
				add(shared+inner, insideLater(inner), shared, aroundEarlier(inner))
			}
		}
	}
	return cells
}

// run takes cells through all phases together, because they share the member's clock.
func (w *world) run(cells []cell) {
	for i, c := range cells {
		root, book := fmt.Sprint("/cell-", i), newLedger()
		_, err := w.http.Create(w.t.Context(), root, nil, client.Persistent)
		w.check(err)
		for _, r := range c {
			r.actor = &actor{world: w, ledger: book, ctx: w.t.Context(), path: root + r.path, steps: map[phase][]func() error{}, outcome: kept}
		}
		c[0].start()
		if c[0].relation == endedBefore {
			c[0].perform(stopping)
			delete(c[0].actor.steps, inUse)
		}
	}
	w.check(w.node.Restart()) // Whatever the second row depends on must be in a snapshot.
	for _, c := range cells {
		for _, r := range c[1:] {
			r.start()
		}
	}
	performAll := func(p phase) {
		for _, c := range cells {
			for _, r := range c {
				r.perform(p)
			}
		}
	}
	performAll(bothStarted)
	w.node.Advance(pastLinger)
	performAll(inUse)
	performAll(stopping)
	w.reap()
	performAll(reaped)
	w.check(w.node.Restart())
	performAll(restarted)
	performAll(usedAgain)
}

func (r *role) start() { r.note("at its start", refused, r.feature.start(r.actor)) }

// perform runs the steps of a phase once. After the first failure, a role only stops.
func (r *role) perform(p phase) {
	fallback := broken
	if p == bothStarted {
		fallback = refused
	}
	for _, step := range r.actor.steps[p] {
		if r.actor.outcome == kept || p == stopping {
			r.note(p, fallback, step())
		}
	}
	delete(r.actor.steps, p)
}

// note records the first error of a role. Its outcome is fallback, unless it wraps another.
func (r *role) note(p phase, fallback outcome, err error) {
	if err == nil || r.actor.outcome != kept {
		return
	}
	r.actor.outcome = fallback
	if wrapped, ok := errors.AsType[outcome](err); ok {
		r.actor.outcome = wrapped
	}
	r.actor.detail = fmt.Sprintf(" %s (%s)", p, strings.ReplaceAll(err.Error(), "\n", "; "))
}

// To run the cells in which one row starts first, name it, as in -run TestFeaturesThatShareAPathKeepTheirPromises/^lock$.
func TestFeaturesThatShareAPathKeepTheirPromises(t *testing.T) {
	listed := listedOutcomes(t)
	for _, first := range features {
		t.Run(first.name, func(t *testing.T) {
			t.Parallel()
			cells := cellsOf(first)
			if !harness.Long() {
				cells = slices.DeleteFunc(cells, cell.isExpensive)
			}
			newWorld(t).run(cells)
			for _, c := range cells {
				for _, r := range c {
					switch want, isListed := listed[r.position]; {
					case !isListed && r.actor.outcome != kept:
						t.Errorf("%s %s%s", r.position, r.actor.outcome, r.actor.detail)
					case isListed && r.actor.outcome != want.outcome:
						t.Errorf("%s %s%s, but is listed with %q: %s", r.position, r.actor.outcome, r.actor.detail, want.outcome, want.reason)
					}
				}
			}
		})
	}
}

// listedOutcomes returns the exception of each position that has one. Each must name cells of the table, and none twice.
func listedOutcomes(t *testing.T) map[position]exception {
	exists := map[position]bool{}
	for _, first := range features {
		for _, c := range cellsOf(first) {
			for _, r := range c {
				exists[r.position] = r.relation != alone
			}
		}
	}
	listed := map[position]exception{}
	for _, e := range exceptions {
		for _, p := range e.positions() {
			if _, isDuplicate := listed[p]; isDuplicate || !exists[p] {
				t.Errorf("%s is listed twice, or is no cell of the table: %s", p, e.reason)
			}
			listed[p] = e
		}
	}
	return listed
}
