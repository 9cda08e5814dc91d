package service

import (
	"fmt"
	"slices"
	"testing"

	"holt/raftfsm/znode"
)

// checkpointHistory returns a view in which the children of /app/checkpoints have been written in turn, each as often as versions
// says. /app/release has changed once after every tenth of those writes.
func checkpointHistory(znodes, versions int) View {
	m := znode.NewMachine()
	m.SetRules(znode.NewestRules)
	m.SetSettings(znode.Settings{HistoryBytes: 8 << 30})
	for i := range znodes * versions {
		m.Apply(&znode.Txn{Ops: parseOps(fmt.Sprintf("/app/checkpoints/%d=%d", i%znodes, i))})
		if (i+1)%(znodes*versions/10) == 0 {
			m.Apply(&znode.Txn{Ops: parseOps(fmt.Sprint("/app/release=", i))})
		}
	}
	return newView(m.State(), &Caller{})
}

type namedQuery struct {
	name    string
	query   ChangesQuery
	changes int
}

func checkpointQueries(v View, limit int) []namedQuery {
	return []namedQuery{
		{"first page", ChangesQuery{Recursive: true, Limit: limit}, limit},
		{"middle page", ChangesQuery{Recursive: true, Limit: limit, Before: &ChangePosition{Zxid: v.Zxid / 2}}, limit},
		{"since", ChangesQuery{Recursive: true, Limit: 10_000, Since: new(znode.AtZxid(v.Zxid - 100))}, 100},
		{"exclude", ChangesQuery{Recursive: true, Limit: 10_000, Exclude: []znode.Path{znode.MustPath("/app/checkpoints")}}, 11},
	}
}

// Each decoded version is an allocation, so those measure the work on any machine.
func TestAListDecodesOnlyTheVersionsThatItSelects(t *testing.T) {
	const znodes = 40
	v := checkpointHistory(znodes, 500)
	for _, tt := range checkpointQueries(v, 400) {
		var page ChangesPage
		allocations := testing.AllocsPerRun(1, func() { page, _ = v.Changes(znode.MustPath("/app"), tt.query) })
		if limit := 10 * (tt.changes + znodes); len(page.Changes) != tt.changes || int(allocations) > limit {
			t.Errorf("%s: %d changes took %.0f allocations, want %d changes and at most %d", tt.name, len(page.Changes), allocations, tt.changes, limit)
		}
	}
}

// The lister drops the znodes that cannot reach its page, several times for each of these pages.
func TestPagesOfManyZnodesEqualTheWholeList(t *testing.T) {
	v, app := checkpointHistory(3*cursorSlack, 2), znode.MustPath("/app")
	whole, _ := v.Changes(app, ChangesQuery{Recursive: true, Limit: 100_000})
	var paged []znode.Change
	for query := (ChangesQuery{Recursive: true, Limit: 700}); ; {
		page, _ := v.Changes(app, query)
		paged = append(paged, page.Changes...)
		if query.Before = page.Next; page.Next == nil {
			break
		}
	}
	if !slices.EqualFunc(paged, whole.Changes, func(a, b znode.Change) bool { return positionOf(&a) == positionOf(&b) }) {
		t.Errorf("the pages have %d changes, want the same as the %d of the whole list", len(paged), len(whole.Changes))
	}
}

// BenchmarkChanges lists parts of a history of two million versions.
func BenchmarkChanges(b *testing.B) {
	for _, znodes := range []int{200, 200_000} {
		b.Run(fmt.Sprint("znodes=", znodes), func(b *testing.B) {
			v := checkpointHistory(znodes, 2_000_000/znodes)
			for _, tt := range checkpointQueries(v, 10_000) {
				b.Run(tt.name, func(b *testing.B) {
					for b.Loop() {
						if page, _ := v.Changes(znode.MustPath("/app"), tt.query); len(page.Changes) != tt.changes {
							b.Fatalf("the page has %d changes, want %d", len(page.Changes), tt.changes)
						}
					}
				})
			}
		})
	}
}
