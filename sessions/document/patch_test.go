package document

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"holt/raftfsm/znode"
)

func planPatch(t *testing.T, m *znode.Machine, base, source string) (*Plan, error) {
	t.Helper()
	text, options, words := cutOptions(source)
	parse := func(text string) *Tree {
		tree, err := Parse([]byte(text), top, options)
		if err != nil {
			t.Fatalf("Parse(%q) = %v", text, err)
		}
		return tree
	}
	read := func(path znode.Path) (*Live, error) {
		if n := m.State().Tree.Get(path); n != nil {
			return new(liveOf(n)), nil
		}
		return nil, nil
	}
	return Patch{Base: parse(base), Document: parse(text), WithoutTypes: words["version12"], Read: read}.Plan()
}

// wantEquivalentPatch checks that a patch from the base of a plan leads to the same document as the plan.
func wantEquivalentPatch(t *testing.T, m *znode.Machine, source string) {
	t.Helper()
	put := mustPlan(t, m, source)
	if put.CreatesRoot() && len(put.Steps) == 1 {
		return // A patch without differences creates nothing.
	}
	encoded, _ := put.Base(MaxBytes)
	base := string(encoded)
	json.Unmarshal(encoded, &base)
	patch, err := planPatch(t, m, base, source)
	if err != nil {
		t.Fatalf("the patch from %s to %s fails: %v", base, source, err)
	}
	after := func(plan *Plan) string {
		copied := znode.FromState(m.State())
		if len(plan.Steps) > 0 {
			commit(copied, plan, GuardOptions{MaxOps: 10_000})
		}
		return readJSON(copied)
	}
	if got, want := after(patch), after(put); got != want {
		t.Fatalf("the patch from %s to %s gives %s, want %s", base, source, got, want)
	}
}

func TestPatchTouchesOnlyItsOwnKeys(t *testing.T) {
	for _, tt := range []struct{ live, base, source, want string }{ // want is the document, or the conflicts
		{"{a: 1, b: 9, c: 1, n: 1}", "{a: 1, b: 1, c: 1, gone: 1}", "{a: 2, b: 1, d: 1, gone: 1}", `{"a":2,"b":9,"d":1,"n":1}`},
		{"{a: 2, b: 2, c: 2}", "{a: 1, b: 1, d: 1, e: 1}", "{a: 2, c: 2, d: 2}", "/app/a /app/b /app/c /app/d /app/e"},
		{"a: !!str 1", "a: 1", "a: 2", "/app/a"},
		{"a: 1", "a: '1'", "typed a: '2'", "/app/a"},
		{"a: 1", "a: '1'", "text a: '2'", `{"a":2}`},
		{"a: 1", "a: 1", "typed a: '1'", `{"a":"1"}`},
		{"{a: 3.0, b: False}", `{"a":3,"b":false}`, `{"a":4,"b":true}`, `{"a":4,"b":true}`},
		{"{a: 4, b: 3}", `{"a":3,"b":3}`, "{a: 3.0, b: 3.0}", `{"a":4,"b":3.0}`},
		{"a: {x: 1, new: 1}", "a: {x: 1}", "{}", "/app/a"},
		{"a: {x: 1, new: 1}", "a: {x: 1}", "a: {}", `{"a":{"new":1}}`},
		{"version12 a: {x: 1}", "a: {x: 1}", "a: {}", `{"a":{}}`},
		{"a: {x: 1}", "{}", "a: {y: 1}", `{"a":{"x":1,"y":1}}`},
		{"a: 1", "{}", "a: {y: 1}", "/app/a"},
		{"b: 1", "a: {x: 1}", "a: {x: 1, y: 1}", "/app/a"},
		{"{a: 1, b: {x: 1}}", "{a: 1, b: {x: 1}}", "{a: {x: 1}, b: 1}", `{"a":{"x":1},"b":1}`},
		{"a: {.: own, x: 1}", "a: {.: own, x: 1}", "a: {x: 1}", `{"a":{"x":1}}`},
	} {
		m := newMachine()
		apply(t, m, tt.live)
		plan, err := planPatch(t, m, tt.base, tt.source)
		var got string
		if conflict, ok := errors.AsType[*ConflictError](err); ok {
			got = strings.Join(conflict.Paths, " ")
		} else if err == nil {
			commit(m, plan, GuardOptions{MaxOps: 100})
			got = readJSON(m) + strings.Join(warningsOf(plan), "\n")
		}
		if got != tt.want {
			t.Errorf("the patch from %s to %s on %s gives %s (%v), want %s", tt.base, tt.source, tt.live, got, err, tt.want)
		}
	}
}

func TestTheBaseOfAPlanKeepsAChangeOfSpelling(t *testing.T) {
	for live, source := range map[string]string{"a: False": "a: false", "a: 0x1F": "a: 31", "a: 1_000": "a: 1000", "a: 3.0": "a: 3"} {
		m := newMachine()
		apply(t, m, "typed "+live+"\nlist: [1]")
		source = "typed " + source + "\nlist: [1]"
		encoded, _ := mustPlan(t, m, source).Base(MaxBytes)
		base := string(encoded)
		json.Unmarshal(encoded, &base)
		if patch, err := planPatch(t, m, base, source); err != nil || len(patch.Steps) != 1 {
			t.Errorf("the patch from %q to %q does not change %q (%v)", base, source, live, err)
		}
	}
}
