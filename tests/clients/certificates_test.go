package clients

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// A holder is a client that takes its TLS files from the environment. It runs one command at a time:
//
//	lock PATH                acquires a lock and keeps it.
//	append PATH DATA [KEY]   creates a sequential child.
//
// The result is "ok", or "lost" if a lock has been lost, or else an error, which begins with its code in Python and TypeScript.
type holder struct {
	t    *testing.T
	name string
	log  *harness.Log
	run  func(command string) (result string)
	stop func()
}

// rereadingLanguages names the clients whose handling of TLS files has no tests in a Go package.
var rereadingLanguages = []string{"python", "typescript"}

// startHolder starts a client of the endpoints with the files ca.crt, app.crt and app.key in dir.
func startHolder(t *testing.T, language, dir string, endpoints ...string) *holder {
	t.Helper()
	if language == "go" {
		return startGoHolder(t, dir, endpoints)
	}
	return startHolderWith(t, language, dir, nil, endpoints...)
}

// startHolderWith starts a program with further variables. In Python and TypeScript, it adds the CA in EXTRA_CA to its settings.
func startHolderWith(t *testing.T, language, dir string, env []string, endpoints ...string) *holder {
	t.Helper()
	env = append(env, "HOLT="+bin.Path, "HOLT_ENDPOINTS="+strings.Join(endpoints, ","), "HOLT_CA=ca.crt", "HOLT_CERT=app.crt", "HOLT_KEY=app.key")
	return runHolder(t, language, dir, env, map[string][]string{
		"python":     {python(), filepath.Join(project, "holder.py")},
		"typescript": {"node", filepath.Join(project, "holder.js")},
		"command":    {"bash", filepath.Join(project, "holder.sh")},
	}[language]...)
}

func runHolder(t *testing.T, name, dir string, env []string, args ...string) *holder {
	t.Helper()
	h := &holder{t: t, name: name, log: harness.NewLog(t, name)}
	cmd := command(t, env, args[0], args[1:]...)
	cmd.Dir = dir
	cmd.Stderr = h.log
	cmd.WaitDelay = time.Second
	stdin, err := cmd.StdinPipe()
	check(t, err)
	stdout, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	h.stop = sync.OnceFunc(func() {
		stdin.Close()
		_ = cmd.Wait() // At the end of the test, it reports that the program was killed.
	})
	t.Cleanup(h.stop)
	lines := bufio.NewScanner(stdout)
	h.run = func(command string) string {
		defer time.AfterFunc(harness.SettleTime, func() { stdout.Close() }).Stop()
		if _, err := fmt.Fprintln(stdin, command); err != nil || !lines.Scan() {
			return "the program has exited or hangs"
		}
		return lines.Text()
	}
	return h
}

func startGoHolder(t *testing.T, dir string, endpoints []string) *holder {
	c := connectWithFiles(t, dir, endpoints...)
	var lock *client.Held
	return &holder{t: t, name: "go", run: func(command string) string {
		var err error
		if words := strings.Fields(command); words[0] == "lock" {
			var session *client.Session
			if session, err = c.OpenSession(t.Context(), time.Minute); err == nil {
				lock, err = session.Lock(t.Context(), words[1], client.LockOptions{})
			}
		} else {
			_, err = c.Create(t.Context(), words[1]+"/n-", []byte(words[2]), client.PersistentSequential)
		}
		switch {
		case err != nil:
			return err.Error()
		case lock != nil && lock.Context().Err() != nil:
			return "lost"
		}
		return "ok"
	}}
}

func connectWithFiles(t *testing.T, dir string, endpoints ...string) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Endpoints: endpoints, Timeout: harness.Patience,
		CAFile: filepath.Join(dir, "ca.crt"), CertFile: filepath.Join(dir, "app.crt"), KeyFile: filepath.Join(dir, "app.key")})
	check(t, err)
	t.Cleanup(c.Close)
	return c
}

// expect runs a command whose result must begin with want.
func (h *holder) expect(command, want string) {
	h.t.Helper()
	if got := h.run(command); !strings.HasPrefix(got, want) {
		h.t.Fatalf("%s: the result of %q is %q, want %s", h.name, command, got, want)
	}
}

// pemFiles holds the contents of files by their names.
type pemFiles map[string]string

// with returns the files after some have been replaced.
func (f pemFiles) with(changes pemFiles) pemFiles {
	all := maps.Clone(f)
	maps.Copy(all, changes)
	return all
}

// write overwrites the files in dir, one at a time.
func (f pemFiles) write(t *testing.T, dir string) {
	for name, text := range f {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Error(err)
		}
	}
}

// testCA issues the certificates of servers and clients.
type testCA struct {
	t    *testing.T
	pair *tls.Certificate
	text string
}

func newTestCA(t *testing.T, name string) testCA {
	pair := issue(t, name, true, nil)
	return testCA{t, pair, encodePEM("CERTIFICATE", pair.Leaf.Raw)}
}

func encodePEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// sign returns a certificate and its new key in PEM.
func (ca testCA) sign(name string, expiry time.Time, addresses ...net.IP) (cert, key string) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(ca.t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, IPAddresses: addresses, NotBefore: time.Now().Add(-time.Hour), NotAfter: expiry}
	certDER, err := x509.CreateCertificate(rand.Reader, template, ca.pair.Leaf, private.Public(), ca.pair.PrivateKey)
	check(ca.t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	check(ca.t, err)
	return encodePEM("CERTIFICATE", certDER), encodePEM("PRIVATE KEY", keyDER)
}

// client returns the files of a holder with the given common name.
func (ca testCA) client(name string) pemFiles {
	cert, key := ca.sign(name, time.Now().Add(time.Hour))
	return pemFiles{"ca.crt": ca.text, "app.crt": cert, "app.key": key}
}

func (ca testCA) server(address string) (cert, key string) {
	return ca.sign("server", time.Now().Add(time.Hour), net.ParseIP(address))
}

// tlsFront terminates TLS for a plaintext member, and records the client certificate of each write.
type tlsFront struct {
	url    string
	config atomic.Pointer[tls.Config]

	mu     sync.Mutex // guards the fields below
	seen   []string   // the certificates in PEM
	script []func(http.ResponseWriter)
}

func startTLSFront(t *testing.T, ca testCA) *tlsFront {
	m := bin.NewMember(t, "a").Start().Ready()
	put(t, m.Client(), "/items", "")
	f, member := new(tlsFront), newProxy(t, m)
	f.presentCertificateOf(ca)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if respond := f.record(r); respond != nil {
			respond(w)
			if w.Header().Get("Content-Type") != "" {
				return
			}
		}
		member.ServeHTTP(w, r)
	}))
	server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return f.config.Load(), nil }}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	f.url = server.URL
	return f
}

func (f *tlsFront) presentCertificateOf(ca testCA) {
	cert, key := ca.server("127.0.0.1")
	pair, err := tls.X509KeyPair([]byte(cert), []byte(key))
	check(ca.t, err)
	config := &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAnyClientCert}
	config.SetSessionTicketKeys([][32]byte{sha256.Sum256(pair.Leaf.Raw)}) // As on a member, a new certificate ends resumptions.
	f.config.Store(config)
}

// record notes the certificate of a write, and returns the script's step for it.
func (f *tlsFront) record(r *http.Request) (step func(http.ResponseWriter)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.Header.Get("Idempotency-Key") == "" {
		return nil
	}
	f.seen = append(f.seen, encodePEM("CERTIFICATE", r.TLS.PeerCertificates[0].Raw))
	if len(f.script) > 0 {
		step, f.script = f.script[0], f.script[1:]
	}
	return step
}

// prepare sets a step for each of the next writes. Unless the step responds, the member does.
func (f *tlsFront) prepare(script ...func(http.ResponseWriter)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.script = script
}

// wantAttempts checks that the writes since its last call had the certificates in the given files.
func (f *tlsFront) wantAttempts(t *testing.T, situation string, want ...pemFiles) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	var wanted []string
	for _, files := range want {
		wanted = append(wanted, files["app.crt"])
	}
	if !slices.Equal(f.seen, wanted) {
		t.Errorf("%s, the attempts had the certificates %s, want %s", situation, describeCertificates(f.seen), describeCertificates(wanted))
	}
	f.seen = nil
}

// describeCertificates returns the common name and the serial number of each certificate.
func describeCertificates(texts []string) (names []string) {
	for _, text := range texts {
		block, _ := pem.Decode([]byte(text))
		cert, _ := x509.ParseCertificate(block.Bytes) // The test has issued it.
		names = append(names, fmt.Sprintf("%s/%.8s", cert.Subject.CommonName, cert.SerialNumber.Text(16)))
	}
	return names
}

// closeAfterwards is a step that makes the next write open a connection.
func closeAfterwards(w http.ResponseWriter) { w.Header().Set("Connection", "close") }

func refuseWith(status int, code string) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.Header().Set("Holt-Zxid", "0")
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"status":%d,"code":%q,"detail":"refused by the test"}`, status, code)
	}
}

// forEachRereadingClient runs a test with a holder that has read the files first from dir, and has no open connection.
func forEachRereadingClient(t *testing.T, test func(t *testing.T, h *holder, front *tlsFront, ca testCA, dir string, first pemFiles)) {
	t.Parallel()
	for _, language := range rereadingLanguages {
		t.Run(language, func(t *testing.T) {
			ca, dir := newTestCA(t, "old"), t.TempDir()
			front, first := startTLSFront(t, ca), ca.client("app")
			first.write(t, dir)
			h := startHolder(t, language, dir, front.url)
			front.prepare(closeAfterwards)
			h.expect("append /items x", "ok")
			front.wantAttempts(t, "at the start", first)
			test(t, h, front, ca, dir, first)
		})
	}
}

func TestUnusableTLSFilesHarmNoClient(t *testing.T) {
	forEachRereadingClient(t, func(t *testing.T, h *holder, front *tlsFront, ca testCA, dir string, first pemFiles) {
		next := ca.client("app")
		_, edwards, err := ed25519.GenerateKey(rand.Reader)
		check(t, err)
		der, err := x509.MarshalPKCS8PrivateKey(edwards)
		check(t, err)
		expiredCert, expiredKey := ca.sign("app", time.Now().Add(-time.Minute))
		write := func(situation string) {
			t.Helper()
			front.prepare(closeAfterwards)
			h.expect("append /items x", "ok")
			front.wantAttempts(t, "with "+situation, first)
		}
		for situation, changes := range map[string]pemFiles{
			"a new key alone":         {"app.key": next["app.key"]},
			"a new certificate alone": {"app.crt": next["app.crt"]},
			"a key of another type":   {"app.key": encodePEM("PRIVATE KEY", der)},
			"half a certificate":      next.with(pemFiles{"app.crt": next["app.crt"][:300]}),
			"half an intermediate":    next.with(pemFiles{"app.crt": next["app.crt"] + ca.text[:300]}),
			"half a key":              next.with(pemFiles{"app.key": next["app.key"][:90]}),
			"an expired certificate":  {"app.crt": expiredCert, "app.key": expiredKey},
			"an empty certificate":    {"app.crt": ""},
			"an empty CA file":        {"ca.crt": ""},
			"half a CA file":          {"ca.crt": newTestCA(t, "new").text + ca.text[:300]},
		} {
			first.with(changes).write(t, dir)
			write(situation)
		}
		for name := range first {
			check(t, os.Remove(filepath.Join(dir, name)))
		}
		write("no files")
		for name := range first {
			check(t, syscall.Mkfifo(filepath.Join(dir, name), 0o600))
		}
		write("pipes")
	})
}

// On Windows, overwriting a file changes neither its inode nor its st_ctime.
func TestPythonNoticesFilesThatChangeOnlyTheirModificationTime(t *testing.T) {
	t.Parallel()
	ca, dir := newTestCA(t, "old"), t.TempDir()
	front, first, renewed := startTLSFront(t, ca), ca.client("app"), ca.client("app")
	writeWithOneSize := func(files pemFiles) {
		for name, text := range files {
			pemFiles{name: text + strings.Repeat("\n", 2000-len(text))}.write(t, dir)
		}
	}
	writeWithOneSize(first)
	h := startHolderWith(t, "python", dir, []string{"CONSTANT_CTIME=1"}, front.url)
	front.prepare(closeAfterwards)
	h.expect("append /items x", "ok")
	writeWithOneSize(renewed)
	h.expect("append /items x", "ok")
	front.wantAttempts(t, "before and after the renewal", first, renewed)
}

func TestNewConnectionsUseRenewedTLSFiles(t *testing.T) {
	forEachRereadingClient(t, func(t *testing.T, h *holder, front *tlsFront, ca testCA, dir string, _ pemFiles) {
		second := ca.client("app")
		second.write(t, dir)
		h.expect("append /items x", "ok")
		front.wantAttempts(t, "after a renewal", second)

		newCA := newTestCA(t, "new")
		third := newCA.client("app")
		third.write(t, dir)
		front.presentCertificateOf(newCA)
		front.prepare(closeAfterwards)
		h.expect("append /items x", "ok")
		front.wantAttempts(t, "on the open connection", second)
		front.prepare(closeAfterwards)
		h.expect("append /items x", "ok")
		front.wantAttempts(t, "after a change of the CA", third)

		front.presentCertificateOf(ca)
		if got := h.run("append /items x"); !strings.Contains(got, "certificate") {
			t.Errorf("with a server of the CA that was removed, the result is %q, want an error about its certificate", got)
		}
	})
}

// A member responds with 401 on a connection whose certificate has expired.
func TestAFailedLoginIsRepeatedOnceAfterARenewal(t *testing.T) {
	forEachRereadingClient(t, func(t *testing.T, h *holder, front *tlsFront, ca testCA, dir string, first pemFiles) {
		expired := refuseWith(http.StatusUnauthorized, "auth_failed")
		front.prepare(expired)
		h.expect("append /items x", "auth_failed")
		front.wantAttempts(t, "without a renewal", first)

		second := ca.client("app")
		front.prepare(func(w http.ResponseWriter) {
			second.write(t, dir)
			expired(w)
		})
		h.expect("append /items x", "ok")
		front.wantAttempts(t, "after a renewal", first, second)

		front.prepare(expired)
		h.expect("append /items x", "auth_failed")
		front.wantAttempts(t, "without a further renewal", second)

		other := ca.client("other")
		other.write(t, dir)
		front.prepare(expired, expired)
		h.expect("append /items x", "auth_failed")
		front.wantAttempts(t, "after a renewal that does not help", second, other)
	})
}

// A write that may have been applied takes up a renewal, but no other subject, even when its caller repeats it later.
func TestAWriteWithAnUnknownOutcomeKeepsItsSubject(t *testing.T) {
	forEachRereadingClient(t, func(t *testing.T, h *holder, front *tlsFront, ca testCA, dir string, first pemFiles) {
		second, other := ca.client("app"), ca.client("other")
		dropAfterWriting := func(files pemFiles) func(http.ResponseWriter) {
			return func(http.ResponseWriter) {
				files.write(t, dir)
				panic(http.ErrAbortHandler)
			}
		}
		front.prepare(dropAfterWriting(second), dropAfterWriting(other), refuseWith(http.StatusForbidden, "no_auth"))
		h.expect("append /items x the-key", "outcome_unknown")
		front.wantAttempts(t, "within one call", first, second, second)
		h.expect("append /items x", "ok")
		front.wantAttempts(t, "in another write", other)
		h.expect("append /items x the-key", "ok")
		front.wantAttempts(t, "in a repeat with the same key", second)
		h.expect("append /items x", "ok")
		front.wantAttempts(t, "after the repeat", other)
	})
}

// The constructor of a subclass receives the TLS settings from the environment, and may use or change them.
func TestASubclassKeepsItsChangesToTheTLSSettings(t *testing.T) {
	t.Parallel()
	for _, language := range rereadingLanguages {
		t.Run(language, func(t *testing.T) {
			ca, extra, dir := newTestCA(t, "named"), newTestCA(t, "extra"), t.TempDir()
			front, first := startTLSFront(t, extra), ca.client("app")
			first.with(pemFiles{"extra.crt": extra.text}).write(t, dir)
			h := startHolderWith(t, language, dir, []string{"EXTRA_CA=extra.crt"}, front.url)
			front.prepare(closeAfterwards)
			h.expect("append /items x", "ok")
			pemFiles{"ca.crt": ca.text + newTestCA(t, "new").text}.write(t, dir)
			h.expect("append /items x", "ok")
			front.wantAttempts(t, "before and after a change of the CA file", first, first)
		})
	}
}

// tcpLink forwards connections, and can end them.
type tcpLink struct {
	address string
	// onResponse, if set, is called once in place of forwarding the target's next bytes, whose connection then ends.
	onResponse atomic.Pointer[func()]
	open       sync.Map // has a net.Conn as each key
}

// startTCPLink listens on the target's host, so that the target's certificate is valid for the link too.
func startTCPLink(t *testing.T, target string) *tcpLink {
	host, _, _ := net.SplitHostPort(target)
	listener, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	check(t, err)
	l := &tcpLink{address: listener.Addr().String()}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go l.forward(conn, target)
		}
	}()
	t.Cleanup(func() {
		listener.Close()
		l.cut()
	})
	return l
}

func (l *tcpLink) forward(conn net.Conn, target string) {
	l.open.Store(conn, nil)
	defer l.open.Delete(conn)
	defer conn.Close()
	upstream, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(upstream, conn) // Any error ends the connection.
		upstream.Close()
	}()
	for buffer := make([]byte, 32<<10); ; {
		n, err := upstream.Read(buffer)
		if err != nil {
			return
		}
		if hook := l.onResponse.Swap(nil); hook != nil {
			(*hook)()
			return
		}
		if _, err := conn.Write(buffer[:n]); err != nil {
			return
		}
	}
}

func (l *tcpLink) cut() {
	for conn := range l.open.Range {
		conn.(net.Conn).Close()
	}
}

// childrenOf returns the sorted names and the sorted data of a znode's children.
func childrenOf(t *testing.T, c *client.Client, path string) (names, data []string) {
	t.Helper()
	_, err := c.Sync(t.Context())
	check(t, err)
	for child, err := range c.AllChildren(t.Context(), path, client.ChildrenQuery{WithData: true}) {
		check(t, err)
		names = append(names, child.Name)
		data = append(data, string(child.Data))
	}
	slices.Sort(names)
	slices.Sort(data)
	return names, data
}

// The member applies a write, and another subject's certificate arrives just as the response is lost.
func TestAnotherSubjectDoesNotApplyAWriteTwice(t *testing.T) {
	t.Parallel()
	ca, own := newTestCA(t, "ca"), t.TempDir()
	m := bin.NewMember(t, "a")
	host, _, _ := net.SplitHostPort(m.HTTPAddr)
	cert, key := ca.server(host)
	ca.client("test").with(pemFiles{"a.crt": cert, "a.key": key}).write(t, own)
	serveTLS(m, own)
	m.Start()
	observer := connectWithFiles(t, own, m.URL)
	for _, language := range append([]string{"go"}, rereadingLanguages...) {
		dir, path, other := t.TempDir(), "/"+language, ca.client("other")
		put(t, observer, path, "")
		ca.client("app").write(t, dir)
		link := startTCPLink(t, m.HTTPAddr)
		h := startHolder(t, language, dir, "https://"+link.address)
		h.expect("append "+path+" 1", "ok")
		link.onResponse.Store(new(func() { other.write(t, dir) }))
		h.expect("append "+path+" 2", "ok")
		if _, got := childrenOf(t, observer, path); !slices.Equal(got, []string{"1", "2"}) || link.onResponse.Load() != nil {
			t.Errorf("%s has created znodes with %q, want one lost response, and 1 and 2 once each", language, got)
		}
	}
}

// serveTLS makes an unstarted member require a client certificate. Its files in dir are NAME.crt, NAME.key and ca.crt.
func serveTLS(m *harness.Member, dir string) {
	m.URL = "https://" + m.HTTPAddr
	maps.Copy(m.Env, harness.Env{
		"HOLT_TLS_CERT": filepath.Join(dir, m.Name+".crt"), "HOLT_TLS_KEY": filepath.Join(dir, m.Name+".key"),
		"HOLT_TLS_CLIENT_CA": filepath.Join(dir, "ca.crt"), "HOLT_REQUIRE_LOGIN": "true",
	})
	if peers, ok := m.Env["HOLT_CLUSTER"]; ok {
		m.Env["HOLT_CLUSTER"] = strings.ReplaceAll(peers, "http://", "https://")
	}
}
