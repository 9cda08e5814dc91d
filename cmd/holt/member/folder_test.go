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

	"holt/cmd/holt/processtest"
	"holt/httpapi/wire"
	"holt/raftfsm"
	"holt/raftfsm/guard"
)

// asks is a request to a member, which must succeed.
func asks(t *testing.T, method, url, body string) string {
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
		t.Fatalf("%s %s: %d %s, %v", method, url, res.StatusCode, b, err)
	}
	return string(b)
}

// urlOf is what the cluster calls its only member by.
func urlOf(t *testing.T, addr string) string {
	t.Helper()
	var c wire.Cluster
	if err := json.Unmarshal([]byte(asks(t, http.MethodGet, "http://"+addr+"/v1/cluster", "")), &c); err != nil || len(c.Members) != 1 {
		t.Fatalf("%+v, %v", c, err)
	}
	return c.Members[0].URL
}

// An address without a host is all of this machine's, and no URL. A version kept one made of it, and never served again.
func TestAnAddressWithoutAHost(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	s := processtest.Serve(t, "", "HOLT_DATA_DIR="+dir, "HOLT_HTTP_ADDR=:0")
	addr := s.Ready()
	if url := urlOf(t, addr); url != "http://0.0.0.0:0" {
		t.Errorf("the first start: %s", url)
	}
	asks(t, http.MethodPut, "http://"+addr+"/v1/znodes/kept", "whole")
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
		if data := asks(t, http.MethodGet, "http://"+addr+"/v1/znodes/kept", ""); data != "whole" {
			t.Errorf("it holds %q", data)
		}
		s.Stop()
	}
}

// Env files keep quotes. Who began with them goes on.
func TestAFolderByAStrangeNameIsUsedAndNotMade(t *testing.T) {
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
	for _, said := range []string{`variable=HOLT_DATA_DIR`, `has quotes around it`, `name has quotes around it and cannot be changed`} {
		if !strings.Contains(s.Output(), said) {
			t.Errorf("it does not say %q", said)
		}
	}
	s.Stop()
}
