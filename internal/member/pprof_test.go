package member

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"holt/tests/processtest"
)

// A member serves pprof profiles only if HOLT_PPROF_ADDR is set, and rejects a Host header other than a loopback
// address or localhost with 421. It still exits with status 0 after SIGTERM.
func TestProfilesAreOptInAndRequireALocalHostHeader(t *testing.T) {
	off := processtest.Serve(t, "")
	off.Ready()
	if strings.Contains(off.Output(), "pprof") {
		t.Errorf("without HOLT_PPROF_ADDR, the log mentions pprof, want no profiling listener:\n%s", off.Output())
	}
	s := processtest.Serve(t, "", "HOLT_PPROF_ADDR=127.0.0.1:0")
	addr := s.Await(`msg="serving profiles" pprof=(\S+)`)
	statusFor := func(host string) int {
		req, err := http.NewRequest(http.MethodGet, "http://"+addr+"/debug/pprof/goroutine?debug=1", nil)
		if err != nil {
			t.Fatal(err)
		}
		if host != "" {
			req.Host = host
		}
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatalf("requesting a profile with the Host %q failed: %v, want a response", host, err)
		}
		defer res.Body.Close()
		b, err := io.ReadAll(res.Body)
		if err != nil || res.StatusCode == http.StatusOK && !bytes.Contains(b, []byte("goroutine profile")) {
			t.Errorf("with the Host %q, the response is %.100q, %v; want a goroutine profile", host, b, err)
		}
		return res.StatusCode
	}
	for host, want := range map[string]int{"": 200, "localhost": 200, "localhost:1": 200, "evil.example": 421, "evil.example:80": 421} {
		if got := statusFor(host); got != want {
			t.Errorf("with the Host %q: status %d, want %d", host, got, want)
		}
	}
	s.Ready()
	s.Signal(syscall.SIGTERM)
	if code, _ := s.Exit(); code != 0 {
		t.Errorf("exit status %d after SIGTERM, want 0", code)
	}
}
