package httpapi_test

import (
	"context"
	"net/netip"
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service/limits"
	"holt/raftfsm/command"
)

// withDiagnostics serves all diagnostic routes, with one finding and one ZooKeeper port.
func withDiagnostics(c *apitest.Config) {
	c.Diagnoser = apitest.Findings{{Summary: "a detailed finding"}}
	c.Activity = apitest.NoActivity{}
	c.ZooKeeperPorts = func(context.Context) []wire.ZooKeeperPort { return []wire.ZooKeeperPort{{Member: "n1"}} }
}

// The user in HOLT_MONITOR_USER may diagnose the cluster, but may neither save a backup nor read the settings of the
// ZooKeeper ports.
func TestTheMonitorUserMayOnlyDiagnose(t *testing.T) {
	withClients(t, func(c *apitest.Config) {
		withSuperuser(c)
		withDiagnostics(c)
		c.MonitorUser = "fay"
		c.Login.Users = &fakeUsers{of: map[string]string{"fay": "fay", "bob": "bob"}}
	}, func(c *testClients) {
		for target, allowed := range map[string]string{
			"/v1/diagnosis": "root fay", "/v1/diagnosis/bundle": "root fay", "/v1/diagnosis/timeline": "root fay",
			"/v1/diagnosis?zookeeper=true": "root", "/v1/snapshot": "root",
		} {
			for _, user := range []string{"root", "fay", "bob"} {
				want := 403
				if strings.Contains(allowed, user) {
					want = 200
				}
				c.do(operator, "GET "+target+basic(user)).is(want)
			}
		}
		if d := read[wire.Diagnosis](c.do(operator, "GET /v1/diagnosis?zookeeper=true"+basic("root"))); len(d.Findings) != 1 || len(d.ZooKeeper) != 1 {
			t.Errorf("the diagnosis is %+v, want one finding and one port", d)
		}
		if r := read[wire.ClusterReport](c.do(operator, "GET /v1/cluster?verbose=true"+basic("fay"))); !r.MayDiagnose || r.MayAdminister {
			t.Errorf("the monitor gets the report %+v, want may_diagnose without may_administer", r)
		}
		c.Fail(apitest.Faults{State: command.ErrBehind, Linearizable: command.ErrNoLeader})
		c.do(operator, "GET /v1/diagnosis"+basic("fay")).is(200)
		c.do("127.0.0.1", "GET /v1/diagnosis/bundle").fails(403, wire.NoAuth)
		c.do("127.0.0.1", "GET /v1/diagnosis/bundle"+basic("bob")).fails(503, wire.Behind)
	})
}

// Without a superuser, an ACL closes the bundle and the details of the findings. A member that cannot know whether there
// is an ACL gives its bundle only to a caller on its own machine.
func TestDiagnosisWithoutASuperuser(t *testing.T) {
	const bundle, local = "GET /v1/diagnosis/bundle", "127.0.0.1"
	withClients(t, func(c *apitest.Config) {
		withDiagnostics(c)
		c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0")}
	}, func(c *testClients) {
		c.do(operator, "PUT /v1/znodes/a?acl=world:anyone:r").is(201)
		if d := read[wire.Diagnosis](c.do(operator, "GET /v1/diagnosis").is(200)); len(d.Findings) != 0 {
			t.Errorf("the diagnosis is %+v, want no details", d)
		}
		c.do(local, bundle).fails(403, wire.NoAuth)
		c.Fail(apitest.Faults{State: command.ErrBehind})
		c.do(local, bundle).is(200)
		c.do(local, bundle+"\nX-Forwarded-For: "+operator).fails(503, wire.Behind)
		c.do(operator, bundle+"\nX-Forwarded-For: "+local).fails(503, wire.Behind)
	})
}

// Backups and bundles are attachments that no cache may keep. They share a limit, to which HEAD is not subject.
func TestDownloadsAreLimitedAndNeverCached(t *testing.T) {
	for target, mediaType := range map[string]string{"/v1/snapshot": "application/octet-stream", "/v1/diagnosis/bundle": "application/gzip"} {
		withClients(t, withDiagnostics, func(c *testClients) {
			c.flood(hog, limits.MaxBackups, "GET "+target+"\nUnread: true")
			c.do(hog, "GET "+target).fails(429, wire.Throttled)
			a := c.do(hog, "HEAD "+target).is(200).wantBody("").has("Content-Type", mediaType)
			a.has("Cache-Control", "no-store, no-transform").has("X-Content-Type-Options", "nosniff")
			if got := a.header.Get("Content-Disposition"); !strings.HasPrefix(got, "attachment;") {
				t.Errorf("%s has the disposition %q, want an attachment", target, got)
			}
		})
	}
}

func TestRoutesWithoutABackendAreNotImplemented(t *testing.T) {
	withClients(t, func(c *apitest.Config) {
		c.RestoreWithAccess = nil
		c.Import = nil
	}, func(c *testClients) {
		for _, request := range []string{
			"GET /v1/diagnosis", "GET /v1/diagnosis/bundle", "GET /v1/diagnosis/timeline", "GET /v1/cluster/samples",
			"PUT /v1/snapshot?with_access=true", "PUT /v1/snapshot?exact_import=true",
		} {
			c.do(operator, request).fails(501, wire.NotImplemented)
		}
	})
}

func TestAdministrativeResponsesCarryTheMembersZxid(t *testing.T) {
	withClients(t, func(c *apitest.Config) {
		withAccounts(c)
		withDiagnostics(c)
	}, func(c *testClients) {
		c.do(operator, "PUT /v1/users/ann"+basic("root")+jsonBody+`{}`).is(201)
		for _, route := range []string{
			"clients", "diagnosis", "diagnosis/bundle", "diagnosis/timeline", "cluster/samples", "quotas?all=true", "users", "users/ann",
		} {
			c.do(operator, "GET /v1/"+route+basic("root")).is(200).has("Holt-Zxid", "1")
		}
	})
}
