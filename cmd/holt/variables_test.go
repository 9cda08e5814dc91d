package main

import (
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/internal/base/setting"
)

// An environment variable that resembles one of holt's is rejected with a suggestion, before any request is sent. Empty
// and unrelated variables, such as those that Kubernetes sets, are ignored, and holt version checks none.
func TestMisspeltVariablesAreRejectedAndUnrelatedOnesIgnored(t *testing.T) {
	for name, meant := range map[string]string{
		"HOLT_ENDPOINT": "HOLT_ENDPOINTS", "HOLT_ENPDOINTS": "HOLT_ENDPOINTS", "HOLT_DATADIR": "HOLT_DATA_DIR", "HOLT_DIR": "HOLT_DATA_DIR",
		"HOLT_SECRET": "HOLT_PEER_SECRET", "HOLT_HTTP_ADDRESS": "HOLT_HTTP_ADDR", "HOLT_URI": "HOLT_URL", "HOLT_SESSIONS": "HOLT_SESSION",
		"HOLT_NAMES": "HOLT_NAME", "HOLT_ADDR": "HOLT_HTTP_ADDR",

		"HOLT_SERVICE_HOST": "", "HOLT_SERVICE_PORT": "", "HOLT_SERVICE_PORT_HTTP": "", "HOLT_PORT": "", "HOLT_PORT_7070_TCP": "",
		"HOLT_PORT_7070_TCP_PROTO": "", "HOLT_PORT_7070_TCP_PORT": "", "HOLT_PORT_7070_TCP_ADDR": "",
		"HOLT_RAFT_SERVICE_HOST": "", "HOLT_RAFT_PORT": "", "HOLT_RAFT_PORT_7071_TCP_ADDR": "", "HOLT_HTTP_PORT": "", "HOLT_HTTP_SERVICE_PORT": "",
		"HOLT_ZOOKEEPER_PORT": "", "HOLT_HOST": "", "HOLT_PEER_PORT": "", "HOLT_UI_PORT": "", "HOLT_CLUSTER_PORT": "", "HOLT_CLUSTER_SERVICE_HOST": "", "HOLT_0_PORT": "",
		"HOLT_VERSION": "", "HOLT_CPUS": "", "HOLT_TEST_KILLS": "", "HOLTER_ENDPOINT": "", "HOLT_EVENT": "", "HOLT_ZXID": "",
	} {
		err := setting.CheckSpelling([]string{"PATH=/bin", name + "=tcp://10.0.0.1:7070"}, knownVariables())
		if (err != nil) != (meant != "") || err != nil && (!strings.Contains(err.Error(), name+":") || !strings.Contains(err.Error(), "did you mean "+meant+"?")) {
			t.Errorf("%s: CheckSpelling() = %v, want the suggestion %q (empty means no error)", name, err, meant)
		}
	}
	if err := setting.CheckSpelling([]string{"HOLT_ENDPOINT="}, knownVariables()); err != nil {
		t.Errorf("CheckSpelling() = %v for an empty variable, want nil", err)
	}
	s := serve(t)
	t.Setenv("HOLT_ENDPOINT", s.URL)
	if exit, _, err := holt(t.Context(), "", "rm", "/app/x"); exit != cli.ExitUsage || !strings.Contains(err, "HOLT_ENDPOINTS") || len(s.Requests()) > 0 {
		t.Errorf("holt rm with HOLT_ENDPOINT: exit status %d, stderr %q, %d requests; want 2, the suggestion HOLT_ENDPOINTS and no requests",
			exit, err, len(s.Requests()))
	}
	if exit, _, err := holt(t.Context(), "", "version"); exit != cli.ExitDone {
		t.Errorf("holt version: exit status %d, stderr %q; want 0, because it reads no variables", exit, err)
	}
}

// holt get rejects a variable that resembles a client variable and suggests that one. It warns if another variable
// looks like an attempt to select the endpoint, and ignores the other variables of a member.
func TestAdviceNamesOnlyVariablesThatTheSubcommandReads(t *testing.T) {
	const reachedClient = "holt get: --timeout must be" // The invalid timeout keeps the test away from the default endpoint.
	for variables, want := range map[string]string{
		"HOLT_ADDR=prod:7070":           "holt get: unknown variable HOLT_ADDR: did you mean HOLT_ENDPOINTS?",
		"HOLT_HOST=prod":                "holt get: unknown variable HOLT_HOST: did you mean HOLT_ENDPOINTS?",
		"HOLT_TOKEN=x":                  "holt get: unknown variable HOLT_TOKEN: did you mean HOLT_TOKEN_FILE?",
		"HOLT_URL=http://prod:7070":     "holt: warning: using http://127.0.0.1:7070, because clients ignore HOLT_URL",
		"HOLT_HTTPS_ADDR=prod:7070":     "holt: warning: ",
		"HOLT_BASE_URL=http://prod":     "holt: warning: ",
		"HOLT_HTTP_ADDR=127.0.0.1:7071": "holt: warning: ",

		"HOLT_HTTP_ADDR=0.0.0.0:7070":                 reachedClient,
		"HOLT_URL=http://m1:7070 HOLT_DATA_DIR=/data": reachedClient,
		"HOLT_ADDR=prod HOLT_ENDPOINTS=prod:7070":     reachedClient,
		"HOLT_RAFT_ADDR=m1:7071 HOLT_SERVICE_HOST=m1": reachedClient,
		"HOLT_TIMEOUT=5s HOLT_DATADIR=/data":          reachedClient,
	} {
		t.Run(variables, func(t *testing.T) {
			t.Setenv("HOLT_ENDPOINTS", "")
			for variable := range strings.FieldsSeq(variables) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			if _, _, got := holt(t.Context(), "", "get", "/", "--timeout=0s"); !strings.HasPrefix(got, want) {
				t.Errorf("holt get --timeout=0s printed %q, want %q", got, want)
			}
		})
	}
}
