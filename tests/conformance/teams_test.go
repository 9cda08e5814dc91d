package conformance

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"holt/internal/service"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// The limits of the cluster that two teams share. Together, their quotas and shares fit into the size limit.
const (
	teamSizeLimit = 4 << 20
	teamQuota     = `{"count":300,"bytes":262144,"hard":true}`
)

// team is a client with an account, and with a subtree that has a policy and a hard quota.
type team struct {
	w              *world
	client         *http.Client
	name, password string
	home           string
}

func (w *world) clientOf(name, password string) *team {
	transport := &http.Transport{DialContext: w.network.Dialer("client")}
	w.t.Cleanup(transport.CloseIdleConnections)
	return &team{w: w, client: &http.Client{Transport: transport}, name: name, password: password, home: "/teams/" + name}
}

// addTeam creates a team as the superuser.
func (root *team) addTeam(name string) *team {
	added := root.w.clientOf(name, "password of "+name)
	root.must("PUT", "/v1/users/"+name, `{"password":"`+added.password+`"}`)
	root.must("PUT", "/v1/znodes"+added.home+"?parents=true", "")
	root.must("PUT", "/v1/policies"+added.home, added.policy())
	root.must("PUT", "/v1/quotas"+added.home, teamQuota)
	return added
}

func (c *team) policy() string {
	return `{"acl":[{"scheme":"user","id":"` + c.name + `","perms":"cdrwa"}]}`
}

// send sends an HTTP request. header holds names and values in turn.
func (c *team) send(method, target, body string, header ...string) response {
	c.w.t.Helper()
	req, err := http.NewRequest(method, "http://"+httpAddr+target, strings.NewReader(body))
	c.w.check(err)
	req.SetBasicAuth(c.name, c.password)
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	res, err := c.client.Do(req)
	c.w.check(err)
	defer res.Body.Close()
	if res.StatusCode == http.StatusOK && res.ContentLength > 32<<10 { // No check needs a large response.
		_, err = io.Copy(io.Discard, res.Body)
		c.w.check(err)
		return response{code: ok}
	}
	received, err := io.ReadAll(res.Body)
	c.w.check(err)
	if res.StatusCode < http.StatusBadRequest {
		return response{ok, string(received)}
	}
	return response{httpCode(res, received), string(received)}
}

// must is like send, but fails the test unless the request succeeds.
func (c *team) must(method, target, body string, header ...string) response {
	c.w.t.Helper()
	res := c.send(method, target, body, header...)
	if res.code != ok {
		c.w.t.Fatalf("%s %.80s of %s = %.400s, want success", method, target, c.name, res.text)
	}
	return res
}

// field returns a string in the JSON body of a response, or "".
func (r response) field(name string) string {
	var fields map[string]any
	_ = json.Unmarshal([]byte(r.text), &fields) // An invalid body has no fields.
	text, _ := fields[name].(string)
	return text
}

// logInToZooKeeper opens a session on ZooKeeper's protocol, and returns the code of its login.
func (c *team) logInToZooKeeper() (*zookeeperClient, string) {
	zk := c.w.connectZooKeeper(0, service.SessionID{})
	return zk, zk.exchange(call("auth", opAuth, 0, "digest", c.name+":"+c.password)).code
}

// modestTeam does ordinary work, all of which must succeed.
type modestTeam struct {
	*team
	watcher *zookeeperClient // stays connected throughout
	orders  []string         // the paths that its keyed writes have created
}

func (c *modestTeam) mustCall(zk *zookeeperClient, r *zookeeperRequest) {
	c.w.t.Helper()
	if res := zk.exchange(r); res.code != ok {
		c.w.t.Fatalf("%s of %s = %s, want ok", r, c.name, res.code)
	}
}

func (c *modestTeam) connect() *zookeeperClient {
	c.w.t.Helper()
	zk, code := c.logInToZooKeeper()
	if code != ok {
		c.w.t.Fatalf("the ZooKeeper login of %s = %s, want ok", c.name, code)
	}
	return zk
}

func (c *modestTeam) work() {
	c.w.t.Helper()
	c.orders = append(c.orders, "")
	for i, want := range c.orders {
		res := c.must("POST", "/v1/znodes"+c.home+"/order-?mode=persistent_sequential", "100 EUR", "Idempotency-Key", fmt.Sprint("order-", i))
		if c.orders[i] = res.field("path"); want != "" && c.orders[i] != want {
			c.w.t.Fatalf("the retry of order %d created %s, although the original had created %s", i, c.orders[i], want)
		}
	}
	large := strings.Repeat("x", 100<<10)
	c.must("PUT", "/v1/znodes"+c.home+"/report", large)
	session := c.must("POST", "/v1/sessions", "").field("id")
	c.must("POST", "/v1/locks"+c.home+"/leader", "me", "Holt-Session", session)
	c.must("POST", "/v1/sessions/"+session+"/watches", `{"path":"`+c.home+`/report","mode":"data"}`)
	c.must("DELETE", "/v1/sessions/"+session, "")
	c.must("POST", "/v1/users/"+c.name+"/tokens", "")
	c.must("PUT", fmt.Sprint("/v1/policies", c.home, "/private-", len(c.orders)), c.policy())

	zk := c.connect()
	c.mustCall(zk, call("create", 1, c.home+"/leader/lock-", "me", zookeeperOpenACL, ephemeralSequential))
	c.mustCall(zk, call("setData", 5, c.home+"/report", large+large, -1))
	c.mustCall(zk, call("delete", 2, c.home+"/report", -1))
	c.mustCall(zk, call("closeSession", -11))
	c.mustCall(c.watcher, call("addWatch", 106, c.home, 1))
}

// runTeams lets the team search commit every abuse in a random order, and checks the others after each.
func runTeams(w *world, rng *rand.Rand) {
	w.node.SetSettings(znode.Settings{QuotaBytes: teamSizeLimit, HistoryBytes: int64(rng.IntN(2)) << 20})
	root := w.clientOf(superuser, superuser)
	pay, search := &modestTeam{team: root.addTeam("pay")}, &greedyTeam{team: root.addTeam("search"), rng: rng}
	pay.watcher = pay.connect()
	pay.work()
	for round, i := range rng.Perm(len(abuses)) {
		w.t.Log("search", abuses[i].name)
		if abuses[i].needsRoom || rng.IntN(3) == 0 {
			search.tidyUp()
		}
		abuses[i].commit(search)
		if rng.IntN(len(abuses)) == 0 {
			w.check(w.node.Restart())
		}
		pay.work()
		root.addTeam(fmt.Sprint("newcomer-", round))
		if size := w.state().LiveBytes(); size > teamSizeLimit*5/8 {
			w.t.Fatalf("after the team search %s, the state has %d bytes, want at most the %d that the quotas and shares allow", abuses[i].name, size, teamSizeLimit*5/8)
		}
	}
}

// One team overuses shared resources in several ways, in a random order. After each, another team can still work, a new team
// can be added, and the state stays within the quotas. HOLT_TEST_SEED selects a seed, and HOLT_TEST_LONG runs more of them.
func TestOneTeamCannotHarmAnother(t *testing.T) {
	count := uint64(1)
	if tier.LongEnabled() {
		count = 20
	}
	for _, seed := range tier.SeedRange(t, count) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			o := options{requireLogin: seed%2 == 1, maxDataBytes: 1 << 20}
			withWorld(t, o, func(w *world) { runTeams(w, rand.New(rand.NewPCG(seed, 53))) })
		})
	}
}
