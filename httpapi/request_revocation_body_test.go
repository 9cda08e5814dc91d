package httpapi_test

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/internal/service/audit"
	"holt/tests/testutil"
)

// If a user is removed or loses the superusers group while the body of a request is still arriving, the request fails,
// and the audit log records the failure.
func TestLoginThatEndsBeforeTheBodyArrivesIsRejectedAndAudited(t *testing.T) {
	const member = `{"id":"n2","raft_addr":"n2:7071","url":"http://n2:7070"}`
	remove := func(r *revocationTest) { r.asRoot("DELETE /v1/users/ann", "") }
	demote := func(r *revocationTest) { r.asRoot("PUT /v1/users/ann", `{"groups":[]}`) }
	for name, c := range map[string]struct {
		target, body string
		change       func(*revocationTest)
		op, code     string
	}{
		"a removed user adds a member":    {"POST /v1/cluster/members", member, remove, "login", "auth_failed"},
		"a demoted user adds a member":    {"POST /v1/cluster/members", member, demote, "add_member", "behind"},
		"a removed user moves the leader": {"POST /v1/cluster/leader", `{"id":"n1"}`, remove, "login", "auth_failed"},
		"a removed user has a pipeline":   {"POST /v1/pipeline", `{"op":"create","path":"/late"}` + "\n", remove, "login", "auth_failed"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var output testutil.Buffer
				log := audit.New(audit.Config{Destination: &output, Logger: slog.New(slog.DiscardHandler)})
				t.Cleanup(log.Close)
				r := &revocationTest{streamServer: newStreamServer(t, newPipes(), withAccounts, func(c *apitest.Config) { c.Audit = log })}
				r.asRoot("PUT /v1/users/ann", `{"password":"ann","groups":["superusers"]}`)

				body, sender := io.Pipe()
				response := make(chan string, 1)
				go func() {
					res := r.send(c.target, basic("ann"), body)
					defer res.Body.Close()
					b, _ := io.ReadAll(res.Body)
					response <- string(b)
				}()
				_, _ = io.WriteString(sender, c.body[:1])
				synctest.Wait()
				c.change(r)
				_, _ = io.WriteString(sender, c.body[1:])
				sender.Close()

				if got := <-response; !strings.Contains(got, `"code":"`+c.code+`"`) || len(r.Status().Members) != 1 {
					t.Errorf("the response is %s and there are %d members, want %s and 1", got, len(r.Status().Members), c.code)
				}
				time.Sleep(time.Second) // The audit log is written in the background.
				lines := strings.Split(strings.TrimSpace(output.String()), "\n")
				if last := lines[len(lines)-1]; len(lines) != 3 || !strings.Contains(last, `"op":"`+c.op+`"`) || !strings.Contains(last, c.code) {
					t.Errorf("the audit log is %q, want two changes of the account and then %s with %s", lines, c.op, c.code)
				}
			})
		})
	}
}
