package server

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm"
	"holt/raftfsm/acl"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// revocationDelay is the time after its acknowledgment from which a revocation must hold on every member.
const revocationDelay = 5*time.Second + time.Millisecond

// revokedLogin is a login of the superuser "ann", and the change that revokes it.
type revokedLogin struct {
	usesToken bool
	revoke    func(c *testCluster, via *service.Service, token string) (*znode.Result, error)
}

var revokedLogins = map[string]revokedLogin{
	"token": {true, func(c *testCluster, via *service.Service, token string) (*znode.Result, error) {
		return via.RevokeToken(c.t.Context(), c.superuser(), "ann", token)
	}},
	"password": {false, func(c *testCluster, via *service.Service, _ string) (*znode.Result, error) {
		return via.SetUser(c.t.Context(), c.superuser(), "ann", service.UserUpdate{Password: new("another password")})
	}},
	"group": {true, func(c *testCluster, via *service.Service, _ string) (*znode.Result, error) {
		return via.SetUser(c.t.Context(), c.superuser(), "ann", service.UserUpdate{Groups: []string{}})
	}},
}

// A follower misses a revocation and the change of a secret. The revoked login then sends it writes and reads on both protocols,
// and the follower catches up while they wait.
func TestARevokedLoginAchievesNothingOnAMemberThatIsBehind(t *testing.T) {
	tier.Slow(t)
	const faultTime = revocationDelay + 2*time.Second
	faults := map[string]func(c *testCluster, follower int, apply *slowApply){
		"cut off": func(c *testCluster, follower int, _ *slowApply) {
			c.Isolate(follower)
			time.AfterFunc(faultTime, c.Heal)
		},
		"paused":        func(c *testCluster, follower int, _ *slowApply) { c.Pause(follower, faultTime) },
		"slow to apply": func(c *testCluster, follower int, apply *slowApply) { c.fallBehind(follower, apply, faultTime) },
	}
	for faultName, fault := range faults {
		for loginName, login := range revokedLogins {
			t.Run(faultName+"/"+loginName, func(t *testing.T) {
				var apply slowApply
				s := apply.setup()
				s.logsErrors = true
				s.service = func(c *service.Config) { c.Login.HashCost = bcrypt.MinCost }
				withCluster(t, s, func(_ *testing.T, c *testCluster) {
					c.checkRevocation(login, func(follower int) { fault(c, follower, &apply) })
				})
			})
		}
	}
}

// fallBehind makes a follower lag for about d. It still makes enough progress to stay healthy.
func (c *testCluster) fallBehind(follower int, apply *slowApply, d time.Duration) {
	const perEntry = 1500 * time.Millisecond
	apply[follower].Store(int64(perEntry))
	for at := perEntry / 2; at < d; at += perEntry {
		time.AfterFunc(at, func() { apply[follower].Store(int64(perEntry)) })
	}
	for range d / perEntry {
		must(c.members[c.Leader()].service.Write(c.t.Context(), c.superuser(), "", znode.PutOp(znode.MustPath("/earlier"), "")))
		time.Sleep(100 * time.Millisecond)
	}
}

func (c *testCluster) checkRevocation(login revokedLogin, fault func(follower int)) {
	t, leader, follower := c.t, c.members[c.Leader()].service, c.Followers()[0]
	write := func(op znode.Op) { must(leader.Write(t.Context(), c.superuser(), "", op)) }
	secret := znode.MustPath("/secret")
	create := znode.CreateOp(secret, "old", znode.Persistent)
	create.ACL = must(acl.NewList([]acl.Entry{{Scheme: acl.User, Name: "bob", Perms: acl.All}}))
	write(create)
	password := "the password of ann"
	must(leader.SetUser(t.Context(), c.superuser(), "ann", service.UserUpdate{Password: &password, Groups: []string{acl.Superusers}}))
	token := must(leader.CreateToken(t.Context(), c.superuser(), "ann", "", 0))
	if login.usesToken {
		password = token.Secret
	}
	c.Converge()
	writer, reader := c.connectFor(follower, 30*time.Second), c.connectFor(follower, 30*time.Second)
	for _, client := range []*client{writer, reader} {
		client.ok(auth("ann:" + password))
		want(t, "the secret before the revocation", client.ok(get("/secret")).Text(), "old")
	}
	web := c.httpClient(follower)

	fault(follower)
	write(znode.PutOp(znode.MustPath("/earlier"), ""))
	must(login.revoke(c, leader, token.Hash.ID()))
	replaced := must(leader.Write(t.Context(), c.superuser(), "", znode.SetOp(secret, "replaced"))).Zxid
	time.Sleep(revocationDelay)

	writer.send(set("/secret", "written over ZooKeeper's protocol"))
	reader.send(encode(opSync, "/"), get("/secret"))
	var requests sync.WaitGroup
	for _, request := range []string{
		"PUT /v1/znodes/secret", "PUT /v1/policies/", "GET /v1/znodes/secret?consistency=linearizable", "GET /v1/znodes/secret",
		fmt.Sprint("GET /v1/watch/secret?include=data&once=true&since=", uint64(replaced-1)),
	} {
		requests.Go(func() {
			method, target, _ := strings.Cut(request, " ")
			var body string
			if method == http.MethodPut {
				body = `{"acl":[{"scheme":"user","id":"ann","perms":"cdrwa"}]}`
			}
			r, w := httptest.NewRequestWithContext(t.Context(), method, "http://localhost"+target, strings.NewReader(body)), httptest.NewRecorder()
			r.SetBasicAuth("ann", password)
			r.Header.Set("Content-Type", "application/json")
			if target == "/v1/znodes/secret" && method == http.MethodGet {
				r.Header.Set("Holt-Zxid", fmt.Sprint(uint64(replaced)))
			}
			serveUntilAborted(web.handler, w, r)
			refusals := []int{http.StatusUnauthorized, http.StatusForbidden, http.StatusServiceUnavailable}
			if text := w.Body.String(); strings.Contains(text, "replaced") || !slices.Contains(refusals, w.Code) {
				t.Errorf("%s = %d %s, want a refusal", request, w.Code, text)
			}
		})
	}
	requests.Wait()
	time.Sleep(service.DefaultWriteWait)

	for len(reader.messages) > 0 {
		if m := <-reader.messages; m != nil && int(m.xid) == reader.xid && m.code == codeOK {
			t.Errorf("getData after sync returned %q, want a refusal", m.Text())
		}
	}
	state := c.latest(c.Leader())
	want(t, "the secret", state.Tree.Get(secret).Data(), "replaced")
	want(t, "the number of policies", state.Policies.Len(), 0)
}

// serveUntilAborted calls h, and returns normally if h aborts its response, as a server does.
func serveUntilAborted(h http.Handler, w http.ResponseWriter, r *http.Request) {
	defer func() {
		if p := recover(); p != nil && p != any(http.ErrAbortHandler) {
			panic(p)
		}
	}()
	h.ServeHTTP(w, r)
}

// countedReader counts the reads that ask the leader.
type countedReader struct {
	*raftfsm.Node
	reads *atomic.Int64
}

func (r countedReader) Linearizable(ctx context.Context) (*znode.State, error) {
	r.reads.Add(1)
	return r.Node.Linearizable(ctx)
}

// A write with a token needs no read from the leader while the member is in contact. Without a quorum, the token can still read
// the local state, and its write is refused with a known outcome.
func TestOnlyAMemberThatIsBehindConfirmsALogin(t *testing.T) {
	var reads atomic.Int64
	s := threeMembers
	s.logsErrors = true
	s.raft.Network = raftfsmtest.Network{RoundTrip: 60 * time.Millisecond}
	s.service = func(c *service.Config) { c.Reader = countedReader{c.Reader.(*raftfsm.Node), &reads} }
	withCluster(t, s, func(t *testing.T, c *testCluster) {
		leader, follower := c.members[c.Leader()].service, c.Followers()[0]
		must(leader.SetUser(t.Context(), c.superuser(), "ann", service.UserUpdate{}))
		var ann service.Caller
		token := must(leader.CreateToken(t.Context(), c.superuser(), "ann", "", 0))
		want(t, "the login", leader.Logins().Token(t.Context(), &ann.Identity, token.Secret), nil)
		c.Converge()
		op := znode.PutOp(znode.MustPath("/a"), "")
		before := reads.Load()
		for i := range 60 {
			must(c.members[i%3].service.Write(t.Context(), &ann, "", op))
			time.Sleep(time.Duration(i) * 10 * time.Millisecond)
		}
		want(t, "reads from the leader", reads.Load()-before, 0)

		c.Isolate(follower)
		time.Sleep(revocationDelay)
		_, err := c.members[follower].service.Read(t.Context(), &ann, service.Local)
		want(t, "the error of a local read", err, nil)
		_, err = c.members[follower].service.Write(t.Context(), &ann, "", op)
		if err == nil || service.ErrorOf(err).Code == service.OutcomeUnknown {
			t.Errorf("Write() on the member that is cut off = %v, want a refusal", err)
		}
	})
}

// withStaleFollower runs a scenario on a cluster in which a follower may have missed a revocation. prepare runs before the
// fault, and returns the part that runs during it. That part must cause no read from the leader.
func withStaleFollower(t *testing.T, isCutOff bool, prepare func(c *testCluster, follower int) (during func())) {
	var reads atomic.Int64
	var apply slowApply
	s := apply.setup()
	s.logsErrors = true
	s.service = func(c *service.Config) { c.Reader = countedReader{c.Reader.(*raftfsm.Node), &reads} }
	withCluster(t, s, func(t *testing.T, c *testCluster) {
		follower := c.Followers()[0]
		during := prepare(c, follower)
		c.Converge()
		const faultTime = revocationDelay + 3*time.Second
		if isCutOff {
			c.Isolate(follower)
		} else {
			c.fallBehind(follower, &apply, faultTime)
		}
		time.Sleep(revocationDelay)
		want(t, "the follower has a recent state", c.Node(follower).HasRecentState(), false)
		before := reads.Load()
		during()
		want(t, "reads from the leader", reads.Load()-before, 0)
		time.Sleep(faultTime) // The delayed apply must end before the cluster stops.
	})
}

// An anonymous caller has no login to revoke, so a member that is cut off or behind does not catch up before it proposes
// the caller's write.
func TestAnAnonymousWriteNeedsNoCheckForRevocations(t *testing.T) {
	for name, isCutOff := range map[string]bool{"cut off": true, "behind": false} {
		t.Run(name, func(t *testing.T) {
			withStaleFollower(t, isCutOff, func(c *testCluster, follower int) func() {
				return func() {
					_, err := c.members[follower].service.Write(c.t.Context(), &service.Caller{}, "", znode.PutOp(znode.MustPath("/a"), ""))
					want(c.t, "the write failed", err != nil, isCutOff)
				}
			})
		})
	}
}

// A member that is behind renews a session without catching up first, even if the caller's login could have been revoked. A
// member that is cut off cannot renew it, but does not try to catch up either.
func TestARenewalDoesNotWaitForTheCheckForRevocations(t *testing.T) {
	for name, isCutOff := range map[string]bool{"cut off": true, "behind": false} {
		t.Run(name, func(t *testing.T) {
			withStaleFollower(t, isCutOff, func(c *testCluster, follower int) func() {
				t, leader := c.t, c.members[c.Leader()].service
				must(leader.SetUser(t.Context(), c.superuser(), "ann", service.UserUpdate{}))
				token := must(leader.CreateToken(t.Context(), c.superuser(), "ann", "", 0))
				c.Converge()
				web := c.httpClient(follower)
				post := func(target, body string) *httptest.ResponseRecorder {
					r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost"+target, strings.NewReader(body))
					r.SetBasicAuth("ann", token.Secret)
					w := httptest.NewRecorder()
					web.handler.ServeHTTP(w, r)
					return w
				}
				var session wire.SessionOpened
				opened := post("/v1/sessions?timeout=30s", "")
				if err := json.Unmarshal(opened.Body.Bytes(), &session); err != nil || opened.Code != http.StatusCreated {
					t.Fatalf("POST /v1/sessions = %d %s, want a session", opened.Code, opened.Body)
				}
				return func() {
					for _, request := range []struct{ target, body string }{
						{"/v1/sessions/" + session.ID + "/keepalive", ""},
						{"/v1/keepalive", `["` + session.ID + `"]`},
					} {
						w := post(request.target, request.body)
						if isCutOff {
							want(t, "the status of POST "+request.target, w.Code, http.StatusServiceUnavailable)
						} else if !strings.Contains(w.Body.String(), `"expires_in_ms"`) {
							t.Errorf("POST %s = %d %s, want a renewed lease", request.target, w.Code, w.Body)
						}
					}
					want(t, "the follower has caught up", c.Node(follower).HasRecentState(), false)
				}
			})
		})
	}
}
