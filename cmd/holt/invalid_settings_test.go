package main

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/internal/base/setting"
	"holt/internal/member"
	"holt/tests/processtest"
	"holt/tests/tier"
)

// leakMark is part of every secret in these tests, and must not appear in any output.
const leakMark = "do-not-show-me"

// invalidSetting is a value that holt serve must reject when the variables in otherEnv are also set.
type invalidSetting struct {
	value    string
	otherEnv []string
	alsoWant string // text that the error must contain, besides the variable's name
}

func invalidValues(all ...string) (out []invalidSetting) {
	for _, v := range all {
		out = append(out, invalidSetting{value: v})
	}
	return out
}

// clusterList is a value of HOLT_CLUSTER that includes m1.
const clusterList = "m1=127.0.0.1:1=http://127.0.0.1:2,m2=127.0.0.1:3=http://127.0.0.1:4"

// invalidSettings returns invalid values for every variable of holt serve.
func invalidSettings() map[string][]invalidSetting {
	long := strings.Repeat("n", 256)
	notAddresses := []string{"127.0.0.1", "7070", "127.0.0.1:99999", "127.0.0.1:-1", "127.0.0.1:no-such-port", "a b:70", "http://127.0.0.1:7070"}
	notURLs := []string{"host:7070", "ftp://host", "http://", "://", "http://a b", "/path", "http://:7070"}
	notNumbers := []string{"many", "1.5", "1e-3", "0x", "99999999999999999999"}
	notTimes := []string{"500", "soon", "1 month", "10000000h", "-1s"}
	notBools := []string{"perhaps", "2", "ja"}
	zooKeeperPort := []string{"HOLT_ZOOKEEPER_ADDR=127.0.0.1:0"}
	return map[string][]invalidSetting{
		"HOLT_NAME":           append(invalidValues(long, "two words", "line\nline", `"m1"`), invalidSetting{"m9", []string{"HOLT_CLUSTER=" + clusterList}, "HOLT_CLUSTER"}),
		"HOLT_HTTP_ADDR":      invalidValues(notAddresses...),
		"HOLT_URL":            invalidValues(notURLs...),
		"HOLT_RAFT_ADDR":      append(invalidValues(notAddresses...), invalidSetting{"0.0.0.0:7071", nil, "HOLT_PEER_SECRET"}, invalidSetting{"127.0.0.1:7070", []string{"HOLT_HTTP_ADDR=127.0.0.1:7070"}, "HOLT_HTTP_ADDR"}),
		"HOLT_RAFT_ADVERTISE": append(invalidValues(notAddresses...), invalidSetting{"10.1.2.3:7071", nil, "HOLT_PEER_SECRET"}, invalidSetting{"127.0.0.1:9", []string{"HOLT_CLUSTER=" + clusterList}, "m1"}),
		"HOLT_DATA_DIR":       invalidValues("/dev/null/data", "/proc/no-such-folder/data", `"data"`, "data\r", "data ", "~/data", "\ufeffdata"),
		"HOLT_CLUSTER": invalidValues("m1", "m1=127.0.0.1", "m1=127.0.0.1=http://h", "m1=127.0.0.1:99999=http://h", "m1=127.0.0.1:1=h:7070", "m1=127.0.0.1:1=http://:7070",
			"=127.0.0.1:1=http://h", clusterList+",m1=127.0.0.1:9=http://h", clusterList+",m3=127.0.0.1:1=http://h", "m1=0.0.0.0:1=http://h,m2=127.0.0.1:2=http://i",
			"m1=127.0.0.1:1=http://h,m2=:2=http://i", `"`+clusterList+`"`, "'m1'=127.0.0.1:1=http://h"),
		"HOLT_JOIN":             invalidValues("http://", "ftp://h", "http://a,http://b:x", "http://host/path", strings.Repeat("http://a,", 64)+"http://a"),
		"HOLT_REPLACE":          append(invalidValues(notBools...), invalidSetting{"true", nil, "HOLT_JOIN"}),
		"HOLT_VOTER":            append(invalidValues(notBools...), invalidSetting{"false", nil, "HOLT_JOIN"}),
		"HOLT_REPLICAS_FILE":    invalidValues("/no/such/file", "/proc", "/etc/passwd"),
		"HOLT_PEER_SECRET":      {{value: leakMark}, {leakMark + leakMark, []string{"HOLT_PEER_SECRET_FILE=/etc/hostname"}, "HOLT_PEER_SECRET_FILE"}},
		"HOLT_PEER_SECRET_FILE": {{value: "/no/such/file"}, {value: "/proc"}, {"SHORT", nil, "16 characters"}},

		"HOLT_PEER_FORMER_SECRET_FILE": {{value: "/no/such/file"}, {value: "/dev/null"}, {"SHORT", nil, "16 characters"}},

		"HOLT_TLS_CERT":          append(invalidValues("cert.pem", `"cert.pem"`), invalidSetting{"/no/such/file", []string{"HOLT_TLS_KEY=/no/such/file"}, "/no/such/file"}, invalidSetting{"/etc/hostname", []string{"HOLT_TLS_KEY=/etc/hostname"}, "certificate"}),
		"HOLT_TLS_KEY":           invalidValues("key.pem", "key.pem "),
		"HOLT_TLS_CLIENT_CA":     {{"ca.pem", nil, "HOLT_TLS_CERT"}},
		"HOLT_TLS_OPTIONAL":      append(invalidValues(notBools...), invalidSetting{"true", nil, "HOLT_TLS_CERT"}),
		"HOLT_PEER_TLS_CERT":     append(invalidValues("cert.pem"), invalidSetting{"/no/such/file", []string{"HOLT_PEER_TLS_KEY=/no/such/file", "HOLT_PEER_TLS_CA=/no/such/file"}, "/no/such/file"}),
		"HOLT_PEER_TLS_KEY":      invalidValues("key.pem"),
		"HOLT_PEER_TLS_CA":       invalidValues("ca.pem"),
		"HOLT_PEER_TLS_OPTIONAL": append(invalidValues(notBools...), invalidSetting{"true", nil, "HOLT_PEER_TLS_CERT"}),
		"HOLT_CA":                {{"/no/such/file", nil, "/no/such/file"}, {"/etc/hostname", nil, "no certificate"}},

		"HOLT_SUPER_PASSWORD_FILE":  {{"/etc/passwd", nil, "HOLT_SUPER"}, {"/no/such/file", []string{"HOLT_SUPER=root"}, ""}},
		"HOLT_SUPER":                invalidValues("root", "root:secret", ":"+strings.Repeat("A", 43)+"=", "root:D/InIHSb7yEEbrWz8b9l71RjZJU="),
		"HOLT_USERS_FILE":           {{value: "/no/such/file"}, {value: "/proc"}, {"SHORT", nil, "line 1"}},
		"HOLT_REQUIRE_LOGIN":        append(invalidValues(notBools...), invalidSetting{"true", nil, "HOLT_USERS_FILE"}),
		"HOLT_MAX_DATA_BYTES":       invalidValues(append(notNumbers, "0", "-1", "16777217")...),
		"HOLT_MAX_BYTES_IN_FLIGHT":  invalidValues(append(notNumbers, "67108863", "-1")...),
		"HOLT_MAX_REQUESTS":         invalidValues(append(notNumbers, "0", "-1")...),
		"HOLT_ALLOWED_HOSTS":        invalidValues("http://host", "a b", ":7070", "host/path", "good,b\x07d"),
		"HOLT_REQUIRE_PRECONDITION": invalidValues(notBools...),
		"HOLT_MAX_STREAMS":          invalidValues(append(notNumbers, "0", "-1")...),
		"HOLT_SESSION_TIMEOUT_MIN":  append(invalidValues(append(notTimes, "0", "1ns")...), invalidSetting{"10s", []string{"HOLT_SESSION_TIMEOUT_MAX=5s"}, "HOLT_SESSION_TIMEOUT_MAX"}),
		"HOLT_SESSION_TIMEOUT_MAX":  invalidValues(append(notTimes, "1ms")...),
		"HOLT_WRITE_WAIT":           invalidValues(append(notTimes, "0")...),
		"HOLT_HEARTBEAT":            invalidValues(append(notTimes, "0", "1ns")...),
		"HOLT_QUOTA_BYTES":          invalidValues(append(notNumbers, "0", "-1", "1XB", "2000TiB")...),
		"HOLT_HISTORY_BYTES":        invalidValues(append(notNumbers, "-1", "MiB", "2000TiB")...),
		"HOLT_SNAPSHOT_BYTES":       invalidValues(append(notNumbers, "0", "-1")...),
		"HOLT_DISK_RESERVE":         invalidValues(append(notNumbers, "-1", "9223372036854775808")...),
		"HOLT_DIGEST_EVERY":         invalidValues(append(notTimes, "1ms")...),
		"HOLT_BACKUP_DIR":           {{value: "/some/folder"}, {"/dev/null/backups", []string{"HOLT_BACKUP_EVERY=1h"}, "HOLT_BACKUP_DIR"}, {`'backups'`, []string{"HOLT_BACKUP_EVERY=1h"}, "quotes"}},
		"HOLT_BACKUP_EVERY":         append(invalidValues(append(notTimes, "1ms")...), invalidSetting{"1h", nil, "HOLT_BACKUP_DIR"}),
		"HOLT_BACKUP_KEEP":          invalidValues(append(notNumbers, "0", "-1", "100001")...),
		"HOLT_ACCEPTED_FINDINGS":    invalidValues("open-cluster", "open_cluster,all"),
		"HOLT_UI_BANNER":            invalidValues("red:", "two\nlines", "\x1b[31m", strings.Repeat("é", 201)),
		"HOLT_UI_READ_ONLY":         invalidValues(notBools...),
		"HOLT_LOG_LEVEL":            invalidValues("loud", "INFO!"),
		"HOLT_BACKUP_RECIPIENTS":    invalidValues("age1", "ssh-ed25519 AAAA"),
		"HOLT_UPGRADE":              invalidValues("never", "Manual", "true"),
		"HOLT_AWAIT_DATA":           invalidValues(notBools...),
		"HOLT_SEED":                 {{"no-such-file", nil, "correct the path"}, {".", nil, "empty directory"}},
		"HOLT_SEED_VALUES":          invalidValues("Typed", "true"),
		"HOLT_SEED_SLASHES":         invalidValues("escaped", "typed"),
		"HOLT_LOG_FORMAT":           invalidValues("xml", "TEXT"),
		"HOLT_PPROF_ADDR":           invalidValues(append(notAddresses, "0.0.0.0:6060", ":6060", "10.1.2.3:6060", "example.com:6060", "[::]:6060")...),
		"HOLT_ZOOKEEPER_ADDR":       invalidValues(notAddresses...),
		"HOLT_ZOOKEEPER_WORDS":      invalidValues("RUOK", "ruok,kill"),
		"HOLT_ZOOKEEPER_PLAINTEXT":  invalidValues(notBools...),

		"HOLT_ZOOKEEPER_AWAIT_IMPORT": invalidValues(notBools...),

		"HOLT_SASL_JAAS_FILE":        {{"jaas.conf", nil, "HOLT_ZOOKEEPER_ADDR"}, {"/no/such/file", zooKeeperPort, "/no/such/file"}, {"SHORT", zooKeeperPort, "line 1"}},
		"HOLT_SASL_SUPERUSERS":       {{"admin", nil, "HOLT_SASL_JAAS_FILE"}},
		"HOLT_KERBEROS_RULES":        {{"RULE:[1:$2]\nDEFAULT", append(zooKeeperPort, "HOLT_SASL_JAAS_FILE=jaas.conf"), "rule 1"}},
		"HOLT_KERBEROS_REMOVE_HOST":  {{value: "perhaps"}, {"true", nil, "HOLT_SASL_JAAS_FILE"}},
		"HOLT_KERBEROS_REMOVE_REALM": {{value: "perhaps"}, {"true", nil, "HOLT_SASL_JAAS_FILE"}},

		"HOLT_MONITOR_GROUP":    invalidValues("ops,dev", "on call"),
		"HOLT_MONITOR_USER":     invalidValues("user:prometheus"),
		"HOLT_BACKUP_GROUP":     invalidValues("ops,dev", "on call"),
		"HOLT_TOKEN_TTL_MAX":    invalidValues(append(notTimes, "1ms")...),
		"HOLT_JWT_ISSUERS_FILE": invalidValues("/no/such/file"),

		"HOLT_ACCESS_LOG":      invalidValues(notBools...),
		"HOLT_AUDIT_LOG":       invalidValues("/dev/null/audit.log", "/", `"audit.log"`, "~/audit.log"),
		"HOLT_CORS_ORIGINS":    invalidValues("app.example", "https://app.example/page", "https://*.example", "null"),
		"HOLT_TRUSTED_PROXIES": invalidValues("proxy.example", "10.0.0.0/33", "10.0.0.1:80", "fe80::1%eth0"),
		"HOLT_PROXY_PROTOCOL":  invalidValues(append(notBools, "true")...),

		"HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX": invalidValues(append(notTimes, "1s")...),
	}
}

// For each invalid value, holt serve exits with status 2 and one line that names the variable and reveals no secret,
// and leaves no file. The test also requires an invalid value for every field of member.Config.
func TestServeRejectsEachInvalidSettingByName(t *testing.T) {
	tier.Slow(t)
	all := invalidSettings()
	for f := range reflect.TypeFor[member.Config]().Fields() {
		if name := setting.Variable(f); len(all[name]) == 0 {
			t.Errorf("invalidSettings has no value for %s; add one", name)
		}
	}
	all["HOLT_DATADIR"] = invalidValues("data") // misspelt
	short := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(short, []byte(leakMark), 0o600); err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	slots := make(chan struct{}, 4) // limits the number of concurrent processes
	for variable, list := range all {
		for _, n := range list {
			if n.value == "SHORT" {
				n.value = short
			}
			wg.Go(func() {
				slots <- struct{}{}
				defer func() { <-slots }()
				expectServeRejects(t, variable, n)
			})
		}
	}
	wg.Wait()
}

// expectServeRejects checks that holt serve rejects a setting. It runs concurrently, so it must not call t.Fatal.
func expectServeRejects(t *testing.T, variable string, n invalidSetting) {
	self, err := os.Executable()
	if err != nil {
		t.Errorf("finding the test binary: %v", err)
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), processtest.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, self, "serve")
	cmd.Dir = t.TempDir()
	cmd.Env = append(append([]string{"HOLT_NAME=m1", "HOLT_HTTP_ADDR=127.0.0.1:0", "HOLT_RAFT_ADDR=127.0.0.1:0"}, n.otherEnv...), variable+"="+n.value)
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	message := strings.TrimSuffix(string(out), "\n")
	switch {
	case !errors.As(err, &exit) || exit.ExitCode() != cli.ExitUsage:
		t.Errorf("%s=%q: %v, want exit code %d: %s", variable, n.value, err, cli.ExitUsage, message)
	case !strings.Contains(message, variable) || !strings.Contains(message, n.alsoWant) || strings.Contains(message, "\n") || len(message) > 600:
		t.Errorf("%s=%q: want one short line with the variable's name%s, got: %s", variable, n.value, " "+n.alsoWant, message)
	case strings.Contains(message, leakMark):
		t.Errorf("%s=%q: the error reveals the secret: %s", variable, n.value, message)
	}
	if entries, err := os.ReadDir(cmd.Dir); err != nil || len(entries) > 0 {
		t.Errorf("%s=%q: holt serve left the files %v (%v), want none", variable, n.value, entries, err)
	}
}
