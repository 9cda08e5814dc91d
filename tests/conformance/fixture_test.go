package conformance

import (
	"bytes"
	"strconv"
	"strings"

	"holt/internal/service"
	"holt/internal/service/login"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

const (
	// secret is part of all data and names that a restricted caller must not learn. No request contains it.
	secret = "covert"
	// innerSecret is the data of znodes that a request reaches only through their parents.
	innerSecret = secret + "-val"
	// lateSecret is part of the data and the name that provoke writes while a request is waiting.
	lateSecret = secret + "-late"
	// dataLimit is HOLT_MAX_DATA_BYTES. It is smaller than the ops that encode a change to an account, which it must not
	// affect.
	dataLimit = 10
)

// The users. The password of each is its name.
const (
	superuser = "root"
	ordinary  = "ann"
)

var (
	app = znode.MustPath("/app")
	// ownSession is the session of the request under test, and otherSession belongs to another client.
	ownSession, otherSession = service.SessionID{1}, service.SessionID{2}
)

// populate creates the state from which every cell starts:
//
//	/app/item   has secret data, secret children, and a watch of each session
//	/app/leaf   has no children, and had the data {data} at the zxid {past}
//	/app/gone   had the data {data} at the zxid {past}, and has been deleted
//	/app/lock   is a lock that the other session holds
//	/app/held   is a lock that the caller's session holds
//	/app/jobs   is a queue whose first item has the claim {claim}, and whose second item is ready
//	/app/ruled  has a policy that allows everything, and a quota; so does a secret path below it
//	carl        is an account with the token {token}
//
// It returns the values of the placeholders that rows can use. {data} is the payload.
func (w *world) populate() *strings.Replacer {
	create := func(path, data string) znode.Op { return znode.CreateOp(znode.MustPath(path), data, znode.Persistent) }
	own, other := ownSession.Key(), otherSession.Key()
	ownName := w.apply(nil, znode.OpenSessionOp(own, 30_000)).Ops[0].Session.Owner
	otherName := w.apply(nil, znode.OpenSessionOp(other, 30_000)).Ops[0].Session.Owner
	w.owner = ownName
	past := w.apply(nil, create("/app", ""), create("/app/item", secret), create("/app/item/"+secret, innerSecret),
		create("/app/leaf", w.payload), create("/app/gone", w.payload), create("/app/ruled", "")).Zxid
	var backup bytes.Buffer
	w.check(w.state().Encode(&backup))

	item := znode.MustPath("/app/item")
	w.apply(nil, znode.SetOp(znode.MustPath("/app/leaf"), ""), znode.DeleteOp(znode.MustPath("/app/gone")))
	w.apply(&other, znode.CreateOp(item.Child(secret+"-ephemeral"), "", znode.Ephemeral))
	w.apply(&other, znode.AddWatchOp(item.Child(secret), znode.PersistentWatch))
	w.apply(&own, znode.AddWatchOp(item, znode.PersistentRecursive))
	w.apply(&other, znode.QueueOp(znode.Prefix(znode.MustPath("/app/lock/"+otherName.String()+"-lock-")), innerSecret))
	w.apply(&own, znode.QueueOp(znode.Prefix(znode.MustPath("/app/held/"+ownName.String()+"-lock-")), ""))
	for _, path := range []string{"/app/ruled", "/app/ruled/" + secret} {
		w.apply(nil, znode.SetQuotaOp(znode.MustPath(path), znode.QuotaLimits{Count: 100, Bytes: znode.Unlimited}))
		w.apply(nil, znode.SetPolicyOp(znode.MustPath(path), w.aclFor(ordinary)))
	}
	claim := znode.Op{Kind: znode.Create, Mode: znode.PersistentWithTTL, TTL: 60_000, Path: znode.MustPath("/app/jobs/item-0/taken")}
	claimed := w.apply(nil, create("/app/jobs", ""), create("/app/jobs/item-0", ""), claim, create("/app/jobs/item-1", innerSecret)).Zxid
	_, token := login.NewToken()
	w.apply(nil, (&znode.AccountChange{Action: znode.SetUser, User: "carl"}).Op())
	w.apply(nil, (&znode.AccountChange{Action: znode.CreateToken, User: "carl", Token: znode.Token{Hash: token, Name: secret}}).Op())

	var document znode.DocumentTag
	for n := range w.state().Tree.Subtree(item) {
		if n.Owner() == 0 {
			document.Add(n.Mzxid())
		}
	}
	return strings.NewReplacer("{data}", w.payload, "{past}", strconv.FormatUint(uint64(past), 10), "{backup}", backup.String(),
		"{claim}", strconv.FormatUint(uint64(claimed), 10),
		"{session}", sessionText(ownSession), "{other}", otherName.String(), "{token}", token.ID(), "{long}", longName, "{document}", document.String())
}

// provoke makes the changes that a waiting request is waiting for.
func (w *world) provoke() {
	item := znode.MustPath("/app/item")
	create := znode.CreateOp(item.Child(lateSecret), lateSecret, znode.Persistent)
	create.ACL = w.state().Tree.Get(item).ACL() // ZooKeeper's events obey only the ACL of their own znode.
	w.apply(nil, znode.SetOp(item, lateSecret), create)
}

// aclFor returns an ACL that grants everything to one user.
func (w *world) aclFor(user string) acl.List {
	l, err := acl.NewList([]acl.Entry{{Scheme: acl.User, Name: user, Perms: acl.All}})
	w.check(err)
	return l
}
