package member

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestSASLSettingsAreReadFromTheEnvironment(t *testing.T) {
	for name, value := range map[string]string{
		"HOLT_ZOOKEEPER_ADDR": "127.0.0.1:2181", "HOLT_SASL_JAAS_FILE": "jaas.conf", "HOLT_SASL_SUPERUSERS": "admin, hdfs/nn1@A.COM",
		"HOLT_KERBEROS_RULES": "\n\tRULE:[1:$1]\r\n\tDEFAULT\n", "HOLT_KERBEROS_REMOVE_HOST": "true", "HOLT_REQUIRE_LOGIN": "true",
	} {
		t.Setenv(name, value)
	}
	cfg, err := Load(Config{}, func(string) bool { return false })
	if err != nil {
		t.Fatal(err)
	}
	got, err := cfg.saslConfig()
	if err != nil || !slices.Equal(got.Superusers, []string{"admin", "hdfs/nn1@A.COM"}) || !got.Names.RemoveHost || got.Names.RemoveRealm {
		t.Errorf("saslConfig() = %+v, %v", got, err)
	}
}

func TestInvalidSASLSettingsPreventTheStart(t *testing.T) {
	jaas := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(jaas, []byte("Server {\n DigestLoginModule required\n user_a=\"b;\n};"), 0o600); err != nil {
		t.Fatal(err)
	}
	const addr = "127.0.0.1:2181"
	for want, cfg := range map[string]Config{
		"require HOLT_SASL_JAAS_FILE":                {ZooKeeperAddr: addr, SASLSuperusers: []string{"admin"}},
		"requires HOLT_ZOOKEEPER_ADDR":               {SASLJAASFile: jaas},
		"HOLT_KERBEROS_RULES: rule 1":                {ZooKeeperAddr: addr, SASLJAASFile: jaas, KerberosRules: "RULE:[1:$2]"},
		"HOLT_SASL_JAAS_FILE: " + jaas + ": line 3:": {ZooKeeperAddr: addr, SASLJAASFile: jaas},
	} {
		m := &member{cfg: cfg, log: slog.New(slog.DiscardHandler)}
		if err := m.openSASL(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("openSASL() = %v, want an error with %q", err, want)
		}
	}
}
