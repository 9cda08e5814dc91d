package znode

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"

	"holt/raftfsm/acl"
)

// txnGenerator draws random transactions of every kind. It looks at a machine, so that many of them succeed.
type txnGenerator struct {
	rng     *rand.Rand
	machine *Machine
	session *Session // the session of the transaction that is being drawn, or nil
	counter int      // makes keys unique
	keyed   []*Txn   // the transactions with an idempotency key, for retries
}

// opGenerator draws ops of one kind. Its weight is its relative frequency.
type opGenerator struct {
	weight int
	draw   func(*txnGenerator) Op
}

// opGenerators has an entry for every kind of op, which TestEveryKindOfOpHasAGenerator checks.
var opGenerators = map[Kind]opGenerator{
	Create: {20, func(g *txnGenerator) Op {
		mode := Mode(g.rng.IntN(int(modes)))
		op := CreateOp(g.path(), g.data(), mode)
		if mode.Sequential() {
			op = CreateSequentialOp(prefix(g.path().Child(pick(g.rng, "q-", ItemPrefix, "__lock__")).String()), g.data(), mode)
		}
		op.Parents, op.ACL, op.TTL = true, g.acl(), g.ttl(mode)
		op.ItemACL = g.hasVersion14() && op.ACL.IsOpen()
		op.ForLock = g.hasVersion14() && mode == Container && op.Data == ""
		return op
	}},
	Put: {50, func(g *txnGenerator) Op {
		if g.rng.IntN(10) == 0 {
			op := QueueOp(prefix(g.path().Child("lock-").String()), g.data())
			op.ACL = g.acl()
			return op
		}
		op := PutOp(g.path(), g.data())
		op.Parents, op.Null = true, op.Data == "" && g.rng.IntN(2) == 0
		switch g.rng.IntN(10) {
		case 0:
			op.Mode, op.TTL = PersistentWithTTL, g.ttl(PersistentWithTTL)
		case 1:
			op.ACL, op.MustPersist = g.acl(), g.hasVersion14()
		}
		return op
	}},
	Set: {20, func(g *txnGenerator) Op { return SetOp(g.existing().Path(), g.data()) }},
	Delete: {25, func(g *txnGenerator) Op {
		n := g.existing()
		op := DeleteOp(n.Path())
		op.Recursive = n.NumChildren() < 100 && g.rng.IntN(3) == 0 // A large tree must stay large.
		if g.hasVersion14() && g.rng.IntN(5) == 0 {
			op.Aversion = new(g.rng.Int64N(2))
		}
		return op
	}},
	Check: {2, func(g *txnGenerator) Op { return CheckOp(g.path(), Tag{Version: g.rng.Int64N(3)}) }},
	CheckDocument: {2, func(g *txnGenerator) Op {
		n := g.existing()
		return CheckDocumentOp(n.Path(), DocumentTag{Znodes: 1 + n.NumChildren(), Mzxid: n.mzxid})
	}},
	OpenSession: {6, func(g *txnGenerator) Op {
		g.counter++
		op := OpenSessionOp(key(fmt.Sprint(g.counter)), 5000)
		op.Session.Label.Name = pick(g.rng, "", "worker")
		return withLogin(op, g.login())
	}},
	CloseSession: {4, func(g *txnGenerator) Op {
		s := g.liveSession()
		if s == nil {
			return KillSessionOp(1)
		}
		return pick(g.rng, CloseSessionOp(s.Key), KillSessionOp(s.Owner), ExpireSessionOp(s.Owner, s.Used, 1))
	}},
	AddWatch: {12, func(g *txnGenerator) Op {
		return AddWatchOp(g.path(), WatchMode(1+g.rng.IntN(int(watchModes)-1)))
	}},
	RemoveWatch: {2, func(g *txnGenerator) Op {
		if g.session != nil {
			for w := range g.machine.sessions.Watches(g.session.Owner) {
				return RemoveWatchOp(w.Path, pick(g.rng, w.Mode, AnyWatch))
			}
		}
		return RemoveWatchOp(g.path(), AnyWatch)
	}},
	CheckSession: {1, func(*txnGenerator) Op { return CheckSessionOp(0) }},
	Get:          {2, func(g *txnGenerator) Op { return GetOp(g.existing().Path()) }},
	Children:     {2, func(g *txnGenerator) Op { return ChildrenOp(g.path()) }},
	Exists:       {2, func(g *txnGenerator) Op { return ExistsOp(g.path()) }},
	Load: {15, func(g *txnGenerator) Op {
		mode := pick(g.rng, Persistent, Persistent, Container, PersistentWithTTL)
		op := loadWithACL(g.path(), g.data(), mode, g.ttl(mode), g.acl(), g.rng.IntN(3) > 0)
		if g.rng.IntN(4) > 0 {
			op.Preserved = g.preserved()
		}
		return op
	}},
	Raise: {3, func(g *txnGenerator) Op { return RaiseOp(g.path(), g.rng.Uint64N(500)) }},
	Reap: {3, func(g *txnGenerator) Op {
		for n := range g.machine.tree.Due(g.machine.now) {
			return ReapOp(n.Path(), Tag{n.version, n.czxid})
		}
		return ReapOp(g.path(), Tag{})
	}},
	Heard:  {1, func(g *txnGenerator) Op { return HeardOp(g.machine.zxid) }},
	SetACL: {8, func(g *txnGenerator) Op { return SetACLOp(g.existing().Path(), g.acl()) }},
	SetQuota: {3, func(g *txnGenerator) Op {
		limits := QuotaLimits{Count: g.rng.Int64N(30), Bytes: pick[int64](g.rng, Unlimited, 3000), Hard: g.rng.IntN(2) == 0}
		p := Root.Child(g.name()).Child(g.name())
		return pick(g.rng, SetQuotaOp(p, limits), RemoveQuotaOp(p), RemoveQuotaOp(p))
	}},
	TakeOver:     {2, func(g *txnGenerator) Op { return withLogin(TakeOverOp(1000+g.rng.Int64N(9000)), g.login()) }},
	SetLogin:     {2, func(g *txnGenerator) Op { return SetLoginOp(g.login()) }},
	LiftZxid:     {1, func(g *txnGenerator) Op { return LiftZxidOp(g.machine.zxid + Zxid(g.rng.IntN(1000))) }},
	EraseHistory: {4, func(g *txnGenerator) Op { return EraseHistoryOp(g.path(), g.rng.IntN(2) == 0) }},
	SetPolicy:    {1, func(g *txnGenerator) Op { return SetPolicyOp(g.path(), g.acl()) }},
	RemovePolicy: {2, func(g *txnGenerator) Op {
		if all := g.machine.policies.All(); len(all) > 0 {
			return RemovePolicyOp(pick(g.rng, all...).Path)
		}
		return RemovePolicyOp(g.path())
	}},
	ChangeAccount: {4, func(g *txnGenerator) Op {
		change := AccountChange{Action: AccountAction(1 + g.rng.IntN(int(accountActions)-1)), User: pick(g.rng, "ann", "bob")}
		switch change.Action {
		case SetUser:
			change.PasswordHash, change.SetGroups, change.Groups = g.name(), true, pick(g.rng, nil, []string{"pay"})
		case CreateToken, RevokeToken:
			change.Token = Token{Hash: TokenHash{byte(g.rng.IntN(4))}, Expires: pick(g.rng, 0, g.machine.now+BusyGrace)}
		}
		return change.Op()
	}},
	RecordTokenUse: {2, func(g *txnGenerator) Op {
		use := func() TokenUse { return TokenUse{TokenHash{byte(g.rng.IntN(4))}, g.machine.now - g.rng.Int64N(100)} }
		return RecordTokenUseOp([]TokenUse{use(), use(), use()})
	}},
}

func (g *txnGenerator) hasVersion14() bool { return g.machine.rules >= Version14Rules }

func (g *txnGenerator) login() Login {
	user := NewSessionUser(g.name(), pick(g.rng, CertificateUser, LocalUser, ExternalUser))
	return pick(g.rng, Login{}, Login{User: user}, Login{Await: true}, Login{Await: true, Deadline: 1 + g.machine.now})
}

// The names differ in length, because the cost of a trail depends on the length of its path.
func (g *txnGenerator) name() string { return pick(g.rng, "a", "b", "cc", "long-name") }

func (g *txnGenerator) path() Path {
	if g.rng.IntN(4) == 0 {
		return g.existing().Path()
	}
	p := Root
	for range 1 + g.rng.IntN(3) {
		p = p.Child(g.name())
	}
	return p
}

// existing returns a znode of the tree. In a large tree it prefers the last few leaves, so that they change enough to be
// packed again.
func (g *txnGenerator) existing() *Znode {
	size := g.machine.tree.Len()
	if size > minPackedZnodes && g.rng.IntN(5) > 0 {
		return g.machine.tree.znodes.at(size - 1 - g.rng.IntN(200))
	}
	return g.machine.tree.znodes.at(g.rng.IntN(size))
}

func (g *txnGenerator) data() string {
	return strings.Repeat(pick(g.rng, "x", "y", "z"), pick(g.rng, 0, 3, 40, maxInlineText+100))
}

func (g *txnGenerator) ttl(mode Mode) int64 {
	if !mode.HasTTL() {
		return 0
	}
	return pick[int64](g.rng, 100, BusyGrace)
}

func (g *txnGenerator) preserved() *Preserved {
	times := []int64{0, 5, 2 * g.machine.now}
	return &Preserved{Version: g.rng.Int64N(3), Aversion: g.rng.Int64N(2), Ctime: pick(g.rng, times...), Mtime: pick(g.rng, times...)}
}

func (g *txnGenerator) acl() acl.List {
	entries, err := acl.Parse(pick(g.rng, "world:anyone:cdrwa", "world:anyone:cdrwa", "world:anyone:cdrwa,ip:10.0.0.1:r", "user:ann:cdrwa"))
	if err != nil {
		panic(err)
	}
	list, err := acl.NewList(entries)
	if err != nil {
		panic(err)
	}
	return list
}

func (g *txnGenerator) liveSession() *Session {
	live := slices.Collect(g.machine.sessions.All(0))
	if len(live) == 0 {
		return nil
	}
	return pick(g.rng, live...)
}

func (g *txnGenerator) op() Op {
	total := 0
	for _, generator := range opGenerators {
		total += generator.weight
	}
	n := g.rng.IntN(total)
	for kind := range kinds {
		if n -= opGenerators[kind].weight; n < 0 {
			op := opGenerators[kind].draw(g)
			if g.machine.rules >= TypeRules && (op.has(createsZnode) || kind == Set) && g.rng.IntN(3) == 0 {
				op.Type = Type(1 + g.rng.IntN(int(InferredType)))
			}
			return op
		}
	}
	panic("the weights do not add up")
}

// batch returns ops that treat several znodes alike. Such znodes share memory, and a snapshot stores their common parts
// only once.
func (g *txnGenerator) batch() (ops []Op) {
	dir, preserved, action := g.path(), g.preserved(), g.rng.IntN(4)
	for _, name := range []string{"a", "b", "cc", "long-name"} {
		p := dir.Child(name)
		switch action {
		case 0:
			op := LoadOp(p, "imported", Persistent, 0, true)
			op.Preserved = preserved
			ops = append(ops, op)
		case 1:
			op := CreateOp(p.Child("temporary"), "", Persistent)
			op.Parents = true
			ops = append(ops, op, DeleteOp(op.Path))
		case 2:
			ops = append(ops, PutOp(p, g.data()))
		default: // The events of long paths fill the chunks of the event buffer.
			op := CreateOp(p.Child(strings.Repeat("n", 1500)), "", Persistent)
			op.Parents = true
			ops = append(ops, op, DeleteOp(op.Path))
		}
	}
	return ops
}

// txn returns a valid transaction.
func (g *txnGenerator) txn() *Txn {
	if len(g.keyed) > 0 && g.rng.IntN(25) == 0 {
		return g.keyed[max(0, len(g.keyed)-1-g.rng.IntN(20))]
	}
	for range 1000 {
		txn := g.candidate()
		if txn.Validate() != nil {
			continue
		}
		if txn.Once != nil {
			g.keyed = append(g.keyed, txn)
		}
		return txn
	}
	panic("the generator produces no valid transactions")
}

func (g *txnGenerator) candidate() *Txn {
	who, err := acl.NewWho(pick(g.rng, acl.ID{Scheme: acl.Super}, acl.ID{Scheme: acl.User, Name: "ann"}, acl.ID{Scheme: acl.User, Name: "bob"}))
	if err != nil {
		panic(err)
	}
	txn := &Txn{Who: who, Author: pick(g.rng, "", testAuthor, NewAuthor("bob", false, netip.IPv6Loopback()))}
	g.session = pick(g.rng, nil, g.liveSession())
	if g.session != nil {
		txn.Session = &g.session.Key
		txn.Generation = pick(g.rng, 0, 0, 0, g.session.Generation(), FirstGeneration)
	}
	if g.rng.IntN(10) == 0 {
		txn.Ops = g.batch()
	} else {
		for range pick(g.rng, 1, 1, 1, 1, 2, 5) {
			txn.Ops = append(txn.Ops, g.op())
		}
	}
	if g.rng.IntN(6) == 0 {
		g.counter++
		txn.Once = NewOnce(fmt.Sprint(g.counter), txn)
		if g.counter%4 == 0 {
			txn.Once.FormerKey = HashKey(fmt.Sprint("former ", g.counter))
		}
	}
	return txn
}
