package clients

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"holt/tests/harness"
	"holt/tests/needs"
)

// Each library sends a secret in requests that are refused, and reads it from broken files, as does holt serve.
// cmd/holt has a test of the same name for the other subcommands.
func TestNoErrorOrPlanShowsASecret(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	const secret = "Zq8vKx3wPm"
	expectHidden := func(source, text string) {
		t.Helper()
		if strings.Contains(text, secret) {
			t.Errorf("%s: got %q, want no secret", source, text)
		}
	}
	m := bin.NewMember(t, "a")
	m.Env["HOLT_LOG_LEVEL"] = "debug"
	m.Env["HOLT_AUDIT_LOG"] = "-"
	m.Start().Ready()
	broken := []string{
		`a: "` + secret, `a: *` + secret, `a: !` + secret, `{"a": ` + secret + `]`, "a: " + secret + ": x",
	}
	for _, language := range omitLayers(languages) {
		call, path := startDocumentClient(t, language, m.URL), "/"+language
		call(documentCall{Method: "write", Path: path, Body: "a: 1"})
		calls := []documentCall{
			{Method: "write", Path: path, Body: "a: " + secret},
			{Method: "write", Path: path, Body: "b: " + secret, IfMatch: "0.1"},
			{Method: "ops", Path: path, Body: secret},
		}
		for _, text := range broken {
			calls = append(calls, documentCall{Method: "write", Path: path, Body: text})
		}
		for _, c := range calls {
			result := call(c)
			if result.Code == "" {
				t.Errorf("%s: %+v succeeded, want a refusal", language, c)
			}
			expectHidden(language, result.Message+result.Log)
		}
		plan := call(documentCall{Method: "write", Path: path, Body: "b: " + secret, DryRun: true})
		expectHidden(language+"'s plan", plan.Log+strings.Join(slices.Concat(plan.Changed, plan.Warnings), " "))
	}

	file := filepath.Join(t.TempDir(), "broken")
	check(t, os.WriteFile(file, []byte("bob:"+secret+" x\n"), 0o600))
	for _, settings := range [][]string{
		{"HOLT_TOKEN_FILE=" + file}, {"HOLT_CA=" + file}, {"HOLT_CERT=" + file, "HOLT_KEY=" + file},
		{"HOLT_USER=bob", "HOLT_PASSWORD_FILE=" + file}, {"HOLT_ENDPOINTS=http://bob:" + secret + "@" + m.HTTPAddr},
	} {
		for _, program := range [][]string{{python(), "from_env.py"}, {"node", "from_env.js"}} {
			// The program may end with a traceback, which must not have the secret either.
			env := append([]string{"HOLT_ENDPOINTS=" + m.URL}, settings...)
			out, _ := command(t, env, program[0], program[1], "env", "{}").CombinedOutput()
			expectHidden(program[1]+" with "+settings[0], string(out))
		}
	}
	expectHidden("the member's log", m.Log.String())

	variables := []string{"HOLT_SEED", "HOLT_USERS_FILE", "HOLT_JWT_ISSUERS_FILE", "HOLT_SASL_JAAS_FILE"}
	for _, text := range broken[:2] {
		check(t, os.WriteFile(file, []byte(text+"\n"), 0o600))
		for _, variable := range variables {
			refused := bin.NewMember(t, "b")
			refused.Env[variable] = file
			refused.Env["HOLT_ZOOKEEPER_ADDR"] = "127.0.0.1:0"
			refused.Start().Exit(harness.ReadyTime)
			if !refused.Log.Has(variable) {
				t.Errorf("with a broken %s, holt serve printed %q, want an error about it", variable, refused.Log)
			}
			expectHidden("holt serve with "+variable, refused.Log.String())
		}
	}
}

// The endpoint has no scheme, and a name that is not loopback. It stands for a member, or a server with TLS.
func TestALoginReachesAnEndpointWithoutASchemeOnlyIfItServesPlaintext(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	needs.Program(t, "curl")
	needs.Program(t, "jq")
	m := bin.NewMember(t, "a")
	m.Env["HOLT_SUPER"] = superuser()
	m.Start().Ready()
	const data = "the value"
	put(t, m.Client(), "/secret", data)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"hosts": "127.0.0.1 member.test\n", "password": rootPassword, ".curlrc": `user = "root:` + rootPassword + `"`,
	} {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	const script = `. "$0"; holt_retry_seconds=0; holt_open_stream /watch; holt_close_stream
		unset holt_members_source; request /znodes/secret && echo "$body"`
	programs := map[string][]string{
		"python":     {python(), "from_env.py", "python", "{}"},
		"typescript": {"node", "from_env.js", "typescript", "{}"},
		"shell":      {"sh", "-c", script, filepath.Join(bin.Root, "docs", "recipes.sh")},
		"command":    {bin.Path, "get", "/secret"},
		"bench":      {bin.Path, "bench"},
	}
	refusal := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			io.WriteString(w, body)
		}
	}
	for _, tt := range []struct {
		name    string
		handler http.Handler
		want    string
	}{
		{"member", newProxy(t, m), data},
		{"member with TLS", refusal(421, `{"code":"wrong_host","detail":"use https:// instead"}`), "https://"},
		{"proxy with TLS", refusal(400, "This port requires HTTPS."), "write https://"},
	} {
		for name, program := range programs {
			if name == "bench" && tt.name != "member with TLS" {
				continue // It would measure the member, or retry for a long time.
			}
			var gotLogin atomic.Bool
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Authorization") != "" {
					gotLogin.Store(true)
				}
				tt.handler.ServeHTTP(w, r)
			}))
			cmd := command(t, []string{
				"HOLT_ENDPOINTS=" + strings.Replace(server.URL, "http://127.0.0.1", "member.test", 1), "CURL_HOME=" + dir,
				"HOLT_USER=root", "HOLT_PASSWORD_FILE=" + filepath.Join(dir, "password"),
			}, program[0], program[1:]...)
			harness.UseHosts(t, cmd, filepath.Join(dir, "hosts"))
			out, _ := cmd.CombinedOutput()
			server.Close()
			if wantLogin := tt.want == data; !strings.Contains(string(out), tt.want) || gotLogin.Load() != wantLogin {
				t.Errorf("%s with a %s: printed %q, and sent its login: %t; want %q and %t",
					name, tt.name, out, gotLogin.Load(), tt.want, wantLogin)
			}
		}
	}
}
