package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// The audit record describes each requested change to a user, policy or quota, and marks a restore with with_access=true.
// The log contains no password or hash.
func TestAuditLogRecordsWhatChangedInAccess(t *testing.T) {
	s := startAudited(t)
	root := basic("root") + jsonBody
	digest := acl.DigestOf("bob", "bob").Name
	for _, step := range []struct{ request, want string }{
		{"PUT /v1/users/dan" + root + `{"groups":["pay"]}`, `{"created":true,"groups":["pay"],"groups_added":["pay"]}`},
		{"PUT /v1/users/dan" + root + `{"password":"planted"}`, `{"password_set":true}`},
		{"PUT /v1/users/dan" + root + `{"groups":["superusers"]}`, `{"groups":["superusers"],"groups_added":["superusers"],"groups_removed":["pay"]}`},
		{"PUT /v1/users/dan\nIf-None-Match: *" + root + `{"groups":[]}`, `{"groups":[]}`},
		{"DELETE /v1/users/dan" + basic("root"), `{"groups_removed":["superusers"]}`},
		{"PUT /v1/policies/pay" + root + `{"acl":[{"scheme":"digest","id":"` + digest + `","perms":"r"}]}`, `{"created":true,"policy":["digest:bob:x:r"]}`},
		{"PUT /v1/policies/pay/sub" + root + `{"acl":[{"scheme":"user","id":"ann","perms":"r"}]}`, `{"created":true,"policy":["user:ann:r"]}`},
		{"PUT /v1/policies/pay" + root + `{"acl":[{"scheme":"world","id":"anyone","perms":"cdrwa"}]}`, `{"policy":["world:anyone:cdrwa"],"old_policy":["digest:bob:x:r"]}`},
		{"DELETE /v1/policies/pay" + basic("root"), `{"old_policy":["world:anyone:cdrwa"]}`},
		{"PUT /v1/quotas/pay" + root + `{"count":0}`, `{"created":true,"quota":{"count":0,"hard":false}}`},
		{"PUT /v1/quotas/pay" + root + `{"bytes":9,"hard":true}`, `{"quota":{"bytes":9,"hard":true},"old_quota":{"count":0,"hard":false}}`},
		{"DELETE /v1/quotas/pay" + basic("root"), `{"old_quota":{"bytes":9,"hard":true}}`},
		{"PUT /v1/snapshot?with_access=true" + basic("root") + "\n\nnot a backup", `{"with_access":true}`},
		{"PUT /v1/znodes/a" + basic("root"), `null`},
	} {
		s.do(step.request)
		if got, _ := json.Marshal(s.next().Change); string(got) != step.want {
			t.Errorf("the audit record of %q has the change\n%s\nwant\n%s", step.request, got, step.want)
		}
	}
	if log := s.output.String(); strings.Contains(log, "planted") || strings.Contains(log, digest) || strings.Contains(log, "$2a$") {
		t.Errorf("the log contains a password or a hash:\n%s", log)
	}
}

func TestAuditLogRecordsTokensByID(t *testing.T) {
	s := startAudited(t)
	s.putUser("dan", basic("root"), `{}`).is(201)
	s.next()
	token := s.addToken("dan")
	if r := s.next(); r.Token != "" || r.Change.TokenID != token.ID {
		t.Errorf("the creation is recorded as %+v with %+v, want no login token and the token %s in the change", r, r.Change, token.ID)
	}
	s.do("PUT /v1/znodes/a" + bearer(token.Secret)).is(201)
	if r := s.next(); r.Token != token.ID {
		t.Errorf("the write is recorded as %+v, want the token %s", r, token.ID)
	}
	s.do("DELETE /v1/users/dan/tokens/" + token.ID + basic("root")).is(204)
	if r := s.next(); r.Op != "revoke_token" || r.Change.TokenID != token.ID {
		t.Errorf("the revocation is recorded as %+v with %+v, want revoke_token with the token %s", r, r.Change, token.ID)
	}
}

func TestAuditLogMarksReverts(t *testing.T) {
	s := startAudited(t)
	s.SetSettings(znode.Settings{HistoryBytes: 1 << 20})
	s.do("PUT /v1/znodes/a\n\nold").is(201)
	old := s.next()
	s.do("PUT /v1/znodes/a\n\nnew").is(200)
	if s.next().Revert {
		t.Error("an ordinary write is recorded as a revert")
	}
	s.do(fmt.Sprintf("POST /v1/revert/a?to=%d", old.Zxid)).is(200)
	if r := s.next(); !r.Revert || r.Op != "set" {
		t.Errorf("the revert is recorded as %+v, want a set that is marked as a revert", r)
	}
}

// Users in MonitorGroup may list clients and see the quota metrics of a protected subtree, and users in BackupGroup may
// download a snapshot. Both groups are denied the other administrative requests, and have no privileges unless configured.
func TestGroupsMayMonitorOrSaveBackups(t *testing.T) {
	for _, configured := range []bool{false, true} {
		s := start(t, withAccounts, func(c *apitest.Config) {
			if configured {
				c.MonitorGroup, c.BackupGroup = "monitor", "backup"
			}
			c.MetricsHandler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "text/plain")
				for _, q := range httpapi.ScrapedQuotas(r) {
					fmt.Fprintln(w, q.Path)
				}
			})
		})
		s.do("PUT /v1/policies/pay" + basic("root") + jsonBody + `{"acl":[{"scheme":"group","id":"pay","perms":"cdrwa"}]}`).is(200)
		s.do("PUT /v1/quotas/pay" + basic("root") + jsonBody + `{"count":5}`).is(200)
		s.do("GET /metrics" + bearer("revoked")).is(200)
		for _, user := range []string{"monitor", "backup", "pay", "other"} {
			s.addUser(user, user)
			for request, allowed := range map[string]bool{
				"GET /v1/clients":              configured && user == "monitor",
				"GET /v1/snapshot":             configured && user == "backup",
				"PUT /v1/snapshot":             false,
				"POST /v1/cluster/upgrade":     false,
				"DELETE /v1/sessions?name=job": false,
				"GET /v1/users":                false,
				"GET /v1/policies/pay":         user == "pay",
			} {
				s.do(request + basic(user)).is(map[bool]int{true: 200, false: 403}[allowed])
			}
			want := user == "pay" || configured && user == "monitor"
			if got := strings.Contains(s.do("GET /metrics"+basic(user)).is(200).body, "/pay"); got != want {
				t.Errorf("with groups configured: %t, the metrics for %s name the quota: %t, want %t", configured, user, got, want)
			}
		}
	}
}

// A TTL above TokenTTLMax is rejected, and a token without a TTL gets the maximum.
func TestTheLifetimeOfTokensIsLimited(t *testing.T) {
	s := start(t, withAccounts, func(c *apitest.Config) { c.TokenTTLMax = time.Hour })
	s.addUser("ann")
	create := "POST /v1/users/ann/tokens" + basic("root") + jsonBody
	s.do(create + `{"ttl":"61m"}`).is(400)
	for body, want := range map[string]time.Duration{`{}`: time.Hour, `{"ttl":"1h"}`: time.Hour, `{"ttl":"5m"}`: 5 * time.Minute} {
		if token := read[wire.IssuedToken](s.do(create + body).is(201)); token.Expires.Sub(token.Created) != want {
			t.Errorf("%s: the token lives for %s, want %s", body, token.Expires.Sub(token.Created), want)
		}
	}
}

func TestTokenListShowsTheLastUseWithoutARaftProposal(t *testing.T) {
	s := start(t, withAccounts)
	s.addUser("ann")
	used, _ := s.addToken("ann"), s.addToken("ann")
	proposed := s.Proposed()
	s.do("GET /v1/znodes/" + bearer(used.Secret)).is(200)
	tokens := read[wire.Tokens](s.do("GET /v1/users/ann/tokens" + basic("root")).is(200)).Tokens
	shown := slices.DeleteFunc(tokens, func(t wire.Token) bool { return t.LastUsed.IsZero() })
	if len(shown) != 1 || shown[0].ID != used.ID || time.Since(shown[0].LastUsed).Abs() > time.Hour {
		t.Errorf("used tokens = %+v, want only %s, used just now", shown, used.ID)
	}
	if n := s.Proposed() - proposed; n != 0 {
		t.Errorf("the requests made %d proposals, want 0", n)
	}
}
