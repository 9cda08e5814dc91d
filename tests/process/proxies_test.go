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

// nginxFrame is what a configuration of nginx has around the settings of docs/proxies.md.
const nginxFrame = `daemon off; master_process off; pid nginx.pid; error_log stderr warn; events {}
http { access_log off; client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path f; uwsgi_temp_path u; scgi_temp_path s;
%s
}
`

// printed is the first block of code below a heading of docs/proxies.md.
func printed(t *testing.T, heading string) string {
	t.Helper()
	_, rest, ok := strings.Cut(readFile(t, "docs/proxies.md"), "\n## "+heading)
	_, block, indented := strings.Cut(rest, "\n\n    ")
	if !ok || !indented {
		t.Fatalf("docs/proxies.md has no settings below %q", heading)
	}
	block, _, _ = strings.Cut(block, "\n\n")
	return strings.ReplaceAll(block, "\n    ", "\n")
}

// What clients do works through proxies that are set up as the manual says, but for TLS.
func TestProxiesAsTheManualSetsThemUp(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	m := bin.NewMember(t, "behind").Start().Ready()
	t.Run("nginx", func(t *testing.T) {
		throughProxy(t, startNginx(t, m, printed(t, "nginx"), "/readyz"), "/nginx")
	})
	t.Run("haproxy", func(t *testing.T) {
		conf := printed(t, "HAProxy") + "\n"
		throughProxy(t, startProxy(t, m, "haproxy", conf, "/readyz", "-db", "-f", "conf"), "/haproxy")
	})
	t.Run("below a path", func(t *testing.T) {
		below := printed(t, "Below a path")
		below, _, _ = strings.Cut(below, "  # the other settings")
		conf := strings.NewReplacer("location / {", below, "proxy_pass http://holt;", "").Replace(printed(t, "nginx"))
		url := startNginx(t, m, conf, "/coordination/readyz") + "/coordination"
		res, err := http.Post(url+"/v1/znodes/below", "", strings.NewReader("x"))
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		if at := res.Header.Get("Location"); res.StatusCode != http.StatusCreated || !strings.HasSuffix(at, "/coordination/v1/znodes/below") {
			t.Errorf("a znode is made with %s, at %q", res.Status, at)
		}
		if res, err = http.Get(url + "/ui/"); err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if res.StatusCode != http.StatusOK {
			t.Errorf("the page answers %s", res.Status)
		}
	})
}

func TestNginxBeforeTLSMembers(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := t.TempDir()
	certificates(t, dir, "m1=holt.example")
	m := bin.NewMember(t, "behind")
	m.Env["HOLT_TLS_CERT"] = filepath.Join(dir, "m1.crt")
	m.Env["HOLT_TLS_KEY"] = filepath.Join(dir, "m1.key")
	m.Start()
	secure := strings.ReplaceAll(printed(t, "nginx before TLS members"), "/etc/holt", dir)
	throughProxy(t, startNginx(t, m, strings.Replace(printed(t, "nginx"), "proxy_pass http://holt;", secure, 1), "/readyz"), "/nginx")
}

// The client is in the trusted range too, so a proxy that only appended to the header would not be enough.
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
				t.Fatal(err)
			}
			body, _ = io.ReadAll(res.Body)
			res.Body.Close()
		}
		if want := `"address":"127.0.0.5"`; !strings.Contains(string(body), want) {
			t.Errorf("the history is %s, want %s", body, want)
		}
	}
	t.Run("nginx", func(t *testing.T) { check(t, startNginx(t, m, printed(t, "nginx"), "/readyz"), "/nginx") })
	t.Run("haproxy", func(t *testing.T) {
		check(t, startProxy(t, m, "haproxy", printed(t, "HAProxy")+"\n", "/readyz", "-db", "-f", "conf"), "/haproxy")
	})
}

// startNginx runs nginx with these settings within a whole configuration.
func startNginx(t *testing.T, m *harness.Member, settings, ready string) (url string) {
	t.Helper()
	return startProxy(t, m, "nginx", fmt.Sprintf(nginxFrame, settings), ready, "-e", "stderr", "-p", ".", "-c", "conf")
}

// startProxy runs a proxy of its own in front of m, which stands for all three members, until the path answers 200.
func startProxy(t *testing.T, m *harness.Member, name, conf, ready string, args ...string) (url string) {
	t.Helper()
	program := filepath.Join(bin.Root, ".cache/bin", name)
	needs.Program(t, program)
	addr := bin.NewMember(t, filepath.Base(t.Name())).HTTPAddr // of its own, like a member's
	conf = strings.NewReplacer("m1:7070", m.HTTPAddr, "m2:7070", m.HTTPAddr, "m3:7070", m.HTTPAddr,
		"443 ssl http2", addr, ":443 ssl crt both.pem alpn h2,http/1.1", addr).Replace(conf)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "conf"), []byte(conf), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	var said bytes.Buffer
	cmd.Stderr = &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s with\n%s\nsaid\n%s", name, conf, said.String())
		}
	})
	harness.Eventually(t, harness.ReadyTime, name+" serves", func() bool {
		res, err := http.Get("http://" + addr + ready)
		if err != nil {
			return false
		}
		defer res.Body.Close()
		return res.StatusCode == http.StatusOK
	})
	return "http://" + addr
}

// throughProxy does what clients do, below a path of its own.
func throughProxy(t *testing.T, url, path string) {
	c, err := client.New(client.Config{Endpoints: []string{url}, Timeout: harness.ReadyTime})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	made, err := c.Put(t.Context(), path, []byte("one"), client.CreateOnly())
	if err != nil {
		t.Fatal(err)
	}
	read, err := c.Get(t.Context(), path, client.Local)
	if err != nil || read.Tag != made.Tag {
		t.Fatalf("read %+v, %v; made %+v", read, err, made)
	}
	polled := make(chan string, 1)
	go func() { polled <- longPoll(url+"/v1/znodes"+path+"?wait=1m", read.Tag) }()
	if _, err := c.Put(t.Context(), path, []byte("two"), client.Tag(read.Tag)); err != nil {
		t.Errorf("a conditional write: %v", err)
	}
	if got := <-polled; got != "two" {
		t.Errorf("a long poll: %s", got)
	}
	for event, err := range c.Watch(t.Context(), client.WatchOptions{Paths: []string{path}, Since: &made.Zxid}) {
		if err != nil {
			t.Fatalf("a stream: %v", err)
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
		t.Errorf("an import: %+v, %v", done, err)
	}
	pipelineThrough(t, c, path)
}

// longPoll waits for data that has another tag.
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

// pipelineThrough sends a line, waits for its answer, and sends the rest.
func pipelineThrough(t *testing.T, c *client.Client, path string) {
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
			t.Fatalf("line %d of a pipeline: %s, %v", i, r.Text, err)
		}
	}
}
