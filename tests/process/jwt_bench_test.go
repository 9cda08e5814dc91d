package process

import (
	"crypto/rand"
	"crypto/rsa"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/internal/service/login/jwt/jwttest"
	"holt/tests/harness"
)

// BenchmarkJWT compares a member's CPU time for a read with a JWT that it has seen before with that for a read with a
// token. The JWT has the size of a Kubernetes service account token. A third kind of request has the token and an unused
// header of that size, which shows the cost of the bytes alone. The kinds alternate, so that all see the same load from
// other processes.
func BenchmarkJWT(b *testing.B) {
	const requestsPerRound = 100
	check := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	check(err)
	key := jwttest.Key{ID: "k", Algorithm: "RS256", Private: private}
	jwt := key.Sign("system:serviceaccount:pay:billing", jwttest.Claims{"groups": "pay", "kubernetes.io": strings.Repeat("x", 290)})
	m := bin.NewMember(b, "alone")
	m.Env["HOLT_JWT_ISSUERS_FILE"], m.Env["HOLT_SUPER"] = jwttest.WriteIssuers(b, key), rootDigest
	m.Start().Ready()
	root, err := client.New(client.Config{Endpoints: []string{m.URL}, User: "root", Password: "root"})
	check(err)
	defer root.Close()
	_, err = root.SetUser(b.Context(), "billing", wire.UserUpdate{Groups: []string{"pay"}}, client.CreateOnly())
	check(err)
	token, err := root.CreateToken(b.Context(), "billing", "", 0)
	check(err)
	send := func(c *http.Client, method, query string, header http.Header, body io.Reader) {
		req, err := http.NewRequestWithContext(b.Context(), method, m.URL+"/v1/znodes/pay"+query, body)
		check(err)
		req.Header = header
		res, err := c.Do(req)
		check(err)
		defer res.Body.Close()
		if _, err := io.Copy(io.Discard, res.Body); err != nil || res.StatusCode/100 != 2 {
			b.Fatalf("%s /pay%s returned %s (read error: %v), want success", method, query, res.Status, err)
		}
	}
	headers := []http.Header{
		{"Authorization": {"Bearer " + token.Secret}},
		{"Authorization": {"Bearer " + token.Secret}, "Padding": {jwt[len(token.Secret):]}},
		{"Authorization": {"Bearer " + jwt}},
	}
	send(http.DefaultClient, "PUT", "?acl=group:pay:r,group:sso:pay:r", headers[0], strings.NewReader(strings.Repeat("x", 256)))
	for _, version := range []string{"HTTP1", "HTTP2"} {
		b.Run(version, func(b *testing.B) {
			transport := &http.Transport{Protocols: new(http.Protocols)}
			transport.Protocols.SetHTTP1(version == "HTTP1")
			transport.Protocols.SetUnencryptedHTTP2(version == "HTTP2")
			defer transport.CloseIdleConnections()
			c, took := &http.Client{Transport: transport}, make([]time.Duration, len(headers))
			for b.Loop() {
				for i, header := range headers {
					before := threadTime(b, m)
					for range requestsPerRound {
						send(c, "GET", "", header, nil)
					}
					took[i] += threadTime(b, m) - before
				}
			}
			b.ReportMetric(float64(len(jwt)), "B/jwt")
			b.ReportMetric(float64(took[0])/float64(b.N*requestsPerRound), "ns/token")
			b.ReportMetric(100*(float64(took[1])/float64(took[0])-1), "%more/padded")
			b.ReportMetric(100*(float64(took[2])/float64(took[0])-1), "%more/jwt")
		})
	}
}

// threadTime returns the CPU time of a member's threads, which Linux reports more exactly than that of the process.
func threadTime(b *testing.B, m *harness.Member) (total time.Duration) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", m.Pid))
	for _, file := range files {
		var ran time.Duration
		text, err := os.ReadFile(file)
		if err == nil {
			_, err = fmt.Sscan(string(text), &ran)
		}
		if err != nil {
			b.Fatal(err)
		}
		total += ran
	}
	return total
}
