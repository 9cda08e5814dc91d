package process

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

// nginxFrame wraps the settings of docs/operations/proxies.md in a complete nginx configuration.
const nginxFrame = `daemon off; master_process off; pid nginx.pid; error_log stderr warn; events {}
http { access_log off; client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path f; uwsgi_temp_path u; scgi_temp_path s;
%s
}
`

// proxySettings returns the first code block under a heading of the pages on proxies and load balancers.
func proxySettings(t *testing.T, heading string) string {
	t.Helper()
	var pages strings.Builder
	for _, name := range []string{"docs/operations/proxies.md", "docs/operations/load-balancers.md", "docs/reference/proxies.md"} {
		pages.WriteString(readFile(t, name))
	}
	_, rest, ok := strings.Cut(pages.String(), "\n## "+heading)
	_, block, indented := strings.Cut(rest, "\n\n    ")
	if !ok || !indented {
		t.Fatalf("the manual has no proxy settings below %q", heading)
	}
	block, _, _ = strings.Cut(block, "\n\n")
	return strings.ReplaceAll(block, "\n    ", "\n")
}

// Reads, writes, long polls, watches, imports and pipelines work through nginx and HAProxy with the manual's settings,
// minus TLS. Under a path prefix, the Location header includes the prefix and the web UI loads.
func TestProxiesAsTheManualSetsThemUp(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	m := bin.NewMember(t, "behind").Start().Ready()
	t.Run("nginx", func(t *testing.T) {
		checkClientThroughProxy(t, startNginx(t, m, proxySettings(t, "nginx"), "/readyz"), "/nginx")
	})
	t.Run("haproxy", func(t *testing.T) {
		conf := proxySettings(t, "HAProxy") + "\n"
		checkClientThroughProxy(t, startProxy(t, m, "haproxy", conf, "/readyz", "-db", "-f", "conf"), "/haproxy")
	})
	t.Run("below a path", func(t *testing.T) {
		below := proxySettings(t, "Below a path")
		below, _, _ = strings.Cut(below, "  # the other settings")
		conf := strings.NewReplacer("location / {", below, "proxy_pass http://holt;", "").Replace(proxySettings(t, "nginx"))
		url := startNginx(t, m, conf, "/coordination/readyz") + "/coordination"
		res, err := http.Post(url+"/v1/znodes/below", "", strings.NewReader("x"))
		if err != nil {
			t.Fatalf("creating a znode under the prefix failed: %v, want status 201", err)
		}
		res.Body.Close()
		if at := res.Header.Get("Location"); res.StatusCode != http.StatusCreated || !strings.HasSuffix(at, "/coordination/v1/znodes/below") {
			t.Errorf("creating a znode returned %s with Location %q, want 201 and a location with the prefix", res.Status, at)
		}
		if res, err = http.Get(url + "/ui/"); err != nil {
			t.Fatalf("loading the web UI under the prefix failed: %v, want status 200", err)
		}
		defer res.Body.Close()
		if res.StatusCode != http.StatusOK {
			t.Errorf("the web UI returned %s, want 200", res.Status)
		}
	})
}

// Clients work through nginx with the manual's settings for members that serve TLS.
func TestClientsReachTLSMembersThroughNginx(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := t.TempDir()
	certificates(t, dir, "m1=holt.example")
	m := bin.NewMember(t, "behind")
	m.Env["HOLT_TLS_CERT"] = filepath.Join(dir, "m1.crt")
	m.Env["HOLT_TLS_KEY"] = filepath.Join(dir, "m1.key")
	m.Start()
	secure := strings.ReplaceAll(proxySettings(t, "nginx before TLS members"), "/etc/holt", dir)
	checkClientThroughProxy(t, startNginx(t, m, strings.Replace(proxySettings(t, "nginx"), "proxy_pass http://holt;", secure, 1), "/readyz"), "/nginx")
}

// The history records the client's real address despite a forged X-Forwarded-For. The client is in the trusted range too,
// so a proxy that only appended to the header would not be enough.
func TestAClientCannotChooseItsAddressBehindTheManualsProxies(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	m := bin.NewMember(t, "behind")
	m.Env["HOLT_TRUSTED_PROXIES"] = "127.0.0.0/8"
	m.Start().Ready()
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 5)}}
	web := &http.Client{Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}}
	check := func(t *testing.T, url, path string) {
		var body []byte
		for _, step := range [][2]string{{"PUT", "/v1/znodes"}, {"GET", "/v1/history"}} {
			r, err := http.NewRequestWithContext(t.Context(), step[0], url+step[1]+path, nil)
			if err != nil {
				t.Fatal(err)
			}
			r.Header.Set("X-Forwarded-For", "127.0.0.99")
			r.SetBasicAuth("ann", strings.Repeat("x", 10_000)) // as long as a JWT with 200 groups
			res, err := web.Do(r)
			if err != nil {
				t.Fatalf("%s %s through the proxy failed: %v, want a response", r.Method, r.URL.Path, err)
			}
			body, _ = io.ReadAll(res.Body)
			res.Body.Close()
		}
		if want := `"address":"127.0.0.5"`; !strings.Contains(string(body), want) {
			t.Errorf("after a write with a forged X-Forwarded-For, the history is %s, want it to contain %s", body, want)
		}
	}
	t.Run("nginx", func(t *testing.T) { check(t, startNginx(t, m, proxySettings(t, "nginx"), "/readyz"), "/nginx") })
	t.Run("haproxy", func(t *testing.T) {
		check(t, startProxy(t, m, "haproxy", proxySettings(t, "HAProxy")+"\n", "/readyz", "-db", "-f", "conf"), "/haproxy")
	})
}

// startNginx runs nginx with these settings within a whole configuration.
func startNginx(t *testing.T, m *harness.Member, settings, ready string) (url string) {
	t.Helper()
	return startProxy(t, m, "nginx", fmt.Sprintf(nginxFrame, settings), ready, "-e", "stderr", "-p", ".", "-c", "conf")
}

// startProxy starts a proxy in front of m, which replaces all three members in conf. It waits until the path ready
// returns 200.
func startProxy(t *testing.T, m *harness.Member, name, conf, ready string, args ...string) (url string) {
	t.Helper()
	program := filepath.Join(bin.Root, ".cache/bin", name)
	needs.Program(t, program)
	addr := bin.NewMember(t, filepath.Base(t.Name())).HTTPAddr // The member is never started; it only provides a free address.
	conf = strings.NewReplacer("m1:7070", m.HTTPAddr, "m2:7070", m.HTTPAddr, "m3:7070", m.HTTPAddr,
		"443 ssl http2", addr, ":443 ssl crt both.pem alpn h2,http/1.1", addr).Replace(conf)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "conf"), []byte(conf), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s with\n%s\nlogged\n%s", name, conf, stderr.String())
		}
	})
	harness.EventuallyObserved(t, harness.ReadyTime, name+" returns 200 for "+ready, func() (any, bool) {
		res, err := http.Get("http://" + addr + ready)
		if err != nil {
			return err, false
		}
		defer res.Body.Close()
		return res.Status, res.StatusCode == http.StatusOK
	})
	return "http://" + addr
}

// checkClientThroughProxy sends each kind of request to the proxy at url, using the subtree at path.
func checkClientThroughProxy(t *testing.T, url, path string) {
	c, err := client.New(client.Config{Endpoints: []string{url}, Timeout: harness.ReadyTime})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	created, err := c.Put(t.Context(), path, []byte("one"), client.CreateOnly())
	if err != nil {
		t.Fatalf("creating %s through the proxy failed: %v, want it to succeed", path, err)
	}
	read, err := c.Get(t.Context(), path, client.Local)
	if err != nil || read.Tag != created.Tag {
		t.Fatalf("Get() = %+v, %v, want the ETag of the write %+v", read, err, created)
	}
	polled := make(chan string, 1)
	go func() { polled <- longPoll(url+"/v1/znodes"+path+"?wait=1m", read.Tag) }()
	if _, err := c.Put(t.Context(), path, []byte("two"), client.Tag(read.Tag)); err != nil {
		t.Errorf("a conditional write failed: %v", err)
	}
	if got := <-polled; got != "two" {
		t.Errorf("the long poll returned %q, want the new data", got)
	}
	for event, err := range c.Watch(t.Context(), client.WatchOptions{Paths: []string{path}, Since: &created.Zxid}) {
		if err != nil {
			t.Fatalf("the watch failed: %v", err)
		}
		if len(event.Events) > 0 {
			break // the second write
		}
	}
	export := fmt.Sprintf(`{"path":"%s/in","mode":"persistent","data":"%s"}`, path, strings.Repeat("x", 1<<20))
	done, err := c.LoadTree(t.Context(), path+"/in", func() (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(export)), nil
	}, client.LoadOptions{})
	if err != nil || done.Made != 1 {
		t.Errorf("LoadTree() = %+v, %v, want one created znode", done, err)
	}
	checkPipeline(t, c, path)
}

// longPoll waits until a znode's ETag differs from tag. It returns the new data or the text of an error.
func longPoll(url, tag string) string {
	r, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return err.Error()
	}
	r.Header.Set("If-None-Match", tag)
	res, err := (&http.Client{Timeout: 2 * time.Minute}).Do(r)
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return err.Error()
	}
	return string(body)
}

// checkPipeline sends one line, waits for its response, and then sends the rest. Every line must succeed.
func checkPipeline(t *testing.T, c *client.Client, path string) {
	const lines = 1000
	p := c.Pipeline(t.Context())
	defer p.Close()
	first := make(chan struct{})
	go func() {
		defer p.CloseSend()
		for i := range lines {
			if p.SendText(fmt.Appendf(nil, `{"op":"create","path":"%s/n%d"}`, path, i)) != nil {
				return
			}
			if i == 0 {
				<-first
			}
		}
	}()
	for i := range lines {
		r, err := p.Receive()
		if i == 0 {
			close(first)
		}
		if err != nil || r.Code != "ok" {
			t.Fatalf("pipeline line %d returned %s, %v, want ok", i, r.Text, err)
		}
	}
}
