package conformance

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/znode"
)

// longName is the placeholder {long}. It takes a path or an ACL well beyond znode.FreeMetadataBytes.
var longName = strings.Repeat("n", 2*znode.FreeMetadataBytes)

// budgetRows are the requests that store a long path or a long ACL, and those that claim an item or prepare a lock.
func budgetRows() []row {
	type h = httpRequest
	const longACL = `[{"scheme":"world","id":"anyone","perms":"cdrwa"},{"scheme":"x509","id":"CN={long}","perms":"r"}]`
	zookeeperLongACL := []any{2, 31, "world", "anyone", 1, "x509", "CN={long}"}
	claim := call("createTTL of a claim", 21, "/app/leaf/taken", "", zookeeperOpenACL, withTTL, int64(60_000))
	longCreate := call("create with a long name", 1, "/app/{long}", "", zookeeperOpenACL, persistent)
	return []row{
		{request: h("PUT /v1/znodes/app/{long}"), access: denied, audit: "put"},
		{request: h(`POST /v1/txn {"ops":[{"op":"create","path":"/app/new","acl":` + longACL + `}]}`), access: denied, audit: "create"},
		{request: h(`POST /v1/pipeline {"op":"create","path":"/app/{long}"}`), access: denied, audit: "create"},
		{request: h(`PUT /v1/tree/app/{long} {"path":"/a","mode":"persistent","data":""}`), access: denied, audit: "txn"},
		{request: h(`PUT /v1/acl/app/leaf {"acl":` + longACL + `}`), access: denied, audit: "set_acl"},
		{request: h("POST /v1/znodes/app/leaf/taken?mode=persistent_with_ttl&ttl=1m"), access: denied, audit: "create"},
		{request: longCreate, access: denied, audit: "create"},
		{request: longCreate.within("multi", opMulti), access: denied, audit: "create"},
		{request: call("setACL with a long ACL", 7, "/app/leaf", zookeeperLongACL, -1), access: denied, audit: "set_acl"},
		{request: call("createContainer without data", 19, "/app/new", "", zookeeperOpenACL, container), access: denied, audit: "create"},
		{request: claim, access: denied, audit: "create"},
	}
}

var budgetRules = []rule{
	{"quota on long paths and ACLs", storesLongName, &scenario{before: limitBytes}, func(t *testing.T, _ *row, o *outcome) {
		wantRejected(t, o, "quota_exceeded")
	}},
	{"reserve of a quota", growsByLocksOrClaims, &scenario{before: fillQuota}, func(t *testing.T, _ *row, o *outcome) {
		wantCode(t, o, ok)
	}},
	{"no reserve for data", growsByData, &scenario{before: fillQuota}, func(t *testing.T, _ *row, o *outcome) {
		wantRejected(t, o, "quota_exceeded")
	}},
}

func storesLongName(_ *row, o *outcome) bool {
	return slices.ContainsFunc(o.changedZnodes(), func(n *znode.Znode) bool {
		return strings.Contains(n.Path().String()+n.ACL().Encoded(), longName)
	})
}

func growsByLocksOrClaims(_ *row, o *outcome) bool {
	return o.grewTree() && !slices.ContainsFunc(o.changedZnodes(), func(n *znode.Znode) bool {
		return n.Mode() == znode.Persistent || n.Mode() != znode.Ephemeral && n.Data() != ""
	})
}

func growsByData(r *row, o *outcome) bool {
	_, exempt := r.exempt[quotaRule]
	return !exempt && o.grewTree() && !growsByLocksOrClaims(r, o)
}

// limitBytes sets a hard quota on /app that has room for all data, but not for longName.
func limitBytes(w *world) {
	limits := znode.QuotaLimits{Count: znode.Unlimited, Bytes: w.state().Tree.Bytes() + 4*dataLimit, Hard: true}
	w.apply(nil, znode.SetQuotaOp(app, limits))
}

// fillQuota sets a hard quota that /app already exceeds.
func fillQuota(w *world) {
	w.apply(nil, znode.SetQuotaOp(app, znode.QuotaLimits{Count: 1, Bytes: 1, Hard: true}))
}

// exhaustQuota is like fillQuota, but also uses up the reserve of the quota.
func exhaustQuota(w *world) {
	fillQuota(w)
	for i := range znode.MinQuotaReserveCount {
		holder := znode.SessionKey{0xff, byte(i)}
		w.apply(nil, znode.OpenSessionOp(holder, 30_000))
		w.apply(&holder, znode.CreateOp(app.Child(fmt.Sprint("reserve-", i)), "", znode.Ephemeral))
	}
}
