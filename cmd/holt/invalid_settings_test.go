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
	"holt/cmd/holt/member"
	"holt/cmd/holt/processtest"
	"holt/cmd/holt/setting"
	"holt/tests/tier"
)

// leakMark is in every secret of these tests, and must be in nothing the program says.
const leakMark = "do-not-show-me"

// nonsense is what a variable must not be set to, with what else is set then.
type nonsense struct {
	value string
	with  []string
	also  string // besides the variable, what the sentence names
}

func values(all ...string) (out []nonsense) {
	for _, v := range all {
		out = append(out, nonsense{value: v})
	}
	return out
}

// aList is a cluster in which m1 is a member.
const aList = "m1=127.0.0.1:1=http://127.0.0.1:2,m2=127.0.0.1:3=http://127.0.0.1:4"

// nonsenses are of every variable of holt serve.
func nonsenses() map[string][]nonsense {
	long := strings.Repeat("n", 256)
	notAddresses := []string{"127.0.0.1", "7070", "127.0.0.1:99999", "127.0.0.1:-1", "127.0.0.1:no-such-port", "a b:70", "http://127.0.0.1:7070"}
	notURLs := []string{"host:7070", "ftp://host", "http://", "://", "http://a b", "/path", "http://:7070"}
	notNumbers := []string{"many", "1.5", "1e-3", "0x", "99999999999999999999"}
	notTimes := []string{"500", "soon", "1 month", "10000000h", "-1s"}
	notBools := []string{"perhaps", "2", "ja"}
	zooKeeperPort := []string{"HOLT_ZOOKEEPER_ADDR=127.0.0.1:0"}
	return map[string][]nonsense{
		"HOLT_NAME":           append(values(long, "two words", "line\nline", `"m1"`), nonsense{"m9", []string{"HOLT_CLUSTER=" + aList}, "HOLT_CLUSTER"}),
		"HOLT_HTTP_ADDR":      values(notAddresses...),
		"HOLT_URL":            values(notURLs...),
		"HOLT_RAFT_ADDR":      append(values(notAddresses...), nonsense{"0.0.0.0:7071", nil, "HOLT_PEER_SECRET"}, nonsense{"127.0.0.1:7070", []string{"HOLT_HTTP_ADDR=127.0.0.1:7070"}, "HOLT_HTTP_ADDR"}),
		"HOLT_RAFT_ADVERTISE": append(values(notAddresses...), nonsense{"10.1.2.3:7071", nil, "HOLT_PEER_SECRET"}, nonsense{"127.0.0.1:9", []string{"HOLT_CLUSTER=" + aList}, "m1"}),
		"HOLT_DATA_DIR":       values("/dev/null/data", "/proc/no-such-folder/data", `"data"`, "data\r", "data ", "~/data", setting.ByteOrderMark+"data"),
		"HOLT_CLUSTER": values("m1", "m1=127.0.0.1", "m1=127.0.0.1=http://h", "m1=127.0.0.1:99999=http://h", "m1=127.0.0.1:1=h:7070", "m1=127.0.0.1:1=http://:7070",
			"=127.0.0.1:1=http://h", aList+",m1=127.0.0.1:9=http://h", aList+",m3=127.0.0.1:1=http://h", "m1=0.0.0.0:1=http://h,m2=127.0.0.1:2=http://i",
			"m1=127.0.0.1:1=http://h,m2=:2=http://i", `"`+aList+`"`, "'m1'=127.0.0.1:1=http://h"),
		"HOLT_JOIN":             values("http://", "ftp://h", "http://a,http://b:x", "http://host/path", strings.Repeat("http://a,", 64)+"http://a"),
		"HOLT_REPLACE":          append(values(notBools...), nonsense{"true", nil, "HOLT_JOIN"}),
		"HOLT_VOTER":            append(values(notBools...), nonsense{"false", nil, "HOLT_JOIN"}),
		"HOLT_REPLICAS_FILE":    values("/no/such/file", "/proc", "/etc/passwd"),
		"HOLT_PEER_SECRET":      {{value: leakMark}, {leakMark + leakMark, []string{"HOLT_PEER_SECRET_FILE=/etc/hostname"}, "HOLT_PEER_SECRET_FILE"}},
		"HOLT_PEER_SECRET_FILE": {{value: "/no/such/file"}, {value: "/proc"}, {"SHORT", nil, "16 characters"}},

		"HOLT_PEER_FORMER_SECRET_FILE": {{value: "/no/such/file"}, {value: "/dev/null"}, {"SHORT", nil, "16 characters"}},

		"HOLT_TLS_CERT":          append(values("cert.pem", `"cert.pem"`), nonsense{"/no/such/file", []string{"HOLT_TLS_KEY=/no/such/file"}, "/no/such/file"}, nonsense{"/etc/hostname", []string{"HOLT_TLS_KEY=/etc/hostname"}, "certificate"}),
		"HOLT_TLS_KEY":           values("key.pem", "key.pem "),
		"HOLT_TLS_CLIENT_CA":     {{"ca.pem", nil, "HOLT_TLS_CERT"}},
		"HOLT_TLS_OPTIONAL":      append(values(notBools...), nonsense{"true", nil, "HOLT_TLS_CERT"}),
		"HOLT_PEER_TLS_CERT":     append(values("cert.pem"), nonsense{"/no/such/file", []string{"HOLT_PEER_TLS_KEY=/no/such/file", "HOLT_PEER_TLS_CA=/no/such/file"}, "/no/such/file"}),
		"HOLT_PEER_TLS_KEY":      values("key.pem"),
		"HOLT_PEER_TLS_CA":       values("ca.pem"),
		"HOLT_PEER_TLS_OPTIONAL": append(values(notBools...), nonsense{"true", nil, "HOLT_PEER_TLS_CERT"}),
		"HOLT_CA":                {{"/no/such/file", nil, "/no/such/file"}, {"/etc/hostname", nil, "no certificate"}},

		"HOLT_SUPER_PASSWORD_FILE":  {{"/etc/passwd", nil, "HOLT_SUPER"}, {"/no/such/file", []string{"HOLT_SUPER=root"}, ""}},
		"HOLT_SUPER":                values("root", "root:secret", ":"+strings.Repeat("A", 43)+"=", "root:D/InIHSb7yEEbrWz8b9l71RjZJU="),
		"HOLT_USERS_FILE":           {{value: "/no/such/file"}, {value: "/proc"}, {"SHORT", nil, "line 1"}},
		"HOLT_REQUIRE_LOGIN":        append(values(notBools...), nonsense{"true", nil, "HOLT_USERS_FILE"}),
		"HOLT_MAX_DATA_BYTES":       values(append(notNumbers, "0", "-1", "16777217")...),
		"HOLT_MAX_BYTES_IN_FLIGHT":  values(append(notNumbers, "67108863", "-1")...),
		"HOLT_MAX_REQUESTS":         values(append(notNumbers, "0", "-1")...),
		"HOLT_ALLOWED_HOSTS":        values("http://host", "a b", ":7070", "host/path", "good,b\x07d"),
		"HOLT_REQUIRE_PRECONDITION": values(notBools...),
		"HOLT_MAX_STREAMS":          values(append(notNumbers, "0", "-1")...),
		"HOLT_SESSION_TIMEOUT_MIN":  append(values(append(notTimes, "0", "1ns")...), nonsense{"10s", []string{"HOLT_SESSION_TIMEOUT_MAX=5s"}, "HOLT_SESSION_TIMEOUT_MAX"}),
		"HOLT_SESSION_TIMEOUT_MAX":  values(append(notTimes, "1ms")...),
		"HOLT_WRITE_WAIT":           values(append(notTimes, "0")...),
		"HOLT_HEARTBEAT":            values(append(notTimes, "0", "1ns")...),
		"HOLT_QUOTA_BYTES":          values(append(notNumbers, "0", "-1", "1XB", "2000TiB")...),
		"HOLT_HISTORY_BYTES":        values(append(notNumbers, "-1", "MiB", "2000TiB")...),
		"HOLT_SNAPSHOT_BYTES":       values(append(notNumbers, "0", "-1")...),
		"HOLT_DISK_RESERVE":         values(append(notNumbers, "-1", "9223372036854775808")...),
		"HOLT_DIGEST_EVERY":         values(append(notTimes, "1ms")...),
		"HOLT_BACKUP_DIR":           {{value: "/some/folder"}, {"/dev/null/backups", []string{"HOLT_BACKUP_EVERY=1h"}, "HOLT_BACKUP_DIR"}, {`'backups'`, []string{"HOLT_BACKUP_EVERY=1h"}, "quotes"}},
		"HOLT_BACKUP_EVERY":         append(values(append(notTimes, "1ms")...), nonsense{"1h", nil, "HOLT_BACKUP_DIR"}),
		"HOLT_BACKUP_KEEP":          values(append(notNumbers, "0", "-1", "100001")...),
		"HOLT_ACCEPTED_FINDINGS":    values("open-cluster", "open_cluster,all"),
		"HOLT_UI_BANNER":            values("red:", "two\nlines", "\x1b[31m", strings.Repeat("é", 201)),
		"HOLT_UI_READ_ONLY":         values(notBools...),
		"HOLT_LOG_LEVEL":            values("loud", "INFO!"),
		"HOLT_BACKUP_RECIPIENTS":    values("age1", "ssh-ed25519 AAAA"),
		"HOLT_UPGRADE":              values("never", "Manual", "true"),
		"HOLT_AWAIT_DATA":           values(notBools...),
		"HOLT_SEED":                 {{"no-such-file", nil, "correct the path"}, {".", nil, "empty directory"}},
		"HOLT_SEED_VALUES":          values("Typed", "true"),
		"HOLT_SEED_SLASHES":         values("escaped", "typed"),
		"HOLT_LOG_FORMAT":           values("xml", "TEXT"),
		"HOLT_PPROF_ADDR":           values(append(notAddresses, "0.0.0.0:6060", ":6060", "10.1.2.3:6060", "example.com:6060", "[::]:6060")...),
		"HOLT_ZOOKEEPER_ADDR":       values(notAddresses...),
		"HOLT_ZOOKEEPER_WORDS":      values("RUOK", "ruok,kill"),
		"HOLT_ZOOKEEPER_PLAINTEXT":  values(notBools...),

		"HOLT_ZOOKEEPER_AWAIT_IMPORT": values(notBools...),

		"HOLT_SASL_JAAS_FILE":        {{"jaas.conf", nil, "HOLT_ZOOKEEPER_ADDR"}, {"/no/such/file", zooKeeperPort, "/no/such/file"}, {"SHORT", zooKeeperPort, "line 1"}},
		"HOLT_SASL_SUPERUSERS":       {{"admin", nil, "HOLT_SASL_JAAS_FILE"}},
		"HOLT_KERBEROS_RULES":        {{"RULE:[1:$2]\nDEFAULT", append(zooKeeperPort, "HOLT_SASL_JAAS_FILE=jaas.conf"), "rule 1"}},
		"HOLT_KERBEROS_REMOVE_HOST":  {{value: "perhaps"}, {"true", nil, "HOLT_SASL_JAAS_FILE"}},
		"HOLT_KERBEROS_REMOVE_REALM": {{value: "perhaps"}, {"true", nil, "HOLT_SASL_JAAS_FILE"}},

		"HOLT_MONITOR_GROUP":    values("ops,dev", "on call"),
		"HOLT_MONITOR_USER":     values("user:prometheus"),
		"HOLT_BACKUP_GROUP":     values("ops,dev", "on call"),
		"HOLT_TOKEN_TTL_MAX":    values(append(notTimes, "1ms")...),
		"HOLT_JWT_ISSUERS_FILE": values("/no/such/file"),

		"HOLT_ACCESS_LOG":      values(notBools...),
		"HOLT_AUDIT_LOG":       values("/dev/null/audit.log", "/", `"audit.log"`, "~/audit.log"),
		"HOLT_CORS_ORIGINS":    values("app.example", "https://app.example/page", "https://*.example", "null"),
		"HOLT_TRUSTED_PROXIES": values("proxy.example", "10.0.0.0/33", "10.0.0.1:80", "fe80::1%eth0"),
		"HOLT_PROXY_PROTOCOL":  values(append(notBools, "true")...),

		"HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX": values(append(notTimes, "1s")...),
	}
}

// Every variable set to what it cannot be: exit code 2 and one sentence that names it, before there is a folder.
func TestAConfigurationThatCannotWorkIsRefusedByName(t *testing.T) {
	tier.Slow(t)
	all := nonsenses()
	for f := range reflect.TypeFor[member.Config]().Fields() {
		if name := setting.Variable(f); len(all[name]) == 0 {
			t.Errorf("there is no nonsense of %s here: list some", name)
		}
	}
	all["HOLT_DATADIR"] = values("data") // misspelt
	short := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(short, []byte(leakMark), 0o600); err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	at := make(chan struct{}, 4) // processes at a time
	for variable, list := range all {
		for _, n := range list {
			if n.value == "SHORT" {
				n.value = short
			}
			wg.Go(func() {
				at <- struct{}{}
				defer func() { <-at }()
				refuses(t, variable, n)
			})
		}
	}
	wg.Wait()
}

// refuses starts holt serve, which must not like it. It does not end the test: several run at a time.
func refuses(t *testing.T, variable string, n nonsense) {
	self, err := os.Executable()
	if err != nil {
		t.Error(err)
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), processtest.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, self, "serve")
	cmd.Dir = t.TempDir()
	cmd.Env = append(append([]string{"HOLT_NAME=m1", "HOLT_HTTP_ADDR=127.0.0.1:0", "HOLT_RAFT_ADDR=127.0.0.1:0"}, n.with...), variable+"="+n.value)
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	says := strings.TrimSuffix(string(out), "\n")
	switch {
	case !errors.As(err, &exit) || exit.ExitCode() != cli.ExitUsage:
		t.Errorf("%s=%q: %v, want exit code %d: %s", variable, n.value, err, cli.ExitUsage, says)
	case !strings.Contains(says, variable) || !strings.Contains(says, n.also) || strings.Contains(says, "\n") || len(says) > 600:
		t.Errorf("%s=%q: want one sentence that names it%s, not: %s", variable, n.value, " "+n.also, says)
	case strings.Contains(says, leakMark):
		t.Errorf("%s=%q: the secret is shown: %s", variable, n.value, says)
	}
	if made, err := os.ReadDir(cmd.Dir); err != nil || len(made) > 0 {
		t.Errorf("%s=%q: it left %v, %v", variable, n.value, made, err)
	}
}
