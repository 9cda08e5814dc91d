package httpapi_test

import (
	"slices"
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
)

// A caller that policies confine to its subtree learns the user, host and program only of the sessions that it shares.
func TestAConfinedCallerSeesOnlyTheSessionsThatItShares(t *testing.T) {
	s := start(t, withAccounts, func(c *apitest.Config) { c.MonitorGroup = "monitor" })
	for user, group := range map[string]string{"ann": "pay", "amy": "pay", "bob": "search", "mon": "monitor"} {
		s.addUser(user, group)
	}
	s.do("PUT /v1/znodes/pay").is(201)
	s.do("PUT /v1/policies/pay" + basic("root") + withJSON(`{"acl":[{"scheme":"group","id":"pay","perms":"cdrwa"}]}`)).is(200)
	sessions := map[string]wire.SessionOpened{}
	for name, login := range map[string]string{"holder": basic("ann"), "idle": basic("ann"), "searcher": basic("bob"), "nameless": ""} {
		sessions[name] = read[wire.SessionOpened](s.do("POST /v1/sessions?name=" + name + login).is(201))
	}
	s.do("POST /v1/locks/pay/lock" + basic("ann") + "\nHolt-Session: " + sessions["holder"].ID).is(200)
	all := []string{"holder", "idle", "nameless", "searcher"}

	wantVisible := func(who, login string, want ...string) {
		t.Helper()
		for _, query := range []string{"", "?sort=-name", "?text=e&include=holds"} {
			listed := s.do("GET /v1/sessions" + query + login).is(200).body
			for name := range sessions {
				if strings.Contains(listed, `"`+name+`"`) != slices.Contains(want, name) {
					t.Errorf("%s gets the list %s, want exactly %q", who, listed, want)
				}
			}
		}
		for name, session := range sessions {
			got := s.do("GET /v1/sessions/" + session.Owner + login).is(200).body // Any caller may ask whether it is alive.
			if shows := strings.Contains(got, name) || strings.Contains(got, "127.0.0.1") || strings.Contains(got, `"ann"`); shows != slices.Contains(want, name) {
				t.Errorf("%s gets %s for the session %s, want details only for %q", who, got, name, want)
			}
		}
		s.follow("/v1/sessions/"+sessions["idle"].ID+"/events", basic("ann"), func() {
			if got := s.do("GET /v1/streams" + login).is(200).body; strings.Contains(got, "127.0.0.1") != slices.Contains(want, "idle") {
				t.Errorf("%s gets the streams %s, want addresses only for %q", who, got, want)
			}
		}, "event: open")
	}
	wantVisible("without a policy on /, bob", basic("bob"), all...)
	s.do("PUT /v1/policies/" + basic("root") + withJSON(`{"acl":[{"scheme":"user","id":"root","perms":"cdrwa"}]}`)).is(200)
	wantVisible("ann", basic("ann"), "holder", "idle")
	wantVisible("her colleague", basic("amy"), "holder")
	wantVisible("another team", basic("bob"), "searcher")
	wantVisible("an anonymous caller", "")
	wantVisible("an anonymous caller with a session", "\nHolt-Session: "+sessions["nameless"].ID, "nameless")
	wantVisible("a monitor", basic("mon"), all...)
	wantVisible("the superuser", basic("root"), all...)
}
