package znode

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/acl"
	"holt/tests/tier"
)

// pastModel applies random transactions to three machines. The first keeps previous versions. The second does too, but
// is often reloaded from a snapshot, and must stay identical to the first. The third keeps none; the model copies its
// whole tree after every transaction, and checks reads in the past against those copies.
type pastModel struct {
	*testing.T
	rng                     *rand.Rand
	subject, reloaded, bare *Machine
	settings                Settings
	now                     int64
	states                  []pastState // oldest first
	backup                  []byte
	lossless                bool // whether nothing has been evicted or erased since the history started
	exact, rejected         int
	consumed                int // the steps after which the history held consumed items
}

// pastState describes every persistent znode after one transaction.
type pastState struct {
	Moment
	author Author
	znodes map[string]string
}

var modelPaths = []string{"/a", "/b", "/a/a", "/a/b", "/b/a", "/a/a/a", "/a/a/b", "/a!", "/"}

func describeVersion(n *Znode) string {
	s := n.Stat()
	s.Cversion, s.Pzxid, s.NumChildren = 0, 0, 0
	return fmt.Sprintf("%q %q %v %q %v %d %+v", n.Data(), n.Type(), n.Null(), n.ACL().Encoded(), n.Mode(), n.TTL(), s)
}

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

func (m *pastModel) all() []*Machine { return []*Machine{m.subject, m.reloaded, m.bare} }

func (m *pastModel) randomOp() Op {
	p, data := path(pick(m.rng, modelPaths...)), strings.Repeat(pick(m.rng, "x", "y", "z"), pick(m.rng, 0, 1, 2, 300))
	list, _ := acl.NewList([]acl.Entry{{Scheme: acl.World, Name: acl.Anyone, Perms: acl.All}, {ID: acl.DigestOf(pick(m.rng, "ann", "bob"), ""), Perms: acl.Read}})
	list = pick(m.rng, list, acl.List{})
	switch m.rng.IntN(14) {
	case 0, 1:
		return Op{Kind: Create, Path: p, Data: data, ACL: list, Parents: true, Mode: pick(m.rng, Persistent, Persistent, Container, Ephemeral)}
	case 2:
		return CreateSequentialOp(prefix("/b/q-"), data, PersistentSequential)
	case 3, 4:
		return DeleteOp(p)
	case 5:
		return DeleteTreeOp(p)
	case 6:
		return SetACLOp(p, list)
	case 7:
		return RaiseOp(p, uint64(m.rng.IntN(50)))
	case 8:
		op := loadWithACL(p, data, Persistent, 0, list, true)
		op.Preserved = &Preserved{Version: m.rng.Int64N(3), Aversion: m.rng.Int64N(2), Ctime: pick(m.rng, 5, 2*m.now), Mtime: pick(m.rng, 7, 3*m.now)}
		if m.subject.rules < ImportedTimeRules { // Avoid the case of TestImportedTimesDoNotBackdateACreation.
			op.Data += fmt.Sprint(m.rng.Uint32())
		}
		return op
	}
	valueType := NoType
	if m.subject.rules >= TypeRules {
		valueType = Type(m.rng.IntN(int(InferredType) + 1))
	}
	return Op{Kind: Put, Path: p, Data: data, Type: valueType, Null: data == "" && m.rng.IntN(2) == 0, Parents: true}
}

func (m *pastModel) apply(txn *Txn) {
	m.now += pick(m.rng, 0, 0, 1, 1000, QuietPause)
	var codes []Code
	for _, machine := range m.all() {
		machine.Advance(m.now, 1)
		codes = append(codes, machine.Apply(txn).Code)
	}
	if txn.Ops[0].Kind == EraseHistory {
		m.lossless = false
		m.bare.zxid, m.bare.time = m.subject.zxid, m.subject.time // Without versions there is nothing to erase.
	} else if codes[0] != codes[2] || m.subject.tree.sum != m.bare.tree.sum {
		m.Fatalf("%+v gave %s and the tree checksum %v with the history, want %s and %v as without it", txn.Ops, codes[0], m.subject.tree.sum, codes[2], m.bare.tree.sum)
	}
	m.remember(txn.Author)
}

func (m *pastModel) remember(author Author) {
	if n := len(m.states); n > 0 && m.states[n-1].Zxid == m.bare.zxid {
		return
	}
	state := pastState{Moment{m.bare.zxid, m.bare.time}, author, map[string]string{}}
	for n := range m.bare.tree.All() {
		if n.Owner() == 0 {
			state.znodes[n.Path().String()] = describeVersion(n)
		}
	}
	m.states = append(m.states, state)
}

func (m *pastModel) configure(historyBytes int64) {
	m.lossless = historyBytes == MaxSettingBytes && (m.lossless || m.settings.HistoryBytes == 0)
	m.settings.HistoryBytes = historyBytes
	if m.subject.rules >= ConsumedItemRules {
		m.settings.SurplusBytes = historyBytes / 8
	}
	m.subject.SetSettings(m.settings)
	m.reloaded.SetSettings(m.settings)
}

// useQueue adds an item, and then takes some of the waiting ones, with or without a claim.
func (m *pastModel) useQueue() {
	enqueue := CreateSequentialOp(prefix("/b/q-"), "job", PersistentSequential)
	enqueue.Parents = true
	m.apply(transaction([]Op{enqueue}))
	for item := range m.bare.State().Tree.Children(path("/b"), "q-") {
		claim := item.Path().Child("taken")
		switch m.rng.IntN(3) {
		case 0:
			m.apply(transaction([]Op{DeleteOp(item.Path())}))
		case 1:
			m.apply(transaction([]Op{{Kind: Create, Path: claim, Mode: PersistentWithTTL, TTL: 1000}}))
			m.apply(transaction([]Op{DeleteOp(claim), DeleteOp(item.Path())}))
		}
	}
	if m.subject.versions.bytes[consumedPool] > 0 {
		m.consumed++
	}
}

func (m *pastModel) step() {
	switch n := m.rng.IntN(400); {
	case n < 20:
		m.reloaded = FromState(decode(m, encode(m, m.reloaded.State())))
	case n < 25: // The abandoned machine continues, which must not disturb the one that takes over its state.
		abandoned := m.subject
		m.subject = FromState(abandoned.State())
		defer abandoned.Apply(transaction([]Op{put("/a", "abandoned"), put("/b", "abandoned")}))
		m.apply(transaction([]Op{put("/a", "x"), put("/b", "x")}))
	case n < 30:
		m.backup = encode(m, m.subject.State())
	case n < 31 && m.backup != nil:
		backup := decode(m, m.backup)
		for _, machine := range m.all() {
			machine.Advance(m.now, 1)
		}
		m.subject.Restore(backup) // The member that was given the backup uses it directly.
		m.reloaded.Restore(decode(m, encode(m, backup.Plain())))
		m.bare.Restore(backup)
		m.remember("")
	case n < 34:
		m.configure(pick[int64](m.rng, 0, 3000, 8000, 40_000, 200_000, MaxSettingBytes))
	case n < 38:
		m.apply(&Txn{Ops: []Op{EraseHistoryOp(path(pick(m.rng, modelPaths...)), m.rng.IntN(2) == 0)}})
	case n < 100:
		m.useQueue()
	default:
		txn := &Txn{Author: NewAuthor(pick(m.rng, "", "ann", "bob"), true, pick(m.rng, netip.Addr{}, netip.IPv6Loopback()))}
		if m.bare.sessions.Len() == 0 {
			session := key(fmt.Sprint(m.bare.zxid))
			m.apply(transaction([]Op{OpenSessionOp(session, 1000)}))
		}
		for s := range m.bare.sessions.All(0) {
			txn.Session = &s.Key
		}
		for range pick(m.rng, 1, 1, 1, 2, 4) {
			txn.Ops = append(txn.Ops, m.randomOp())
		}
		if m.rng.IntN(10) == 0 {
			txn.Once = NewOnce(fmt.Sprint(m.rng.Uint64()), txn)
		}
		m.apply(txn)
	}
}

// checkRead performs one random read in the past and compares it with the model.
func (m *pastModel) checkRead(s *State) {
	i := max(0, len(m.states)-1-m.rng.IntN(pick(m.rng, 3, 30, len(m.states))))
	at := AtZxid(m.states[i].Zxid)
	if m.rng.IntN(2) == 0 {
		at = AtTime(m.states[i].Time + m.rng.Int64N(2))
		for i+1 < len(m.states) && at.Includes(m.states[i+1].Moment) {
			i++
		}
	}
	p, scope := path(pick(m.rng, modelPaths...)), pick(m.rng, Scope{}, Scope{Depth: 1}, Scope{Depth: 1, NamesOnly: true}, Scope{Depth: -1})
	tree, err := s.Past(p, at, scope)
	if expired, ok := errors.AsType[*ExpiredError](err); ok {
		m.rejected++
		if !s.Versions.Enabled() {
			return
		}
		if m.lossless && at.Includes(s.Versions.Since()) {
			m.Fatalf("reading %s at %+v failed although nothing was evicted", p, at)
		}
		for _, oldest := range []At{AtZxid(expired.Oldest.Zxid), AtTime(s.Time)} {
			if _, err := s.Past(p, oldest, scope); err != nil || at.Includes(expired.Oldest) {
				m.Fatalf("reading %s at %+v named %+v as the oldest state; reading at %+v returned %v; want a later state than requested, and no error", p, at, expired.Oldest, oldest, err)
			}
		}
		return
	}
	m.exact++
	want, got := map[string]string{}, map[string]string{}
	for name, description := range m.states[i].znodes {
		if q := path(name); covers(p, q) && (scope.Depth < 0 || q.Depth() <= p.Depth()+scope.Depth) {
			want[name] = description
		}
	}
	for n := range tree.Subtree(p) {
		name, children := n.Path().String(), int64(0)
		for other := range m.states[i].znodes {
			if other != "/" && path(other).Parent().String() == name {
				children++
			}
		}
		if n.NumChildren() != children && (n.NumChildren() != -1 || scope.Depth < 0) {
			m.Fatalf("%s has %d children at %+v, want %d", name, n.NumChildren(), at, children)
		}
		got[name] = describeVersion(n)
		if scope.NamesOnly && name != p.String() && want[name] != "" {
			got[name] = want[name]
		}
	}
	if !maps.Equal(got, want) {
		m.Fatalf("reading %s with %+v at %+v:\n got %v\nwant %v", p, scope, at, got, want)
	}
}

// checkTimeline compares the author and the time of each retained change of a random path with the model.
func (m *pastModel) checkTimeline(s *State) {
	t, ok := s.Timeline(path(pick(m.rng, modelPaths...)))
	for i := 0; ok && s.Versions.Enabled() && i < t.Len(); i++ {
		c := t.Change(i)
		want := pastState{Moment: c.Moment}
		if c.Zxid > s.Versions.Since().Zxid {
			want = m.states[slices.IndexFunc(m.states, func(s pastState) bool { return s.Zxid == c.Zxid })]
		}
		if c.Moment != want.Moment || c.Author != want.author {
			m.Fatalf("change %d of %s is %+v by %q, want %+v by %q", i, t.Path(), c.Moment, c.Author, want.Moment, want.author)
		}
	}
}

// After random transactions, a read of a past state either matches a model or is rejected. The history stays within its
// budget, a reloaded machine has the same state, and an earlier state is never modified.
func TestReadsInThePastAreExactOrRejected(t *testing.T) {
	tier.Slow(t)
	count := uint64(10)
	if tier.LongEnabled() {
		count = 200
	}
	seeds := tier.SeedRange(t, count)
	exact, rejected, consumed := 0, 0, 0
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &pastModel{T: t, rng: rand.New(rand.NewPCG(seed, 40)), subject: NewMachine(), reloaded: NewMachine(), bare: NewMachine(), now: 1000}
			for _, machine := range m.all() {
				machine.SetRules([]Rules{HistoryRules, NewestRules}[seed%2])
			}
			m.remember("")
			m.configure([]int64{0, 3000, 8000, 40_000, MaxSettingBytes}[seed%5])
			var pinned *State
			var pinnedBytes []byte
			for step := range 400 {
				m.step()
				s := m.subject.State()
				if s.Digest() != m.reloaded.Digest() || s.Versions.Bytes() > m.settings.HistoryBytes {
					t.Fatalf("step %d: digests %s and %s; %d of %d bytes, want equal digests and a size within the budget", step, s.Digest(), m.reloaded.Digest(), s.Versions.Bytes(), m.settings.HistoryBytes)
				}
				paths := 0
				for _, pool := range m.subject.versionIndex.pools {
					for range pool.paths() {
						paths++
					}
				}
				if got, reloaded := s.Versions.Paths(), m.reloaded.State().Versions.Paths(); got != paths || reloaded != paths {
					t.Fatalf("step %d: %d paths have versions, and %d on the reloaded machine, want %d", step, got, reloaded, paths)
				}
				for range 4 {
					m.checkRead(s)
				}
				m.checkTimeline(s)
				if step == 300 {
					pinned, pinnedBytes = s, encode(t, s)
				}
			}
			if !bytes.Equal(encode(t, m.subject.State()), encode(t, m.reloaded.State())) {
				t.Error("the reloaded machine writes a different snapshot from the original")
			}
			if !bytes.Equal(encode(t, pinned), pinnedBytes) {
				t.Error("later transactions modified an earlier state")
			}
			exact, rejected = exact+m.exact, rejected+m.rejected
			consumed += m.consumed
		})
	}
	if len(seeds) == 1 {
		return // One seed need not reach every situation.
	}
	if consumed == 0 {
		t.Error("no queue item was consumed")
	}
	t.Logf("%d reads were exact and %d were rejected", exact, rejected)
	if exact < rejected/2 || rejected == 0 {
		t.Errorf("%d reads were exact and %d were rejected, want some rejected reads and at least half as many exact ones", exact, rejected)
	}
}
