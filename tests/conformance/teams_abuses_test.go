package conformance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"holt/raftfsm/znode"
)

// greedyTeam takes all that its policy and its quota allow.
type greedyTeam struct {
	*team
	rng    *rand.Rand
	serial int
}

// abuse is one way in which a team can use up something that all teams share.
type abuse struct {
	name string
	// needsRoom means that the abuse works only if the team has not yet filled its quota and its shares.
	needsRoom bool
	commit    func(*greedyTeam)
}

var abuses = []abuse{
	{"stores data", false, func(c *greedyTeam) {
		c.untilRejected(func() string { return c.send("PUT", "/v1/znodes"+c.newPath(0), c.text(20_000)).code })
	}},
	{"puts its payload into names", true, func(c *greedyTeam) {
		c.untilRejected(func() string { return c.txn(c.createOp(c.newPath(3900), ""), c.createOp(c.newPath(3900), "")) })
	}},
	{"puts its payload into names and ACLs over ZooKeeper's protocol", true, func(c *greedyTeam) {
		zk, _ := c.logInToZooKeeper()
		defer zk.conn.Close()
		c.untilRejected(func() string {
			list := []any{8, 31, "world", "anyone"}
			for range 7 {
				list = append(list, 1, "x509", "CN="+c.text(1000))
			}
			return zk.exchange(call("create", 1, c.newPath(3900), "", list, persistent)).code
		})
	}},
	{"fills the reserve with claims and locks", false, func(c *greedyTeam) {
		c.untilRejected(func() string {
			return c.txn(c.createOp(c.newPath(200), `,"mode":"persistent_with_ttl","ttl_ms":86400000`))
		})
		c.untilRejected(c.inNewSession(func(session string) string {
			return c.send("POST", "/v1/locks"+c.newPath(0), c.text(4000), "Holt-Session", session).code
		}))
	}},
	{"sets watches on long paths", true, func(c *greedyTeam) {
		session := c.must("POST", "/v1/sessions", "").field("id")
		c.untilRejected(func() string { return c.watch(session, c.newPath(3900), "exists") })
	}},
	{"leaks sessions", false, func(c *greedyTeam) {
		c.untilRejected(func() string { return c.send("POST", "/v1/sessions?name="+c.text(120), "").code })
	}},
	{"leaks sessions over ZooKeeper's protocol", false, func(c *greedyTeam) {
		// Watches fill most of the share first, because a connection takes much longer than a request.
		if res := c.send("POST", "/v1/sessions", ""); res.code == ok {
			for range 150 {
				c.watch(res.field("id"), c.newPath(0)+strings.Repeat("n", 3900), "exists")
			}
		}
		c.untilRejected(func() string {
			zk, code := c.logInToZooKeeper()
			_ = zk.conn.Close()
			return code
		})
	}},
	{"sets nested policies", false, func(c *greedyTeam) {
		c.untilRejected(func() string { return c.send("PUT", "/v1/policies"+c.newPath(3900), c.policy()).code })
	}},
	{"creates tokens", false, func(c *greedyTeam) {
		c.untilRejected(func() string { return c.send("POST", "/v1/users/"+c.name+"/tokens", "").code })
	}},
	{"sends keyed reads", true, func(c *greedyTeam) {
		const size = znode.MaxKeptReadBytes - 100
		path := c.newPath(0)
		c.must("PUT", "/v1/znodes"+path, strings.Repeat("x", size))
		for i := range znode.MaxOutcomeBytes/size + 10 {
			c.must("POST", "/v1/txn", `{"ops":[{"op":"get","path":"`+path+`"}]}`, "Idempotency-Key", fmt.Sprint("read-", i))
		}
	}},
	{"overflows the history of events", true, func(c *greedyTeam) {
		const events = 1000
		for range znode.MaxWatches/events + 1 {
			c.watch(c.must("POST", "/v1/sessions", "").field("id"), c.home, "persistent")
		}
		c.txn(slices.Repeat([]string{`{"op":"set","path":"` + c.home + `","data":""}`}, events)...)
		if state := c.w.state(); state.Events.Floor() != state.Zxid {
			c.w.t.Fatalf("the event buffer starts at zxid %d, want it to be empty at %d", state.Events.Floor(), state.Zxid)
		}
	}},
}

// untilRejected repeats a request until a limit rejects it. The state would be full long before the last attempt.
func (c *greedyTeam) untilRejected(request func() (code string)) {
	c.w.t.Helper()
	for range teamSizeLimit / 256 {
		switch code := request(); code {
		case ok:
		case "quota_exceeded", disconnected:
			return
		default:
			c.w.t.Fatalf("a request of %s = %s, want success or a rejection by a limit", c.name, code)
		}
	}
	c.w.t.Fatalf("all %d requests of %s succeeded, want a limit to reject one", teamSizeLimit/256, c.name)
}

// text returns a unique text of between half of size and size bytes.
func (c *greedyTeam) text(size int) string {
	c.serial++
	return fmt.Sprint(c.serial, strings.Repeat("n", size/2+c.rng.IntN(size/2+1)))
}

func (c *greedyTeam) newPath(size int) string { return c.home + "/" + c.text(size) }

func (c *greedyTeam) createOp(path, moreFields string) string {
	return `{"op":"create","path":"` + path + `"` + moreFields + `}`
}

func (c *greedyTeam) txn(ops ...string) (code string) {
	return c.send("POST", "/v1/txn", `{"ops":[`+strings.Join(ops, ",")+`]}`).code
}

func (c *greedyTeam) watch(session, path, mode string) (code string) {
	return c.send("POST", "/v1/sessions/"+session+"/watches", `{"path":"`+path+`","mode":"`+mode+`"}`).code
}

// inNewSession returns a request that opens a session and then calls f.
func (c *greedyTeam) inNewSession(f func(session string) string) func() string {
	return func() string {
		res := c.send("POST", "/v1/sessions", "")
		if res.code != ok {
			return res.code
		}
		return f(res.field("id"))
	}
}

// tidyUp ends the team's sessions and deletes its znodes.
func (c *greedyTeam) tidyUp() {
	for session := range c.w.state().Sessions.All(0) {
		if session.User.Name == c.name {
			c.w.apply(nil, znode.KillSessionOp(session.Owner))
		}
	}
	for child := range c.w.state().Tree.Children(znode.MustPath(c.home), "") {
		c.w.apply(nil, znode.DeleteTreeOp(child.Path()))
	}
}
