package zookeeper

import (
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/internal/service/login/jwt/jwttest"
	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// kazoo and the Java client keep their identity while they add eleven JWTs to one connection, and after their member is
// killed. They then resend all eleven, and the ten expired JWTs do not count as failed logins.
func TestClientsSurviveTenJWTRotationsAndAFailover(t *testing.T) {
	tier.Long(t)
	const lifetime, rotation = 6 * time.Second, 2 * time.Second
	const root = "root:hQGiqqixK7L/dR10Eg82ID1r0ekqL0aINabgHUTzfCE=" // The password is "root".
	key := jwttest.NewKey("k")
	sign := func(lifetime time.Duration) string {
		return key.Sign("billing", jwttest.AcceptedUntil(time.Now().Add(lifetime)))
	}
	for name, start := range map[string]func(*testing.T, *zktest.Cluster) *zktest.Program{
		"kazoo": func(t *testing.T, c *zktest.Cluster) *zktest.Program {
			requireKazoo(t)
			return c.Run("kazoo", nil, python, "-u", testdata("kazoo_jwt.py"), c.ConnectString())
		},
		"Java": func(t *testing.T, c *zktest.Cluster) *zktest.Program {
			jar := requireFile(t, "/usr/share/java/zookeeper.jar", "libzookeeper-java")
			return c.Run("java", nil, "java", "-cp", jar, testdata("JwtClient.java"), c.ConnectString())
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := zktest.Start(t, bin, 3, harness.Env{"HOLT_SUPER": root, "HOLT_JWT_ISSUERS_FILE": jwttest.WriteIssuers(t, key)})
			program := start(t, c)
			program.Expect("connected")
			program.Ask(sign(lifetime), "added")
			program.Ask("create", "created")
			for range 9 {
				time.Sleep(rotation)
				program.Ask(sign(lifetime), "added")
			}
			program.Ask(sign(time.Hour), "added")
			time.Sleep(lifetime + time.Second)
			program.Ask("check", "owner after 0 disconnections")

			var connected *harness.Member
			for _, m := range c.Members {
				if !strings.Contains(zktest.Word(zktest.Addr(m), "mntr"), "zk_watch_count\t0\n") {
					connected = m
				}
			}
			if connected == nil {
				t.Fatal("no member reports the client's watch")
			}
			admin, err := client.New(client.Config{Endpoints: c.URLs(0), User: "root", Password: "root"})
			check(t, err)
			defer admin.Close()
			_, err = admin.Transfer(t.Context(), connected.Name)
			check(t, err)
			connected.Kill()
			program.Expect("connected")
			program.Ask("check", "owner after")
			for _, m := range c.Members {
				if m != connected && m.Sum(`holt_http_logins_failed_total\{.*\}`) != 0 {
					t.Errorf("after the failover, member %s counted a failed login, want none", m.Name)
				}
			}
		})
	}
}
