package httpapi_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/command"
	"holt/tests/tier"
)

const listInstances = "GET /v1/children/web?include=data"

// startService starts a server with the instances a, b, c and hidden of a service. They were created in one transaction, so
// they have the same zxids. Only ann may read the last one.
func startService(t *testing.T) *server {
	s := startWithHistory(t)
	s.do("POST /v1/txn" + withJSON(`{"ops":[{"op":"create","path":"/web/a","parents":true},{"op":"create","path":"/web/b"},`+
		`{"op":"create","path":"/web/c"},{"op":"create","path":"/web/hidden"}]}`)).is(200)
	s.do("PUT /v1/acl/web/hidden" + aclBody(modelGrants{"": "wa", "ann": "r"})).is(200)
	return s
}

// ifChanged returns the header line that makes a request conditional on its current ETag.
func (s *server) ifChanged(request string) string {
	s.t.Helper()
	tag := s.do(request).is(200).header.Get("ETag")
	if tag == "" {
		s.t.Fatalf("%s has no ETag", request)
	}
	return "\nIf-None-Match: " + tag
}

func TestPollOfChildrenWithDataEndsOnlyWhenItsPageChanges(t *testing.T) {
	tier.Race(t)
	unrelated := []string{"PUT /v1/znodes/web\n\nx", "PUT /v1/znodes/web/a/below", "PUT /v1/znodes/other", "PUT /v1/znodes/web/hidden\n\nsecret"}
	for _, c := range []struct {
		name, query string
		ignored     []string
		change      string
	}{
		{"an instance is added", "", nil, "PUT /v1/znodes/web/d"},
		{"an instance is removed", "", nil, "DELETE /v1/znodes/web/b"},
		{"the data changes", "", nil, "PUT /v1/znodes/web/b\n\nnew"},
		{"an instance is replaced", "", nil, "POST /v1/txn" + withJSON(`{"ops":[{"op":"delete","path":"/web/b"},{"op":"create","path":"/web/b"}]}`)},
		{"an instance is revealed", "", nil, "PUT /v1/acl/web/hidden" + aclBody(modelGrants{"": "r"})},
		{"left_out changes", "", nil, "DELETE /v1/znodes/web/hidden"},
		{"a prefix", "&prefix=b", []string{"PUT /v1/znodes/web/a", "PUT /v1/znodes/web/d"}, "PUT /v1/znodes/web/b2"},
		{"an empty page", "&prefix=x", []string{"PUT /v1/znodes/web/a"}, "PUT /v1/znodes/web/x"},
		{"a limit", "&limit=2", []string{"PUT /v1/znodes/web/c", "PUT /v1/znodes/web/d"}, "PUT /v1/znodes/web/b"},
		{"next changes", "&limit=2", nil, "DELETE /v1/znodes/web/c"},
		{"a next page appears", "&limit=1&prefix=c", nil, "PUT /v1/znodes/web/c2"},
		{"only the name differs", "&offset=1&limit=1", nil, "POST /v1/txn" + withJSON(`{"ops":[{"op":"delete","path":"/web/b"},{"op":"create","path":"/web/d"}]}`)},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := startService(t)
			list := listInstances + c.query
			condition := s.ifChanged(list)
			held := s.poll(list + "&wait=1m" + condition)
			for _, write := range append(c.ignored, unrelated...) {
				if a := s.do(write); a.status >= 300 {
					t.Fatalf("the unrelated write %q returned %d %s, want success", write, a.status, a.body)
				}
				s.do(list + condition).is(304)
			}
			select {
			case a := <-held:
				t.Fatalf("after only unrelated writes, the poll returned %d %s, want it to wait", a.status, a.body)
			case <-time.After(10 * time.Millisecond):
			}
			zxid := s.do(c.change).header.Get("Holt-Zxid")
			polled := s.awaitPoll(held).is(200).has("Holt-Zxid", zxid)
			plain := s.do(list + condition).is(200)
			polled.wantBody(plain.body).has("ETag", plain.header.Get("ETag"))
		})
	}
}

// ACL changes hide one child from the caller and reveal another, so a request with the old ETag gets 200. The two
// children were created by the same transaction, so their zxids alone cannot distinguish the listings.
func TestListingETagChangesWhenOneChildIsHiddenAndAnotherRevealed(t *testing.T) {
	s := startService(t)
	condition := s.ifChanged(listInstances)
	s.do("PUT /v1/acl/web/hidden" + aclBody(modelGrants{"": "r"})).is(200)
	s.do("PUT /v1/acl/web/c" + aclBody(modelGrants{"ann": "r"})).is(200)
	s.do(listInstances + condition).is(200)
}

// A listing of children with include=data has its own ETag for If-Match, If-None-Match and long polls, unless it also
// includes the stat. A poll with the ETag of another kind of listing gets 400. A waiting poll ends when its parent is
// created (200), is deleted (404) or becomes unreadable (403). The listing can also be read at a past zxid.
func TestAListingWithDataSupportsConditionalRequestsAndPolls(t *testing.T) {
	s := startService(t)
	tag := s.do(listInstances).header.Get("ETag")
	names := s.do("GET /v1/children/web").header.Get("ETag")
	for request, status := range map[string]int{
		"&wait=5ms\nIf-None-Match: " + tag:                                       304,
		"&wait=5ms\nIf-None-Match: W/" + strings.TrimSuffix(tag, `"`) + `-gzip"`: 304,
		"&wait=5ms\nIf-None-Match: *":                                            304,
		"&wait=1m":                                                               200,
		"&wait=1m\nIf-None-Match: ":                                              200,
		"&wait=1m\nIf-None-Match: " + names:                                      400,
		"\nIf-None-Match: " + names:                                              200,
		"\nIf-Match: " + tag:                                                     200,
		"\nIf-Match: " + names:                                                   200,
		"\nIf-Match: \"c03.1\"":                                                  412,
		"&at=2\nIf-None-Match: " + tag:                                           200,
		",stat\nIf-None-Match: " + tag:                                           200,
		",stat&wait=1m\nIf-None-Match: " + tag:                                   400,
	} {
		s.do(listInstances + request).is(status)
	}
	s.do(listInstances+",stat").has("ETag", "")
	s.do("HEAD /v1/children/web?include=data").has("ETag", tag)
	s.do("GET /v1/children/web?wait=1m\nIf-None-Match: "+tag).fails(400, wire.BadArguments)
	if past := read[wire.ChildrenWith](s.do(listInstances + "&at=2")); len(past.Children) != 3 || past.Children[0].Data == nil {
		t.Errorf("the past listing is %+v, want three children with their data", past)
	}

	held := s.poll(listInstances + "&wait=1m\nIf-None-Match: " + tag)
	s.do("PUT /v1/acl/web" + aclBody(modelGrants{"": "cda"})).is(200)
	s.awaitPoll(held).fails(403, wire.NoAuth)

	held = s.poll("GET /v1/children/new?include=data&wait=1m")
	s.do("PUT /v1/znodes/new").is(201)
	empty := s.awaitPoll(held).is(200).header.Get("ETag")
	held = s.poll("GET /v1/children/new?include=data&wait=1m\nIf-None-Match: " + empty)
	s.do("DELETE /v1/znodes/new").is(204)
	s.awaitPoll(held).fails(404, wire.NoNode)
}

// If the client's ETag is newer than the member's local state, a poll never returns the stale list. It gets 304 or the
// latest list, or 503 if there is no leader.
func TestPollOfChildrenWithDataOnALaggingMemberReportsNoOlderList(t *testing.T) {
	t.Run("with a page of its own", func(t *testing.T) { pollLaggingMember(t, "") })
	t.Run("with a shared page", func(t *testing.T) { pollLaggingMember(t, basic("ann")) })
}

func pollLaggingMember(t *testing.T, login string) {
	s := startService(t)
	old, err := s.State()
	if err != nil {
		t.Fatal(err)
	}
	s.do("DELETE /v1/znodes/web/b").is(204)
	poll := listInstances + "&wait=0s" + login + s.ifChanged(listInstances+login)
	other := s.poll(listInstances + "&wait=1m\nIf-None-Match: *" + login) // A single poll would share nothing.
	defer func() {
		s.Fail(apitest.Faults{})
		s.do("DELETE /v1/znodes/web?recursive" + basic("ann"))
		s.awaitPoll(other).fails(404, wire.NoNode)
	}()

	s.Fail(apitest.Faults{Old: old, Linearizable: command.ErrNoLeader})
	s.do(poll).fails(503, wire.NoLeader)
	s.Fail(apitest.Faults{Old: old})
	s.do(poll).is(304)
	s.Fail(apitest.Faults{})
	s.do("PUT /v1/znodes/web/a\n\nnew").is(200)
	runtime.GC() // This discards the shared page, which is newer than any that a lagging member could have.
	s.Fail(apitest.Faults{Old: old})
	if body := s.do(poll).is(200).body; !strings.Contains(body, "new") {
		t.Errorf("the poll returned %s, want the latest list", body)
	}
}

// A listing of 9,000 children with their data is sent without a Content-Length. It still has an ETag, which changes
// when the last child is written.
func TestALongListingWithDataIsStreamedWithItsETag(t *testing.T) {
	s := start(t)
	s.client = s.unvalidatedClient()
	s.do("PUT /v1/znodes/web").is(201)
	for batch := range 9 {
		var ops []string
		for i := range 1000 {
			ops = append(ops, fmt.Sprintf(`{"op":"create","path":"/web/%d-%d"}`, batch, i))
		}
		s.do("POST /v1/txn" + withJSON(`{"ops":[`+strings.Join(ops, ",")+`]}`)).is(200)
	}
	condition := s.ifChanged(listInstances)
	s.do(listInstances + condition).is(304)
	s.do("PUT /v1/znodes/web/8-999").is(200)
	s.do(listInstances+condition).is(200).has("Content-Length", "")
}

// A request for children with include=data and the header Prefer: wait accepts two kinds of ETag. With that of a
// listing of names, it waits for a new child. With that of a listing with data, it waits for a change to the data.
func TestAListingWithDataAcceptsPreferWaitWithEitherKindOfETag(t *testing.T) {
	s := startService(t)
	const prefer = "\nPrefer: wait=60\nIf-None-Match: "
	names := s.do("GET /v1/children/web").header.Get("ETag")
	s.do(listInstances + "\nPrefer: wait=0\nIf-None-Match: " + names).is(200)
	held := s.poll(listInstances + prefer + names)
	s.do("PUT /v1/znodes/web/new\n\n10.0.0.9:80").is(201)
	page := s.awaitPoll(held).is(200)

	held = s.poll(listInstances + prefer + page.header.Get("ETag"))
	s.do("PUT /v1/znodes/web/new\n\n10.0.0.9:81").is(200)
	s.awaitPoll(held).is(200)
}

// A page with contents is filled with readable children, and the last page counts the unreadable ones that follow it.
func TestTheLastPageOfChildrenCountsTheUnreadableRest(t *testing.T) {
	s := startService(t)
	if got := s.do("GET /v1/children/web?include=stat&limit=3").is(200).body; !strings.Contains(got, `"next":"","offset":0,"left_out":1`) {
		t.Errorf("the page is %s, want no next page and one child left out", got)
	}
	s.do(listInstances+",acl").has("ETag", "")
	s.do(listInstances+",type").has("ETag", "")
}
