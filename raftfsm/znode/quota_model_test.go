package znode

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/acl"
	"holt/tests/tier"
)

// naiveUsage measures a subtree by testing the path of every znode.
func naiveUsage(s *State, root string) (u Usage) {
	for n := range s.Tree.All() {
		if p := n.Path().String(); root == "/" || p == root || strings.HasPrefix(p, root+"/") {
			u.Count++
			u.Bytes += int64(len(n.Data()) + max(len(p)-256, 0) + max(len(n.ACL().Encoded())-256, 0))
		}
	}
	return u
}

// naiveSize adds up the table in docs/reference/quotas.md.
func naiveSize(s *State) int64 {
	size := 0
	for n := range s.Tree.All() {
		size += 192 + len(n.Path().String()) + len(n.Data())
		if !n.ACL().IsOpen() {
			size += 64 + len(n.ACL().Encoded())
		}
		if n.Owner() != 0 {
			size += 64 + len(n.Path().String())
		}
	}
	for session := range s.Sessions.All(0) {
		size += 256 + len(session.Label.Name) + len(session.Label.From)
		for w := range s.Sessions.Watches(session.Owner) {
			size += 128 + len(w.Path.String())
		}
		for w := range s.Sessions.Spent(session.Owner) {
			size += 128 + len(w.Path.String())
		}
	}
	for q := range s.Quotas.All() {
		size += 128 + len(q.Path.String())
	}
	return int64(size)
}

// quotaModel runs random transactions against a machine and predicts each result from a copy that has no limits.
type quotaModel struct {
	*rig
	rand     *rand.Rand
	quotas   map[string]QuotaLimits
	session  string
	sessions int
	outcomes map[string]int
}

func (q *quotaModel) path() Path {
	p := ""
	for range q.rand.IntN(4) {
		p += "/" + []string{"a", "a!", "a" + strings.Repeat("b", 135)}[q.rand.IntN(3)] // "/a!" sorts between "/a" and "/a/a".
	}
	if p == "" {
		return Root
	}
	return path(p)
}

func (q *quotaModel) op() Op {
	p, data := q.path(), strings.Repeat("x", q.rand.IntN(40))
	switch q.rand.IntN(9) {
	case 0:
		return DeleteTreeOp(p)
	case 1:
		return DeleteOp(p)
	case 2:
		return CreateOp(p, data, Ephemeral)
	case 3:
		return CreateSequentialOp(prefix(p.Child("").String()), data, PersistentSequential)
	case 4:
		return LoadOp(p, data, Persistent, 0, true)
	case 5:
		l, err := acl.NewList([]acl.Entry{{Scheme: acl.World, Name: acl.Anyone, Perms: acl.All}, {Scheme: acl.IP, Name: "10.0.0.1", Perms: acl.Read}})
		if err != nil {
			q.Fatal(err)
		}
		return SetACLOp(p, l)
	}
	op := PutOp(p, data)
	op.Parents = true
	return op
}

// write applies a random transaction and compares the result with the prediction.
func (q *quotaModel) write() {
	txn := sessionTxn(q.session)
	for range 1 + q.rand.IntN(3) {
		txn.Ops = append(txn.Ops, q.op())
	}
	before := q.State()
	free := FromState(before)
	free.settings, free.quotas = Settings{}, Quotas{}
	want := free.Apply(q.validated(txn)).Code
	after := free.State()
	after.Quotas = before.Quotas
	var exceededAt []string
	for root, l := range q.quotas {
		was, is := naiveUsage(before, root), naiveUsage(after, root)
		if l.Hard && (l.Count >= 0 && is.Count > max(l.Count, was.Count) || l.Bytes >= 0 && is.Bytes > max(l.Bytes, was.Bytes)) {
			exceededAt = append(exceededAt, root)
			want = QuotaExceeded
		}
	}
	got := q.Apply(txn)
	growsTooLarge := naiveSize(after) > max(naiveSize(before), before.Settings.QuotaBytes)
	hasEphemeral := after.Sessions.NumEphemerals() > 0
	writesEphemeral := slices.ContainsFunc(txn.Ops, func(op Op) bool {
		n := before.Tree.Get(op.Path)
		return op.Mode == Ephemeral || op.Kind == Put && n != nil && n.Owner() != 0
	})
	switch {
	case got.Code == OK && exceededAt != nil && writesEphemeral: // quota_test.go checks the rules of the reserve.
		q.outcomes["reserve"]++
	case got.Code == QuotaExceeded && got.Ops[got.Failed].Limit == SizeLimit:
		// Watches that the transaction fires are removed after the check, so they still count.
		after.Sessions = before.Sessions
		if naiveSize(after) <= max(naiveSize(before), before.Settings.QuotaBytes) {
			q.Fatalf("%+v was rejected although it fits: it takes the state from %d to %d bytes, and the limit is %d", txn.Ops, naiveSize(before), naiveSize(after), before.Settings.QuotaBytes)
		}
		q.outcomes["size"]++
	case got.Code == OK && growsTooLarge && !hasEphemeral && !writesEphemeral:
		q.Fatalf("%+v grew the state to %d bytes, want a rejection", txn.Ops, naiveSize(after))
	case got.Code != want:
		q.Fatalf("%+v ended with %s, want %s; quotas %v", txn.Ops, got.Code, want, q.quotas)
	case want == QuotaExceeded:
		if at := got.Ops[got.Failed].Path.String(); !strings.Contains(" "+strings.Join(exceededAt, " ")+" ", " "+at+" ") {
			q.Fatalf("the rejection names %s, want one of %v", at, exceededAt)
		}
		q.outcomes["subtree"]++
	default:
		q.outcomes[want.String()]++
	}
	if got.Code != OK && q.Digest() != before.Digest() {
		q.Fatalf("the rejected transaction %+v changed the state", txn.Ops)
	}
}

func (q *quotaModel) changeQuota() {
	p := q.path()
	if _, exists := q.quotas[p.String()]; exists {
		q.do(RemoveQuotaOp(p))
		delete(q.quotas, p.String())
		return
	}
	l := QuotaLimits{Count: q.rand.Int64N(int64(40>>p.Depth())) - 1, Bytes: q.rand.Int64N(int64(600 >> p.Depth())), Hard: q.rand.IntN(2) == 0}
	if l.Count != Unlimited && q.rand.IntN(3) == 0 {
		l.Bytes = Unlimited
	}
	q.do(SetQuotaOp(p, l))
	q.quotas[p.String()] = l
}

func (q *quotaModel) newSession() {
	q.sessions++
	q.session = fmt.Sprint("session ", q.sessions)
	q.open(q.session)
}

func (q *quotaModel) compareTotals() {
	s := q.State()
	if got, want := s.LiveBytes(), naiveSize(s); got != want || q.liveBytes() != want {
		q.Fatalf("the state has %d bytes and the machine %d, want %d", got, q.liveBytes(), want)
	}
	if s.Quotas.Len() != len(q.quotas) {
		q.Fatalf("there are %d quotas, want %d", s.Quotas.Len(), len(q.quotas))
	}
	for root, l := range q.quotas {
		if got, _ := s.Quotas.Get(path(root)); got.QuotaLimits != l || got.Used != naiveUsage(s, root) {
			q.Fatalf("the quota of %s is %+v, want %+v and %+v", root, got, l, naiveUsage(s, root))
		}
	}
}

// Under random writes, quota changes, restarts and restores, the state's size and each quota's usage equal a naive
// recount. Writes are rejected by the size limit or a hard quota as the model predicts, and then change nothing.
func TestQuotasAndSizeMatchANaiveModel(t *testing.T) {
	tier.Slow(t)
	outcomes := make(map[string]int)
	for _, seed := range tier.SeedRange(t, 20) {
		t.Logf("seed %d", seed)
		q := &quotaModel{rig: limitedRig(t, 4000+int64(seed%20)*500), rand: rand.New(rand.NewPCG(seed, 0)), quotas: map[string]QuotaLimits{}, outcomes: outcomes}
		q.newSession()
		backup := q.State()
		for range 600 {
			switch n := q.rand.IntN(200); {
			case n < 8:
				q.changeQuota()
			case n < 12:
				q.do(CloseSessionOp(key(q.session)))
				q.newSession()
			case n < 18:
				q.doInSession(q.session, AddWatchOp(q.path(), ExistsWatch))
			case n < 19: // A restart.
				digest := q.Digest()
				q.Machine = FromState(decode(t, q.encoded()))
				if q.Digest() != digest {
					t.Fatalf("seed %d: the digest changed in a snapshot", seed)
				}
			case n < 21:
				backup = q.State()
			case n < 23 && len(q.quotas) > 0:
				q.Restore(backup)
				q.newSession()
			default:
				q.write()
			}
			q.compareTotals()
		}
	}
	for _, outcome := range []string{"ok", "size", "subtree", "no_node"} {
		if outcomes[outcome] < 100 {
			t.Errorf("%d transactions ended with %s, want at least 100; counts: %v", outcomes[outcome], outcome, outcomes)
		}
	}
}
