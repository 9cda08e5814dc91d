package httpapi_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

func withSuperuser(c *apitest.Config) { c.Login.Super = acl.DigestOf("root", "root").Name }

// loginOf returns the header for a user, or nothing for the anonymous user "".
func loginOf(user string) string {
	if user == "" {
		return ""
	}
	return basic(user)
}

func withJSON(text string) string { return "\nContent-Type: application/json\n\n" + text }

func aclBody(g modelGrants) string {
	var entries []string
	for _, user := range slices.Sorted(maps.Keys(g)) {
		id := `"scheme":"world","id":"anyone"`
		if user != "" {
			id = `"scheme":"digest","id":"` + acl.DigestOf(user, user).Name + `"`
		}
		entries = append(entries, `{`+id+`,"perms":"`+g[user]+`"}`)
	}
	return withJSON(`{"acl":[` + strings.Join(entries, ",") + `]}`)
}

func (s *server) setPolicy(path string, g modelGrants) {
	s.t.Helper()
	s.do("PUT /v1/policies" + path + basic("root") + aclBody(g)).is(200)
}

// policyVault is like startWithVault, but every znode has an open ACL and only a policy protects the subtree.
func policyVault(t *testing.T) (s *server, annsSession string) {
	s = startWithHistory(t, withSuperuser)
	s.do("PUT /v1/znodes/vault" + basic("ann") + "\n\n" + secretMarker).is(201)
	s.setPolicy("/vault", modelGrants{"ann": "cdrwa"})
	s.do("PUT /v1/znodes/vault/" + secretMarker + basic("ann") + "\n\n" + secretMarker).is(201)
	s.do("PUT /v1/znodes/plain\n\nx").is(201)
	session := s.open()
	s.do("PUT /v1/znodes/vault/" + secretMarker + "-lock-0000000009?mode=ephemeral" + basic("ann") + "\nHolt-Session: " + session.ID + "\n\n" + secretMarker).is(201)
	s.do("POST " + withContentType("/v1/sessions/"+session.ID+"/watches\n\n"+`{"path":"/vault/`+secretMarker+`","mode":"persistent"}`, basic("ann"))).is(201)
	return s, session.Owner
}

func TestNoRouteRevealsASubtreeUnderAPolicy(t *testing.T) { walkAllRoutes(t, policyVault) }

func TestNoStreamRevealsASubtreeUnderAPolicy(t *testing.T) {
	tier.Race(t)
	walkAllStreams(t, policyVault)
}

func TestAPolicyHidesWhichZnodesExist(t *testing.T) {
	s, _ := policyVault(t)
	for _, request := range []string{
		"GET /v1/znodes/vault/NAME", "GET /v1/acl/vault/NAME", "GET /v1/watch/vault/NAME", "GET /v1/whoami?path=/vault/NAME",
		"PUT /v1/znodes/vault/NAME", "POST /v1/znodes/vault/NAME", "DELETE /v1/znodes/vault/NAME", "POST /v1/znodes/vault/NAME/x-?mode=persistent_sequential",
		"POST /v1/txn" + withJSON(`{"ops":[{"op":"check","path":"/vault/NAME"}]}`), "POST /v1/txn" + withJSON(`{"ops":[{"op":"exists","path":"/vault/NAME"}]}`),
		"GET /v1/znodes/vault/NAME?wait=1m",
	} {
		if strings.Contains(request, "wait") { // A long poll that waited for the missing znode would now end with 503.
			s.api.EndStreams()
		}
		existing, missing := s.do(strings.ReplaceAll(request, "NAME", secretMarker)), s.do(strings.ReplaceAll(request, "NAME", "none"))
		if existing.status != missing.status || strings.ReplaceAll(existing.body, secretMarker, "none") != missing.body {
			t.Errorf("%s returned\n%d %s for an existing znode and\n%d %s for a missing one, want the same response", request, existing.status, existing.body, missing.status, missing.body)
		}
	}
}

// A 403 names the user, the missing permission, and the policy or ACL that denied it. GET /v1/whoami?path= reports the
// permissions that the policy grants, those that the ACL grants, and their intersection.
func TestADenialNamesTheCallerThePermissionAndItsSource(t *testing.T) {
	s, _ := policyVault(t)
	s.do("PUT /v1/znodes/own?acl=auth::cdrwa" + basic("ann")).is(201)
	for request, want := range map[string]string{
		"GET /v1/znodes/vault/x":    "read permission on /vault/x, according to the policy of /vault",
		"DELETE /v1/znodes/vault/x": "delete permission on /vault/x, according to the policy of /vault",
		"GET /v1/watch/own":         "read permission on /own, according to the ACL of /own",
		"PUT /v1/znodes/own":        "write permission on /own, according to the ACL of /own",
		"POST /v1/znodes/own/x":     "create permission on /own, according to the ACL of /own",
	} {
		p := s.do(request+basic("bob")).fails(403, wire.NoAuth)
		if p.Detail != `permission denied: user "bob" has no `+want || p.Denial == nil || p.Denial.Missing != want[:1] {
			t.Errorf("%s was denied with %q and %+v, want bob to lack the %s", request, p.Detail, p.Denial, want)
		}
	}
	s.setPolicy("/own", modelGrants{"": "r"})
	if got := read[wire.WhoAmI](s.do("GET /v1/whoami?path=/own" + basic("ann")).is(200)).Access; got.May != "r" || got.Policy.May != "r" || got.ACL.May != "cdrwa" {
		t.Errorf("ann's access to /own is %q, from the policy %+v and the ACL %+v, want r, from r and cdrwa", got.May, got.Policy, got.ACL)
	}
}

// startWithTeams starts a server whose root is closed. ann has all permissions on /teams/pay, which exists, and on /absent/pay,
// whose parent does not. bob has none.
func startWithTeams(t *testing.T) *server {
	s := start(t, withSuperuser)
	s.do("PUT /v1/znodes/teams/pay?parents=true").is(201)
	s.setPolicy("/", modelGrants{"root": "cdrwa"})
	s.setPolicy("/teams/pay", modelGrants{"ann": "cdrwa"})
	s.setPolicy("/absent/pay", modelGrants{"ann": "cdrwa"})
	return s
}

// importAs returns the request that imports lines as a user. target may be followed by header lines.
func importAs(user, target string, lines ...string) string {
	return put(target+basic(user), lines...)
}

// A PUT with If-Match works for a caller without access to the parent, and does not reveal whether that parent exists.
// A policy on the znode itself must grant read as well as write.
func TestConditionalPutNeedsNoPermissionOnTheParent(t *testing.T) {
	s := startWithTeams(t)
	swap := func(path, tag string) testResponse {
		return s.do("PUT /v1/znodes" + path + basic("ann") + "\nIf-Match: " + tag + "\n\nnew")
	}
	swap("/teams/pay", "0").is(200)
	swap("/teams/pay", "0").fails(412, wire.BadVersion)
	swap("/teams/pay/missing/x", "*").fails(404, wire.NoNode)
	swap("/absent/pay", "*").fails(412, wire.NoNode) // 404 would reveal that /absent is missing.

	s.do("PUT /v1/acl/teams/pay" + basic("root") + aclBody(modelGrants{"ann": "w"})).is(200)
	swap("/teams/pay", "1").is(200)

	s.setPolicy("/teams/pay", modelGrants{"ann": "w"})
	if p := swap("/teams/pay", "2").fails(403, wire.NoAuth); p.Path != "/teams/pay" || p.Denial.Missing != "r" {
		t.Errorf("a swap with only w is denied at %s with %+v, want r to be missing on /teams/pay", p.Path, p.Denial)
	}
}

// A conditional PUT or an import is replayed for its idempotency key even if the parent has become readable since the
// first attempt. The retry then consists of different ops, because it also checks the parent.
func TestKeyedWriteIsReplayedWhetherOrNotTheParentIsReadable(t *testing.T) {
	const key = "\nIdempotency-Key: k"
	for name, request := range map[string]string{
		"a swap":                    "PUT /v1/znodes/teams/pay" + basic("ann") + key + "\nIf-Match: 0\n\nnew",
		"a stale swap":              "PUT /v1/znodes/teams/pay" + basic("ann") + key + "\nIf-Match: 7\n\nnew",
		"a swap of a missing znode": "PUT /v1/znodes/absent/pay" + basic("ann") + key + "\nIf-Match: *\n\nnew",
		"an import":                 importAs("ann", "/teams/pay"+key, leaf("/a", ""), leaf("/a/b", "")),
		"an import with parents":    importAs("ann", "/teams/pay/x/y?parents=true"+key, leaf("/a", "")),
	} {
		t.Run(name, func(t *testing.T) {
			s := startWithTeams(t)
			first := s.do(request)
			s.setPolicy("/", modelGrants{"ann": "r"})
			s.do(request).is(first.status).has("Idempotent-Replayed", "true").wantBody(first.body)
		})
	}
}

// An import needs no permission on the existing ancestors of its target, even on a lagging member. Creating a missing
// ancestor needs the create permission on it.
func TestImportNeedsNoPermissionOnExistingAncestors(t *testing.T) {
	s := startWithTeams(t)
	s.do(importAs("ann", "/teams/pay", leaf("/a", ""), leaf("/a/b", ""))).wantImportCounts("1 0 1 0 0 2")
	s.do(importAs("ann", "/teams/pay/x/y?parents=true", leaf("/a", ""))).wantImportCounts("1 0 0 0 0 1")

	if p := s.do(importAs("ann", "/absent/pay", leaf("/a", ""))).fails(404, wire.NoNode); p.Path != "/absent" {
		t.Errorf("the missing parent is %s, want /absent", p.Path)
	}
	p := s.do(importAs("ann", "/absent/pay?parents=true", leaf("/a", ""))).fails(403, wire.NoAuth)
	if p.Path != "/absent" || p.Denial.Missing != "c" {
		t.Errorf("an import with parents is denied at %s with %+v, want only c to be missing on /absent", p.Path, p.Denial)
	}

	before := s.state()
	s.do("PUT /v1/znodes/teams/pay/recent" + basic("ann")).is(201)
	s.setPolicy("/teams/pay", modelGrants{"ann": "c"})
	s.do(importAs("ann", "/teams/pay/x/y/z/new?parents=true", leaf("/a", ""))).wantImportCounts("1 0 0 0 0 1")
	s.do(importAs("ann", "/teams/pay/x/y", leaf("/a", ""))).fails(403, wire.NoAuth)

	s.Fail(apitest.Faults{Old: before}) // This member has seen neither the parent nor the loss of r.
	s.do(importAs("ann", "/teams/pay/recent/new?parents=true", leaf("/a", ""))).wantImportCounts("1 0 0 0 0 1")
}

// An import remembers a limited number of the paths that it has created. Beyond that limit, a caller with only the
// create permission can still add a child to an imported parent, and gets 404 for a missing parent.
func TestImportWithoutReadReportsAMissingParentBeyondTheRememberedLines(t *testing.T) {
	tier.Long(t)
	s := startWithTeams(t)
	s.setPolicy("/teams/pay", modelGrants{"ann": "c"})
	lines := []string{leaf("/", "")}
	for i := range 200_010 {
		lines = append(lines, leaf(fmt.Sprint("/", i), ""))
	}
	lines = append(lines, leaf("/200005/late", ""), leaf("/missing/late", ""))
	p := s.do(importAs("ann", "/teams/pay/x", lines...)).fails(404, wire.NoNode)
	if p.Path != "/teams/pay/x/missing" || p.Loaded.Made != 200_012 {
		t.Errorf("the import failed at %s after creating %d znodes, want /teams/pay/x/missing and 200012", p.Path, p.Loaded.Made)
	}
}

func TestImportOverAZnodeNeedsCreatePermissionOnlyToRaiseItsSequenceCounter(t *testing.T) {
	s := startWithTeams(t)
	line := func(data, created string) string {
		return `{"path":"/q","data":"` + data + `","created":` + created + `}`
	}
	s.do(importAs("ann", "/teams/pay", line("", "5"))).is(200)
	s.setPolicy("/teams/pay", modelGrants{"ann": "rw"})
	s.do(importAs("ann", "/teams/pay?replace=true", line("new", "5"))).wantImportCounts("0 1 0 0 0 1")
	s.do(importAs("ann", "/teams/pay?replace=true", line("new", "6"))).fails(403, wire.NoAuth)
}

func TestDenialOfAnImportNamesThePermissionsMissingOnItsTarget(t *testing.T) {
	s := startWithTeams(t)
	s.do("PUT /v1/acl/teams/pay" + basic("root") + aclBody(modelGrants{"ann": "w"})).is(200)
	for user, want := range map[string]wire.Denial{
		"ann": {Missing: "r", By: "acl", Path: "/teams/pay"},
		"bob": {Missing: "cr", By: "policy", Path: "/teams/pay"},
	} {
		if p := s.do(importAs(user, "/teams/pay", leaf("/a", ""))).fails(403, wire.NoAuth); p.Path != "/teams/pay" || *p.Denial != want {
			t.Errorf("the import of %s is denied at %s with %+v, want /teams/pay and %+v", user, p.Path, *p.Denial, want)
		}
	}
}

func TestDenialOfAConditionalPutOrAnImportHidesWhichAncestorsExist(t *testing.T) {
	s := startWithTeams(t)
	s.do("PUT /v1/znodes/teams/pay/" + secretMarker + "/x?parents=true" + basic("ann")).is(201)
	s.do("PUT /v1/znodes/" + secretMarker + basic("root")).is(201)
	for _, request := range []string{
		"PUT /v1/znodes/teams/pay/NAME/x" + basic("bob") + "\nIf-Match: *",
		importAs("bob", "/teams/pay/NAME/x", leaf("/a", "")),
		importAs("bob", "/NAME/x?parents=true", leaf("/a", "")),
		importAs("bob", "/teams/pay/NAME/x?parents=true", leaf("/a", "")),
		importAs("bob", "/teams/pay/NAME/x?parents=true", `{"path":"/a","mode":"ephemeral","data":""}`),
	} {
		existing := s.do(strings.ReplaceAll(request, "NAME", secretMarker)).is(403)
		s.do(strings.ReplaceAll(request, "NAME", "none")).is(403).wantBody(strings.ReplaceAll(existing.body, secretMarker, "none"))
	}
}

// The 403 for an operation that needs a superuser mentions both HOLT_SUPER and the group superusers.
func TestDenialOfASuperuserOperationNamesTheSettingAndTheGroup(t *testing.T) {
	s := start(t, withSuperuser)
	for _, request := range []string{
		"GET /v1/snapshot", "GET /v1/clients", "GET /v1/users", "DELETE /v1/quotas/a", "PUT /v1/policies/a" + aclBody(modelGrants{"": "r"}),
	} {
		if p := s.do(request).fails(403, wire.NoAuth); !strings.Contains(p.Detail, "HOLT_SUPER") || !strings.Contains(p.Detail, "group superusers") {
			t.Errorf("%s is denied with %q, want HOLT_SUPER and the group superusers", request, p.Detail)
		}
	}
}

// A sequential create gets 403 if a policy on the generated name denies it. An import gets 403 under a read-only
// policy, whether it replaces a znode or creates one.
func TestPolicyAppliesToSequentialNamesAndImports(t *testing.T) {
	s := start(t, withSuperuser)
	s.do("PUT /v1/znodes/q").is(201)
	s.setPolicy("/q/n-0000000001", modelGrants{"ann": "c"})
	s.do("POST /v1/znodes/q/n-?mode=persistent_sequential").is(201)
	s.do("POST /v1/znodes/q/n-?mode=persistent_sequential").fails(403, wire.NoAuth)
	s.setPolicy("/q", modelGrants{"": "r"})
	for _, target := range []string{"/q?replace=true", "/q?replace=true&preserve=true", "/q/new"} {
		s.do("PUT "+withContentType("/v1/tree"+target+"\n\n"+`{"path":"/x","mode":"persistent","data":"x"}`, "")).fails(403, wire.NoAuth)
	}
}

// A member without HOLT_SUPER refuses to set a policy or to restore a backup that has one. If its cluster already has a
// policy, it also denies GET /v1/snapshot.
func TestTheFirstPolicyRequiresASuperuser(t *testing.T) {
	if p := start(t).do("PUT /v1/policies/a"+aclBody(modelGrants{"": "r"})).fails(403, wire.NoAuth); !strings.Contains(p.Detail, "set HOLT_SUPER") {
		t.Errorf("the detail is %q, want the advice to set HOLT_SUPER", p.Detail)
	}
	s, _ := policyVault(t)
	backup := s.do("GET /v1/snapshot" + basic("root")).is(200).body
	open := start(t)
	open.do("PUT /v1/snapshot\n\n"+backup).fails(403, wire.NoAuth)
	open.Fail(apitest.Faults{Old: s.state()}) // This member lacks HOLT_SUPER in a cluster that has a policy.
	open.do("GET /v1/snapshot").fails(403, wire.NoAuth)
}

// A cluster without policies adopts those of the backup. A cluster with policies keeps its own unless with_access=true
// is given.
func TestARestoreKeepsThePoliciesUnlessAskedToReplaceThem(t *testing.T) {
	source, _ := policyVault(t)
	backup := basic("root") + "\n\n" + source.do("GET /v1/snapshot"+basic("root")).is(200).body
	if decoded, err := znode.DecodeState(strings.NewReader(source.bytes())); err != nil || decoded.Digest() != source.state().Digest() {
		t.Fatalf("DecodeState() of the source's snapshot did not return a state with the digest %s (error: %v)", source.state().Digest(), err)
	}
	s := start(t, withSuperuser)
	s.do("PUT /v1/snapshot" + backup).is(200)
	s.do("GET /v1/znodes/vault").fails(403, wire.NoAuth)
	s.setPolicy("/vault", modelGrants{"bob": "r"})
	if kept := read[wire.Restored](s.do("PUT /v1/snapshot?replace=true" + backup).is(200)).KeptAccess; kept != "policies" {
		t.Errorf("the restore kept %q, want policies", kept)
	}
	s.do("GET /v1/znodes/vault"+basic("ann")).fails(403, wire.NoAuth)
	s.do("PUT /v1/snapshot?replace=true&with_access=true" + backup).is(200)
	s.do("GET /v1/znodes/vault" + basic("ann")).is(200)
}

// Restoring another cluster's backup gets 409 if the backup has policies that this cluster lacks. It succeeds with
// either keep_access or with_access, but not with both.
func TestARestoreThatWouldDropAnotherClustersPoliciesNeedsAnExplicitChoice(t *testing.T) {
	source, _ := policyVault(t)
	foreign := *source.state()
	foreign.Lineage++
	var encoded strings.Builder
	if err := foreign.Encode(&encoded); err != nil {
		t.Fatal(err)
	}
	backup := basic("root") + "\n\n" + encoded.String()
	s := start(t, withSuperuser)
	s.setPolicy("/other", modelGrants{"bob": "r"})
	before := s.bytes()
	if p := s.do("PUT /v1/snapshot"+backup).fails(409, wire.AccessConflict); !strings.Contains(p.Detail, "policies: /vault") || s.bytes() != before {
		t.Errorf("the restore failed with %q (state changed: %t), want it to name the policy of /vault and change nothing", p.Detail, s.bytes() != before)
	}
	s.do("PUT /v1/snapshot?keep_access=true&with_access=true"+backup).fails(400, wire.BadArguments)
	s.do("PUT /v1/snapshot?keep_access=true" + backup).is(200)
	s.do("PUT /v1/snapshot?replace=true&with_access=true" + backup).is(200)
	s.do("PUT /v1/snapshot?replace=true" + backup).is(200) // The cluster now has all of the backup's policies.
}

// If an unreadable child lies between two pages of a listing, exactly one of the pages counts it in left_out.
func TestPagesOfChildrenCountEachOmittedChildOnce(t *testing.T) {
	s := start(t, withSuperuser)
	for _, name := range []string{"a", "b", "c"} {
		s.do("PUT /v1/znodes/" + name).is(201)
	}
	s.setPolicy("/b", modelGrants{"ann": "r"})
	first := read[wire.ChildrenWith](s.do("GET /v1/children?include=stat&limit=1").is(200))
	second := read[wire.ChildrenWith](s.do("GET /v1/children?include=stat&limit=1&after=" + first.Next).is(200))
	if first.LeftOut+second.LeftOut != 1 {
		t.Errorf("the pages omit %d and %d children, want 1 in total", first.LeftOut, second.LeftOut)
	}
}

// Policies are listed for a subtree, and those that the caller may not read are only counted. Password hashes in
// policies and ACLs are shown only to a caller with the admin permission in the policy.
func TestPoliciesAreListedAndHideTheirHashesFromReaders(t *testing.T) {
	s := start(t, withSuperuser)
	s.do("PUT /v1/znodes/a?acl=auth::r,world:anyone:ra" + basic("ann")).is(201)
	s.setPolicy("/a", modelGrants{"": "r", "ann": "ra"})
	s.setPolicy("/a/closed", modelGrants{"ann": "r"})
	s.setPolicy("/b", modelGrants{"": "r"})
	const masked = `{"path":"/a","acl":[{"scheme":"world","id":"anyone","perms":"r"},{"scheme":"digest","id":"ann:x","perms":"ra"}],"may":"r"}`
	s.do("GET /v1/policies/a?all=true").wantBody(`{"policies":[` + masked + `],"left_out":1}` + "\n")
	s.do("GET /v1/policies/c").fails(404, wire.NoPolicy)
	for _, request := range []string{"GET /v1/policies/a", "GET /v1/acl/a"} {
		for user, want := range map[string]bool{"": false, "ann": true} {
			if body := s.do(request + loginOf(user)).is(200).body; strings.Contains(body, acl.DigestOf("ann", "ann").Name) != want {
				t.Errorf("%s as %q returned %s, want the hash to be shown = %t", request, user, body, want)
			}
		}
	}
	want := wire.Denial{Missing: "a", By: "policy", Path: "/a"}
	if got := s.do("DELETE /v1/policies/a").fails(403, wire.NoAuth).Denial; got == nil || *got != want {
		t.Errorf("the denial is %+v, want %+v", got, want)
	}
}

// The ACL of an ancestor restricts only the creation of a missing znode, and a policy that grants nothing hides the ACL.
func TestWhoAmICombinesThePolicyAndTheACL(t *testing.T) {
	s := start(t, withSuperuser)
	s.do("PUT /v1/znodes/a?acl=world:anyone:r").is(201)
	s.do("PUT /v1/znodes/hidden?acl=world:anyone:r").is(201)
	s.setPolicy("/hidden", modelGrants{"ann": "r"})
	for query, want := range map[string]string{
		"":              `null`,
		"?path=/":       `{"path":"/","may":"cdrwa"}`,
		"?path=/a":      `{"path":"/a","may":"r","acl":{"path":"/a","may":"r"}}`,
		"?path=/a/new":  `{"path":"/a/new","may":"drwa","acl":{"path":"/a","may":"r"}}`,
		"?path=/hidden": `{"path":"/hidden","may":"","policy":{"path":"/hidden","may":""}}`,
	} {
		if got := marshal(read[wire.WhoAmI](s.do("GET /v1/whoami" + query).is(200)).Access); strings.TrimSpace(string(got)) != want {
			t.Errorf("the access for %q is %s, want %s", query, got, want)
		}
	}
}

// Changes of policies and quotas treat Holt-Zxid and Idempotency-Key as other writes do.
func TestChangesOfPoliciesAndQuotasAreIdempotent(t *testing.T) {
	s := start(t, withSuperuser)
	root := basic("root")
	s.do(keyed("PUT /v1/znodes/a"+root, "used")).is(201)
	for i, row := range []struct {
		target, body string
		status       int
		code         wire.Code
	}{
		{"PUT /v1/policies/a", aclBody(modelGrants{"": "r"}), 200, ""},
		{"DELETE /v1/policies/a", "", 204, ""},
		{"DELETE /v1/policies/a", "", 404, wire.NoPolicy},
		{"PUT /v1/quotas/a", jsonBody + `{"count":1}`, 200, ""},
		{"DELETE /v1/quotas/a", "", 204, ""},
		{"DELETE /v1/quotas/a", "", 404, wire.NoQuota},
	} {
		request := row.target + root + row.body
		s.do(row.target+root+"\nHolt-Zxid: x"+row.body).fails(400, wire.BadArguments)
		s.do(keyed(request, "used")).is(422)
		request = keyed(request, fmt.Sprint(i))
		first := s.do(request).is(row.status)
		if row.code != "" {
			first.fails(row.status, row.code)
		}
		s.do("PUT /v1/znodes/").is(200)
		s.checkReplay(request, first)
	}
}

// An import under a policy can create a znode and raise its counter in one batch.
func TestAnImportUnderAPolicyRaisesTheCounterOfANewZnode(t *testing.T) {
	withBareService(t, withSuperuser, func(s *bareService) {
		s.mustWrite(s.logIn("root"), znode.SetPolicyOp(znode.MustPath("/other"), readableBy("ann")))
		p := znode.MustPath("/a")
		batch := []znode.Op{znode.LoadOp(p, "", znode.Persistent, 0, false), znode.RaiseOp(p, 7)}
		_, err := s.WriteImport(s.t.Context(), &service.Caller{}, "", p, batch, time.Second, nil)
		s.must(err)
		if got := s.state().Tree.Get(p).Created(); got != 7 {
			t.Errorf("the counter is %d, want 7", got)
		}
	})
}

// Removing the last policy does not open the values that were replaced while it was in force.
func TestOldValuesStayHiddenAfterTheLastPolicyIsRemoved(t *testing.T) {
	s := startWithHistory(t, withSuperuser)
	s.setPolicy("/a", modelGrants{"ann": "cw"})
	at := "at=" + s.do("PUT /v1/znodes/a"+basic("ann")+"\n\n"+secretMarker).is(201).header.Get("Holt-Zxid")
	s.do("PUT /v1/znodes/a" + basic("ann")).is(200)
	s.do("DELETE /v1/policies/a" + basic("root")).is(204)
	for _, target := range []string{"/v1/children/?include=data&", "/v1/tree/?include=data&", "/v1/documents/?"} {
		for user, want := range map[string]bool{"root": true, "": false} {
			if body := s.do("GET " + target + at + loginOf(user)).body; strings.Contains(body, secretMarker) != want {
				t.Errorf("%s as %q returned %s, want the old value = %t", target+at, user, body, want)
			}
		}
	}
}

// Only a policy lets a caller probe a znode that it may not read. A walk counts such a znode as omitted.
func TestAnACLDeniesProbesAndWalks(t *testing.T) {
	withBareService(t, nil, func(s *bareService) {
		op := znode.CreateOp(znode.MustPath("/a"), "", znode.Persistent)
		op.ACL = readableBy("ann")
		s.mustWrite(&service.Caller{}, op)
		v, err := s.Current(&service.Caller{})
		s.must(err)
		if stat, _, allowed := v.Probe(op.Path); allowed {
			t.Errorf("Probe() = %+v, want a denial", stat)
		}
		if skipped, err := v.Walk(s.state().Tree.Get(znode.Root), service.AnyDepth, func(*znode.Znode) error { return nil }); skipped != 1 || err != nil {
			t.Errorf("Walk() = %d, %v, want 1 omitted znode", skipped, err)
		}
	})
}
