package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"holt/httpapi/wire"
)

// Deleting a znode opens none of its values.

// wantPastHiddenFromBob reads /a at each zxid, in its history and in a resumed stream.
func (s *server) wantPastHiddenFromBob() {
	s.t.Helper()
	s.wantHiddenFromBob("/a")
	received := s.do("GET /v1/history?recursive=true&include=data" + basic("bob")).body
	for z := range s.state().Zxid + 1 {
		for _, route := range []string{"/v1/znodes/a?", "/v1/children/?include=data&", "/v1/tree/?include=data&", "/v1/documents/?"} {
			received += s.do(fmt.Sprint("GET ", route, "at=", z, basic("bob"))).body
		}
	}
	received += s.follow("/v1/watch/?recursive=true&include=data&since=0", basic("bob"), func() { s.do("PUT /v1/znodes/sentinel") }, "/sentinel")
	if strings.Contains(received, secretMarker) {
		s.t.Errorf("bob received %s, want the value hidden", received)
	}
}

func TestDeletingAZnodeOpensNoOldValue(t *testing.T) {
	const remove = `{"op":"delete","path":"/a"}`
	for name, protect := range map[string][]string{
		"a new ACL":              {closeForAnn},
		"a new ACL and value":    {closeForAnn, `{"op":"set","path":"/a","data":"other"}`},
		"recreated with an ACL":  {remove, putForAnn},
		"recreated, then closed": {remove, `{"op":"create","path":"/a","data":"hush"}`, closeForAnn},
	} {
		for _, placeholders := range []int{0, 1, 2} {
			t.Run(fmt.Sprint(name, " and ", placeholders, " placeholders"), func(t *testing.T) {
				s := startWithHistory(t)
				s.do("PUT /v1/znodes/a\n\nhush").is(201)
				for _, op := range protect {
					s.do(txnAs(basic("ann"), op)).is(200)
				}
				s.do("DELETE /v1/znodes/a" + basic("bob")).is(204)
				for range placeholders {
					s.do("PUT /v1/znodes/a\n\nplaceholder")
					s.do("DELETE /v1/znodes/a").is(204)
				}
				s.wantPastHiddenFromBob()
				s.do("POST /v1/revert/a?to=1"+basic("bob")).fails(403, wire.NoAuth)
				s.do("GET /v1/znodes/a?at=1" + basic("ann")).wantBody("hush")
				s.do("POST /v1/revert/a?to=1" + basic("ann")).is(200)
			})
		}
	}
}

// The last znode at a path hides the values of its predecessors, whether it exists or not.
func TestDeletingASuccessorOpensNoOldValue(t *testing.T) {
	s := startWithHistory(t)
	s.do("PUT /v1/znodes/a\n\nhush").is(201)
	s.do("DELETE /v1/znodes/a").is(204)
	s.do("PUT /v1/znodes/a?" + forAnn + basic("ann") + "\n\nother").is(201)
	s.do("DELETE /v1/znodes/a" + basic("bob")).is(204)
	s.wantPastHiddenFromBob()
}

func TestACorrectedACLHidesNoOldValue(t *testing.T) {
	s := startWithHistory(t)
	s.do("PUT /v1/znodes/a\n\nvalue").is(201)
	s.setACL("/a", onlyCaller, basic("ann"))
	s.setACL("/a", everyone, basic("ann"))
	s.do("DELETE /v1/znodes/a").is(204)
	s.do("GET /v1/znodes/a?at=1" + basic("bob")).wantBody("value")
	s.do("POST /v1/revert/a?transaction=4" + basic("bob")).is(200)
	s.do("GET /v1/znodes/a" + basic("bob")).wantBody("value")
}

func TestAnUndoCannotFetchAClosedValue(t *testing.T) {
	s := startWithHistory(t)
	s.do("PUT /v1/znodes/a\n\nhush").is(201)
	s.do("PUT /v1/znodes/a\n\nplaceholder").is(200)
	s.setACL("/a", onlyCaller, basic("ann"))
	s.do("DELETE /v1/znodes/a" + basic("bob")).is(204)
	s.do("PUT /v1/znodes/a" + basic("bob") + "\n\nplaceholder").is(201)
	s.do("POST /v1/revert/a?transaction=2"+basic("bob")).fails(403, wire.NoAuth)
	s.wantPastHiddenFromBob()
}

// An undo keeps an ACL that was set later, so it must not bring a value back to readers that it never had.
func TestAnUndoGivesAValueNoOtherReaders(t *testing.T) {
	for name, overwrite := range map[string][]string{
		"set":      {`{"op":"set","path":"/a","data":"public"}`},
		"new mode": {`{"op":"delete","path":"/a"}`, `{"op":"create","path":"/a","mode":"container","data":"public","acl":[` + onlyCaller + "]}"},
	} {
		t.Run(name, func(t *testing.T) {
			s := startWithHistory(t, withSuperuser)
			s.do(txnAs(basic("ann"), putForAnn)).is(200)
			s.do(txnAs(basic("ann"), overwrite...)).is(200)
			s.setACL("/a", everyone, basic("ann"))
			const undo = "POST /v1/revert/a?transaction=2"
			if p := s.do(undo+basic("ann")).fails(412, wire.BadVersion); !strings.Contains(p.Detail, "'holt revert /a --to 1'") {
				t.Errorf("the refusal says %q, want it to name holt revert --to", p.Detail)
			}
			s.wantPastHiddenFromBob()
			s.grant("/a", modelGrants{"ann": allRights, "cat": "r"})
			s.do(undo + basic("ann")).is(200)
			s.do("GET /v1/znodes/a" + basic("cat")).wantBody("hush")
		})
	}
}

// A revert and holt set --acl replace the ACL first, and then the data.
func TestAWiderACLForANewValueDoesNotOpenTheFormerOne(t *testing.T) {
	for _, request := range []string{
		"POST /v1/revert/a?to=1" + basic("ann"),
		txnAs(basic("ann"), `{"op":"set_acl","path":"/a","acl":[`+everyone+"]}", `{"op":"set","path":"/a","data":"placeholder"}`),
	} {
		s := startWithHistory(t)
		s.do("PUT /v1/znodes/a\n\nplaceholder").is(201)
		s.do(txnAs(basic("ann"), closeForAnn, putForAnn)).is(200)
		s.do(request).is(200)
		s.wantPastHiddenFromBob()
		s.wantChanges("/a?include=data&limit=1"+basic("ann"), "3 set /a=placeholder, 3 set_acl /a=hush")
	}
}

func TestReplacingAValueThatWasClosedLaterDoesNotOpenIt(t *testing.T) {
	const replace, open = `{"op":"set","path":"/a","data":"public"}`, `{"op":"set_acl","path":"/a","acl":[` + everyone + "]}"
	for _, transactions := range [][][]string{{{open, replace}}, {{replace, open}}, {{replace}, {open}}} {
		s := startWithHistory(t)
		s.do("PUT /v1/znodes/a\n\nhush").is(201)
		s.do("PUT /v1/znodes/a\n\nhush").is(200)
		s.do(txnAs(basic("ann"), closeForAnn)).is(200)
		for _, ops := range transactions {
			s.do(txnAs(basic("ann"), ops...)).is(200)
		}
		s.wantPastHiddenFromBob()
		s.do("POST /v1/revert/a?to=3" + basic("ann")).is(200)
		s.do("GET /v1/znodes/a" + basic("ann")).wantBody("hush")
	}
}

func TestAValueThatWasWrittenOftenAndClosedLaterStaysHidden(t *testing.T) {
	s := startWithHistory(t)
	for range 50 {
		s.do("PUT /v1/znodes/a\n\nhush")
	}
	for _, op := range []string{closeForAnn, `{"op":"set","path":"/a","data":"public"}`, `{"op":"set_acl","path":"/a","acl":[` + everyone + "]}"} {
		s.do(txnAs(basic("ann"), op)).is(200)
	}
	s.wantHiddenFromBob("/a")
}
