package process

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"holt/internal/service/login/jwt/jwttest"
	"holt/internal/zookeeper/jute"
	"holt/tests/harness"
	"holt/tests/zookeeper/zktest"
)

// credentialSender sends credentials to a member, tries to leave traces with them, and collects every response.
type credentialSender struct {
	t         *testing.T
	m         *harness.Member
	responses strings.Builder
}

func (s *credentialSender) request(method, target, header, value string) (status int, body string) {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), method, s.m.URL+target, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	r.Header.Set(header, value)
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer res.Body.Close()
	content, err := io.ReadAll(res.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	fmt.Fprintln(&s.responses, res.Header, string(content))
	return res.StatusCode, string(content)
}

func (s *credentialSender) sendHeader(name, value string) {
	s.request("POST", "/v1/znodes/http-?mode=persistent_sequential&acl=auth::cdrwa", name, value)
	s.request("POST", "/v1/sessions?timeout=10m", name, value)
	s.request("GET", "/v1/whoami", name, value)
	s.request("GET", "/v1/users", name, value)
}

func basicAuthorization(field string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(field))
}

// zooKeeperCall sends a frame of integers and strings. It returns the response, or "" if the connection is closed.
type zooKeeperCall func(fields ...any) string

// ZooKeeper's opcodes.
const zkCreate, zkAuth, zkSASL, zkWhoAmI = 1, 100, 102, 107

// connect opens a ZooKeeper session, logs in, and then creates a znode that only its creator can access.
func (s *credentialSender) connect(sessionPassword string, logIn func(zooKeeperCall)) {
	conn, err := net.Dial("tcp", zktest.Addr(s.m))
	if err != nil {
		s.t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(harness.ReadyTime))
	call := func(fields ...any) string {
		var frame []byte
		for _, field := range fields {
			if text, ok := field.(string); ok {
				frame = jute.AppendText(frame, text)
			} else {
				frame = jute.AppendInt(frame, int32(field.(int)))
			}
		}
		var size uint32
		if _, err := conn.Write(jute.AppendText(nil, string(frame))); err != nil || binary.Read(conn, binary.BigEndian, &size) != nil {
			return ""
		}
		response, _ := io.ReadAll(io.LimitReader(conn, int64(size)))
		s.responses.Write(response)
		return string(response)
	}
	call(0, 0, 0, 600_000, 0, 0, sessionPassword)
	logIn(call)
	call(1, zkWhoAmI)
	call(2, zkCreate, "/zookeeper-", "", 1, 31, "auth", "", 2)
}

// sendLogin sends a user:password field over both protocols.
func (s *credentialSender) sendLogin(field string) {
	s.sendHeader("Authorization", basicAuthorization(field))
	s.connect("", func(call zooKeeperCall) { call(-4, zkAuth, 0, "digest", field) })
}

func (s *credentialSender) sendEverywhere(token string) {
	for _, form := range []string{"@", "@:", ":@", "@:@", "@:billing", "billing:@", "ann:@", "sso:ann:@", "root:@", "@\n:", "Bearer @:", `"@":x`, "@x:", "\xff@"} {
		s.sendLogin(strings.ReplaceAll(form, "@", token))
	}
	for _, scheme := range []string{"", "Bearer ", "Bearer Bearer ", "Basic ", "Token "} {
		s.sendHeader("Authorization", scheme+token)
	}
	for _, header := range []string{"Holt-Session", "Holt-Member-Proof", "Proxy-Authorization", "Cookie"} {
		s.sendHeader(header, token)
	}
	for _, target := range []string{"/v1/users/billing/tokens/", "/v1/users/", "/v1/sessions/", "/v1/znodes/a?access_token="} {
		s.request("DELETE", target+token, "Authorization", basicAuthorization("root:root"))
	}
	s.connect(token, func(zooKeeperCall) {})
	for _, scheme := range []string{token, "ip", "x509", "sasl"} {
		s.connect("", func(call zooKeeperCall) { call(-4, zkAuth, 0, scheme, token) })
	}
	s.connect("", func(call zooKeeperCall) { call(0, zkSASL, token) })
	s.connect("", func(call zooKeeperCall) {
		challenge := regexp.MustCompile(`realm=".*?",nonce=".*?"`).FindString(call(0, zkSASL, ""))
		call(0, zkSASL, challenge+fmt.Sprintf(`,username=%q,authzid=%[1]q,response=%[1]q,cnonce="c",nc=00000001,digest-uri="zookeeper/zk-sasl-md5"`, token))
	})
}

// Passwords, tokens and JWTs are sent in the right and wrong fields of HTTP and ZooKeeper requests. None appears in a
// response, the logs, the history, an export, the session list, the metrics or the diagnostic bundle.
func TestCredentialsDoNotLeakIntoAnyOutput(t *testing.T) {
	t.Parallel()
	key := jwttest.NewKey("k")
	t.Run("unknown names are accepted", func(t *testing.T) {
		t.Parallel()
		checkCredentialsAppearNowhere(t, key, harness.Env{})
	})
	t.Run("a login is required", func(t *testing.T) {
		t.Parallel()
		checkCredentialsAppearNowhere(t, key, harness.Env{"HOLT_REQUIRE_LOGIN": "true", "HOLT_JWT_ISSUERS_FILE": jwttest.WriteIssuers(t, key)})
	})
}

func checkCredentialsAppearNowhere(t *testing.T, key jwttest.Key, env harness.Env) {
	m := bin.NewMember(t, "a")
	o := newOnCall(t, m)
	jaas, audit := filepath.Join(o.dir, "jaas.conf"), filepath.Join(o.dir, "audit.log")
	write(t, jaas, []byte(`Server { DigestLoginModule required user_ann="PLANTED-sasl"; };`))
	maps.Copy(m.Env, env)
	maps.Copy(m.Env, harness.Env{
		"HOLT_SUPER": rootDigest, "HOLT_LOG_LEVEL": "debug", "HOLT_ACCESS_LOG": "true", "HOLT_AUDIT_LOG": audit,
		"HOLT_SASL_JAAS_FILE": jaas, "HOLT_ZOOKEEPER_ADDR": zktest.FreeAddrs(t, 1)[0],
	})
	zktest.AwaitServing(t, m.Start().Ready())
	o.awaitSuccess("holt user add billing --new-password-file <(echo PLANTED-password)")
	token := o.awaitSuccess("holt token create billing 2>/dev/null")

	s := &credentialSender{t: t, m: m}
	secrets := []string{"PLANTED"}
	for _, field := range []string{"billing:PLANTED-password", "billing:PLANTED-wrong", "root:PLANTED", "ann:PLANTED", ":PLANTED", "ann:PLANTED:\xff"} {
		s.sendLogin(field)
		secrets = append(secrets, strings.TrimPrefix(basicAuthorization(field), "Basic "))
	}
	if _, body := s.request("GET", "/v1/whoami", "Authorization", basicAuthorization(token+":")); !strings.Contains(body, "billing") {
		t.Errorf("a token as the user name gives %s, want the user billing", body)
	}
	for _, secret := range []string{token, key.Sign("ann", nil), key.Sign("ann", jwttest.Claims{"exp": 1e9})} {
		s.sendEverywhere(secret)
		secrets = append(secrets, secret[5:25], secret[len(secret)-20:]) // A message may quote only a part.
	}

	// Each report must show the expected trace, so that an empty one does not pass.
	read := func(target, trace string) string {
		status, body := s.request("GET", target, "Authorization", basicAuthorization("root:root"))
		if status != http.StatusOK || !strings.Contains(body, trace) {
			t.Fatalf("GET %s = %d %.300q, want 200 with %q", target, status, body, trace)
		}
		return body
	}
	responses, bundle := s.responses.String(), filepath.Join(o.dir, "bundle.tar.gz")
	write(t, bundle, []byte(read("/v1/diagnosis/bundle", "")))
	harness.Eventually(t, harness.SettleTime, "the download of the bundle is audited", func() bool {
		return strings.Contains(string(readBytes(t, audit)), `"op":"save_bundle"`)
	})
	places := bundleFiles(t, bundle)
	maps.Copy(places, map[string]string{
		"a response":           responses,
		"the log":              m.Log.String(),
		"the audit log":        string(readBytes(t, audit)),
		"the history":          read("/v1/history/?recursive=true&limit=1000", "/zookeeper-"),
		"an export":            read("/v1/tree/", "/http-"),
		"the list of sessions": read("/v1/sessions?limit=1000", "billing"),
		"a metric":             read("/metrics", "holt_http_logins_failed_total"),
	})
	for place, text := range places {
		for _, secret := range secrets {
			if at := strings.Index(text, secret); at >= 0 {
				t.Errorf("%s contains a secret: %q", place, text[max(0, at-150):at+len(secret)])
			}
		}
	}
}
