package member

import (
	"slices"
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
