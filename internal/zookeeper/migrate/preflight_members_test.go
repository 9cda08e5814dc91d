package migrate

import (
	"fmt"
	"strings"
	"testing"

	"holt/httpapi/wire"
)

// assignments parses words of the form NAME=value.
func assignments(text string) map[string]string {
	values := map[string]string{}
	for word := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(word, "=")
		values[name] = value
	}
	return values
}

// A member does not start with a client CA alone, so every finding that names the CA also names a setting that goes with it.
func TestPreflightNeverAdvisesAClientCAAlone(t *testing.T) {
	for _, config := range []string{"secureClientPort=2281", "clientPort=2181 secureClientPort=2281", "secureClientPort=2281 ssl.clientAuth=want"} {
		p := Preflight{config: &zooConfig{values: assignments(config + " ssl.keyStore.location=store")}, Schemes: []string{"x509"}}
		p.checkConfig()
		p.CheckMembers([]wire.ZooKeeperPort{{Member: "m1", Settings: assignments("HOLT_ZOOKEEPER_ADDR=:2281 HOLT_TLS_CERT=cert")}}, nil)
		wantLines(t, fmt.Sprint(p.Findings), "HOLT_TLS_CLIENT_CA")
		for _, finding := range p.Findings {
			if strings.Contains(finding.Text, "HOLT_TLS_CLIENT_CA") && !strings.Contains(finding.Text, "HOLT_REQUIRE_LOGIN=true") {
				t.Errorf("with %s, the finding %q advises the CA alone", config, finding.Text)
			}
		}
	}
}

// The preflight warns about each member whose TLS, login or port settings do not match ZooKeeper's, and about members that
// cannot open the port or cannot be checked.
func TestPreflightComparesEachMemberWithZooKeeper(t *testing.T) {
	const (
		defaults = "HOLT_ZOOKEEPER_ADDR=:2181 HOLT_SESSION_TIMEOUT_MAX=1h HOLT_REQUIRE_LOGIN=false "
		mutual   = "HOLT_TLS_CERT=cert HOLT_TLS_CLIENT_CA=ca HOLT_REQUIRE_LOGIN=true "
	)
	// The settings in bad cause one warning. Adding those in advised removes it.
	for _, tt := range []struct{ config, user, bad, advised, want string }{
		{"clientPort=2181", "", "HOLT_TLS_CERT=cert", "HOLT_ZOOKEEPER_PLAINTEXT=true", "requires TLS"},
		{"server.1=a:1:2;2181 secureClientPort=2181 ssl.clientAuth=none", "", "HOLT_TLS_CERT=cert", "HOLT_ZOOKEEPER_PLAINTEXT=true", "requires TLS"},
		{"secureClientPort=2181 ssl.clientAuth=NONE", "", "", "HOLT_TLS_CERT=cert", "has no certificate"},
		{"secureClientPort=2181", "", mutual + "HOLT_TLS_OPTIONAL=true", "HOLT_TLS_OPTIONAL=", "accepts plaintext"},
		{"secureClientPort=2181", "", mutual + "HOLT_REQUIRE_LOGIN=", mutual, "admits anonymous"},
		{"secureClientPort=2181", "", mutual + "HOLT_TLS_CLIENT_CA=", mutual, "does not verify"},
		{"", "", "HOLT_REQUIRE_LOGIN=true", "HOLT_REQUIRE_LOGIN=", "requires a login"},
		{"authProvider.1=auth.SASLAuthenticationProvider", "", "", "HOLT_SASL_JAAS_FILE=jaas", "does not offer SASL"},
		{"", "root", "HOLT_SUPER=root:x", "HOLT_SUPER=operator:x", `has the superuser "root"`},
		{"", "kafka", "HOLT_USERS_FILE=users", "HOLT_USERS_FILE=", "rejects unknown users"},
		{"sslQuorum=true", "", "", "HOLT_PEER_TLS_CERT=cert", "lacks HOLT_PEER_TLS_CERT"},
		{"clientPort=2181 clientPortAddress=[::1]", "", "", "HOLT_ZOOKEEPER_ADDR=[::1]:2181", "listens on all"},
		{"", "", "HOLT_ZOOKEEPER_ADDR=", defaults, "has no ZooKeeper port"},
	} {
		p := Preflight{config: &zooConfig{values: assignments(tt.config)}}
		if tt.user != "" {
			p.digestUsers = map[string]bool{tt.user: true}
		}
		p.CheckMembers([]wire.ZooKeeperPort{
			{Member: "m1", Settings: assignments(defaults + tt.bad + " " + tt.advised)},
			{Member: "m2", Settings: assignments(defaults + tt.bad)},
		}, nil)
		if len(p.Findings) != 1 || !strings.HasPrefix(p.Findings[0].Text, "member m2 "+tt.want) {
			t.Errorf("%+v: the findings are %v, want one that begins with %q", tt, p.Findings, "member m2 "+tt.want)
		}
	}

	p := Preflight{config: &zooConfig{values: assignments("clientPort=2181 secureClientPort=2281")}, digestUsers: map[string]bool{"a": true, "b": true}}
	p.checkClientPorts()
	p.CheckMembers([]wire.ZooKeeperPort{
		{Member: "m1", Settings: assignments(defaults), FileUsers: []string{"a"}, BindError: "permission denied"},
		{Member: "m2", Error: "timeout"},
	}, []wire.User{{Name: "b"}})
	wantLines(t, fmt.Sprint(p.Findings), "HOLT_ZOOKEEPER_PLAINTEXT=true", "warning ssl.clientAuth", `port "2281"`, `in holt: "a", "b"`,
		"m1 cannot open", "m2 could not be checked")
}
