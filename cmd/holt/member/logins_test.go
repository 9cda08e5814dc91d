package member

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"
)

// Members with one secret show the same, wherever the secret came from; others show another, and nobody shows the secret.
func TestMembersLogInByTheirSecret(t *testing.T) {
	const word = "0123456789abcdef"
	user, password := secret(word).memberLogin()
	if user == "" || len(password) < 40 || strings.Contains(password, word) {
		t.Errorf("%s shows %s", user, password)
	}
	for text, same := range map[secret]bool{word + "\r\n": true, "\ufeff" + word: true, word + "0": false} {
		if _, other := text.memberLogin(); (other == password) != same {
			t.Errorf("of %q it is %s", string(text), other)
		}
	}
	if user, password := secret("").memberLogin(); user != "" || password != "" {
		t.Errorf("without a secret it is %s, %s", user, password)
	}
}

// Who listens to others than this machine without any login says so, in one line.
func TestAMemberOpenToEverybodySaysSo(t *testing.T) {
	for _, tt := range []struct {
		cfg  Config
		says int
	}{
		{Config{HTTPAddr: ":7070"}, 1}, {Config{HTTPAddr: "10.1.2.3:7070"}, 1}, {Config{HTTPAddr: "127.0.0.1:7070"}, 0},
		{Config{HTTPAddr: ":7070", Super: "x"}, 0}, {Config{HTTPAddr: ":7070", UsersFile: "x"}, 0},
	} {
		var log bytes.Buffer
		(&member{cfg: tt.cfg, log: slog.New(slog.NewTextHandler(&log, nil))}).warnIfUnauthenticated()
		if strings.Count(log.String(), "\n") != tt.says {
			t.Errorf("%+v says %q", tt.cfg, log.String())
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
		t.Fatal(err)
	}
	got, err := cfg.saslConfig()
	if err != nil || !slices.Equal(got.Superusers, []string{"admin", "hdfs/nn1@A.COM"}) || !got.Names.RemoveHost || got.Names.RemoveRealm {
		t.Errorf("saslConfig() = %+v, %v", got, err)
	}
}
