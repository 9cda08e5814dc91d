package tests

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/httpapi/client"
	"holt/sessions/login/jwt/jwttest"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/zookeeper/zktest"
)

const kubernetesPatience = 3 * time.Minute

// apiServer is a real kube-apiserver on a real etcd, both on loopback.
type apiServer struct {
	t                  *testing.T
	program, dir       string
	address, etcd, url string
	http               *http.Client
	process            *harness.Process
}

func newAPIServer(t *testing.T) *apiServer {
	prefix, addresses := filepath.Join(bin.Root, ".cache/kubernetes"), zktest.FreeAddrs(t, 3)
	s := &apiServer{t: t, program: prefix + "/bin/kube-apiserver", dir: t.TempDir(), address: addresses[0], url: "https://" + addresses[0], etcd: "http://" + addresses[1]}
	etcd, peer := prefix+"/debian/usr/bin/etcd", "http://"+addresses[2]
	if _, err := os.Stat(etcd); err != nil {
		needs.Missing(t, "kube-apiserver and etcd (tests/install-kubernetes installs them)")
	}
	bin.StartProgram(t, nil, etcd, "--listen-client-urls="+s.etcd, "--advertise-client-urls="+s.etcd, "--listen-peer-urls="+peer,
		"--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer, "--data-dir="+filepath.Join(s.dir, "etcd"))
	host, _, _ := net.SplitHostPort(s.address)
	certificates(t, s.dir, "kube="+host)
	jwttest.WriteFile(t, filepath.Join(s.dir, "admins.csv"), "secret,admin,1,system:masters\n")
	s.http = &http.Client{Transport: &http.Transport{TLSClientConfig: trusting(t, s.dir), DisableKeepAlives: true}, Timeout: time.Minute}
	return s
}

// restart starts the server with a new signing key of the given name. It also publishes the named older keys.
func (s *apiServer) restart(signingKey string, olderKeys ...string) {
	if s.process != nil {
		s.process.Kill()
	}
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		s.t.Fatal(err)
	}
	file := func(name string) string { return filepath.Join(s.dir, name) }
	jwttest.WriteFile(s.t, file(signingKey), string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	host, port, _ := net.SplitHostPort(s.address)
	args := []string{
		"--bind-address=" + host, "--advertise-address=" + host, "--secure-port=" + port, "--endpoint-reconciler-type=none",
		"--etcd-servers=" + s.etcd, "--service-cluster-ip-range=192.0.2.0/24", "--authorization-mode=RBAC", "--token-auth-file=" + file("admins.csv"),
		"--tls-cert-file=" + file("kube.crt"), "--tls-private-key-file=" + file("kube.key"),
		"--service-account-issuer=" + s.url, "--service-account-signing-key-file=" + file(signingKey),
	}
	for _, name := range append(olderKeys, signingKey) {
		args = append(args, "--service-account-key-file="+file(name))
	}
	s.process = bin.StartProgram(s.t, nil, s.program, args...)
	harness.Eventually(s.t, kubernetesPatience, "kube-apiserver is ready", func() bool {
		_, err := s.call("GET", "/readyz", "")
		return err == nil
	})
}

func (s *apiServer) call(method, path, body string) ([]byte, error) {
	req, err := http.NewRequestWithContext(s.t.Context(), method, s.url+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{"Authorization": {"Bearer secret"}, "Content-Type": {"application/json"}}
	res, err := s.http.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if res.StatusCode/100 != 2 {
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, res.Status, text)
	}
	return text, err
}

func (s *apiServer) create(path, body string) []byte {
	s.t.Helper()
	text, err := s.call("POST", path, body)
	if err != nil {
		s.t.Fatal(err)
	}
	return text
}

// addPod creates a namespace with the service account billing and a pod of that name.
func (s *apiServer) addPod(namespace string) {
	s.create("/api/v1/namespaces", fmt.Sprintf(`{"metadata":{"name":%q}}`, namespace))
	s.create("/api/v1/namespaces/"+namespace+"/serviceaccounts", `{"metadata":{"name":"billing"}}`)
	s.create("/api/v1/namespaces/"+namespace+"/pods",
		`{"metadata":{"name":"billing"},"spec":{"serviceAccountName":"billing","containers":[{"name":"main","image":"none"}]}}`)
}

// podToken requests the token that the kubelet would project into the pod of a namespace.
func (s *apiServer) podToken(namespace, audience string) string {
	text := s.create("/api/v1/namespaces/"+namespace+"/serviceaccounts/billing/token",
		fmt.Sprintf(`{"spec":{"audiences":[%q],"boundObjectRef":{"apiVersion":"v1","kind":"Pod","name":"billing"}}}`, audience))
	var response struct{ Status struct{ Token string } }
	if err := json.Unmarshal(text, &response); err != nil {
		s.t.Fatal(err)
	}
	return response.Status.Token
}

// This follows the section "Kubernetes" of docs/jwt.md.
//
//holt:long
func TestAPodLogsInAcrossRotationsOfTheKubernetesSigningKey(t *testing.T) {
	t.Parallel()
	kube := newAPIServer(t)
	kube.restart("first.key")
	kube.addPod("pay")
	kube.addPod("search")
	issuers := filepath.Join(kube.dir, "issuers.yaml")
	jwttest.WriteFile(t, issuers, fmt.Sprintf(`
- issuer: %s
  audiences: [holt]
  ca: ca.crt
  groups_claim: kubernetes.io.namespace
  prefix: "k8s:"
`, kube.url))
	c := zktest.Start(t, bin, 3, harness.Env{"HOLT_JWT_ISSUERS_FILE": issuers, "HOLT_SUPER": rootDigest})
	harness.Eventually(t, kubernetesPatience, "the member explains why it has no keys", func() bool {
		return c.Members[0].Log.Has("it must be readable without a login")
	})
	kube.create("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", `{"metadata":{"name":"issuer-discovery"},
		"roleRef":{"kind":"ClusterRole","name":"system:service-account-issuer-discovery"},"subjects":[{"kind":"Group","name":"system:unauthenticated"}]}`)

	h := newCommandHost(t, c.URLs(0)...)
	h.run(`echo root >root.pw; export HOLT_USER=root HOLT_PASSWORD_FILE=root.pw
		holt create /pay/secret hunter2 --parents; holt create /shared
		holt policy set /pay group:k8s:pay:cdrwa
		holt policy set /shared user:k8s:system:serviceaccount:search:billing:r`)
	everywhere := func(token, path string, want error) {
		t.Helper()
		for _, m := range c.Members {
			pod, err := client.New(client.Config{Endpoints: []string{m.URL}, Token: token, Timeout: kubernetesPatience})
			if err == nil {
				_, err = pod.Get(t.Context(), path, client.Linearizable)
				pod.Close()
			}
			if !errors.Is(err, want) {
				t.Fatalf("reading %s on member %s: got %v, want %v", path, m.Name, err, want)
			}
		}
	}
	first := kube.podToken("pay", "holt")
	everywhere(first, "/pay/secret", nil)
	everywhere(first, "/shared", client.NoAuth)
	everywhere(kube.podToken("search", "holt"), "/shared", nil)
	everywhere(kube.podToken("search", "holt"), "/pay/secret", client.NoAuth)
	everywhere(kube.podToken("pay", kube.url), "/pay/secret", client.AuthFailed)

	conn := zktest.Connect(t, time.Minute, c.Addrs()...)
	overZooKeeper := func(token string) {
		t.Helper()
		err := conn.AddAuth("digest", []byte("jwt:"+token))
		if data, _, getErr := conn.Get("/pay/secret"); string(data) != "hunter2" {
			t.Fatalf("over ZooKeeper's protocol: got %q, %v", data, errors.Join(err, getErr))
		}
	}
	if _, _, err := conn.Get("/pay/secret"); !errors.Is(err, zk.ErrNoAuth) {
		t.Fatalf("without a login: got %v, want %v", err, zk.ErrNoAuth)
	}
	overZooKeeper(first)

	unseen := kube.podToken("pay", "holt")
	kube.process.Kill()
	everywhere(unseen, "/pay/secret", nil)

	kube.restart("second.key", "first.key")
	second := kube.podToken("pay", "holt")
	everywhere(second, "/pay/secret", nil)
	everywhere(first, "/pay/secret", nil)
	overZooKeeper(second)

	kube.restart("third.key", "second.key")
	third := kube.podToken("pay", "holt")
	everywhere(third, "/pay/secret", nil)
	everywhere(second, "/pay/secret", nil)
	everywhere(first, "/pay/secret", client.AuthFailed)
	overZooKeeper(third)
	jwttest.WriteFile(t, filepath.Join(h.dir, "token"), third)
	h.run("holt whoami --token-file token | grep -x user:k8s:system:serviceaccount:pay:billing")
}
