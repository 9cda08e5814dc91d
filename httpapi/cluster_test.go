package httpapi_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"
	"testing"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/base/certs"
	"holt/internal/service"
	"holt/internal/service/login"
	"holt/raftfsm/acl"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// GET /v1/cluster?verbose reports the details of the local member, of an unreachable one and of a lagging one. Lag is
// measured from the highest zxid of any member, so the local member can lag too.
func TestVerboseClusterStatusReportsEachMember(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/a\n\nfour").is(201)
	s.do("PUT /v1/znodes/a\n\nfour").is(200)
	s.Fail(apitest.Faults{
		Others: []httpapi.Member{
			{ID: "n2", RaftAddr: "n2:7071", URL: "http://n2:7070", Voter: true}, {ID: "n3", RaftAddr: "n3:7071"},
		},
		Reports: map[string]httpapi.Report{"n3": {Zxid: 1, DiskFull: true}, "gone": {Zxid: 2}},
	})
	c := read[wire.ClusterReport](s.do("GET /v1/cluster?verbose").is(200).has("Holt-Zxid", "2"))
	own := wire.MemberReport{
		ID: "n1", RaftAddr: "127.0.0.1:7071", URL: "http://127.0.0.1:7070", Voter: true, Leader: true,
		Reachable: true, Ready: true, Zxid: 2, AppliedIndex: 7, SnapshotZxid: 1, SnapshotTime: 1_795_301_423_000, Znodes: 2, DataBytes: 4,
		DiskFreeBytes: 1 << 30, Sessions: 2, Streams: 3, Version: "test", UptimeMs: 4,
	}
	silent := wire.MemberReport{ID: "n2", RaftAddr: "n2:7071", URL: "http://n2:7070", Voter: true}
	behind := wire.MemberReport{ID: "n3", RaftAddr: "n3:7071", Reachable: true, Zxid: 1, Lag: 1, DiskFull: true}
	if c.Name != "n1" || c.Leader != "n1" || c.Zxid != 2 || len(c.Members) != 3 {
		t.Fatalf("the cluster is %+v, want name and leader n1, zxid 2 and 3 members", c)
	}
	for i, want := range []wire.MemberReport{own, silent, behind} {
		if c.Members[i] != want {
			t.Errorf("member %d is %+v, want %+v", i, c.Members[i], want)
		}
	}
	// If another member has a higher zxid, the lag is reported for the local member.
	s.Fail(apitest.Faults{NoLeader: true, Others: []httpapi.Member{{ID: "n2"}}, Reports: map[string]httpapi.Report{"n2": {Zxid: 9}}})
	c = read[wire.ClusterReport](s.do("GET /v1/cluster?verbose=true").is(200))
	if c.Leader != "" || c.Members[0].Leader || c.Members[0].Lag != 7 || c.Members[1].Lag != 0 {
		t.Errorf("the cluster is %+v, want no leader and the lags 7 and 0", c)
	}
}

// asJSON ends the headers of a request with a JSON body.
const asJSON = "Content-Type: application/json\n\n"

func TestAddAndRemoveMembersAndTransferLeadership(t *testing.T) {
	s := start(t)
	n2 := wire.Member{ID: "n2", RaftAddr: "n2:7071", URL: "http://n2:7070", Voter: true}
	add := func(more string) string {
		return "POST /v1/cluster/members\n" + asJSON + `{"id":"n2","raft_addr":"n2:7071","url":"http://n2:7070"` + more + `}`
	}
	if c := read[wire.Cluster](s.do(add("")).is(201).has("Holt-Zxid", "0")); len(c.Members) != 2 || c.Members[1] != n2 || c.ClusterID != "c1" {
		t.Errorf("after adding n2, the cluster is %+v, want ID c1 and the second member %+v", c, n2)
	}
	n2.Voter, n2.Observer = false, true
	if c := read[wire.Cluster](s.do(add(`,"voter":false`)).is(200)); len(c.Members) != 2 || c.Members[1] != n2 {
		t.Errorf("after demoting n2, the cluster is %+v, want the second member %+v", c, n2)
	}
	s.do(add(`,"voter":true`)).is(200)
	if c := read[wire.Cluster](s.do("POST /v1/cluster/leader\nContent-Type: application/json\n\n{\"id\":\"n2\"}").is(200)); c.Leader != "n2" || !c.Members[1].Leader {
		t.Errorf("after the transfer, the cluster is %+v, want leader n2", c)
	}
	s.do("POST /v1/cluster/leader\nContent-Type: application/json\n\n{\"id\":\"n1\"}").is(200)
	for _, withoutTarget := range []string{"POST /v1/cluster/leader", "POST /v1/cluster/leader\nContent-Type: application/json\n\n{}", "POST /v1/cluster/leader\nContent-Type: application/json\n\n{\"id\":\"\"}"} {
		if c := read[wire.Cluster](s.do(withoutTarget).is(200)); c.Leader != "n2" {
			t.Errorf("after %q, the cluster is %+v, want leader n2", withoutTarget, c)
		}
	}
	s.do("DELETE /v1/cluster/members/n2").is(204).wantBody("")
	if p := s.do("DELETE /v1/cluster/members/n2").fails(404, wire.NoMember); !strings.Contains(p.Detail, "n2") {
		t.Errorf("removing n2 again returned %+v, want a detail that names n2", p)
	}
	s.do("POST /v1/cluster/members\n" + asJSON + `{"id":"Jörg/2","raft_addr":"[fd00::2]:7071","url":"https://[fd00::2]"}`).is(201)
	s.do("DELETE /v1/cluster/members/J%C3%B6rg%2F2").is(204)
	if s.Proposed() != 0 {
		t.Errorf("the membership changes proposed %d transactions, want 0", s.Proposed())
	}
}

// When adding or removing a member, transferring leadership or upgrading the cluster fails, the response has the
// status, code and detail for that error. It has Retry-After exactly if the error is retryable.
func TestRejectedMembershipChangeReportsTheReason(t *testing.T) {
	requests := []string{
		"POST /v1/cluster/members\n" + asJSON + `{"id":"n2","raft_addr":"n2:7071","url":"http://n2:7070"}`,
		"DELETE /v1/cluster/members/n2", "POST /v1/cluster/leader", "POST /v1/cluster/upgrade",
	}
	for _, c := range []struct {
		err       error
		status    int
		code      wire.Code
		retryable bool
		detail    string
	}{
		{command.Refuse(command.ChangeInvalid, "n2 is not a name"), 400, wire.BadArguments, false, "n2 is not a name"},
		{command.Refuse(command.ChangeNoMember, "there is no n2"), 404, wire.NoMember, false, "there is no n2"},
		{command.Refuse(command.ChangeInProgress, "n3 is being added"), 409, wire.ReconfigInProgress, true, "n3 is being added"},
		{fmt.Errorf("asking: %w", command.Refuse(command.ChangeUnsafe, "n3 does not respond")), 409, wire.ReconfigUnsafe, false, "n3 does not respond"},
		{command.ErrNoLeader, 503, wire.NoLeader, true, ""},
		{command.ErrShuttingDown, 503, wire.ShuttingDown, true, ""},
		{command.ErrUnknown, 504, wire.OutcomeUnknown, false, "GET /v1/cluster"},
	} {
		s := start(t)
		s.Fail(apitest.Faults{Change: c.err})
		for _, request := range requests {
			a := s.do(request)
			p := a.fails(c.status, c.code)
			if p.Retryable != c.retryable || (a.header.Get("Retry-After") != "") != c.retryable || !strings.Contains(p.Detail, c.detail) {
				t.Errorf("%s returned %+v with Retry-After %q, want retryable = %t and a detail with %q", request, p, a.header.Get("Retry-After"), c.retryable, c.detail)
			}
			if request == "POST /v1/cluster/leader" && strings.Contains(p.Detail, "is safe") {
				t.Errorf("%s returned %q, but a repeated transfer can call another election", request, p.Detail)
			}
		}
	}
}

func TestInvalidMembershipRequestsAreRejected(t *testing.T) {
	s := start(t)
	for _, body := range []string{
		``, `{}`, `[]`, `null`, `{"id":"n2"}`, `{"id":"n2","raft_addr":"n2:1"}`, `{"raft_addr":"n2:1","url":"http://n2"}`,
		`{"id":"n2","raft_addr":"n2:1","url":"http://n2","voter":null}`, `{"id":"n2","raft_addr":"n2:1","url":"http://n2","voter":"yes"}`,
		`{"id":"n2","raft_addr":"n2:1","url":"http://n2","observer":true}`, `{"ID":"n2","raft_addr":"n2:1","url":"http://n2"}`,
	} {
		s.do("POST /v1/cluster/members\nContent-Type: application/json\n\n"+body).fails(400, wire.BadArguments)
	}
	member := func(id, addr, url string) string {
		return fmt.Sprintf("POST /v1/cluster/members\n"+asJSON+`{"id":%q,"raft_addr":%q,"url":%q}`, id, addr, url)
	}
	s.do(member("n2", "n2:7071", "http://n2")).is(201)
	for _, id := range []string{"", ".", "..", "a b", " ", "a\u200b", "a\u00a0b", strings.Repeat("n", 256)} {
		s.do(member(id, "n2:7071", "http://n2")).fails(400, wire.BadArguments)
	}
	for _, addr := range []string{"n2", "n2:", ":7071", "n2:0", "n2:65536", "n2:http", "0.0.0.0:7071", "[::]:7071", "n 2:7071", "n2:7071 http://n2",
		strings.Repeat("n", 257) + ":7071"} {
		s.do(member("n2", addr, "http://n2")).fails(400, wire.BadArguments)
	}
	for _, url := range []string{"n2:7070", "ftp://n2", "http://", "http://:7070", "http://n2 observer", "http://ann:secret@n2", "http://n2/?a", "http://n2#a",
		"http://" + strings.Repeat("n", 1025)} {
		p := s.do(member("n2", "n2:7071", url)).fails(400, wire.BadArguments)
		if strings.Contains(p.Detail, "secret") {
			t.Errorf("the error for the URL %q is %q, want it to omit the password", url, p.Detail)
		}
	}
	for request, status := range map[string]int{
		"POST /v1/cluster/members?x=1\n\n{}": 400, "GET /v1/cluster/members": 405, "PUT /v1/cluster/members/n2": 405, "GET /v1/cluster/leader": 405,
		"DELETE /v1/cluster/members/": 404, "DELETE /v1/cluster/members": 405, "DELETE /v1/cluster/members/a/b": 404, "DELETE /v1/cluster/members/%20": 400,
		"DELETE /v1/cluster/members/n2\n\nbody": 400, "POST /v1/cluster/leader\n\nn2": 400, "POST /v1/cluster/leader\nContent-Type: application/json\n\n{\"name\":\"n2\"}": 400,
		"POST /v1/cluster/leader\nContent-Type: application/json\n\n{\"id\":\"a b\"}": 400, "POST /v1/cluster/members\nContent-Type: text/plain\n\n{}": 400,
		"POST /v1/cluster/members\nIdempotency-Key: k\n\n{}": 400, "POST /v1/cluster/members\n\n" + strings.Repeat(" ", 16<<10+1): 413,
		"DELETE /v1/cluster/members/n2\nSec-Fetch-Site: cross-site": 403, "POST /v1/cluster/leader\nOrigin: http://evil.example": 403,
		"DELETE /v1/cluster/members/n2\nHolt-Session: 00000000000000000000000000000000": 410,
	} {
		s.do(request).is(status)
	}
	if members := read[wire.Cluster](s.do("GET /v1/cluster").is(200)).Members; len(members) != 2 || members[1].RaftAddr != "n2:7071" || members[1].URL != "http://n2" {
		t.Errorf("after the rejected requests, the members are %+v, want n1, and n2 at n2:7071 and http://n2", members)
	}
}

// The Host header may name the host in a member's URL, but only while that member belongs to the cluster.
func TestHostsOfCurrentMembersAreAccepted(t *testing.T) {
	tier.Slow(t)
	s := start(t)
	s.do("GET /v1/cluster\nHost: n2.example:7070").fails(421, wire.WrongHost)
	s.Fail(apitest.Faults{Others: []httpapi.Member{{ID: "n2", URL: "http://N2.example:7070"}, {ID: "n3"}, {ID: "n4", URL: "http://[fd00::4]:1"}}})
	for _, host := range []string{"n2.example:7070", "n2.EXAMPLE.", "[fd00::4]:7"} {
		eventually(t, host+" is accepted", func() bool { return s.do("GET /v1/cluster\nHost: "+host).status == 200 })
	}
	s.do("GET /v1/cluster\nHost: n3").fails(421, wire.WrongHost)
	s.Fail(apitest.Faults{})
	eventually(t, "n2.example is rejected", func() bool { return s.do("GET /v1/cluster\nHost: n2.example:7070").status == 421 })
}

// detailedCluster is a Node that also reports a lineage, a pace and whether it awaits data.
type detailedCluster struct {
	httpapi.Cluster
	awaitsData bool
	added      command.MemberSpec // the argument of the last AddMember
}

func (d *detailedCluster) configure(c *apitest.Config) {
	d.Cluster = c.Cluster
	c.Cluster = d
}

func (d *detailedCluster) Status() httpapi.Status {
	s := d.Cluster.Status()
	s.Lineage = apitest.Lineage
	s.AwaitsData = d.awaitsData
	return s
}

func (d *detailedCluster) Pace() time.Duration { return time.Second }

func (d *detailedCluster) AddMember(_ context.Context, m command.MemberSpec) error {
	d.added = m
	return nil
}

// The status has the cluster's version and lineage, and each member's health. A member that requires a seed is not ready
// while the cluster awaits data.
func TestTheStatusDescribesVersionsHealthAndAwaitedData(t *testing.T) {
	for _, awaits := range []bool{false, true} {
		withClients(t, (&detailedCluster{awaitsData: awaits}).configure, func(c *testClients) {
			c.Fail(apitest.Faults{Others: []httpapi.Member{{ID: "n2"}}, Reports: map[string]httpapi.Report{
				"n2": {Ready: true, RequiresSeed: true, LogVersion: 9, HoldsUpgrade: true, Health: command.HealthReport{Health: command.Health{Cause: "disk"}}},
			}})
			for _, query := range []string{"", "?verbose=true"} {
				got := read[wire.Cluster](c.do(operator, "GET /v1/cluster"+query))
				if got.ClusterVersion != c.Status().ClusterVersion || got.Lineage != apitest.Lineage.String() || got.AwaitingData != awaits {
					t.Errorf("with %q, the status is %+v, want the version, the lineage and awaiting_data = %t", query, got, awaits)
				}
			}
			members := read[wire.ClusterReport](c.do(operator, "GET /v1/cluster?verbose=true").has("Holt-History-Bytes", "0")).Members
			if m := members[1]; !members[0].Ready || m.Ready == awaits || m.MaxClusterVersion != 9 || !m.ManualUpgrade || m.Unhealthy != "disk" {
				t.Errorf("with awaiting_data = %t, the members are %+v, want them as they reported", awaits, members)
			}
			c.do(operator, "POST /v1/sync\nPrefer: pace").has("Holt-Pace-Ms", "1000")
		})
	}
}

// A peer certificate lets a member add only itself. A managed member can only update its record.
func TestAPeerCertificateAddsOnlyItsOwnMember(t *testing.T) {
	for _, managed := range []bool{false, true} {
		cluster := &detailedCluster{}
		roots := x509.NewCertPool()
		withClients(t, func(c *apitest.Config) {
			withSuperuser(c)
			cluster.configure(c)
			c.IsManaged = func(string) bool { return managed }
			c.Login.MemberCAs = func() *x509.CertPool { return roots }
		}, func(c *testClients) {
			cert := newPeerCertificate(c.t, "n2")
			roots.AddCert(cert.Leaf)
			proof, err := login.SignMemberProof(cert)
			if err != nil {
				c.t.Fatal(err)
			}
			add := func(name string) testResponse {
				return c.do(operator, "POST /v1/cluster/members\n"+httpapi.MemberProofHeader+": "+proof+jsonBody+
					`{"id":"`+name+`","raft_addr":"127.0.0.1:1","url":"http://127.0.0.1:2","voter":true}`)
			}
			add("n1").fails(403, wire.NoAuth)
			add("n2").is(201)
			if m := cluster.added; !m.Voter || m.UpdateOnly != managed {
				t.Errorf("the added member is %+v, want a voter with UpdateOnly = %t", m, managed)
			}
		})
	}
}

func newPeerCertificate(t *testing.T, name string) *tls.Certificate {
	t.Helper()
	cert, key, err := newCA(t).IssueMember(certs.For{Name: name, Life: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	return &pair
}

// laggingNode is a Reader and a Cluster that needs its lag for each linearizable read and for an upgrade.
type laggingNode struct {
	*apitest.Node
	lag time.Duration
}

func (n *laggingNode) HasRecentState() bool { return false }

func (n *laggingNode) Linearizable(ctx context.Context) (*znode.State, error) {
	select {
	case <-time.After(n.lag):
		return n.State()
	case <-ctx.Done():
		return nil, command.ErrNoLeader
	}
}

func (n *laggingNode) Upgrade(ctx context.Context) error {
	select {
	case <-time.After(n.lag):
		return nil
	case <-ctx.Done():
		return command.ErrUnknown
	}
}

// If the login cannot be confirmed, the change is refused for certain within one wait.
func TestConfirmingALoginDoesNotShortenTheWaitForAMembershipChange(t *testing.T) {
	const wait = service.DefaultWriteWait
	node := new(laggingNode)
	withVirtualServer(t, func(c *apitest.Config) {
		withAccounts(c)
		node.Node = c.Cluster.(*apitest.Node)
		c.Reader, c.Cluster = node, node
	}, func(t *testing.T, s *virtualServer) {
		s.addUser("ann", acl.Superusers)
		upgrade := "POST /v1/cluster/upgrade" + bearer(s.addToken("ann").Secret)
		for _, tt := range []struct {
			lag, took time.Duration
			code      wire.Code // empty for a success
		}{
			{wait * 6 / 10, wait * 12 / 10, ""},
			{time.Hour, wait, wire.NoLeader},
		} {
			node.lag = tt.lag
			began := time.Now()
			if response := s.do(upgrade); tt.code == "" {
				response.is(200)
			} else {
				response.fails(503, tt.code)
			}
			if took := time.Since(began); took != tt.took {
				t.Errorf("with a lag of %v, the upgrade took %v, want %v", tt.lag, took, tt.took)
			}
		}
	})
}
