package httpapi_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service/limits"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// streamScenario describes what an anonymous client's stream receives while the superuser changes the tree.
type streamScenario struct {
	name   string
	target string // the URL and any header lines; ID stands for the client's session, and MARK for the marked zxid
	steps  string // see streamStage.perform
	want   string // see summarizeStream
}

const (
	subtreeOfA      = "/v1/watch/a?recursive"
	ownSessionsFeed = "/v1/sessions/ID/events?since=MARK"
)

// streamStage holds the state of a running streamScenario.
type streamStage struct {
	*testClients
	target    string
	opened    wire.SessionOpened
	marked    znode.Zxid
	stream    *pendingCall
	freeTurns func()
}

// perform runs one step of a scenario, and waits until the stream has reacted.
func (s *streamStage) perform(step string) {
	s.t.Helper()
	verb, rest, _ := strings.Cut(step, " ")
	path, argument, _ := strings.Cut(rest, " ")
	grant := aclBody(modelGrants{strings.TrimPrefix(argument, "anyone"): "cdrwa"})
	var request string
	switch verb {
	case "put":
		request = "PUT /v1/znodes" + path + querySign(path) + "parents" + basic("root")
	case "fill":
		request = "PUT /v1/znodes" + path + basic("root") + "\n\n" + strings.Repeat("x", 512<<10)
	case "delete":
		request = "DELETE /v1/znodes" + path + "?recursive" + basic("root")
	case "acl":
		request = "PUT /v1/acl" + path + basic("root") + grant
	case "policy":
		request = "PUT /v1/policies" + path + basic("root") + grant
	case "remove-policy":
		request = "DELETE /v1/policies" + path + basic("root")
	case "ephemeral":
		request = "POST /v1/znodes" + path + "?mode=ephemeral" + as(s.opened)
	case "watch":
		request = setWatch(s.opened, path, argument)
	case "expire":
		s.Expire(ownerOf(s.t, s.opened))
	case "mark":
		s.marked = s.state().Zxid
	case "lag": // The client has seen the next transaction on another member.
		s.marked = s.state().Zxid + 1
		s.Fail(apitest.Faults{Linearizable: command.ErrNoLeader})
	case "restart":
		s.Fail(apitest.Faults{State: command.ErrBehind, Hold: true})
	case "recover":
		s.Fail(apitest.Faults{})
	case "take-turns":
		s.freeTurns = s.overfillPool(limits.InitialStates)
	case "free-turns":
		s.freeTurns()
	case "second":
		time.Sleep(time.Second)
	case "shut-down":
		s.api.EndStreams()
	case "heartbeat":
		time.Sleep(20 * time.Second)
	case "lifetime":
		time.Sleep(3 * time.Minute)
	case "connect":
		s.stream = s.begin(modest, "GET "+strings.NewReplacer("ID", s.opened.ID, "MARK", fmt.Sprint(s.marked)).Replace(s.target), nil)
	default:
		s.t.Fatalf("unknown step %q", step)
	}
	if request != "" {
		if a := s.do(modest, request); a.status >= 300 {
			s.t.Fatalf("the step %q returned %d, want success: %s", step, a.status, a.body)
		}
	}
	synctest.Wait()
}

// summarizeStream lists the events that a stream has sent, except for bookmarks. It adds "end" if the stream has ended.
func summarizeStream(call *pendingCall) string {
	var all []string
	var position znode.Zxid
	reader := &eventReader{r: bufio.NewReader(strings.NewReader(call.Body.String()))}
	for e, err := reader.next(); err == nil; e, err = reader.next() {
		var data struct {
			block
			Reason string
		}
		if err := json.Unmarshal([]byte(e.data), &data); err != nil {
			call.t.Fatalf("decoding the event %s: %v", e, err)
		}
		if e.own && data.Zxid < position {
			call.t.Errorf("the event %s follows zxid %d, want the position never to go back", e, position)
		}
		position = max(position, data.Zxid)
		text := strings.TrimSpace(strings.TrimPrefix(e.name, "message") + " " + data.Reason + data.Path)
		for _, change := range data.Events {
			text += " " + strings.TrimPrefix(change.Type, "Node") + " " + change.Path
		}
		if e.name != "bookmark" {
			all = append(all, strings.TrimSpace(text))
		}
	}
	if call.finished() {
		all = append(all, "end")
	}
	return strings.Join(all, "; ")
}

// runStreamScenarios runs each scenario on a new tree that contains /a and /a/x. It also checks that the stream holds no
// more resources at the end than a new one would.
func runStreamScenarios(t *testing.T, withHistory bool, scenarios []streamScenario) {
	configure := func(c *apitest.Config) {
		withSuperuser(c)
		c.StreamLife = 2 * time.Minute
	}
	for _, tt := range scenarios {
		t.Run(tt.name, func(t *testing.T) {
			withClients(t, configure, func(c *testClients) {
				if withHistory {
					c.SetSettings(znode.Settings{HistoryBytes: 32 << 20})
				}
				s := &streamStage{testClients: c, target: tt.target, opened: c.session(modest)}
				for step := range strings.SplitSeq("put /a/x; "+tt.steps, "; ") {
					s.perform(step)
				}
				if got := summarizeStream(s.stream); got != tt.want || s.stream.Code != 200 {
					c.t.Errorf("after %s\nthe stream has status %d and sent: %s\nwant 200 and: %s", tt.steps, s.stream.Code, got, tt.want)
				}
				subscriptions, _ := c.Hub.Streams()
				turns := c.usage(limits.InitialStates).InUse
				paths := int(c.usage(limits.StreamPaths).InUse)
				if watched := strings.Count(tt.target, "path="); subscriptions > 1 || turns > 0 || paths > watched {
					c.t.Errorf("the stream holds %d subscriptions, %d turns and %d paths, want at most 1, 0 and %d", subscriptions, turns, paths, watched)
				}
			})
		})
	}
}

// An event is delivered exactly if the caller may read its znode and the ancestors up to the nearest watch that covers it.
func TestEventsNeedReadPermissionUpToTheWatchedPath(t *testing.T) {
	runStreamScenarios(t, true, []streamScenario{
		{"watch on the root", "/v1/watch?recursive",
			"acl /a ann; connect; put /a/x; put /b", "open; Created /b"},
		{"deeper watch elsewhere", "/v1/watch?recursive&path=/a&path=/b/c/d",
			"acl /a/x ann; connect; put /a/x/y; put /a/z", "open; Created /a/z"},
		{"watch below an unreadable znode", "/v1/watch/a/x",
			"acl /a ann; connect; put /a/x", "open; DataChanged /a/x"},
		{"one-shot watch below an unreadable znode", ownSessionsFeed,
			"acl /a ann; watch /a/x data; connect; put /a/x", "open; DataChanged /a/x"},
		{"plain watch within a recursive one", ownSessionsFeed,
			"put /a/x/y; acl /a/x ann; watch /a persistent_recursive; watch /a/x/y persistent; connect; put /a/x/y/z",
			"open; ChildrenChanged /a/x/y"},
		{"replay after the last policy is removed", subtreeOfA + "&since=MARK",
			"policy /a ann; mark; put /a/secret; delete /a/secret; remove-policy /a; put /a/z; connect",
			"open; reset access; open; Created /a/z"},
		{"ACL that stays open", subtreeOfA,
			"connect; acl /a anyone; put /a/z", "open; Created /a/z"},
		{"end of a session that may read nothing", ownSessionsFeed,
			"connect; policy / ann; expire", "open; session; end"},
	})
}

func TestAStreamEndsOnceItsPathIsUnreadable(t *testing.T) {
	runStreamScenarios(t, true, []streamScenario{
		{"idle", subtreeOfA, "connect; policy /a ann; heartbeat", "open; end"},
		{"one of two paths", "/v1/watch?path=/a&path=/a/x", "connect; policy /a/x ann; delete /a/x", "open; end"},
		{"while the member catches up", subtreeOfA + "&since=MARK", "lag; connect; policy /a ann; heartbeat", "end"},
		{"while it waits for a turn", subtreeOfA + "&initial", "take-turns; connect; policy /a ann; free-turns", "end"},
	})
}

// A stream gets one reset when a watched znode becomes readable. It neither loses nor repeats the events around it.
func TestGainingAccessResetsAStream(t *testing.T) {
	runStreamScenarios(t, true, []streamScenario{
		{"between two events", subtreeOfA + "&since=MARK",
			"policy /a/x ann; mark; put /a/y; policy /a/x anyone; put /a/z; connect",
			"open; Created /a/y; reset access; open; Created /a/z"},
		{"policy above the path", "/v1/watch/a/x?skip_unreadable",
			"policy /a ann; connect; policy /a anyone; heartbeat", "open; reset access; open"},
		{"policy below a plain watch", "/v1/watch/a",
			"policy /a/x ann; connect; policy /a/x anyone; heartbeat", "open"},
		{"policy for another user", subtreeOfA, "policy /a/x ann; connect; policy /a/x bob; heartbeat", "open"},
		{"ACL for another user", subtreeOfA, "acl /a/x ann; connect; acl /a/x bob; heartbeat", "open"},
		{"first ACL of a znode", subtreeOfA,
			"put /a/y?acl=world:anyone:a; connect; acl /a/y anyone", "open; reset access; open"},
		{"ACL of an ephemeral", subtreeOfA,
			"ephemeral /a/e; acl /a/e ann; connect; put /a/e; put /a/z; acl /a/e anyone; acl /a/e anyone",
			"open; Created /a/z; reset access; open"},
		{"once", subtreeOfA + "&once", "acl /a/x ann; connect; acl /a/x anyone", "open; reset access; open; end"},
		{"once, after a change", subtreeOfA + "&once&since=MARK",
			"acl /a/x ann; mark; put /a/z; acl /a/x anyone; connect", "open; Created /a/z; end"},
		{"initial state", subtreeOfA + "&initial",
			"policy /a/x ann; connect; policy /a/x anyone; put /a/x",
			"state /a; open; reset access; state /a; state /a/x; open"},
		{"ACL on a session's stream", ownSessionsFeed,
			"watch /a persistent_recursive; acl /a/x ann; connect; put /a/x; acl /a/x anyone; heartbeat", "open; reset access; open"},
		{"resumed session", ownSessionsFeed,
			"watch /a persistent_recursive; watch /b exists; policy /a/x ann; put /a/x; mark; policy /a/x anyone; put /b; connect",
			"open; reset access Created /b; open"},
	})
	runStreamScenarios(t, false, []streamScenario{
		{"hidden deletion without the history", subtreeOfA,
			"policy /a/x ann; connect; delete /a/x; policy /a/x anyone; heartbeat", "open; reset access; open"},
		{"busy hidden znode without the history", subtreeOfA,
			"policy /a/x ann; policy /a/y ann; connect; put /a/x; " + strings.Repeat("put /a/y; ", 64) + "policy /a/x anyone; heartbeat",
			"open; reset access; open"},
	})
}

// A stream gets a reset when a descendant becomes unreadable, even if the znode is gone by the time that the stream looks.
func TestLosingADescendantResetsAStream(t *testing.T) {
	const resumed, reset = subtreeOfA + "&since=MARK", "open; reset access; open"
	// These steps cause more events than a member searches for an earlier ACL.
	manyEvents := strings.Repeat("put /b/1/2/3/4/5/6/7/8/9; delete /b; ", 40)
	scenarios := []streamScenario{
		{"ACL", subtreeOfA, "connect; acl /a/x ann; put /a/x; put /a/z", reset + "; Created /a/z"},
		{"policy", subtreeOfA, "connect; policy /a/x ann; heartbeat", reset},
		{"policy that opens again", subtreeOfA, "connect; policy /a/x ann; heartbeat; policy /a/x anyone; heartbeat", reset + "; reset access; open"},
		{"ACL and deletion at once", resumed, "mark; acl /a/x ann; delete /a/x; connect", reset},
		{"ACL and end of the session at once", resumed, "ephemeral /a/e; mark; acl /a/e ann; expire; connect", reset},
		{"deletion and a protected successor at once", resumed, "mark; delete /a/x; put /a/x?acl=world:anyone:a; connect", reset},
		{"ACLs of a child and its parent at once", resumed, "put /a/x/y; mark; acl /a/x/y ann; acl /a/x ann; connect", reset},
		{"ACL of an old ephemeral", resumed, "ephemeral /a/e; " + manyEvents + "mark; acl /a/e ann; expire; connect", reset},
		{"old ephemeral that returns", subtreeOfA, "ephemeral /a/e; acl /a/e ann; " + manyEvents + "connect; acl /a/e anyone", reset},
		{"ephemerals that return", resumed,
			"ephemeral /a/e; ephemeral /a/f; acl /a/e ann; acl /a/f ann; mark; connect; acl /a/e anyone; acl /a/f anyone",
			reset + "; reset access; open"},
		{"initial state", subtreeOfA + "&initial", "connect; acl /a/x ann", "state /a; state /a/x; open; reset access; state /a; open"},

		{"plain watch", "/v1/watch/a", "connect; acl /a/x ann", "open"},
		{"hidden ephemeral", subtreeOfA, "ephemeral /a/e; acl /a/e ann; connect; acl /a/e bob; expire", "open"},
		{"ephemeral that stays readable", subtreeOfA, "ephemeral /a/e; connect; acl /a/e anyone", "open"},
		{"hidden ephemeral on a busy member", subtreeOfA, manyEvents + "ephemeral /a/e; acl /a/e ann; connect; acl /a/e bob", "open"},
		{"readable ephemeral on a busy member", subtreeOfA, manyEvents + "ephemeral /a/e; acl /a/e anyone; connect; acl /a/e anyone", "open"},
		{"old ephemeral that stays readable", subtreeOfA, "ephemeral /a/e; " + manyEvents + "connect; acl /a/e anyone", "open"},
		{"ephemeral that was hidden a while ago", subtreeOfA,
			"ephemeral /a/e; " + strings.Repeat("put /b; ", 40) + "acl /a/e ann; " + strings.Repeat("put /b; ", 40) + "connect; acl /a/e bob", "open"},
		{"child of a hidden znode", subtreeOfA, "put /a/x/y; acl /a/x ann; connect; acl /a/x/y ann", "open"},
		{"ACL under a policy", subtreeOfA, "policy /a/x ann; connect; acl /a/x ann; heartbeat", "open"},
		{"successor of a hidden znode", resumed, "acl /a/x ann; mark; delete /a/x; put /a/x?acl=world:anyone:a; connect", "open"},
	}
	runStreamScenarios(t, false, scenarios)
	runStreamScenarios(t, true, append(scenarios, []streamScenario{
		{"ACL and an open successor at once", resumed, "mark; acl /a/x ann; delete /a/x; put /a/x; connect", reset + "; Created /a/x"},
		{"policy and deletion at once", resumed, "mark; policy /a/x ann; delete /a/x; connect", reset},
		{"policy and ACL at once", resumed, "mark; policy /a/x ann; acl /a/x ann; connect", reset},
		{"policy of a hidden znode", subtreeOfA, "acl /a/x ann; connect; policy /a/x ann; heartbeat", "open"},
		{"child of a hidden znode that is gone", resumed, "put /a/x/y; acl /a/x ann; mark; acl /a/x/y ann; delete /a/x; connect", "open"},
	}...))
}

// A stream with a large initial state repeats it for changes of access at most every two seconds. It sends nothing that
// follows a change before the reset for that change.
func TestFrequentChangesOfAccessShareAReset(t *testing.T) {
	const (
		target  = subtreeOfA + "&initial&include=data"
		hideX   = "put /a/y; put /a/z; connect; acl /a/x ann; "
		hideAll = hideX + "acl /a/y ann; acl /a/z ann; put /a/new; "
		first   = "state /a; state /a/x; state /a/y; state /a/z; open; " +
			"reset access; state /a; state /a/y; state /a/z; open"
	)
	runStreamScenarios(t, true, []streamScenario{
		{"during the pause", target, "fill /a; " + hideAll + "second", first},
		{"after the pause", target, "fill /a; " + hideAll + "second; second; put /a/new",
			first + "; reset access; state /a; state /a/new; open; DataChanged /a/new"},
		{"ordinary event", target, "fill /a; " + hideX + "put /a/y", first + "; DataChanged /a/y"},
		{"rare changes", target, "fill /a; " + hideX + "second; second; acl /a/y ann",
			first + "; reset access; state /a; state /a/z; open"},
		{"small state", target, hideX + "acl /a/y ann; second", first + "; reset access; state /a; state /a/z; open"},
		{"denial during the pause", target, "fill /a; " + hideAll + "acl /a ann; second; second", first + "; end"},
		{"shutdown during the pause", target, "fill /a; " + hideAll + "shut-down", first + "; reset access; end"},
		{"no initial state", subtreeOfA, "fill /a; " + hideX + "acl /a/y ann",
			"open; reset access; open; reset access; open"},
	})
}

// A reset lists only changes that follow the stream's position, that the stream selects, and that the caller may see.
func TestAResetListsOnlyReadableChangesAfterThePosition(t *testing.T) {
	const target = "/v1/watch?initial&skip_unreadable&since=MARK&path=/gained"
	const gain = "policy /gained ann; put /b; mark; policy /gained anyone; "
	runStreamScenarios(t, true, []streamScenario{
		{"hidden change", target + "&path=/a&path=/a/x", "acl /a/x ann; " + gain + "put /a/x; put /a; connect",
			"open; reset access DataChanged /a; state /a; open"},
		{"change at the position", target + "&path=/b", gain + "connect; heartbeat", "open; reset access; state /b; open"},
		{"deleted parent", target + "&path=/a/x/y", "put /a/x/y; " + gain + "delete /a/x; connect", "open; reset access Deleted /a/x/y; open"},
		{"only children", target + "&path=/a/y&events=children", gain + "put /a/y/z; connect",
			"open; reset access ChildrenChanged /a/y; state /a/y; open"},
		{"invalid position", "/v1/watch/a?lastEventId=x", "connect", "reset history; open"},
		{"position out of range", "/v1/watch/a?lastEventId=99999999999999999999", "connect", "reset history; open"},
	})
}

// While the history has a deletion that a policy hid, a resumed stream omits it, even if the older versions have been evicted.
func TestAFormerPolicyHidesTheOldestRetainedDeletion(t *testing.T) {
	withClients(t, withSuperuser, func(c *testClients) {
		c.SetSettings(znode.Settings{HistoryBytes: 32 << 20, SurplusBytes: 1})
		s := &streamStage{testClients: c, target: subtreeOfA + "&since=MARK"}
		steps := "policy /a/x ann; mark; put /a/x; delete /a/x; policy /a/x anyone; " + strings.Repeat("put /a/x; ", 10) + "connect"
		for step := range strings.SplitSeq(steps, "; ") {
			s.perform(step)
		}
		if got := summarizeStream(s.stream); strings.Contains(got, "Deleted") || !strings.Contains(got, "Created /a") {
			c.t.Errorf("the stream sent: %s\nwant the later events without the deletion", got)
		}
	})
}

func TestAFormerPolicyHidesItsEventsWithoutAHistory(t *testing.T) {
	withClients(t, withSuperuser, func(c *testClients) {
		s := &streamStage{testClients: c, target: subtreeOfA + "&since=MARK"}
		for step := range strings.SplitSeq("put /a; policy /a/x ann; mark; put /a/x/name; delete /a/x; remove-policy /a/x; put /a/y; connect", "; ") {
			s.perform(step)
		}
		if got := summarizeStream(s.stream); strings.Contains(got, "/a/x") || !strings.Contains(got, "Created /a/y") {
			c.t.Errorf("the stream sent: %s\nwant only the event of /a/y", got)
		}
	})
}
