package member

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/httpapi/wire"
	"holt/raftfsm"
	"holt/raftfsm/guard"
	"holt/tests/processtest"
)

// mustRequest sends a request that must succeed, and returns the body of the response.
func mustRequest(t *testing.T, method, url, body string) string {
	t.Helper()
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode > 299 {
		t.Fatalf("%s %s: %d %s, %v; want a successful response", method, url, res.StatusCode, b, err)
	}
	return string(b)
}

// urlOf returns the URL that the cluster has recorded for its only member.
func urlOf(t *testing.T, addr string) string {
	t.Helper()
	var c wire.Cluster
	if err := json.Unmarshal([]byte(mustRequest(t, http.MethodGet, "http://"+addr+"/v1/cluster", "")), &c); err != nil || len(c.Members) != 1 {
		t.Fatalf("GET /v1/cluster returned %+v, %v; want one member", c, err)
	}
	return c.Members[0].URL
}

// A member that listens on ":0" records a URL with the host 0.0.0.0. If an earlier release stored a URL without a host,
// the member starts with its data and repairs the URL. HOLT_URL replaces the stored URL, also for later starts.
func TestAMemberWhoseAddressHasNoHostRecordsAValidURL(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	s := processtest.Serve(t, "", "HOLT_DATA_DIR="+dir, "HOLT_HTTP_ADDR=:0")
	addr := s.Ready()
	if url := urlOf(t, addr); url != "http://0.0.0.0:0" {
		t.Errorf("after the first start, the URL is %s, want http://0.0.0.0:0", url)
	}
	mustRequest(t, http.MethodPut, "http://"+addr+"/v1/znodes/kept", "whole")
	s.Stop()

	list := filepath.Join(dir, raftfsm.MembersFile)
	b, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	if err := guard.WriteJSON(list, json.RawMessage(strings.Replace(string(b), "http://0.0.0.0:0", "http://:7070", 1))); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ given, want string }{
		{"", "http://0.0.0.0:7070"}, {"http://holt.example:7070", "http://holt.example:7070"}, {"", "http://holt.example:7070"},
	} {
		s = processtest.Serve(t, "", "HOLT_DATA_DIR="+dir, "HOLT_URL="+c.given)
		addr = s.Ready()
		processtest.Eventually(t, "its URL is "+c.want, func() bool { return urlOf(t, addr) == c.want })
		if data := mustRequest(t, http.MethodGet, "http://"+addr+"/v1/znodes/kept", ""); data != "whole" {
			t.Errorf("after a restart, /kept contains %q, want \"whole\"", data)
		}
		s.Stop()
	}
}

// Some env files keep the quotes around values. A member whose data directory and name were created with such quotes
// still starts, and logs a warning about each.
func TestAnExistingQuotedDirectoryAndNameOnlyCauseWarnings(t *testing.T) {
	dir := filepath.Join(t.TempDir(), `"data"`)
	f, err := raftfsm.OpenFolder(raftfsm.FolderConfig{
		Dir: dir, Name: `"m1"`, Members: []raftfsm.Member{{Name: `"m1"`, RaftAddr: "127.0.0.1:0", URL: "http://127.0.0.1:7070"}},
		Logger: slog.New(slog.DiscardHandler), Fatal: func(err error) { t.Error(err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	s := processtest.Serve(t, `cd `+filepath.Dir(dir), `HOLT_DATA_DIR="data"`, `HOLT_NAME="m1"`)
	s.Ready()
	for _, warning := range []string{`variable=HOLT_DATA_DIR`, `has quotes around it`, `name has quotes around it and cannot be changed`} {
		if !strings.Contains(s.Output(), warning) {
			t.Errorf("the log lacks %q:\n%s", warning, s.Output())
		}
	}
	s.Stop()
}
