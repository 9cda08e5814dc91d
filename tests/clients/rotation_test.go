package clients

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// rotation is a cluster with TLS on every port, and one client of each kind that holds a lock and keeps writing.
type rotation struct {
	*zktest.Cluster
	t          *testing.T
	memberDir  string // the members' files
	clientDir  string // the clients' files
	observer   *client.Client
	links      []*tcpLink // between the clients and the members
	zooKeeper  []string   // the addresses for the Java client
	appenders  map[string]*appender
	lockQueues map[string][]string // the entries of each lock that must be kept
}

// An appender makes a holder append the numbers 0, 1, 2 and so on.
type appender struct {
	mu sync.Mutex // guards the fields below, and is held during a write
	*holder
	written []string
}

// The test follows "Rotate certificates" and "Change the CA" in docs/operations/tls.md, which say to restart only the Java client.
// After each step, all clients have to connect again.
func TestClientsOutlastARotationOfCertificatesAndOfTheCA(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	r := newRotation(t)
	oldCA, newCA := r.createCA(), r.createCA()
	r.trust(oldCA)
	r.start(oldCA, newCA)
	stopWriting := r.keepWriting()
	r.reconnect()

	t.Log("The clients' certificate is about to expire.")
	expiry := r.installShortLived(oldCA)
	r.cutLinks()
	time.Sleep(5 * time.Second) // The clients connect with it. The renewal must not wait for a slow one.

	t.Log("Rotate certificates.")
	r.certs(oldCA, "--renew")
	r.copyMemberFiles(oldCA)
	r.installClients(oldCA)
	r.awaitMemberCertificates(oldCA)
	r.restartJava()
	time.Sleep(time.Until(expiry) + time.Second)
	r.awaitWrites() // The open connections have outlived their certificate.
	r.reconnect()

	t.Log("Change the CA: add the new one.")
	r.trust(oldCA, newCA)
	r.awaitClientCertificate(newCA, true)
	r.restartJava()
	r.reconnect()

	t.Log("Change the CA: replace the certificates.")
	r.copyMemberFiles(newCA)
	r.awaitMemberCertificates(newCA)
	r.reconnect()
	r.installClients(newCA)
	r.restartJava()
	r.reconnect()

	t.Log("Change the CA: remove the old one.")
	r.trust(newCA)
	r.awaitClientCertificate(oldCA, false)
	r.awaitClientCertificate(newCA, true)
	r.restartJava()
	r.reconnect()

	t.Log("The members connect to each other again.")
	for _, m := range r.Members {
		m.Restart().Ready()
		r.awaitWrites()
	}

	stopWriting()
	for language, a := range r.appenders {
		slices.Sort(a.written)
		if _, got := childrenOf(t, r.observer, "/"+language); !slices.Equal(got, a.written) {
			t.Errorf("%s has created znodes with %q, want each of %q once", language, got, a.written)
		}
	}
	for language, want := range r.lockQueues {
		if got, _ := childrenOf(t, r.observer, "/lock-"+language); !slices.Equal(got, want) {
			t.Errorf("the lock of %s has the entries %q, want %q as at the start", language, got, want)
		}
	}
}

func newRotation(t *testing.T) *rotation {
	requirePackages(t)
	needs.Program(t, "java")
	if _, err := os.Stat("/usr/share/java/curator-recipes.jar"); err != nil {
		needs.Missing(t, "Curator (tests/zookeeper/install installs it)")
	}
	return &rotation{
		Cluster: zktest.New(t, bin, bin.NewCluster(t, 3, nil)), t: t, memberDir: t.TempDir(), clientDir: t.TempDir(),
		appenders: map[string]*appender{}, lockQueues: map[string][]string{},
	}
}

func (r *rotation) certs(args ...string) {
	r.t.Helper()
	if out, err := bin.Command(r.t.Context(), append([]string{"certs"}, args...)...).CombinedOutput(); err != nil {
		r.t.Fatalf("holt certs %q failed with %v, want success:\n%s", args, err, out)
	}
}

// createCA returns the directory of a new CA, with certificates for the members and for the client "app".
func (r *rotation) createCA() string {
	args := []string{r.t.TempDir(), "--client", "app"}
	for _, m := range r.Members {
		httpHost, _, _ := net.SplitHostPort(m.HTTPAddr)
		zooKeeperHost, _, _ := net.SplitHostPort(zktest.Addr(m))
		args = append(args, m.Name+"="+httpHost+","+zooKeeperHost)
	}
	r.certs(args...)
	return args[0]
}

func (r *rotation) read(dir, name string) string {
	text, err := os.ReadFile(filepath.Join(dir, name))
	check(r.t, err)
	return string(text)
}

// trust writes the CA files of the members and the clients.
func (r *rotation) trust(cas ...string) {
	var bundle strings.Builder
	for _, ca := range cas {
		bundle.WriteString(r.read(ca, "ca.crt"))
	}
	pemFiles{"ca.crt": bundle.String()}.write(r.t, r.memberDir)
	r.writeClientFiles(pemFiles{"ca.crt": bundle.String(), "ca.pem": bundle.String()})
}

// writeClientFiles pauses the command's writes, each of which is a process that could not start with half-written files.
func (r *rotation) writeClientFiles(files pemFiles) {
	if a := r.appenders["command"]; a != nil {
		a.mu.Lock()
		defer a.mu.Unlock()
	}
	files.write(r.t, r.clientDir)
}

func (r *rotation) installClients(ca string) {
	cert, key := r.read(ca, "app.crt"), r.read(ca, "app.key")
	r.writeClientFiles(pemFiles{"app.crt": cert, "app.key": key, "app.pem": key + cert})
}

// installShortLived gives the clients that reread their files a certificate that expires at the returned time.
func (r *rotation) installShortLived(ca string) time.Time {
	expiry := time.Now().Add(30 * time.Second)
	cert, key := testCA{t: r.t, pair: r.keyPair(ca, "ca")}.sign("app", expiry)
	r.writeClientFiles(pemFiles{"app.crt": cert, "app.key": key})
	return expiry
}

func (r *rotation) copyMemberFiles(ca string) {
	for _, m := range r.Members {
		pemFiles{m.Name + ".crt": r.read(ca, m.Name+".crt"), m.Name + ".key": r.read(ca, m.Name+".key")}.write(r.t, r.memberDir)
	}
}

func (r *rotation) keyPair(ca, name string) *tls.Certificate {
	pair, err := tls.X509KeyPair([]byte(r.read(ca, name+".crt")), []byte(r.read(ca, name+".key")))
	check(r.t, err)
	return &pair
}

// awaitMemberCertificates waits until each member presents its certificate from a CA's directory.
func (r *rotation) awaitMemberCertificates(ca string) {
	for _, m := range r.Members {
		want := r.keyPair(ca, m.Name).Leaf
		harness.Eventually(r.t, harness.SettleTime, m.Name+" presents its new certificate", func() bool {
			conn, err := tls.Dial("tcp", m.HTTPAddr, m.TLS)
			if err != nil {
				return false
			}
			defer conn.Close()
			return conn.ConnectionState().PeerCertificates[0].Equal(want)
		})
	}
}

// awaitClientCertificate waits until both client ports of each member accept, or refuse, the client certificate of a CA.
func (r *rotation) awaitClientCertificate(ca string, accepted bool) {
	pair := r.keyPair(ca, "app")
	for _, m := range r.Members {
		config := m.TLS.Clone()
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair, nil }
		for address, request := range map[string]string{m.HTTPAddr: "GET /readyz HTTP/1.0\r\n\r\n", zktest.Addr(m): "isro"} {
			harness.EventuallyObserved(r.t, harness.SettleTime, fmt.Sprintf("%s accepts the certificate: %t", address, accepted), func() (any, bool) {
				err := exchange(address, config, request)
				return err, accepted && err == nil || !accepted && err != nil && strings.Contains(err.Error(), "unknown certificate authority")
			})
		}
	}
}

// exchange sends a request on a new connection, and waits for the start of the response.
func exchange(address string, config *tls.Config, request string) error {
	conn, err := tls.Dial("tcp", address, config)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(harness.Patience))
	_, _ = conn.Write([]byte(request)) // The read tells why a connection was refused.
	_, err = conn.Read(make([]byte, 1))
	return err
}

// start starts the members and the clients with the certificates of the first CA. The test's own connections trust all CAs.
func (r *rotation) start(cas ...string) {
	roots := x509.NewCertPool()
	for _, ca := range cas {
		roots.AppendCertsFromPEM([]byte(r.read(ca, "ca.crt")))
	}
	r.copyMemberFiles(cas[0])
	r.installClients(cas[0])
	var urls []string
	for _, m := range r.Members {
		serveTLS(m, r.memberDir)
		maps.Copy(m.Env, harness.Env{
			"HOLT_PEER_TLS_CERT": m.Env["HOLT_TLS_CERT"], "HOLT_PEER_TLS_KEY": m.Env["HOLT_TLS_KEY"], "HOLT_PEER_TLS_CA": m.Env["HOLT_TLS_CLIENT_CA"],
		})
		m.TLS = &tls.Config{RootCAs: roots}
		web, zooKeeper := startTCPLink(r.t, m.HTTPAddr), startTCPLink(r.t, zktest.Addr(m))
		r.links = append(r.links, web, zooKeeper)
		r.zooKeeper = append(r.zooKeeper, zooKeeper.address)
		urls = append(urls, "https://"+web.address)
	}
	r.SkipInit().Start() // The harness has no client certificate.
	r.observer = connectWithFiles(r.t, r.clientDir, r.URLs(0)...)
	harness.EventuallyObserved(r.t, harness.SettleTime, "the cluster is initialized", func() (any, bool) {
		_, err := r.observer.Init(r.t.Context())
		return err, err == nil
	})
	for _, language := range []string{"command", "go", "python", "typescript"} {
		put(r.t, r.observer, "/"+language, "")
		h := startHolder(r.t, language, r.clientDir, urls...)
		h.expect("lock /lock-"+language, "ok")
		r.appenders[language] = &appender{holder: h}
		if r.lockQueues[language], _ = childrenOf(r.t, r.observer, "/lock-"+language); len(r.lockQueues[language]) != 1 {
			r.t.Fatalf("the lock of %s has the entries %q, want one", language, r.lockQueues[language])
		}
	}
	put(r.t, r.observer, "/java", "")
	r.appenders["java"] = &appender{holder: r.startJava()}
}

// startJava starts Curator with the properties of docs/operations/zookeeper.md, and a key store.
func (r *rotation) startJava() *holder {
	var jars []string
	for name := range strings.FieldsSeq(`curator-recipes curator-framework curator-client zookeeper guava slf4j-api
		netty-codec netty-resolver netty-transport-native-unix-common`) {
		jars = append(jars, "/usr/share/java/"+name+".jar")
	}
	h := runHolder(r.t, "java", r.clientDir, nil, "java", "-XX:TieredStopAtLevel=1", "-cp", strings.Join(jars, ":"),
		"-Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty", "-Dzookeeper.client.secure=true",
		"-Dzookeeper.ssl.trustStore.location=ca.pem", "-Dzookeeper.ssl.keyStore.location=app.pem",
		filepath.Join(bin.Root, "tests", "clients", "testdata", "Holder.java"), strings.Join(r.zooKeeper, ","))
	h.expect("lock /lock-java", "ok")
	return h
}

func (r *rotation) restartJava() {
	a := r.appenders["java"]
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stop()
	a.holder = r.startJava()
}

// keepWriting makes all clients write until the returned function is called. Every write must succeed.
func (r *rotation) keepWriting() (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var writers sync.WaitGroup
	for language, a := range r.appenders {
		writers.Go(func() {
			for ctx.Err() == nil {
				if result := a.appendNext("/" + language); result != "ok" {
					r.t.Errorf("the result of a write of %s is %q, want ok", language, result)
					return
				}
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
	stop = func() {
		cancel()
		writers.Wait()
	}
	r.t.Cleanup(stop)
	return stop
}

func (a *appender) appendNext(path string) (result string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	data := strconv.Itoa(len(a.written))
	a.written = append(a.written, data)
	return a.run("append " + path + " " + data)
}

// awaitWrites waits until each client has begun and completed another write.
func (r *rotation) awaitWrites() {
	r.t.Helper()
	for language, a := range r.appenders {
		count := func() int {
			a.mu.Lock()
			defer a.mu.Unlock()
			return len(a.written)
		}
		before := count()
		harness.Eventually(r.t, harness.SettleTime, language+" writes again", func() bool { return r.t.Failed() || count() > before })
	}
	if r.t.Failed() {
		r.t.FailNow()
	}
}

func (r *rotation) cutLinks() {
	for _, link := range r.links {
		link.cut()
	}
}

func (r *rotation) reconnect() {
	r.t.Helper()
	r.cutLinks()
	r.awaitWrites()
}
