package znode

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"holt/raftfsm/acl"
)

// standInRig returns a rig with the newest rules, a history, and the sessions ann and bob of HTTP clients and zoo of a ZooKeeper client.
func standInRig(t *testing.T) *rig {
	r := newRig(t)
	r.SetRules(NewestRules)
	r.SetSettings(Settings{HistoryBytes: 1 << 20})
	r.at(1000).open("ann", "bob")
	r.openNamed("zoo", importedName)
	return r
}

func (r *rig) openNamed(session, name string) {
	op := OpenSessionOp(key(session), 20_000)
	op.Session.Label.Name = name
	r.do(op)
}

// lock adds a session to the queue of a lock, and returns the path of its entry. mode is "" or ".shared".
func (r *rig) lock(session, lock, mode string) string {
	r.Helper()
	return r.doInSession(session, QueueOp(prefix(lock+"/"+r.owner(session).String()+mode+"-lock-"), "")).Ops[0].Where().String()
}

// wantStandIn checks the ephemerals of the stand-in for the ended session o, and returns that stand-in.
func (r *rig) wantStandIn(o Owner, want ...string) *Session {
	r.Helper()
	var got []string
	standIn := r.sessions.StandInFor(uint64(o))
	if standIn != nil {
		got = pathsOf(r.sessions, standIn.Owner)
	}
	slices.Sort(want)
	if !slices.Equal(got, want) || (standIn == nil) != (want == nil) {
		r.Fatalf("the stand-in for %s is %+v with the ephemerals %q, want %q", o, standIn, got, want)
	}
	return standIn
}

// wantRoundTrip checks that the state is intact and can be stored.
func (r *rig) wantRoundTrip() {
	r.Helper()
	if s := decode(r.TB, r.encoded()); s.Digest() != r.Digest() {
		r.Errorf("the decoded digest is %s, want %s", s.Digest(), r.Digest())
	}
	r.wantCounts()
}

// After a restore, the held locks and the claims of HTTP sessions and all ephemerals of ZooKeeper's sessions belong to stand-ins.
// Waiters and registrations are gone, the sessions have ended, and their fencing tokens are void.
func TestARestorePassesHeldLocksToStandIns(t *testing.T) {
	r := standInRig(t)
	r.do(create("/jobs"), createSequential("/jobs/item-"), create("/services"))
	backup := r.State()
	r.openNamed("idle", StandInName)
	ann, bob, zoo, idle := r.owner("ann"), r.owner("bob"), r.owner("zoo"), r.owner("idle")
	held, first, second := r.lock("ann", "/locks/a", ""), r.lock("ann", "/locks/b", ".shared"), r.lock("bob", "/locks/b", ".shared")
	r.lock("bob", "/locks/a", "")
	r.lock("idle", "/locks/a", "")
	r.doInSession("idle", createEphemeral("/services/idle"))
	r.doInSession("bob", createEphemeral("/jobs/item-0000000000/taken"), createEphemeral("/services/bob"))
	r.doInSession("zoo", createEphemeral("/master"))
	token := r.stat(held).Czxid

	if ended := r.Restore(backup); len(ended) != 4 {
		t.Errorf("Restore() ended %d sessions, want 4", len(ended))
	}
	r.wantStandIn(ann, held, first)
	r.wantStandIn(bob, second, "/jobs/item-0000000000/taken")
	r.wantStandIn(zoo, "/master")
	r.wantStandIn(idle)
	if got, want := r.sessions.StandIns(), (StandIns{Sessions: 3, Ephemerals: 5, Timeout: 20_000}); got != want || r.sessions.NumEphemerals() != 5 {
		t.Errorf("StandIns() = %+v among %d ephemerals, want %+v and no others", got, r.sessions.NumEphemerals(), want)
	}
	r.wantRoundTrip()
	r.wantRejected(BadVersion, held, check(held, exactly(AnyVersion, token)))
	r.wantTxnRejected(SessionExpired, 0, sessionTxn("ann", create("/late")))

	r.open("cid")
	if next := r.lock("cid", "/locks/a", ""); next[len(next)-numberDigits:] <= held[len(held)-numberDigits:] {
		t.Errorf("the next entry is %s, want it behind %s", next, held)
	}
	r.do(CloseSessionOp(key("ann")))
	r.wantStandIn(ann)
	r.wantRoundTrip()
}

func TestARestoreAtVersion13OpensNoStandIn(t *testing.T) {
	r := newRig(t)
	r.SetRules(Version13Rules)
	r.open("ann")
	r.lock("ann", "/lock", "")
	r.Restore(r.State())
	if n := r.sessions.Len() + r.sessions.NumEphemerals(); n != 0 {
		t.Errorf("%d sessions and ephemerals remain, want 0", n)
	}
}

// A second restore neither ends nor replaces a stand-in, however the time has moved, so its lease continues and its client can
// still close it.
func TestASecondRestoreKeepsTheSameStandIn(t *testing.T) {
	r := standInRig(t)
	backup, ann := r.State(), r.owner("ann")
	held := r.lock("ann", "/lock", "")
	r.Restore(backup)
	first := r.wantStandIn(ann, held)
	if ended := r.at(900_000).Restore(backup); len(ended) != 0 {
		t.Errorf("the second Restore() ended %d sessions, want 0", len(ended))
	}
	if second := r.wantStandIn(ann, held); *second != *first {
		t.Errorf("after the second restore, the stand-in is %+v, want %+v", second, first)
	}
	r.wantRoundTrip()
	r.do(CloseSessionOp(key("ann")))
	r.wantStandIn(ann)
}

// A stand-in gets no ephemeral for which the restore would have to invent an empty value or a numbered znode, replace a znode of the
// backup, or show data to further readers.
func TestAStandInOmitsEphemeralsThatWouldChangeTheBackup(t *testing.T) {
	r := standInRig(t)
	r.do(createWith("/taken", "saved"), create("/secret"), create("/secret/item-a"), create("/secret/item-b"))
	backup, zoo := r.State(), r.owner("zoo")
	r.do(remove("/taken"), createWith("/config", "new"), createSequential("/item-"), create("/blank"))
	numbered := r.do(createSequential("/item-")).Ops[0].Where().String()
	for _, p := range []string{"/taken", "/config/e", numbered + "/e", "/blank/e", "/secret/e"} {
		r.doInSession("zoo", createEphemeral(p))
	}
	r.doInSession("ann", createEphemeral("/secret/item-a/taken"), createWithTTL("/secret/item-b/taken", 5000))
	superuser, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
	closed, _ := acl.NewList([]acl.Entry{{Scheme: acl.User, Name: "ann", Perms: acl.Read}})
	mustApply(t, r.Machine, &Txn{Who: superuser, Ops: []Op{SetPolicyOp(path("/secret"), closed)}})
	r.doInSession("ann", createEphemeral("/config/registration"), createEphemeral(numbered+"/taken"))
	held := r.lock("ann", "/config", "")
	r.lock("bob", "/config", "")
	before := r.State()
	r.RestoreWithAccess(backup)
	r.wantStandIn(zoo, "/blank/e")
	want := []string{"/config/e", held, numbered + "/e", "/secret/e", "/secret/item-a/taken", "/secret/item-b/taken", "/taken"}
	if got := r.State().ReleasedSince(before); !slices.Equal(got, want) {
		t.Errorf("ReleasedSince() = %q, want %q", got, want)
	}
	if got := fmt.Sprint(pathsIn(r.tree.All())); got != "[/ /blank /secret /taken /blank/e /secret/item-a /secret/item-b]" {
		t.Errorf("the tree has %s, want the backup's znodes, /blank and /blank/e", got)
	}
	r.wantRoundTrip()
}

func TestWithStandInsReturnsTheEphemeralsOfEndedSessions(t *testing.T) {
	r := standInRig(t)
	r.do(createWith("/app", "data"), set("/app", "other data"))
	r.doInSession("zoo", createEphemeral("/app/master"))
	before, zoo := r.State(), r.sessions.ByKey(key("zoo"))
	r.do(CloseSessionOp(key("zoo")))
	r.Machine = FromState(r.State().WithStandIns(before, []*Session{zoo}))
	if standIn := r.wantStandIn(zoo.Owner, "/app/master"); standIn.Timeout != zoo.Timeout || standIn.UsesZooKeeper() {
		t.Errorf("the stand-in is %+v, want the timeout %d and no ZooKeeper session", standIn, zoo.Timeout)
	}
	r.wantRoundTrip()
}

// A claim with a TTL lasts exactly as long as it would have without the restores, and loses its token. It replaces an older claim
// or delay of the backup, and so does the claim of a session. Delays and other znodes with a TTL are undone.
func TestARestoreKeepsRunningClaimsUntilTheyExpire(t *testing.T) {
	r := standInRig(t)
	claimOf := func(item string) string { return "/jobs/item-" + item + "/taken" }
	claim := func(item, data string, ttl int64) Op {
		op := createWithTTL(claimOf(item), ttl)
		op.Data = data
		return op
	}
	r.do(create("/jobs"))
	for _, item := range []string{"new", "renewed", "again", "session", "postponed", "delayed", "expired"} {
		r.do(createWith("/jobs/item-"+item, "job"))
	}
	r.do(claim("renewed", "running: a", 5000), claim("again", DelayMark, 2000), claim("session", DelayMark, 2000), claim("postponed", DelayMark, 90_000))
	backup, ann := r.State(), r.owner("ann")

	r.at(2000).do(claim("expired", "running: a", 1000))
	r.at(4000).do(remove(claimOf("again")), remove(claimOf("session")), remove(claimOf("postponed")), create("/jobs/item-late"))
	r.do(claim("new", "running: a", 5000), set(claimOf("renewed"), "running: a"), claim("again", "", 5000), claim("postponed", "", 5000))
	r.do(claim("delayed", DelayMark+"failed", 5000), claim("late", "", 5000), createWithTTL("/jobs/note", 5000))
	r.doInSession("ann", createEphemeral(claimOf("session")))
	token := r.stat(claimOf("new")).Czxid

	for _, now := range []int64{5000, 8000} {
		r.at(now).Restore(backup)
		got := map[string]int64{}
		for n := range r.tree.Due(math.MaxInt64) {
			got[n.Path().String()], _ = n.Due()
		}
		want := map[string]int64{claimOf("new"): 9000, claimOf("renewed"): 9000, claimOf("again"): 9000, claimOf("postponed"): 91_000}
		if !maps.Equal(got, want) {
			t.Errorf("after a restore at %d, the znodes expire at %v, want %v", now, got, want)
		}
		r.wantStandIn(ann, claimOf("session"))
		r.wantRejected(BadVersion, claimOf("new"), check(claimOf("new"), exactly(AnyVersion, token)))
		r.wantRoundTrip()
	}
}

func TestARestoreKeepsTheGuardOfARunningJob(t *testing.T) {
	r := standInRig(t)
	r.do(create("/job"), createWith("/status", `{"host":"db1","port":5432}`))
	backup, ann := r.State(), r.owner("ann")
	const record = `{"host":"a","start":"1970-01-01T00:00:01Z","exit_status":null,"call":2}`
	r.doInSession("ann", set("/job", record), createEphemeral("/job/running"), createEphemeral("/status/running"))
	for range 2 {
		r.Restore(backup)
		r.wantStandIn(ann, "/job/running")
	}
}
