package clients

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holt/tests/harness"
)

// Python's from_env and Node's fromEnv connect to a closed cluster with the settings of the holt command, including
// those that holt lock passes on. Their arguments win, and the plain constructors gain no identity. Each program prints
// the data of /secret, or its error.
func TestClientsConnectAsTheCommandWould(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	suite := map[string]string{}
	for _, variable := range suiteEnvironment(t, bin) {
		name, value, _ := strings.Cut(variable, "=")
		suite[name] = value
	}
	dir := suite["TEST_CERTS"]
	const data = "only for members"
	prelude := `cd "` + dir + `"; secure=` + suite["TEST_SECURE_ENDPOINT"] + "\n" +
		`export HOLT_ENDPOINTS=$secure HOLT_CA=$PWD/ca.crt; root="--user root --password-file root.pw"` + "\n"
	run := func(t *testing.T, script string, program ...string) string {
		t.Helper()
		cmd := command(t, []string{pathWithHolt()}, "bash", slices.Concat([]string{"-euc", prelude + script, "bash"}, program)...)
		cmd.Stderr = harness.NewLog(t, "script")
		out, err := cmd.Output()
		requireSuccess(t, script, err)
		return string(out)
	}
	check(t, os.WriteFile(filepath.Join(dir, "pay.pw"), []byte("\ufeff a password \r\nsecond line"), 0o600))
	run(t, `holt $root set /secret "`+data+`"
		holt $root user add pay --new-password-file pay.pw
		holt $root token create pay >pay.token`)

	const wrongPassword, wrongToken = "HOLT_USER=root HOLT_PASSWORD_FILE=ca.crt ", "HOLT_TOKEN_FILE=missing "
	cases := []struct{ name, prefix, options, want string }{
		{name: "password file", prefix: `holt lock /lock --user pay --password-file pay.pw --`},
		{name: "password from a pipe", prefix: wrongToken + `holt lock /lock --user root --password-file <(cat root.pw) --`},
		{name: "token file", prefix: wrongPassword + `holt lock /lock --token-file pay.token --`},
		{name: "token from a pipe", prefix: `holt lock /lock --token-file <(cat pay.token) --`},
		{name: "certificate", prefix: `HOLT_CA= HOLT_ENDPOINTS= holt lock /lock --endpoints $secure --ca ca.crt --cert ann.crt --key ann.key --`},
		{name: "explicit token", prefix: wrongPassword, options: `{"tokenFile": "pay.token"}`},
		{name: "explicit user", prefix: wrongToken + "HOLT_PASSWORD_FILE=pay.pw", options: `{"user": "pay"}`},
		{name: "explicit password", prefix: wrongPassword, options: `{"password": "` + rootPassword + `"}`},
		{name: "explicit endpoint without TLS", options: `{"endpoints": "` + strings.TrimPrefix(suite["HOLT_ENDPOINTS"], "http://") + `"}`, want: "no_node"},
		{name: "no login", want: "auth_failed"},
		{name: "password of another user", prefix: "HOLT_USER=root HOLT_INHERITED_PASSWORD=x", options: `{"user": "pay"}`, want: "HOLT_PASSWORD_FILE"},
		{name: "two logins", prefix: wrongPassword + wrongToken, want: "cannot be used together"},
		{name: "password without a user", prefix: "HOLT_PASSWORD_FILE=root.pw", want: "HOLT_USER"},
		{name: "token in place of its file", prefix: "HOLT_TOKEN_FILE=$(cat pay.token)", want: "HOLT_TOKEN_FILE"},
		{name: "certificate without a key", prefix: "HOLT_CERT=ann.crt", want: "HOLT_KEY"},
	}
	token := strings.TrimSpace(run(t, "cat pay.token"))
	programs := map[string][]string{
		"python":     {python(), filepath.Join(project, "from_env.py")},
		"asyncio":    {python(), filepath.Join(project, "from_env.py")},
		"typescript": {"node", filepath.Join(project, "from_env.js")},
	}
	for language, program := range programs {
		t.Run(language, func(t *testing.T) {
			for _, tt := range cases {
				got := run(t, tt.prefix+` "$@"`, append(program, language, cmp.Or(tt.options, "{}"))...)
				if want := cmp.Or(tt.want, data); !strings.Contains(got, want) || strings.Contains(got, token) {
					t.Errorf("%s: the program printed %q, want %q and no token", tt.name, got, want)
				}
			}
			const trusting = "SSL_CERT_FILE=ca.crt NODE_EXTRA_CA_CERTS=ca.crt HOLT_TOKEN_FILE=pay.token"
			if got := run(t, trusting+` "$@"`, append(program, "plain", "{}")...); !strings.Contains(got, "auth_failed") {
				t.Errorf("with the plain constructor, the program printed %q, want auth_failed", got)
			}
		})
	}
}
