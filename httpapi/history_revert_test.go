package httpapi_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// evictVersions is the step of playHistory that evicts all previous versions.
const evictVersions = "evict"

// playHistory performs steps, each of which is evictVersions, the words for commitWrites, or a request that must succeed. A
// request for an ephemeral first opens a session, which takes a zxid.
func (s *server) playHistory(steps ...string) {
	s.t.Helper()
	for _, step := range steps {
		switch {
		case step == evictVersions:
			s.SetSettings(znode.Settings{HistoryBytes: 1})
			s.SetSettings(znode.Settings{HistoryBytes: 32 << 20})
		case strings.HasPrefix(step, "/"):
			s.commitWrites(step)
		case strings.Contains(step, "mode=ephemeral"):
			s.do(step + "\nHolt-Session: " + s.open().ID).is(201)
		default:
			if a := s.do(step); a.status >= 300 {
				s.t.Fatalf("%s returned %d %s, want success", a.request, a.status, a.body)
			}
		}
	}
}

// leaveOthers returns the request that gives ann all permissions on a znode, and everyone else only the given ones.
func leaveOthers(path, perms string) string {
	return "PUT /v1/acl" + path + basic("ann") + aclBody(modelGrants{"ann": "cdrwa", "": perms})
}

// numberedWrites returns the words with which commitWrites puts the same data into n znodes.
func numberedWrites(prefix string, n int, data string) string {
	var words strings.Builder
	for i := range n {
		fmt.Fprintf(&words, "%s%d=%s ", prefix, i, data)
	}
	return words.String()
}

// A dry run predicts the changes, the skipped znodes or the error of a revert. A revert that fails writes nothing.
func TestARevertAndItsDryRunHaveTheSameOutcome(t *testing.T) {
	const ephemeral = "PUT /v1/znodes/a?mode=ephemeral"
	readOnlyPolicy := "PUT /v1/policies/a" + basic("root") + aclBody(modelGrants{"": "r"})
	for _, tt := range []struct {
		name, target, want string
		steps              []string
	}{
		{"only the parent", "/a?to=1", "[{set /a}] []", []string{"/a=1 /a/b=1", "/a=2 /a/b=2 /a/c="}},
		{"a new leaf", "/a?to=0", "[{delete /a}] []", []string{"/a="}},
		{"a new parent", "/a?to=0", "not_empty", []string{"/a= /a/b="}},
		{"a new ephemeral", "/a?to=0", "node_exists", []string{ephemeral}},
		{"an ephemeral in the way", "?to=1&recursive=true", "node_exists", []string{"/a=1", "/a", ephemeral}},
		{"unchanged since its last write", "/a?to=1&unchanged_since=2", "[{set /a}] []", []string{"/a=1", "/a=2"}},
		{"a value above the limit", "/a?to=1", "too_large", []string{"/a=" + strings.Repeat("x", 101), "/a="}},
		{"no permission to read", "?to=0&recursive=true", "no_auth", []string{"/a=", leaveOthers("/a", "cdwa")}},
		{"no permission to delete", "/a/b?to=0", "no_auth", []string{"/a= /a/b=", leaveOthers("/a", "crwa")}},
		{"no permission to create", "/a/b?to=1", "no_auth", []string{"/a= /a/b=", "/a/b", leaveOthers("/a", "drwa")}},
		{"no permission to set the ACL", "/a?to=1", "no_auth", []string{"/a=", leaveOthers("/a", "cdrw")}},
		{"no permission in the policy", "/a?to=1", "no_auth", []string{"/a=1", "/a=2", readOnlyPolicy}},
		{"a parent that takes no more children", "/a?to=2", "[{create /a}] []", []string{"/a= /a/b= /a/b", leaveOthers("/a", "r"), "/a"}},
		{"an erased parent alone", "/a?to=1&partial=true", "[] [{/a unknown_version}]", []string{"/a=1 /a/b=", "/a/b /a", "DELETE /v1/history/a"}},

		{"undo at an unknown path", "/b?transaction=1", "no_node", []string{"/a="}},
		{"undo of a write of the same value", "?transaction=2&recursive=true", "[{set /b}] []", []string{"/a=1 /b=1", "/a=1 /b=2", "/a=3"}},
		{"undo after an empty znode returned with data", "/a?transaction=2", "bad_version", []string{"/a=", "/a", "/a=mine"}},
		{"undo with an ephemeral in the way", "/a?transaction=2", "node_exists", []string{"/a=", "/a", ephemeral}},
		{"undo below an ephemeral", "/a/b?transaction=2", "no_node", []string{"/a= /a/b=", "/a/b", "/a", ephemeral}},
		{"undo of an evicted value", "?transaction=1&recursive=true", "bad_version", []string{"/a=1 /b=", "/a=2", evictVersions}},
		{"undo of an erased value", "/a?transaction=1", "bad_version", []string{"/a=1", "/a=", "DELETE /v1/history/a"}},
		{"undo to an unreadable first version", "/a?transaction=2", "no_auth", []string{"PUT /v1/znodes/a?acl=world:anyone:a", leaveOthers("/a", "cdrwa")}},
		{"undo of only a forgotten child", "/a?transaction=2&recursive=true&partial=true", "[] [{/a unknown_children}]", []string{"/a= /a/b=", "/a/b", evictVersions}},
		{"undo without the forgotten child", "/a?transaction=1", "[{delete /a}] []", []string{"/a= /a/b= /a/b", evictVersions}},
		{"undo of a queue that was used", "/a?transaction=1&recursive=true", "[{delete /a}] []", []string{"/a=", "/a/b= /a/b", evictVersions}},
		{"undo of a hidden forgotten child", "?transaction=2&recursive=true", "no_auth", []string{"/a= /a/b= /a/b/c=", "/a/b/c", leaveOthers("/a", "w"), evictVersions}},
		{"undo beside hidden gaps", "?transaction=2&recursive=true", "[{delete /d}] []", []string{"/a= /a/b= /a/b/c=", "/d=", "/a/b=2 /a/b/c", leaveOthers("/a", "w"), evictVersions}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := startWithHistory(t, withSuperuser, func(c *apitest.Config) { c.MaxDataBytes = 100 })
			s.playHistory(tt.steps...)
			before := s.contents()
			for _, option := range []string{"&dry_run=true", ""} {
				a := s.do("POST /v1/revert" + tt.target + option)
				got := string(read[wire.Problem](a).Code)
				if a.status == 200 {
					done := read[wire.Reverted](a)
					got = fmt.Sprint(done.Changes, done.Skipped)
				} else if s.contents() != before {
					t.Errorf("%s failed, but changed the tree", a.request)
				}
				if got != tt.want {
					t.Errorf("%s returned %s, want %s", a.request, a.body, tt.want)
				}
			}
		})
	}
}

func TestARevertTellsNullFromEmptyData(t *testing.T) {
	s := startWithHistory(t)
	s.apply(znode.Op{Kind: znode.Create, Path: znode.MustPath("/a"), Null: true})
	want := s.contents()
	s.commitWrites("/a=")
	s.do("POST /v1/revert/a?to=1").is(200)
	if got := s.contents(); got != want {
		t.Errorf("after the revert, the tree is\n%swant\n%s", got, want)
	}
}

// The name of the item is not zero-padded, so only the earlier versions of its parent show that it has a sequence number.
func TestARevertOfOneItemRaisesTheCounterOfARecreatedParent(t *testing.T) {
	const item = "/q/n-2000000000"
	s := startWithHistory(t)
	s.apply(znode.PutOp(znode.MustPath("/q"), ""), znode.RaiseOp(znode.MustPath("/q"), 2_000_000_000), znode.PutOp(znode.MustPath(item), ""))
	s.playHistory(item+" /q", "/q=")
	s.wantRevert(item+"?to=1", "[{create "+item+"}] []")
	if next := read[wire.Written](s.do("POST /v1/znodes/q/n-?mode=persistent_sequential").is(201)).Path; next <= item {
		t.Errorf("the next sequential name is %s, want one after %s", next, item)
	}
}

func TestARevertIsAtomicUpTo4MiB(t *testing.T) {
	data := strings.Repeat("x", 1<<20)
	for mebibytes, want := range map[int]int{4: 1, 5: 2} {
		s := startWithHistory(t)
		for i := range mebibytes {
			s.apply(znode.PutOp(znode.MustPath(fmt.Sprint("/", i)), data))
		}
		s.commitWrites(numberedWrites("/", mebibytes, ""))
		if got := read[wire.Reverted](s.do(fmt.Sprint("POST /v1/revert?recursive=true&to=", mebibytes)).is(200)); got.Transactions != want {
			t.Errorf("reverting %d MiB took %d transactions, want %d", mebibytes, got.Transactions, want)
		}
	}
}

func TestARevertWithTooManyChangesIsRefused(t *testing.T) {
	tier.Slow(t)
	s := startWithHistory(t)
	createChildren(s, service.MaxRevertChanges, 0)
	if p := s.do("POST /v1/revert/app?to=0&recursive=true").fails(413, wire.TooLarge); !strings.Contains(p.Detail, "backup") {
		t.Errorf("the detail is %q, want it to mention the backups", p.Detail)
	}
}

func TestAPartialRevertCountsTheGapsThatItDoesNotName(t *testing.T) {
	s := startWithHistory(t)
	s.playHistory(numberedWrites("/", 1002, "1"), numberedWrites("/", 1002, "2"), evictVersions)
	if got := read[wire.Reverted](s.do("POST /v1/revert?to=1&recursive=true&partial=true").is(200)); len(got.Skipped) != 1000 || got.MoreSkipped != 2 {
		t.Errorf("the revert names %d skipped znodes and counts %d more, want 1000 and 2", len(got.Skipped), got.MoreSkipped)
	}
}

// The error of a revert whose history has expired names the newest backup, and the readable parts that can still be reverted.
func TestAnExpiredRevertNamesTheRemainingOptions(t *testing.T) {
	s := startWithHistory(t, func(c *apitest.Config) {
		c.NewestBackup = func(znode.At) (string, znode.Moment) { return "monday", znode.Moment{Zxid: 1} }
	})
	s.playHistory("/a= /a/busy=1 /a/calm= /b= /b/busy=1 /c=1 "+numberedWrites("/b/", 7, ""), "PUT /v1/znodes/a/hidden?acl=world:anyone:w",
		"/a/busy=2 /b/busy=2 /c=2", evictVersions, "/a/hidden /a/new=")
	for path, want := range map[string]string{
		"/a": "/a without its descendants; then the subtrees /a/calm;",
		"/b": "/b/3, /b/4 and 2 more;",
		"/c": "neither it nor",
	} {
		p := s.do("POST /v1/revert"+path+"?to=2&recursive=true").fails(410, wire.HistoryExpired)
		if !strings.Contains(p.Detail, want) || !strings.Contains(p.Detail, "up to then is monday") {
			t.Errorf("reverting %s returned the detail %q, want %q and the backup", path, p.Detail, want)
		}
	}
}

// A revert that has applied nothing can be retried like any write. One that has begun continues without its client.
func TestAnInterruptedRevertIsRetryableOrContinues(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		const revert = "POST /v1/revert/a?to=1"
		c.SetSettings(znode.Settings{HistoryBytes: 1 << 20})
		c.playHistory("/a=old", "/a=new")
		c.Fail(apitest.Faults{Propose: command.ErrShuttingDown})
		c.do(modest, revert).fails(503, wire.ShuttingDown)

		c.Fail(apitest.Faults{Propose: command.ErrUnknown})
		if p := c.do(modest, revert).fails(504, wire.OutcomeUnknown); or(p.Applied, -1) != 0 {
			c.t.Errorf("the revert with an unknown outcome returned %s, want 0 applied changes", marshal(p))
		}

		c.Fail(apitest.Faults{Propose: command.ErrNoLeader})
		ctx, disconnect := context.WithCancel(c.ctx)
		leaving := &testClients{server: c.server, ctx: ctx}
		call := leaving.flood(modest, 1, revert)[0]
		disconnect()
		synctest.Wait()
		c.Fail(apitest.Faults{})
		call.wait()
		c.do(modest, "GET /v1/znodes/a").wantBody("old")
	})
}
