package znode

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"unsafe"
)

// key derives a session key from the name that a test uses for the session.
func key(name string) SessionKey { return sha256.Sum256([]byte(name)) }

func createEphemeral(p string) Op { return CreateOp(path(p), "", Ephemeral) }
func createEphemeralSequential(p string) Op {
	return CreateSequentialOp(prefix(p), "", EphemeralSequential)
}
func watch(p string, m WatchMode) Op {
	return AddWatchOp(path(p), m)
}
func unwatch(p string, m WatchMode) Op { return RemoveWatchOp(path(p), m) }

// sessionTxn returns a transaction within the named session.
func sessionTxn(name string, ops ...Op) *Txn {
	k := key(name)
	return &Txn{Ops: ops, Session: &k}
}

// validated returns txn after checking it with Validate, which Apply relies on.
func (r *rig) validated(txn *Txn) *Txn {
	r.Helper()
	if err := txn.Validate(); err != nil {
		r.Fatalf("the test's transaction is invalid: %v", err)
	}
	return txn
}

// open opens the named sessions and returns the owner of the last.
func (r *rig) open(names ...string) (o Owner) {
	r.Helper()
	for _, name := range names {
		res := r.Apply(r.validated(transaction([]Op{OpenSessionOp(key(name), 10_000)})))
		if res.Code != OK {
			r.Fatalf("opening session %s returned %s, want ok", name, res.Code)
		}
		o = res.Ops[0].Session.Owner
	}
	return o
}

// owner is the public name of a live session.
func (r *rig) owner(name string) Owner {
	r.Helper()
	if s := r.sessions.ByKey(key(name)); s != nil {
		return s.Owner
	}
	r.Fatalf("session %s is not alive", name)
	return 0
}

// doInSession applies a transaction of a session, which must succeed.
func (r *rig) doInSession(name string, ops ...Op) *Result {
	r.Helper()
	res := r.Apply(r.validated(sessionTxn(name, ops...)))
	if res.Code != OK {
		r.Fatalf("Apply() in session %s = %s at op %d, want ok", name, res.Code, res.Failed)
	}
	return res
}

// wantTxnRejected applies a transaction that must fail at the op with index failed, and must not change the state.
func (r *rig) wantTxnRejected(code Code, failed int, txn *Txn) *Result {
	r.Helper()
	before, zxid := r.encoded(), r.Zxid()
	res := r.Apply(r.validated(txn))
	if res.Code != code || res.Failed != failed || res.Zxid != zxid {
		r.Fatalf("Apply() = %s at op %d, zxid %d; want %s at op %d (%s of %s), zxid %d",
			res.Code, res.Failed, res.Zxid, code, failed, txn.Ops[failed].Kind, txn.Ops[failed].Path, zxid)
	}
	if len(res.Ops) != len(txn.Ops) {
		r.Errorf("Apply() returned %d results, want one for each of the %d ops", len(res.Ops), len(txn.Ops))
	}
	for i, op := range res.Ops[failed+1:] {
		if op.Code != RolledBack {
			r.Errorf("op %d, after the rejected one, returned %s, want RolledBack", failed+1+i, op.Code)
		}
	}
	if string(before) != string(r.encoded()) {
		r.Errorf("the transaction that was rejected with %s at op %d changed the state", code, failed)
	}
	r.wantCounts()
	return res
}

// wantCounts checks the machine's usage counts and the tree's ephemerals against the session table.
func (r *rig) wantCounts() {
	r.Helper()
	s := r.sessions
	for o, c := range r.usage {
		if s.Get(o) == nil {
			r.Errorf("there is a count of session %s, which is not alive", o)
		}
		kept := 0
		for w := range s.Spent(o) {
			if w.Mode != AnyWatch {
				kept++
			}
		}
		if got := (sessionUsage{len(pathsOf(s, o)), len(slices.Collect(s.Watches(o))) + kept}); got != *c {
			r.Errorf("session %s has %+v, counted as %+v", o, got, *c)
		}
	}
	owned := 0
	for n := range r.tree.All() {
		if n.Owner() != 0 {
			owned++
			if !slices.Contains(pathsOf(s, n.Owner()), n.Path().String()) {
				r.Errorf("%s belongs to %s, which the table does not know", n.Path(), n.Owner())
			}
		}
	}
	if owned != s.NumEphemerals() {
		r.Errorf("the tree has %d ephemerals and the session table %d, want equal counts", owned, s.NumEphemerals())
	}
}

func pathsOf(s *Sessions, o Owner) (paths []string) {
	for p := range s.Ephemerals(o) {
		paths = append(paths, p.String())
	}
	return paths
}

func watchesOf(s *Sessions, o Owner) (watches []string) {
	for w := range s.Watches(o) {
		watches = append(watches, fmt.Sprint(w.Mode, " ", w.Path))
	}
	return watches
}

func (e Event) text() string {
	s := e.Type.String() + " " + e.Path.String()
	if e.Type == SessionEnded {
		s = e.Type.String()
	}
	if e.Cause != 0 {
		s += " " + e.Cause.String()
	}
	return s
}

// last returns the record of the latest transaction, or nil if it had no events.
func (r *rig) last() *Record {
	h := r.State().Events
	records, _ := h.After(r.Zxid() - 1)
	for rec := range records {
		return rec
	}
	return nil
}

// wantEvents checks the events of the latest transaction.
func (r *rig) wantEvents(want ...string) {
	r.Helper()
	var got []string
	if rec := r.last(); rec != nil {
		for _, e := range rec.Events {
			got = append(got, e.text())
		}
	}
	if !slices.Equal(got, want) {
		r.Errorf("the events are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// notified returns the events that the latest transaction delivered to a session.
func (r *rig) notified(o Owner) (got []string) {
	if rec := r.last(); rec != nil {
		for _, t := range rec.Told {
			if t.Owner == o {
				got = append(got, rec.Events[t.Event].text())
			}
		}
	}
	return got
}

func (r *rig) wantNotified(o Owner, want ...string) {
	r.Helper()
	if got := r.notified(o); !slices.Equal(got, want) {
		r.Errorf("session %s was notified of %q, want %q", o, got, want)
	}
}

// sameBytes reports whether two strings start at the same address.
func sameBytes(a, b string) bool { return unsafe.StringData(a) == unsafe.StringData(b) }
