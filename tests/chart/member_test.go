package chart

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holt/internal/service/login/jwt/jwttest"
	"holt/tests/harness"
	"holt/tests/kubetest"
)

// localRelease runs the first pod and the hooks of the release "holt" as processes. It moves their paths into temporary
// directories, and their addresses to loopback.
type localRelease struct {
	t       *testing.T
	objects objects
	// files has the contents of the volumes that the release does not create itself, by the name of the Secret or volume.
	files map[string]map[string]string
	// replacements are pairs of strings that are replaced in variables, arguments and ConfigMaps.
	replacements []string
	member       *harness.Member
	hosts        string
}

// newLocalRelease prepares a release whose API server is at the given address. It issues the certificate as cert-manager would.
func newLocalRelease(t *testing.T, all objects, apiServer string) *localRelease {
	t.Helper()
	m, dir := bin.NewMember(t, "holt-0"), t.TempDir()
	ip, httpPort, _ := net.SplitHostPort(m.HTTPAddr)
	_, raftPort, _ := net.SplitHostPort(m.RaftAddr)
	apiIP, apiPort, _ := net.SplitHostPort(apiServer)
	r := &localRelease{t: t, objects: all, member: m, hosts: filepath.Join(dir, "hosts"), files: map[string]map[string]string{}}
	r.replacements = []string{
		"$$", "$", "$(HOLT_NAME)", m.Name, "0.0.0.0:7070", m.HTTPAddr, "0.0.0.0:7071", m.RaftAddr, "0.0.0.0:2181", ip + ":0",
		":7070", ":" + httpPort, ":7071", ":" + raftPort, kubetest.Host + "/", kubetest.Host + ":" + apiPort + "/",
	}
	domain := strings.TrimSuffix(strings.TrimPrefix(all.get(t, "StatefulSet/holt").env()["HOLT_RAFT_ADVERTISE"], "$(HOLT_NAME)."), ":7071")
	hosts := fmt.Sprintf("%s %s\n%s holt-0.%s\n", apiIP, kubetest.Host, ip, domain)
	absentIP, _, _ := net.SplitHostPort(bin.NewMember(t, "absent").HTTPAddr)
	for i := 1; i < 9; i++ { // The first pod looks for all possible voters before it bootstraps.
		hosts += fmt.Sprintf("%s holt-%d.%s\n", absentIP, i, domain)
	}
	jwttest.WriteFile(t, r.hosts, hosts)

	for _, o := range all {
		if o.id() == "Certificate/holt" {
			var names []string
			for _, name := range append(o.at("spec dnsNames").items(), o.at("spec ipAddresses").items()...) {
				names = append(names, name.String())
			}
			r.files[o.text("spec secretName")] = issueCertificate(t, names...)
		}
	}
	return r
}

// issueCertificate returns the keys of a TLS Secret for the given names.
func issueCertificate(t *testing.T, names ...string) map[string]string {
	t.Helper()
	dir := t.TempDir()
	if out, err := bin.Command(t.Context(), "certs", dir, "tls="+strings.Join(names, ",")).CombinedOutput(); err != nil {
		t.Fatalf("holt certs: %v\n%s", err, out)
	}
	return map[string]string{"ca.crt": readFile(t, dir, "ca.crt"), "tls.crt": readFile(t, dir, "tls.crt"), "tls.key": readFile(t, dir, "tls.key")}
}

// contents returns the data of a Secret or a ConfigMap.
func (r *localRelease) contents(kind, name string) map[string]string {
	if files := r.files[name]; files != nil {
		return files
	}
	return r.objects.get(r.t, kind+"/"+name).data()
}

// prepare writes the volumes of an object's pod, and returns its variables and arguments.
func (r *localRelease) prepare(object node) (harness.Env, []string) {
	root, spec := r.t.TempDir(), object.pod().at("spec")
	local := strings.NewReplacer(append(slices.Clone(r.replacements), "/etc/holt/", root+"/etc/holt/", "/data/", root+"/data/")...)
	for _, mount := range spec.at("containers volumeMounts").items() {
		dir := filepath.Join(root, mount.text("mountPath"))
		if err := os.MkdirAll(dir, 0o700); err != nil {
			r.t.Fatal(err)
		}
		for _, volume := range spec.at("volumes").items() {
			if volume.text("name") == mount.text("name") {
				r.writeVolume(dir, volume, local)
			}
		}
	}
	env := harness.Env{}
	if secret := spec.text("containers envFrom secretRef name"); secret != "" {
		maps.Copy(env, r.contents("Secret", secret))
	}
	for name, value := range object.env() {
		env[name] = local.Replace(value)
	}
	var args []string
	for _, arg := range spec.at("containers args").items() {
		args = append(args, local.Replace(arg.String()))
	}
	return env, args
}

func (r *localRelease) writeVolume(dir string, volume node, local *strings.Replacer) {
	files := r.files[volume.text("name")]
	if name := volume.text("secret secretName"); name != "" {
		files = r.contents("Secret", name)
	}
	if name := volume.text("configMap name"); name != "" {
		files = r.contents("ConfigMap", name)
	}
	items := volume.at("secret items").items()
	for key, text := range files {
		if volume.at("configMap").value != nil {
			text = local.Replace(text)
		}
		if items == nil || slices.ContainsFunc(items, func(item node) bool { return item.text("key") == key }) {
			jwttest.WriteFile(r.t, filepath.Join(dir, key), text)
		}
	}
}

// start starts the member and waits for its probes.
func (r *localRelease) start() {
	r.t.Helper()
	set, m := r.objects.get(r.t, "StatefulSet/holt"), r.member
	m.Env, _ = r.prepare(set)
	m.Env["HOLT_NAME"], m.Env["HOLT_DISK_RESERVE"] = m.Name, "1"
	m.StartWithHosts(r.hosts)
	for _, name := range []string{"startupProbe", "livenessProbe", "readinessProbe"} {
		probe := set.pod().at("spec containers " + name + " httpGet")
		harness.EventuallyObserved(r.t, harness.ReadyTime, "the "+name+" succeeds", func() (any, bool) {
			if m.Ended() {
				r.t.Fatalf("the member exited while the test waited for its %s:\n%s", name, m.Log)
			}
			// The kubelet does not verify certificates.
			status, body := r.get(probe.text("scheme"), probe.text("path"), &tls.Config{InsecureSkipVerify: true}, func(*http.Request) {})
			return fmt.Sprintf("status %d: %s", status, body), status == http.StatusOK
		})
	}
}

// get sends a request to the member's IP address. It returns the status 0 and the error if there is no response.
func (r *localRelease) get(scheme, path string, secure *tls.Config, edit func(*http.Request)) (status int, body string) {
	req, err := http.NewRequestWithContext(r.t.Context(), http.MethodGet, scheme+"://"+r.member.HTTPAddr+path, http.NoBody)
	if err != nil {
		r.t.Fatal(err)
	}
	edit(req)
	res, err := (&http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	text, _ := io.ReadAll(res.Body)
	return res.StatusCode, string(text)
}

// trust returns a TLS configuration that requires a certificate for the host from the CA in a Secret.
func (r *localRelease) trust(secret, host string) *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(r.contents("Secret", secret)["ca.crt"]))
	return &tls.Config{RootCAs: roots, ServerName: host}
}

// whoAmI returns the response to a request for the identities that a token proves.
func (r *localRelease) whoAmI(token string) (status int, body string) {
	return r.get("https", "/v1/whoami", r.trust("holt-tls", "holt"), func(req *http.Request) { req.Header.Set("Authorization", "Bearer "+token) })
}

// awaitLogin waits until a token proves the given user and group, which requires the member to have fetched the keys.
func (r *localRelease) awaitLogin(token, user, group string) {
	r.t.Helper()
	harness.EventuallyObserved(r.t, kubetest.Patience, user+" logs in with the group "+group, func() (any, bool) {
		_, body := r.whoAmI(token)
		return body, strings.Contains(body, `"`+user+`"`) && strings.Contains(body, `"`+group+`"`)
	})
}

// run runs holt with the given variables and returns its output. The command must succeed.
func (r *localRelease) run(env harness.Env, args ...string) string {
	r.t.Helper()
	out, status := bin.RunWithHosts(r.t, r.hosts, env, args...)
	if status != 0 {
		r.t.Fatalf("holt %s exited with status %d, want 0:\n%s", strings.Join(args, " "), status, out)
	}
	return out
}

// runHook runs a hook, and checks a part of its output.
func (r *localRelease) runHook(id, want string) {
	r.t.Helper()
	env, args := r.prepare(r.objects.get(r.t, id))
	if out := r.run(env, args...); !strings.Contains(out, want) {
		r.t.Errorf("%s printed %q, want output that contains %q", id, out, want)
	}
}

// A local member starts with the configuration that the chart renders for one replica and otherwise default values. Its
// probes, the resize hook and holt status succeed.
func TestAMemberRunsWithTheDefaultValues(t *testing.T) {
	t.Parallel()
	r := newLocalRelease(t, render(t, "holt", "--set=replicas=1"), "127.0.0.1:0")
	r.start()
	r.runHook("Job/holt-resize", "the membership matches")
	r.run(r.member.Env, "status") // This is the first command in the notes.
}

// A local member runs with the configuration that the chart renders from the production values and
// testdata/every-value.yaml. The test checks its environment, the resize and access hooks, TLS under every host name, a
// service account login, and that only an authenticated scrape gets the metrics.
func TestAMemberRunsWithAllChartValuesSet(t *testing.T) {
	t.Parallel()
	key, apiCertificate := jwttest.NewKey("k"), issueCertificate(t, kubetest.Host)
	pair, err := tls.X509KeyPair([]byte(apiCertificate["tls.crt"]), []byte(apiCertificate["tls.key"]))
	if err != nil {
		t.Fatal(err)
	}
	api := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(jwttest.KeySet(key)) }))
	api.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	api.StartTLS()
	t.Cleanup(api.Close)
	bucket := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(bucket.Close)

	all := render(t, "holt", "--namespace=infra", productionValues, everyValue, "--set=replicas=1,observers=0,backup.endpoint="+bucket.URL)
	r := newLocalRelease(t, all, api.Listener.Addr().String())
	r.files["kubernetes"] = map[string]string{"ca.crt": apiCertificate["ca.crt"], "token": key.Sign("holt", nil)}
	r.files["s3"] = map[string]string{"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret"}
	r.files["jaas"] = map[string]string{"jaas.conf": `Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_kafka="secret"; };`}
	r.start()
	for name, want := range map[string]string{"HOLT_QUOTA_BYTES": "100000000", "HOLT_HISTORY_BYTES": "0", "HOLT_UI_BANNER": "red:$(HOLT_NAME) costs $$5"} {
		if got := r.member.Env[name]; got != want {
			t.Errorf("%s = %q, want %q", name, got, want)
		}
	}
	r.runHook("Job/holt-resize", "the membership matches")
	r.runHook("Job/holt-access", "+ user ann")
	if got := r.run(r.member.Env, "access", "export"); !strings.Contains(got, "group:k8s:pay:cdrwa") || !strings.Contains(got, "10000000") {
		t.Errorf("holt access export printed the following, want the policy and the quota of the access file:\n%s", got)
	}

	r.run(r.member.Env, "cluster", "init") // Rendering yields no hook for this.

	password := all.get(t, "Secret/holt-auth").data()["superuser-password"]
	hosts := []string{"holt.example.com", "192.0.2.7"}
	for _, name := range []string{"holt", "holt-headless", "holt-0.holt-headless"} {
		hosts = append(hosts, name, name+".infra", name+".infra.svc", name+".infra.svc.k8s.example")
	}
	for _, host := range hosts {
		status, body := r.get("https", "/v1/znodes/", r.trust("holt-tls", host), func(req *http.Request) {
			req.Host = host + ":443"
			req.SetBasicAuth("admin", password)
		})
		if status != http.StatusOK {
			t.Errorf("a client that uses the name %s got %d %s, want 200", host, status, body)
		}
	}

	r.awaitLogin(key.Sign("billing", jwttest.Claims{"kubernetes.io": map[string]string{"namespace": "pay"}}), "k8s:billing", "k8s:pay")

	endpoint := all.get(t, "ServiceMonitor/holt").at("spec endpoints")
	secure := r.trust(endpoint.text("tlsConfig ca secret name"), endpoint.text("tlsConfig serverName"))
	credential := func(field string) string {
		return r.contents("Secret", endpoint.text("basicAuth "+field+" name"))[endpoint.text("basicAuth "+field+" key")]
	}
	status, body := r.get(endpoint.text("scheme"), endpoint.text("path"), secure, func(req *http.Request) {
		req.SetBasicAuth(credential("username"), credential("password"))
	})
	if !strings.Contains(body, "holt_voters 1") {
		t.Errorf("the scrape returned %d without holt_voters 1: %s", status, body)
	}
	if !strings.Contains(body, `holt_subtree_quota_usage{kind="hard",path="/pay"`) {
		t.Error("the scrape lacks the quota of /pay, want it included although the scraper may not read that znode")
	}
	if status, body := r.get("https", "/metrics", secure, func(*http.Request) {}); status != http.StatusUnauthorized {
		t.Errorf("an anonymous scrape got %d, want 401: %.200s", status, body)
	}
}
