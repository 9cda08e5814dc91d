package httpapi_test

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/base/certs"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// editableUsers is a users file that a test can change while the server reads it. A hash is a salt, a colon and the
// password.
type editableUsers struct{ hashes sync.Map }

func (u *editableUsers) Hash(user string) string {
	hash, _ := u.hashes.Load(user)
	text, _ := hash.(string)
	return text
}

func (*editableUsers) Fits(hash, password string) bool { return strings.HasSuffix(hash, ":"+password) }

// revocationTest is a server in virtual time with the account ann, one token of hers, and the user fay in a users file.
type revocationTest struct {
	*streamServer
	file   *editableUsers
	token  wire.IssuedToken
	holder znode.SessionKey // the session that holds the lock
}

func newRevocationTest(t *testing.T) *revocationTest {
	r := &revocationTest{file: &editableUsers{}}
	r.file.hashes.Store("fay", "salt:fay")
	r.streamServer = newStreamServer(t, newPipes(), withAccounts, func(c *apitest.Config) { c.Login.Users = r.file })
	r.asRoot("PUT /v1/users/ann", `{"password":"ann","groups":["pay"]}`)
	if err := json.Unmarshal(r.asRoot("POST /v1/users/ann/tokens", `{"ttl":"5s"}`), &r.token); err != nil {
		t.Fatal(err)
	}
	r.do("create /a x")
	return r
}

// send sends a request, and returns once the header of the response has arrived. headers begins with a line break.
func (r *revocationTest) send(target, headers string, body io.Reader) *http.Response {
	method, path, _ := strings.Cut(target, " ")
	req, _ := http.NewRequestWithContext(r.t.Context(), method, "http://localhost"+path, body)
	for _, line := range strings.Split(headers, "\n")[1:] {
		name, value, _ := strings.Cut(line, ": ")
		req.Header.Set(name, value)
	}
	res, err := r.clients.Do(req)
	if err != nil {
		return &http.Response{Status: err.Error(), Body: http.NoBody}
	}
	return res
}

func (r *revocationTest) asRoot(target, body string) []byte {
	res := r.send(target, basic("root"), strings.NewReader(body))
	defer res.Body.Close()
	b, _ := io.ReadAll(res.Body)
	if res.StatusCode/100 != 2 {
		r.t.Fatalf("%s returned %s, want success: %s", target, res.Status, b)
	}
	return b
}

// openAll starts a stream, a long poll, a lock wait and a pipeline. Each channel receives the whole response when its
// request has ended.
func (r *revocationTest) openAll(login string) (ended map[string]chan string, pipeline *io.PipeWriter) {
	holder, key, _ := r.openSession(1)
	r.holder = key
	waiter, _, _ := r.openSession(2)
	r.send("POST /v1/locks/lock", "\nHolt-Session: "+holder, nil).Body.Close()
	lines, pipeline := io.Pipe()
	r.t.Cleanup(func() { pipeline.Close() })
	ended = map[string]chan string{}
	open := func(name, target, headers string, body io.Reader) {
		c := make(chan string, 1)
		ended[name] = c
		go func() {
			res := r.send(target, login+headers, body)
			defer res.Body.Close()
			b, _ := io.ReadAll(res.Body)
			c <- res.Status + " " + string(b)
		}()
		synctest.Wait()
	}
	open("stream", "GET /v1/watch/a?include=data", "", nil)
	open("long poll", "GET /v1/znodes/a?wait=1m", "\nIf-None-Match: 0", nil)
	open("lock wait", "POST /v1/locks/lock?wait=1m", "\nHolt-Session: "+waiter, nil)
	open("pipeline", "POST /v1/pipeline", "\nContent-Type: application/x-ndjson", lines)
	for name, c := range ended {
		if len(c) > 0 {
			r.t.Fatalf("the %s ended immediately with %s, want it to stay open", name, <-c)
		}
	}
	return ended, pipeline
}

// An open watch stream, long poll, lock wait and pipeline all end when their credentials become invalid or their user's
// identities, such as groups, change. They neither reveal later data nor apply a later write. They stay open after a
// change that leaves the credentials valid, such as setting the same password again.
func TestRevocationEndsOpenRequests(t *testing.T) {
	token := func(r *revocationTest) string { return bearer(r.token.Secret) }
	password := func(user string) func(*revocationTest) string {
		return func(*revocationTest) string { return basic(user) }
	}
	request := func(target, body string) func(*revocationTest) {
		return func(r *revocationTest) { r.asRoot(strings.Replace(target, "ID", r.token.ID, 1), body) }
	}
	for name, c := range map[string]struct {
		login  func(*revocationTest) string
		change func(*revocationTest)
		want   wire.Code // "" if the requests must stay open
	}{
		"the user is removed":               {password("ann"), request("DELETE /v1/users/ann", ""), wire.AuthFailed},
		"the token's user is removed":       {token, request("DELETE /v1/users/ann", ""), wire.AuthFailed},
		"the password changes":              {password("ann"), request("PUT /v1/users/ann", `{"password":"new"}`), wire.AuthFailed},
		"the token is revoked":              {token, request("DELETE /v1/users/ann/tokens/ID", ""), wire.AuthFailed},
		"the token expires":                 {token, func(*revocationTest) { time.Sleep(5 * time.Second) }, wire.AuthFailed},
		"the groups change":                 {password("ann"), request("PUT /v1/users/ann", `{"groups":[]}`), wire.Behind},
		"the token's groups change":         {token, request("PUT /v1/users/ann", `{"groups":[]}`), wire.Behind},
		"the user leaves the file":          {password("fay"), func(r *revocationTest) { r.file.hashes.Delete("fay") }, wire.AuthFailed},
		"an account overrides the file":     {password("fay"), request("PUT /v1/users/fay", `{"password":"new"}`), wire.AuthFailed},
		"the user moves to an account":      {password("fay"), request("PUT /v1/users/fay", `{"password":"fay"}`), wire.Behind},
		"the file gets a new salt":          {password("fay"), func(r *revocationTest) { r.file.hashes.Store("fay", "pepper:fay") }, ""},
		"the same password is set again":    {password("ann"), request("PUT /v1/users/ann", `{"password":"ann"}`), ""},
		"the token's user changes password": {token, request("PUT /v1/users/ann", `{"password":"new"}`), ""},
	} {
		for _, active := range []bool{false, true} {
			if active && c.want == "" {
				continue
			}
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r := newRevocationTest(t)
					ended, pipeline := r.openAll(c.login(r))
					c.change(r)
					if active { // These happen before the next periodic check.
						t.Log("a write, a lock release and a pipeline line follow the change")
						r.do("set /a secret")
						r.run(nil, znode.CloseSessionOp(r.holder))
						_, _ = io.WriteString(pipeline, `{"op":"create","path":"/late"}`+"\n")
					}
					time.Sleep(2 * time.Second) // A stopped pipeline discards its input for a second.
					r.checkEnded(ended, c.want)
				})
			})
		}
	}
}

func (r *revocationTest) checkEnded(ended map[string]chan string, want wire.Code) {
	synctest.Wait()
	for name, c := range ended {
		switch {
		case want == "" && len(c) > 0:
			r.t.Errorf("the %s has ended with %s, want it to stay open", name, <-c)
		case want == "":
		case len(c) == 0:
			r.t.Errorf("the %s is still open, want it to end because of %s", name, want)
		default:
			if got := <-c; strings.Contains(got, "secret") || name != "stream" && !strings.Contains(got, `"code":"`+string(want)+`"`) {
				r.t.Errorf("the %s ended with %s, want no secret and, except for a stream, the code %s", name, got, want)
			}
		}
	}
	if state, _ := r.State(); state.Tree.Get(znode.MustPath("/late")) != nil {
		r.t.Error("the pipeline wrote after the revocation")
	}
}

func TestAStreamEndsWhenItsCertificateExpires(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	t.Parallel()
	s := startSecured(t, false)
	cert := issue(t, s.ca.IssueClient, certs.For{Name: "bob", From: time.Now(), Life: 3 * time.Second}, s.ca)
	res, err := s.as("HTTP/2.0", cert).Get("https://" + s.at + "/v1/watch")
	if err != nil || res.StatusCode != http.StatusOK {
		t.Fatalf("opening the stream returned %v, %v, want 200", res, err)
	}
	defer res.Body.Close()
	if _, err := io.Copy(io.Discard, res.Body); err != nil { // The client's timeout would be an error.
		t.Errorf("reading the stream failed with %v, want it to end cleanly when the certificate expires", err)
	}
	if expiry := cert.Cert.Leaf.NotAfter; time.Now().Before(expiry) {
		t.Errorf("the stream ended at %s, want it to last until the certificate expires at %s", time.Now(), expiry)
	}
}

func TestAmbiguousOrUnknownAuthorizationIsRejected(t *testing.T) {
	s := start(t)
	for _, header := range []string{basic("ann") + basic("bob"), "\nAuthorization: Negotiate abc"} {
		if p := s.do("GET /v1/whoami"+header).fails(401, wire.AuthFailed); !strings.Contains(p.Detail, "one Authorization header") {
			t.Errorf("%q returned %q, want it to ask for one Authorization header", header, p.Detail)
		}
	}
}
