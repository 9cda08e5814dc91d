package process

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// The member that receives a write protects its value, with ops that the previous release applies alike. A member of that release may
// therefore lead or follow, and repeat the write under its idempotency key.
func TestWritesStayProtectedBesideAMemberOfThePreviousRelease(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startPreviousRelease(t, harness.Env{})
	old, upgraded := c.Members[0], c.Members[1]
	for _, m := range c.Members[1:] {
		c.restart(m, syscall.SIGTERM, bin)
	}
	const onlyRoot = "acl=auth::cdrwa"
	for _, leader := range []*harness.Member{old, upgraded} {
		c.lead(leader)
		top := "/" + leader.Name
		c.mustSend(upgraded, "PUT", "/v1/documents"+top, `{"open":{"password":"placeholder"}}`)
		for _, step := range []struct {
			method, route, rest, body string
			status                    int
		}{
			{"PUT", "znodes", "/open/password?" + onlyRoot, "secret", http.StatusConflict},
			{"PUT", "znodes", "/open/password?ttl=1h", "secret", http.StatusConflict},
			{"PUT", "znodes", "/key?" + onlyRoot, "secret", http.StatusCreated},
			{"PUT", "znodes", "/key?" + onlyRoot, "secret", http.StatusOK},
			{"PUT", "documents", "/open?" + onlyRoot, `{"password":"secret"}`, http.StatusBadRequest},
			{"PUT", "documents", "/open?" + onlyRoot, `{"token":"secret"}`, http.StatusOK},
			{"PUT", "documents", "/open?prune=true", `{"password":"placeholder","renamed":"secret"}`, http.StatusBadRequest},
			{"PUT", "documents", "/closed?" + onlyRoot, `{"a":"secret"}`, http.StatusOK},
			{"PUT", "documents", "/closed", `{"b":"secret"}`, http.StatusOK},
			{"PUT", "znodes", "/jobs?" + onlyRoot, "", http.StatusCreated},
			{"POST", "queues", "/jobs", "secret", http.StatusCreated},
		} {
			target := "/v1/" + step.route + top + step.rest
			if status, body := sendAsUser(t, upgraded, "root", "root", step.method, target, step.body); status != step.status {
				t.Errorf("%s %s returned %d %s, want %d", step.method, target, status, body, step.status)
			}
		}
		for _, m := range c.Members {
			for _, path := range []string{"/open/password", "/open/token", "/open/renamed", "/key", "/closed/b", "/jobs/item-0000000000"} {
				if _, _, body := m.Get("/v1/znodes" + top + path + "?consistency=linearizable"); strings.Contains(body, "secret") {
					t.Errorf("member %s returned %s to an anonymous caller, want it hidden", m.Name, top+path)
				}
			}
		}
		c.wantReplayAt(old, upgraded, top+"/keyed")
	}
	c.awaitComparison(c.Members...)
}

// wantReplayAt sends a put with an ACL and an item to one member, and repeats them under their keys at another.
func (c *mixedCluster) wantReplayAt(second, first *harness.Member, path string) {
	c.t.Helper()
	for _, line := range []string{"PUT /v1/znodes" + path + "?acl=auth::cdrwa", "POST /v1/queues" + path} {
		method, target, _ := strings.Cut(line, " ")
		for _, m := range []*harness.Member{first, second} {
			req, err := http.NewRequestWithContext(c.t.Context(), method, m.URL+target, strings.NewReader("secret"))
			if err != nil {
				c.t.Fatal(err)
			}
			req.SetBasicAuth("root", "root")
			req.Header.Set("Idempotency-Key", method+path)
			res, err := http.DefaultClient.Do(req)
			if err != nil {
				c.t.Fatal(err)
			}
			res.Body.Close()
			if replayed := res.Header.Get("Idempotent-Replayed") == "true"; res.StatusCode != http.StatusCreated || replayed != (m == second) {
				c.t.Errorf("%s at member %s returned %s, replayed: %t; want 201, replayed only at the second member", line, m.Name, res.Status, replayed)
			}
		}
	}
}

// The guides' commands that set an item aside and put it back keep its ACL.
func TestTheRecipesThatMoveAnItemKeepItsACL(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	const entries = "world:anyone:cdrw\nuser:ann:a\n"
	setAside := manualText(t, "guides/queues-with-curl.md", `(\$ claimed\(\) .*\n)`) +
		manualText(t, "guides/queues-with-curl.md", `(\$ curl .*&to=/failed"\n)`)
	putBack := manualText(t, "guides/queues.md", `(\$ holt queue retry /failed/.*\n)`)
	script := `holt create /jobs
		holt queue put /chores secret --acl "$ENTRIES"
		curl -s -o claim -X POST "$H/claims/chores?ttl=10m"
` + regexp.MustCompile(`(?m)^\$ `).ReplaceAllString(setAside+putBack, "") + "holt acl get /jobs/item-0000000000"
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir = t.TempDir()
	cmd.Env = []string{"PATH=" + filepath.Dir(bin.Path) + ":" + os.Getenv("PATH"), "HOLT_ENDPOINTS=" + m.URL, "H=" + m.URL + "/v1", "ENTRIES=" + entries}
	if out, err := cmd.CombinedOutput(); err != nil || !strings.HasSuffix(string(out), "\n"+entries) {
		t.Errorf("the commands printed %s and ended with the error %v, want the item's ACL last:\n%s", out, err, script)
	}
}
