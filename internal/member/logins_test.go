package member

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/acl"
)

// The password with which members log in to each other depends on the peer secret, but not on its byte order mark or
// line ending, and does not contain the secret. Without a secret, there is no login.
func TestTheMemberLoginIsDerivedFromThePeerSecret(t *testing.T) {
	const peerSecret = "0123456789abcdef"
	user, password := secret(peerSecret).memberLogin()
	if user == "" || len(password) < 40 || strings.Contains(password, peerSecret) {
		t.Errorf("memberLogin() = %q, %q; want a user and a long password that does not contain the secret", user, password)
	}
	for text, same := range map[secret]bool{peerSecret + "\r\n": true, "\ufeff" + peerSecret: true, peerSecret + "0": false} {
		if _, other := text.memberLogin(); (other == password) != same {
			t.Errorf("the secret %q gives the password %s, and the clean secret %s; want them to be equal: %t", string(text), other, password, same)
		}
	}
	if user, password := secret("").memberLogin(); user != "" || password != "" {
		t.Errorf("without a secret, memberLogin() = %q, %q; want empty strings", user, password)
	}
}

func TestAMemberWarnsIfItListensBeyondLoopbackWithoutLogins(t *testing.T) {
	for _, tt := range []struct {
		cfg       Config
		wantLines int
	}{
		{Config{HTTPAddr: ":7070"}, 1}, {Config{HTTPAddr: "10.1.2.3:7070"}, 1}, {Config{HTTPAddr: "127.0.0.1:7070"}, 0},
		{Config{HTTPAddr: ":7070", Super: "x"}, 0}, {Config{HTTPAddr: ":7070", UsersFile: "x"}, 0},
	} {
		var log bytes.Buffer
		(&member{cfg: tt.cfg, log: slog.New(slog.NewTextHandler(&log, nil))}).warnIfUnauthenticated()
		if strings.Count(log.String(), "\n") != tt.wantLines {
			t.Errorf("with %+v, the log is %q, want %d lines", tt.cfg, log.String(), tt.wantLines)
		}
	}
}

// ZooKeeper and etcd reject a client without a certificate once they have a client CA. holt would give it full access.
func TestAClientCAMustNotBeTheOnlyProtection(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*Config)
		starts bool
	}{
		"nothing else":             {func(*Config) {}, false},
		"another accepted finding": {func(c *Config) { c.AcceptedFindings = []string{"settings"} }, false},
		"required logins":          {func(c *Config) { c.RequireLogin = true }, true},
		"a superuser":              {func(c *Config) { c.Super = acl.DigestOf("root", "root").Name }, true},
		"an accepted open cluster": {func(c *Config) { c.AcceptedFindings = []string{"open_cluster"} }, true},
	} {
		cfg := defaults()
		cfg.TLSCert, cfg.TLSKey, cfg.TLSClientCA = "m.crt", "m.key", "ca.crt"
		tt.change(&cfg)
		if err := cfg.check(); (err == nil) != tt.starts || err != nil && !strings.Contains(err.Error(), "HOLT_REQUIRE_LOGIN=true") {
			t.Errorf("with a client CA and %s, check() = %v; want success: %t, or else advice", name, err, tt.starts)
		}
	}
}

func TestSASLSettingsAreReadFromTheEnvironment(t *testing.T) {
	for name, value := range map[string]string{
		"HOLT_ZOOKEEPER_ADDR": "127.0.0.1:2181", "HOLT_SASL_JAAS_FILE": "jaas.conf", "HOLT_SASL_SUPERUSERS": "admin, hdfs/nn1@A.COM",
		"HOLT_KERBEROS_RULES": "\n\tRULE:[1:$1]\r\n\tDEFAULT\n", "HOLT_KERBEROS_REMOVE_HOST": "true", "HOLT_REQUIRE_LOGIN": "true",
	} {
		t.Setenv(name, value)
	}
	cfg, err := Load(Config{}, func(string) bool { return false })
	if err != nil {
		t.Fatalf("with the SASL variables, Load() = %v, want nil", err)
	}
	got, err := cfg.saslConfig()
	if err != nil || !slices.Equal(got.Superusers, []string{"admin", "hdfs/nn1@A.COM"}) || !got.Names.RemoveHost || got.Names.RemoveRealm {
		t.Errorf("saslConfig() = %+v, %v; want two superusers, and RemoveHost but not RemoveRealm", got, err)
	}
}
