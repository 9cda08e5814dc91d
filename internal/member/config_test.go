package member

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"holt/internal/base/setting"
	"holt/internal/member/diagnosis"
	"holt/tests/tier"
)

// With HOLT_JOIN, Load rejects a wildcard address unless another setting supplies the address to advertise. It also
// rejects HOLT_REPLACE if no other member is listed.
func TestAJoiningMemberNeedsReachableAddresses(t *testing.T) {
	for _, c := range []struct {
		variables map[string]string
		names     []string // texts that the error must contain; nil if Load must succeed
	}{
		{map[string]string{}, nil},
		{map[string]string{"HOLT_VOTER": "false"}, nil},
		{map[string]string{"HOLT_CLUSTER": "a=127.0.0.1:1=http://127.0.0.1:2"}, nil},
		{map[string]string{"HOLT_CLUSTER": "n2=n2:7071=http://n2:7070", "HOLT_RAFT_ADDR": ":7071", "HOLT_HTTP_ADDR": ":7070"}, nil},
		{map[string]string{"HOLT_CLUSTER": "n1=n1:7071=http://n1:7070", "HOLT_RAFT_ADDR": ":7071"}, []string{"HOLT_RAFT_ADVERTISE"}},
		{map[string]string{"HOLT_CLUSTER": "n2=n2:7071=http://n2:7070", "HOLT_JOIN": "", "HOLT_REPLACE": "true"}, []string{"HOLT_REPLACE", "another member"}},
		{map[string]string{"HOLT_RAFT_ADDR": "0.0.0.0:7071"}, []string{"HOLT_RAFT_ADVERTISE"}},
		{map[string]string{"HOLT_RAFT_ADDR": ":7071"}, []string{"HOLT_RAFT_ADVERTISE"}},
		{map[string]string{"HOLT_HTTP_ADDR": "[::]:7070"}, []string{"HOLT_URL"}},
		{map[string]string{"HOLT_URL": "http://0.0.0.0:7070"}, []string{"HOLT_URL"}},
		{map[string]string{"HOLT_RAFT_ADDR": "0.0.0.0:7071", "HOLT_RAFT_ADVERTISE": "n2:7071", "HOLT_HTTP_ADDR": "0.0.0.0:7070", "HOLT_URL": "http://n2:7070"}, nil},
	} {
		t.Run(fmt.Sprint(c.variables), func(t *testing.T) {
			t.Setenv("HOLT_JOIN", "http://n1:7070,n3:7070")
			t.Setenv("HOLT_NAME", "n2")
			t.Setenv("HOLT_PEER_SECRET", "a secret of the tests")
			for variable, value := range c.variables {
				t.Setenv(variable, value)
			}
			_, err := Load(Config{}, noFlag)
			if (err != nil) != (c.names != nil) {
				t.Fatalf("Load() = %v, want an error: %t", err, c.names != nil)
			}
			for _, name := range c.names {
				if !strings.Contains(err.Error(), name) {
					t.Errorf("Load() = %v, want an error that contains %q", err, name)
				}
			}
		})
	}
}

// If the HTTP or Raft address is in use, open fails with a transient error that names the setting, and no data
// directory exists afterwards.
func TestAFirstStartThatCannotListenLeavesNoDataDirectory(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for variable, set := range map[string]func(*Config){
		"HOLT_HTTP_ADDR": func(c *Config) { c.HTTPAddr = taken.Addr().String() },
		"HOLT_RAFT_ADDR": func(c *Config) { c.RaftAddr = taken.Addr().String() },
	} {
		cfg := defaults()
		cfg.Name, cfg.DataDir = "m1", filepath.Join(t.TempDir(), "data")
		cfg.HTTPAddr, cfg.RaftAddr = "127.0.0.1:0", "127.0.0.1:0"
		set(&cfg)
		if _, err := open(cfg, testProcess(), newMemberLog(cfg, io.Discard)); KindOf(err) != Transient || !strings.Contains(err.Error(), variable) {
			t.Errorf("open() = %v of kind %d, want a transient error (kind %d) that names %s", err, KindOf(err), Transient, variable)
		}
		if _, err := os.Stat(cfg.DataDir); !os.IsNotExist(err) {
			t.Errorf("%s: Stat(data directory) = %v, want it not to exist after a failed first start", variable, err)
		}
	}
}

func noFlag(string) bool { return false }

// A flag that is given with its zero value takes precedence over its environment variable. Variables without a flag
// still apply, and an empty variable leaves the default.
func TestAFlagOverridesItsVariableEvenWithAZeroValue(t *testing.T) {
	t.Setenv("HOLT_REQUIRE_PRECONDITION", "true")
	t.Setenv("HOLT_DISK_RESERVE", "1000")
	t.Setenv("HOLT_MAX_REQUESTS", "7")
	t.Setenv("HOLT_LOG_LEVEL", "") // An empty variable counts as unset.
	cfg, err := Load(Config{}, func(flag string) bool {
		return flag == "require-precondition" || flag == "disk-reserve"
	})
	if err != nil {
		t.Fatalf("with two flags that have zero values, Load() = %v, want nil", err)
	}
	if cfg.RequirePrecondition != preconditionOptional || cfg.DiskReserve != 0 || cfg.MaxRequests != 7 || cfg.LogLevel != "info" {
		t.Errorf("Load() = %+v, want the zero values of both flags, MaxRequests 7 and the log level info", cfg)
	}
}

// Every field of Config has an envconfig tag with the name of its HOLT_ variable. Without the tag, envconfig would fill
// the field from an unprefixed variable.
func TestEveryFieldIsTaggedWithTheVariableOfItsFlag(t *testing.T) {
	for f := range reflect.TypeFor[Config]().Fields() {
		if got, want := f.Tag.Get("envconfig"), setting.Variable(f); got != want {
			t.Errorf("the envconfig tag of %s is %q, want %q", f.Name, got, want)
		}
	}
}

// Load returns the defaults although the environment has a variable for every setting without the prefix HOLT_.
func TestUnprefixedVariablesAreIgnored(t *testing.T) {
	for f := range reflect.TypeFor[Config]().Fields() {
		t.Setenv(strings.TrimPrefix(setting.Variable(f), "HOLT_"), "7")
		t.Setenv(strings.ToUpper(f.Name), "7")
	}
	got, err := Load(Config{}, noFlag)
	if want := defaults(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Load() = %+v, %v, want %+v", got, err, want)
	}
}

// A variable is parsed by envconfig and a flag by setting.Read. They must agree on every value and every error.
func TestVariablesAreParsedLikeFlags(t *testing.T) {
	tier.Slow(t)
	texts := []string{
		"010", "-010", "+010", "00", "09", "0x10", "0o10", "0b10", "1_000", "0_10", "1e3", "1.5", "-1", "01", "18446744073709551616",
		" 10\r\n", "\ufeff10", "\ufeff", "1\t0", `"10"`, "'a'", "010s", "1h30m", "7d", "010MiB", "1 GiB", "yes", "No", "TRUE", "tRue", "on", "all",
		"a, b,,c ,", ",", " , ", `a,"b"`, "a,\ufeffb", "a:b", "~/a ", "\xff",
	}
	for f := range reflect.TypeFor[Config]().Fields() {
		name := setting.Variable(f)
		t.Run(name, func(t *testing.T) {
			for _, text := range texts {
				t.Setenv(name, text)
				got, want := defaults(), defaults()
				err := got.readEnvironment(noFlag)
				wantErr := setting.Read(text, f.Tag.Get("reads"), reflect.ValueOf(&want).Elem().FieldByIndex(f.Index))
				if wantErr != nil {
					if err == nil || err.Error() != name+" "+wantErr.Error() {
						t.Errorf("%q: got error %v, want %s %v", text, err, name, wantErr)
					}
				} else if err != nil || !reflect.DeepEqual(got, want) {
					t.Errorf("%q: parsing the variable returned %+v, %v, want %+v", text, got, err, want)
				}
			}
		})
	}
}

// Load reports the first invalid variable in the order of Config's fields, and ignores blank variables and those that a
// flag overrides. Afterwards, the variables have their original values.
func TestLoadReportsTheFirstInvalidVariableAndRestoresTheEnvironment(t *testing.T) {
	for _, c := range []struct {
		name      string
		variables []string
		flag      string // the flag that is given, with its default value
		want      string // the error, or "" for none
	}{
		{"empty and blank", []string{"HOLT_MAX_REQUESTS=", "HOLT_HEARTBEAT= \r", "HOLT_DATA_DIR= "}, "", ""},
		{"normalized", []string{"HOLT_MAX_REQUESTS=09", "HOLT_ACCESS_LOG=yes"}, "", ""},
		{"flag overrides an invalid number", []string{"HOLT_MAX_REQUESTS=many"}, "max-requests", ""},
		{"flag overrides quotes", []string{`HOLT_LOG_LEVEL="info"`}, "log-level", ""},
		{"error after an overridden one", []string{"HOLT_MAX_REQUESTS=many", "HOLT_HEARTBEAT=1"}, "max-requests",
			"HOLT_HEARTBEAT is not a duration with a unit, such as 500ms, 10s, 1h30m or 7d"},
		{"invalid value before a tab", []string{"HOLT_VOTER=maybe", "HOLT_LOG_LEVEL=in\tfo"}, "", "HOLT_VOTER is not true or false"},
		{"tab before an invalid value", []string{"HOLT_NAME=a\tb", "HOLT_VOTER=maybe", "HOLT_LOG_LEVEL=a\rb"}, "", "HOLT_NAME contains a tab"},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, variable := range c.variables {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			got := ""
			if _, err := Load(defaults(), func(flag string) bool { return flag == c.flag }); err != nil {
				got = err.Error()
			}
			if got != c.want {
				t.Errorf("Load() returned the error %q, want %q", got, c.want)
			}
			for _, variable := range c.variables {
				if !slices.Contains(os.Environ(), variable) {
					t.Errorf("after Load, the environment lacks %q", variable)
				}
			}
		})
	}
}

// environmentFile masks the peer secret, the superuser's digest and logins in URLs. It lists every setting that the
// diagnosis compares.
func TestPublicSettingsHaveNoSecret(t *testing.T) {
	cfg := defaults()
	cfg.PeerSecret, cfg.Super, cfg.Join = "planted", "root:planted", []string{"http://m1:7070", "https://ann:planted@m2:7070"}
	file := cfg.environmentFile()
	for _, want := range []string{"HOLT_SUPER=root:[secret]\n", "HOLT_JOIN=http://m1:7070,https://[secret]@m2:7070\n", "HOLT_HEARTBEAT=500ms\n", "HOLT_QUOTA_BYTES=\n"} {
		if !strings.Contains(file, want) || strings.Contains(file, "planted") {
			t.Errorf("settings:\n%s\nwant %q and no secret", file, want)
		}
	}
	for _, variable := range diagnosis.SharedSettings() {
		if !strings.Contains(file, variable+"=") {
			t.Errorf("the diagnosis compares %s, which is not a setting", variable)
		}
	}
}

// SharedSettings includes every JWT, SASL and Kerberos setting, and white space in the Kerberos rules is normalized. A
// client can connect to any member, and must get the same identities from each.
func TestTheDiagnosisComparesTheSettingsOfExternalIdentities(t *testing.T) {
	settings := Config{KerberosRules: "\n\tRULE:[1:$1]\r\n\tDEFAULT\n"}.publicSettings()
	for variable := range settings {
		external := strings.Contains(variable, "_JWT_") || strings.Contains(variable, "_SASL_") || strings.Contains(variable, "_KERBEROS_")
		if external && !slices.Contains(diagnosis.SharedSettings(), variable) {
			t.Errorf("the diagnosis does not compare %s", variable)
		}
	}
	if got, want := settings["HOLT_KERBEROS_RULES"], "RULE:[1:$1] DEFAULT"; got != want {
		t.Errorf("HOLT_KERBEROS_RULES = %q, want %q", got, want)
	}
}
