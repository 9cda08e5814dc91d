package httpapi_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

const (
	preferDocuments = "\nPrefer: documents"
	watchApp        = "/v1/watch/app?recursive=true"
)

// A watch with "Prefer: documents" gets no events for ephemerals, either live or in a replay. An ordinary watch gets
// them.
func TestAStreamOfDocumentsOmitsEphemerals(t *testing.T) {
	s := startWithHistory(t)
	s.do("PUT /v1/znodes/app/lock?parents=true").is(201)
	id := s.open().ID
	session := "\nHolt-Session: " + id
	changes := func() {
		s.do("POST /v1/locks/app/lock" + session).is(200)
		s.do("DELETE /v1/locks/app/lock" + session).is(204)
		s.do("PUT /v1/znodes/app/key").is(201)
		s.do("DELETE /v1/znodes/app/key").is(204)
		s.do("POST /v1/znodes/app/key?mode=ephemeral" + session).is(201)
		s.do("PUT /v1/znodes/app/key").is(200)
		s.do("DELETE /v1/sessions/" + id).is(204)
		s.do("PUT /v1/znodes/app/end").is(201)
	}
	expect := func(header string, opened func(), lockEvents, keyEvents int) {
		t.Helper()
		got := s.follow(watchApp+"&since=0", header, opened, "/app/end")
		if strings.Count(got, "/app/lock/") != lockEvents || strings.Count(got, "/app/key") != keyEvents {
			t.Errorf("with the header %q, want %d events of the lock and %d of the key, got:\n%s", header, lockEvents, keyEvents, got)
		}
	}
	expect(preferDocuments, changes, 0, 2)
	expect(preferDocuments, func() {}, 0, 2)
	expect("", func() {}, 2, 5)
}

// A watch with "Prefer: documents" replays the deletion of a key even if the server keeps no previous values.
func TestAStreamOfDocumentsReportsDeletionsWithoutAHistory(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/app/key?parents=true").is(201)
	s.do("DELETE /v1/znodes/app/key").is(204)
	s.do("PUT /v1/znodes/app/end").is(201)
	if got := s.follow(watchApp+"&since=0", preferDocuments, func() {}, "/app/end"); !strings.Contains(got, "NodeDeleted") {
		t.Errorf("the replay has no NodeDeleted event, want one for the deleted key:\n%s", got)
	}
}

// A watch with "Prefer: documents" ends when its subtree gains an unreadable key, and a new one gets 403. An ordinary
// watch is still allowed.
func TestAStreamOfDocumentsIsDeniedForAnUnreadableKey(t *testing.T) {
	for name, deny := range map[string]func(*server){
		"a new key": func(s *server) { s.do("PUT /v1/znodes/app/secret?acl=world:anyone:a").is(201) },
		"a policy": func(s *server) {
			s.setPolicy("/app/key", modelGrants{"ann": "r"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, withSuperuser, func(c *apitest.Config) { c.Heartbeat = 50 * time.Millisecond })
			s.do("PUT /v1/znodes/app/key?parents=true").is(201)
			s.follow(watchApp, preferDocuments, func() {
				deny(s)
				eventually(t, "the stream has ended", func() bool { n, _ := s.Hub.Streams(); return n == 0 })
			}, "event: bookmark")
			s.do("GET "+watchApp+preferDocuments).fails(403, wire.NoAuth)
			s.do("HEAD " + watchApp).is(200)
		})
	}
}

// A watch with "Prefer: documents" whose replay includes a deleted key that the caller could not read gets a reset with
// the reason "access".
func TestAStreamOfDocumentsIsResetAfterTheDeletionOfAnUnreadableKey(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/app").is(201)
	s.do("PUT /v1/znodes/app/secret?acl=world:anyone:a").is(201)
	s.do("DELETE /v1/znodes/app/secret").is(204)
	s.do("PUT /v1/znodes/app/end").is(201)
	if got := s.follow(watchApp+"&since=0", preferDocuments, func() {}, `"events"`); !strings.Contains(got, `"reason":"access"`) {
		t.Errorf("after the deletion of an unreadable key, the replay is\n%s\nwant a reset with the reason access", got)
	}
}

// A stream watches two documents, one of which exceeds MaxDocumentZnodes. The deletion of an unreadable key causes a
// reset only if the key was in the small document.
func TestAStreamOfDocumentsIsResetAlthoughAnotherIsTooLarge(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/app?acl=world:anyone:cdr").is(201)
	s.do("PUT /v1/znodes/large").is(201)
	ops := make([]znode.Op, 500)
	for n := 0; n < znode.MaxDocumentZnodes; n += len(ops) {
		for i := range ops {
			ops[i] = znode.PutOp(znode.MustPath("/large/"+strconv.Itoa(n+i)), "")
		}
		s.apply(ops...)
	}
	for _, path := range []string{"/large/secret", "/app/secret"} {
		since := s.do("PUT /v1/znodes" + path + "?acl=world:anyone:a").is(201).header.Get("Holt-Zxid")
		s.do("DELETE /v1/znodes" + path).is(204)
		s.do("POST /v1/znodes/app/end?mode=persistent_sequential").is(201)
		target := "/v1/watch?path=/app&path=/large&recursive=true&since=" + since
		got := s.follow(target, preferDocuments, func() {}, `"events"`)
		if want := path == "/app/secret"; strings.Contains(got, "event: reset") != want {
			t.Errorf("after the deletion of %s, want a reset: %t; got:\n%s", path, want, got)
		}
	}
}

// A watch with "Prefer: documents" gets neither an event nor a reset for an ACL change that leaves the key readable.
func TestAStreamOfDocumentsIgnoresAnACLThatKeepsAKeyReadable(t *testing.T) {
	s := startWithHistory(t)
	s.do("PUT /v1/znodes/app/key?parents=true").is(201)
	s.do("PUT /v1/acl/app/key\nContent-Type: application/json\n\n" + `{"acl":[{"scheme":"world","id":"anyone","perms":"rw"}]}`).is(200)
	s.do("PUT /v1/znodes/app/end").is(201)
	if got := s.follow(watchApp+"&since=1", preferDocuments, func() {}, `"events"`); !strings.Contains(got, "/app/end") {
		t.Errorf("after the ACL change, the replay is\n%s\nwant the creation of /app/end as its first event", got)
	}
}

// A stream of documents omits exactly the events of ephemerals. The preference applies only to a recursive watch that
// does not skip unreadable paths.
func TestWhichChangesAStreamOfDocumentsReports(t *testing.T) {
	const documents = subtreeOfA + "&since=MARK" + preferDocuments
	runStreamScenarios(t, false, []streamScenario{
		{"ephemeral without the history", documents, "mark; connect; ephemeral /a/e; expire", "open"},
		{"key replaced by an ephemeral", documents, "mark; delete /a/x; ephemeral /a/x; connect", "open; Deleted /a/x"},
		{"change after a reset", documents, "acl /a/x ann; mark; delete /a/x; connect; put /a/z", "open; reset access; open; Created /a/z"},
		{"plain watch", "/v1/watch/a" + preferDocuments, "acl /a/x ann; connect", "open"},
		{"skip_unreadable", subtreeOfA + "&skip_unreadable" + preferDocuments, "acl /a/x ann; connect", "open"},
	})
}

// A stream of documents ends before a transaction that adds an unreadable key, even if it also changes a readable one.
func TestAStreamOfDocumentsDeliversNoPartOfATransaction(t *testing.T) {
	w := newStreamServer(t, nil)
	before := w.do("create /a")
	c := w.watch(subtreeOfA, "Prefer: documents")
	c.next()
	const body = `{"ops":[{"op":"set","path":"/a","data":""},
		{"op":"create","path":"/a/secret","acl":[{"scheme":"world","id":"anyone","perms":"a"}]}]}`
	res, err := w.clients.Post("http://localhost/v1/txn", "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	c.wantEvents(mark("bookmark", before))
	c.wantStreamEnd()
}
