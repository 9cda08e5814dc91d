package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"holt/httpapi/wire"
	"holt/internal/service/limits"
	"holt/raftfsm/znode"
)

// Each scenario starts with /a and /a/x, and uses the steps of streamStage.perform. The response must name the zxid of the step
// that ends with "!", or 0 if there is none. A stream from the same position must send something exactly if a step is marked.
func TestChangedAgreesWithTheStream(t *testing.T) {
	const ofZnode, ofSubtree, ofDocument = "", "&recursive", "&document"
	for _, tt := range []struct{ name, scope, steps string }{
		{"data", ofZnode, "mark; put /a; put /a!; put /b"},
		{"child of a single znode", ofZnode, "mark; put /a/x; put /a/y"},
		{"change at the position", ofSubtree, "put /a/x; mark; put /b"},
		{"creation", ofSubtree, "mark; put /a/y/z!; put /ab"},
		{"deletion of the path", ofSubtree, "mark; delete /a!; put /b"},
		{"end of a session", ofSubtree, "ephemeral /a/e; mark; expire!; put /b"},
		{"ACL that stays open", ofSubtree, "mark; acl /a/x anyone"},
		{"znode under an ACL", ofSubtree, "acl /a/x ann; mark; put /a/y!; put /a/x; put /a/x/below; delete /a/x"},
		{"znode under a policy", ofSubtree, "policy /a/x ann; mark; put /a/x; put /a/x/below; delete /a/x"},
		{"znode that was never readable", ofSubtree, "mark; put /a/y?acl=world:anyone:a; delete /a/y"},
		{"ACL for another user", ofSubtree, "acl /a/x ann; mark; acl /a/x bob"},
		{"access through an ACL", ofSubtree, "acl /a/x ann; mark; acl /a/x anyone!; put /b"},
		{"access through a policy", ofSubtree, "policy /a/x ann; mark; put /a/x; policy /a/x anyone!; put /b"},
		{"loss through an ACL", ofSubtree, "mark; acl /a/x ann!; put /a/x; put /b"},
		{"loss through a policy", ofSubtree, "mark; policy /a/x ann!; delete /a/x"},
		{"loss of an ephemeral that is gone", ofSubtree, "ephemeral /a/e; mark; acl /a/e ann!; expire"},
		{"key", ofDocument, "mark; put /a/x!; ephemeral /a/e; put /b"},
		{"only ephemerals", ofDocument, "mark; ephemeral /a/e; put /a/e; expire"},
		{"deletion of an unreadable key", ofDocument, "acl /a/x ann; mark; delete /a/x; put /b!"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withClients(t, withSuperuser, func(c *testClients) {
				c.SetSettings(znode.Settings{HistoryBytes: 32 << 20})
				s := &streamStage{testClients: c, target: "/v1/watch/a?events=data&since=MARK" + tt.scope, opened: c.session(modest)}
				if tt.scope == ofDocument {
					s.target = subtreeOfA + "&since=MARK" + preferDocuments
				}
				var want znode.Zxid
				for step := range strings.SplitSeq("put /a/x; "+tt.steps+"; connect; heartbeat", "; ") {
					s.perform(strings.TrimSuffix(step, "!"))
					if strings.HasSuffix(step, "!") {
						want = c.state().Zxid
					}
				}
				c.do(modest, fmt.Sprint("GET /v1/changed/a?since=", s.marked, tt.scope)).is(200).
					wantBody(fmt.Sprintf(`{"zxid":%d,"changed":%d}`+"\n", c.state().Zxid, want))
				if sent := summarizeStream(s.stream); (sent != "open") != (want != 0) {
					c.t.Errorf("the stream sent %q, although the last change is at zxid %d", sent, want)
				}
			})
		})
	}
}

// While a key is unreadable, the stream of its document is denied, so the key's changes must not show.
func TestChangedHidesAnUnreadableKeyOfADocument(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/app").is(201)
	s.do("PUT /v1/znodes/app/secret?acl=world:anyone:w").is(201)
	s.do("PUT /v1/znodes/app/secret\n\nnew").is(200)
	s.do("GET /v1/changed/app?document&since=1").is(200).wantBody(`{"zxid":3,"changed":0}` + "\n")
	s.do("GET /v1/changed/app/secret?since=1").fails(403, wire.NoAuth)
}

func TestChangedRequiresAPosition(t *testing.T) {
	s := start(t)
	for _, query := range []string{"", "?since=", "?since=-1", "?since=x", "?since=1&recursive=maybe"} {
		s.do("GET /v1/changed/app"+query).fails(400, wire.BadArguments)
	}
}

// A position that has left the event buffer, or that the member has not reached, must not pass for "no change".
func TestChangedIsAbsentIfAStreamCouldNotResume(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		fillEventBuffer(c, func(s *znode.State) bool { return s.Events.Floor() > 0 })
		now := c.state()
		for _, since := range []znode.Zxid{now.Events.Floor() - 1, now.Zxid + 1} {
			c.do(modest, fmt.Sprint("GET /v1/changed/a?since=", since)).is(200).wantBody(fmt.Sprintf(`{"zxid":%d}`+"\n", now.Zxid))
		}
	})
}

// fillEventBuffer writes to a long path until the state satisfies a condition.
func fillEventBuffer(c *testClients, enough func(*znode.State) bool) {
	c.t.Helper()
	for i := 0; !enough(c.state()); i++ {
		if i > 2*100_000 {
			c.t.Fatal("the event buffer does not fill")
		}
		c.apply(znode.PutOp(znode.MustPath("/"+strings.Repeat("x", 1000)), ""))
	}
}

// A long search of the event buffer waits for a turn and returns it. The usual short one needs none.
func TestChangedTakesATurnForALongSearch(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		fillEventBuffer(c, func(s *znode.State) bool { return s.Events.BytesAfter(0) > 1<<20 })
		free := c.overfillPool(limits.Compute)
		c.do(modest, fmt.Sprint("GET /v1/changed/a?since=", c.state().Zxid-1)).is(200)
		long := c.begin(modest, "GET /v1/changed/a?since=0", nil)
		synctest.Wait()
		if long.finished() {
			c.t.Error("the long search finished while no turn was free, want it to wait")
		}
		free()
		long.wait().is(200)
		if n := c.usage(limits.Compute).InUse; n != 0 {
			c.t.Errorf("%d turns are in use after the search, want 0", n)
		}
	})
}
