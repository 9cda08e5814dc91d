package znode

import (
	"slices"
	"testing"
)

// Opening a session adds it to the table, named after its zxid. A write in the session updates its Used zxid. Closing it
// emits SessionEnded and replaces it with a tombstone.
func TestSessionLifecycle(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"))
	res := r.at(1000).Apply(transaction([]Op{OpenSessionOp(key("ann"), 5000)}))
	s := res.Ops[0].Session
	if res.Code != OK || s == nil || *s != (Session{Key: key("ann"), Owner: 2, Timeout: 5000, Opened: 1000, Used: 2}) {
		t.Fatalf("opening ended with %s and %+v, want ok and session s2, opened at 1000 with timeout 5000", res.Code, s)
	}
	if r.Zxid() != 2 || s.Owner.String() != "s2" {
		t.Errorf("the session of zxid %d is called %s, want zxid 2 and s2", r.Zxid(), s.Owner)
	}
	table := r.State().Sessions
	if table.Get(2) != s || table.ByKey(key("ann")) != s || table.Len() != 1 || !r.Lives(2) || table.Ended(2) != nil {
		t.Errorf("after opening, Get() = %+v, ByKey() = %+v, Len() = %d, Lives() = %t and Ended() = %+v, want the session twice, 1, true and nil",
			table.Get(2), table.ByKey(key("ann")), table.Len(), r.Lives(2), table.Ended(2))
	}
	r.wantEvents()

	t.Log("only a transaction within a session returns that session")
	if res := r.doInSession("ann", set("/a", "x")); res.Session == nil || res.Session.Owner != s.Owner || res.Session.Used != 3 {
		t.Errorf("a transaction of the session belongs to %+v, want s2, last used at zxid 3", res.Session)
	}
	if res := r.do(set("/a", "y")); res.Session != nil {
		t.Errorf("a transaction without a session returned the session %+v", res.Session)
	}

	t.Log("closing the session leaves a tombstone")
	res = r.at(2000).do(CloseSessionOp(key("ann")))
	if res.Zxid != 5 || res.Ops[0].Session == nil || res.Ops[0].Session.Owner != 2 || r.Lives(2) {
		t.Errorf("closing ended at zxid %d with %+v, and Lives() = %t, want zxid 5, the session s2 and false", res.Zxid, res.Ops[0].Session, r.Lives(2))
	}
	r.wantEvents("SessionEnded closed")
	r.wantNotified(2, "SessionEnded closed")
	table = r.State().Sessions
	want := Tombstone{Key: key("ann"), Owner: 2, Reason: Closed, Zxid: 5, Time: 2000}
	if got := table.Ended(2); got == nil || *got != want || table.EndedByKey(key("ann")) != got {
		t.Errorf("the tombstone is %+v by owner and %+v by key, want %+v for both", got, table.EndedByKey(key("ann")), want)
	}
	if table.Get(2) != nil || table.ByKey(key("ann")) != nil || table.Len() != 0 {
		t.Errorf("after closing, Get() = %+v, ByKey() = %+v and Len() = %d, want nil, nil and 0", table.Get(2), table.ByKey(key("ann")), table.Len())
	}
}

func TestCloseKillAndExpiryEndASessionWithTheirReason(t *testing.T) {
	for _, tt := range []struct {
		name   string
		op     func(o Owner) Op
		reason Reason
	}{
		{"by its key", func(Owner) Op { return CloseSessionOp(key("ann")) }, Closed},
		{"by its name", KillSessionOp, Killed},
		{"by its leader", func(o Owner) Op { return ExpireSessionOp(o, 99, 7) }, Expired},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newRig(t)
			o := r.open("ann", "bob")
			o, bob := r.owner("ann"), o
			r.doInSession("ann", createEphemeral("/a"))
			r.Advance(0, 7)
			r.do(tt.op(o))
			r.wantEvents("NodeDeleted /a "+tt.reason.String(), "NodeChildrenChanged /", "SessionEnded "+tt.reason.String())
			r.wantNotified(o, "SessionEnded "+tt.reason.String())
			r.wantNotified(bob)
			if got := r.sessions.Ended(o); got == nil || got.Reason != tt.reason || !r.Lives(bob) {
				t.Errorf("tombstone = %+v, bob alive = %t, want the reason %s and true", got, r.Lives(bob), tt.reason)
			}
			r.wantTxnRejected(SessionExpired, 0, transaction([]Op{tt.op(o)}))
		})
	}
}

func TestEndingAnUnknownSessionFails(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"))
	for name, op := range map[string]Op{
		"an unknown key": CloseSessionOp(key("ann")), "an unknown owner": KillSessionOp(7), "a name without a session": KillSessionOp(1),
		"owner 0": KillSessionOp(0),
	} {
		t.Log(name)
		r.wantTxnRejected(SessionExpired, 0, transaction([]Op{op}))
	}
}

// An expiry applies only in the term of the leader that proposed it.
func TestExpiryIsBoundToItsTerm(t *testing.T) {
	r := newRig(t)
	o := r.open("ann")
	for _, term := range []uint64{1, 2, 4} {
		r.Advance(0, term)
		r.wantTxnRejected(StaleTerm, 0, transaction([]Op{ExpireSessionOp(o, 99, 3)}))
	}
	r.Advance(0, 4)
	r.wantTxnRejected(StaleTerm, 0, transaction([]Op{ExpireSessionOp(99, 99, 3)})) // The term is checked first.
	r.Advance(0, 3)
	r.do(ExpireSessionOp(o, 99, 3))
	if r.Lives(o) {
		t.Error("the session survived an expiry in the right term")
	}
	r.wantTxnRejected(SessionExpired, 0, transaction([]Op{ExpireSessionOp(o, 99, 3)}))
}

// A write that is applied before a proposed expiry renews the session, so the expiry fails with SessionUsed, also after a
// reload. An expiry that was proposed after the write ends the session.
func TestExpiryOfASessionThatWasUsed(t *testing.T) {
	r := newRig(t)
	o := r.open("ann")
	seen := r.Zxid()
	r.do(create("/a"))
	if res := r.doInSession("ann", check("/a")); res.Code != OK {
		t.Fatalf("Apply() = %s, want ok", res.Code)
	}
	expiry := ExpireSessionOp(o, seen, 1)
	r.Advance(0, 1)
	r.doInSession("ann", createEphemeral("/e"))
	r.wantTxnRejected(SessionUsed, 0, transaction([]Op{expiry}))
	r.Machine = FromState(decode(t, r.encoded()))
	r.Advance(0, 1)
	r.wantTxnRejected(SessionUsed, 0, transaction([]Op{expiry}))
	if !r.Lives(o) || !r.has("/e") {
		t.Errorf("after a rejected expiry, the session is alive: %t, and /e exists: %t; want both", r.Lives(o), r.has("/e"))
	}
	r.do(ExpireSessionOp(o, r.Zxid(), 1))
	if r.Lives(o) || r.has("/e") {
		t.Errorf("after an up-to-date expiry, the session is alive: %t, and /e exists: %t; want neither", r.Lives(o), r.has("/e"))
	}
}

// Every transaction of an ended or unknown session fails at its first op with SessionExpired, and changes nothing.
func TestTransactionsOfAnEndedSession(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"))
	o := r.open("ann")
	r.doInSession("ann", watch("/a", PersistentWatch))
	r.doInSession("ann", createEphemeral("/e"))
	r.do(KillSessionOp(o))
	for _, txn := range []*Txn{
		sessionTxn("ann", set("/a", "x")),
		sessionTxn("ann", create("/b"), createEphemeral("/c"), remove("/a")),
		sessionTxn("ann", check("/a")),
		sessionTxn("ann", remove("/no")), // SessionExpired takes precedence over NoNode.
		sessionTxn("ann", watch("/a", DataWatch)),
		sessionTxn("ann", unwatch("/a", PersistentWatch)),
		sessionTxn("nobody", set("/a", "x"), set("/a", "y")),
	} {
		res := r.wantTxnRejected(SessionExpired, 0, txn)
		if res.Session != nil || res.Ops[0].Path != txn.Ops[0].Path {
			t.Errorf("the rejection of %s has the session %+v and the path %s, want no session and %s", txn.Ops[0].Kind, res.Session, res.Ops[0].Path, txn.Ops[0].Path)
		}
	}
}

// Opening a session fails with BadArguments if its key belongs to a live session, or to an ended one whose tombstone is
// still kept, also after a reload.
func TestKeyOfALiveOrEndedSessionCannotBeReused(t *testing.T) {
	r := newRig(t)
	again := transaction([]Op{OpenSessionOp(key("ann"), 20_000)})
	o := r.open("ann")
	r.wantTxnRejected(BadArguments, 0, again)
	r.do(KillSessionOp(o))
	r.wantTxnRejected(BadArguments, 0, again)
	r.Machine = FromState(decode(t, r.encoded()))
	r.wantTxnRejected(BadArguments, 0, again)
	if got := r.sessions.EndedByKey(key("ann")); got == nil || got.Owner != o {
		t.Errorf("EndedByKey() = %+v, want the tombstone of %s", got, o)
	}
}

// The record of an ended session is kept for TombstoneTime. After that, it is evicted when a session is next opened or
// ended, and its key can be reused.
func TestTombstonesAreKeptForAnHour(t *testing.T) {
	const hour = TombstoneTime
	r := newRig(t)
	r.at(1000).open("ann", "bob", "cid")
	r.do(CloseSessionOp(key("ann")))
	r.at(1000 + hour/2).do(CloseSessionOp(key("bob")))
	wantTombstones := func(names ...string) {
		t.Helper()
		for _, name := range []string{"ann", "bob"} {
			if got := r.State().Sessions.EndedByKey(key(name)) != nil; got != slices.Contains(names, name) {
				t.Errorf("%s has a tombstone = %t, want %t", name, got, !got)
			}
		}
		if n := len(r.sessions.tombstones); n != len(names) || r.sessions.ended.Len() != n {
			t.Errorf("%d tombstones, %d by name, want %d", n, r.sessions.ended.Len(), len(names))
		}
	}
	r.at(1000 + hour).open("dan")
	wantTombstones("ann", "bob")
	old := r.State()
	r.at(1000 + hour + 1).open("eve")
	wantTombstones("bob")
	if old.Sessions.EndedByKey(key("ann")) == nil {
		t.Error("evicting a tombstone changed a published state")
	}
	r.open("ann") // the key is free again
	r.at(1000 + hour/2 + hour + 1).do(set("/", "x"))
	wantTombstones("bob") // Only opening or ending a session evicts tombstones.
	r.do(CloseSessionOp(key("cid")))
	if r.sessions.EndedByKey(key("bob")) != nil || r.sessions.EndedByKey(key("cid")) == nil {
		t.Errorf("after closing cid's session, bob's expired tombstone is %+v and cid's is %+v, want only cid's",
			r.sessions.EndedByKey(key("bob")), r.sessions.EndedByKey(key("cid")))
	}
}

// A tombstone is the record of an ended session. Ending a session when MaxTombstones are stored evicts only the oldest.
func TestTheOldestTombstoneIsEvictedBeyondMaxTombstones(t *testing.T) {
	r := newRig(t)
	s := r.mutableSessions()
	var k SessionKey
	for i := range MaxTombstones {
		k[0], k[1], k[2] = byte(i), byte(i>>8), byte(i>>16)
		s.addTombstone(&Tombstone{Key: k, Owner: Owner(i + 1), Reason: Closed, Zxid: Zxid(i + 2)})
	}
	r.zxid = MaxTombstones + 1
	o := r.open("ann")
	if s.Ended(1) == nil {
		t.Error("the oldest tombstone was evicted before the limit was exceeded")
	}
	r.do(CloseSessionOp(key("ann")))
	if s.Ended(1) != nil || s.Ended(2) == nil || s.Ended(o) == nil || len(s.tombstones) != MaxTombstones || s.ended.Len() != MaxTombstones {
		t.Errorf("there are %d tombstones, %d in the index; the first is %v, the second %v and the last %v; want %d, with only the first evicted",
			len(s.tombstones), s.ended.Len(), s.Ended(1), s.Ended(2), s.Ended(o), MaxTombstones)
	}
	if s.keys.Len() != MaxTombstones {
		t.Errorf("the index has %d session keys, want MaxTombstones", s.keys.Len())
	}
}

func TestOpeningASessionBeyondMaxSessionsFailsUntilOneIsClosed(t *testing.T) {
	r := newRig(t)
	s := r.mutableSessions()
	var k SessionKey
	for i := range Owner(MaxSessions - 1) {
		k[0], k[1], k[2] = byte(i>>16), byte(i>>8), byte(i)
		live := &Session{Key: k, Owner: i + 1, Timeout: 1000}
		treeOf(s.live).Load(live)
		treeOf(s.keys).Load(keyEntry{k, i + 1, live})
	}
	r.zxid = MaxSessions
	r.open("ann")
	// Comparing encodings, as wantTxnRejected does, is too slow with this many sessions.
	if res := r.try(OpenSessionOp(key("bob"), 1000)); res.Code != QuotaExceeded || s.Len() != MaxSessions {
		t.Errorf("opening a session beyond the limit = %s, leaving %d sessions, want QuotaExceeded and %d", res.Code, s.Len(), MaxSessions)
	}
	if res := r.try(OpenSessionOp(key("ann"), 1000)); res.Code != BadArguments {
		t.Errorf("opening a duplicate session at the limit = %s, want BadArguments", res.Code)
	}
	r.do(CloseSessionOp(key("ann")))
	r.open("bob")
}

// Sessions.All yields the live sessions whose Owner (the session's public name) is above the given one, oldest first.
func TestAllListsLiveSessionsInOrderAfterAGivenOwner(t *testing.T) {
	r := newRig(t)
	r.open("ann", "bob", "cid", "dan")
	r.do(CloseSessionOp(key("bob")))
	for _, tt := range []struct {
		after Owner
		want  []Owner
	}{{0, []Owner{1, 3, 4}}, {1, []Owner{3, 4}}, {2, []Owner{3, 4}}, {3, []Owner{4}}, {4, nil}} {
		var got []Owner
		for s := range r.State().Sessions.All(tt.after) {
			got = append(got, s.Owner)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("All(%s) = %v, want %v", tt.after, got, tt.want)
		}
	}
}

// An Owner is a session's public name, such as s17. ParseOwner accepts only the form that String produces.
func TestOwnerNamesRoundTripAndInvalidOnesAreRejected(t *testing.T) {
	for _, o := range []Owner{1, 17, 1<<63 - 1} {
		if got, ok := ParseOwner(o.String()); !ok || got != o {
			t.Errorf("ParseOwner(%s) = %d, %t, want the same owner", o, got, ok)
		}
	}
	for _, s := range []string{"", "s", "s0", "s01", "17", "S17", "s-1", "s+1", "s1 ", " s1", "s1x", "s9223372036854775808", "s99999999999999999999"} {
		if o, ok := ParseOwner(s); ok {
			t.Errorf("ParseOwner(%q) = %s, want a failure", s, o)
		}
	}
	if Owner(0).String() != "" {
		t.Errorf("Owner(0).String() = %q, want an empty string", Owner(0))
	}
}

// A Reason says why a session ended. Each one has its expected name.
func TestReasonsHaveNames(t *testing.T) {
	for i, want := range []string{"", "expired", "closed", "killed", "unknown"} {
		if got := Reason(i).String(); got != want {
			t.Errorf("reason %d is called %q, want %q", i, got, want)
		}
	}
}

// Later changes to sessions do not affect a published state, or another machine that started from it. Consecutive
// states share the session table if it has not changed.
func TestStatesKeepTheirSessions(t *testing.T) {
	r := newRig(t)
	o := r.open("ann")
	r.doInSession("ann", createEphemeral("/a"))
	r.doInSession("ann", watch("/a", DataWatch))
	old, other := r.State(), FromState(r.State())
	before := encode(t, old)
	r.do(CloseSessionOp(key("ann")))
	r.open("bob")
	other.Advance(5, 1)
	other.Apply(sessionTxn("ann", createEphemeral("/b")))
	other.Apply(sessionTxn("ann", watch("/", ExistsWatch)))
	if string(encode(t, old)) != string(before) || !slices.Equal(pathsOf(old.Sessions, o), []string{"/a"}) {
		t.Errorf("later transactions changed a published state, in which ann now owns %q, want the same snapshot and only /a", pathsOf(old.Sessions, o))
	}
	if !slices.Equal(pathsOf(other.State().Sessions, o), []string{"/a", "/b"}) || r.Lives(o) {
		t.Errorf("ann owns %q on the second machine, and is alive on the first = %t, want /a and /b, and false", pathsOf(other.State().Sessions, o), r.Lives(o))
	}
	if a, b := r.State(), r.State(); a.Sessions != b.Sessions {
		t.Error("State() copied the session table although it had not changed")
	}
}

// A tombstone is the record of an ended session. Machines that start from the same state each keep their own.
func TestMachinesFromOneStateHaveIndependentTombstones(t *testing.T) {
	r := newRig(t)
	r.open("ann", "bob", "cid", "dan", "eve")
	for _, name := range []string{"ann", "bob", "cid"} { // A slice of three has capacity for a fourth element.
		r.do(CloseSessionOp(key(name)))
	}
	s := r.State()
	other := &rig{t, FromState(s)}
	other.do(CloseSessionOp(key("dan")))
	r.do(CloseSessionOp(key("eve")))
	again := decode(t, other.encoded())
	if again.Sessions.EndedByKey(key("dan")) == nil || again.Sessions.EndedByKey(key("eve")) != nil {
		t.Errorf("the second machine has the tombstone %+v for dan and %+v for eve, want only dan's, which it closed itself",
			again.Sessions.EndedByKey(key("dan")), again.Sessions.EndedByKey(key("eve")))
	}
	if again := decode(t, r.encoded()); again.Sessions.EndedByKey(key("eve")) == nil {
		t.Error("the first machine lost its tombstone")
	}
}
