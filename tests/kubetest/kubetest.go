// Package kubetest runs a real Kubernetes control plane on loopback. It has no scheduler and no kubelet, so pods are
// admitted and stored, but never run.
package kubetest

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holt/internal/service/login/jwt/jwttest"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/zookeeper/zktest"
)

// Patience is how long to wait for the control plane.
const Patience = 3 * time.Minute

// Host is the name under which pods reach the API server. Its certificate has this name besides its address.
const Host = "kubernetes.default.svc"

// Server is a kube-apiserver on its own etcd.
type Server struct {
	Dir        string // contains ca.crt
	Address    string // HOST:PORT
	URL        string
	Kubeconfig string   // the path of an administrator's configuration
	Issuer     string   // the issuer of service accounts' tokens; the default is URL
	Flags      []string // further flags for kube-apiserver
	Process    *harness.Process

	t              *testing.T
	bin            *harness.Binary
	programs, etcd string
	http           *http.Client
}

// New starts etcd. Restart starts the API server.
func New(t *testing.T, bin *harness.Binary) *Server {
	t.Helper()
	prefix, addresses := filepath.Join(bin.Root, ".cache/kubernetes"), zktest.FreeAddrs(t, 3)
	s := &Server{t: t, bin: bin, programs: prefix + "/bin/", Dir: t.TempDir(), Address: addresses[0], etcd: "http://" + addresses[1]}
	s.URL = "https://" + s.Address
	s.Issuer, s.Kubeconfig = s.URL, s.file("kubeconfig")
	etcd, peer := prefix+"/debian/usr/bin/etcd", "http://"+addresses[2]
	if _, err := os.Stat(etcd); err != nil {
		needs.Missing(t, "kube-apiserver and etcd (tests/scripts/install-kubernetes installs them)")
	}
	bin.StartProgram(t, nil, etcd, "--listen-client-urls="+s.etcd, "--advertise-client-urls="+s.etcd, "--listen-peer-urls="+peer,
		"--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer, "--data-dir="+s.file("etcd"))

	host, _, _ := net.SplitHostPort(s.Address)
	if out, err := bin.Command(t.Context(), "certs", s.Dir, "kube="+host+","+Host).CombinedOutput(); err != nil {
		t.Fatalf("holt certs: %v\n%s", err, out)
	}
	roots := x509.NewCertPool()
	if ca, err := os.ReadFile(s.file("ca.crt")); !roots.AppendCertsFromPEM(ca) {
		t.Fatalf("cannot read the CA: %v", err)
	}
	s.http = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}, Timeout: time.Minute}
	t.Cleanup(s.http.CloseIdleConnections)
	jwttest.WriteFile(t, s.file("admins.csv"), "secret,admin,1,system:masters\n")
	jwttest.WriteFile(t, s.Kubeconfig, fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config", "current-context": "test",
		"clusters": [{"name": "test", "cluster": {"server": %q, "certificate-authority": "ca.crt"}}],
		"users": [{"name": "admin", "user": {"token": "secret"}}],
		"contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}]}`, s.URL))
	return s
}

func (s *Server) file(name string) string { return filepath.Join(s.Dir, name) }

// Restart starts the server with a new signing key of the given name. It also publishes the named older keys.
func (s *Server) Restart(signingKey string, olderKeys ...string) {
	s.t.Helper()
	if s.Process != nil {
		s.Process.Kill()
	}
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		s.t.Fatal(err)
	}
	jwttest.WriteFile(s.t, s.file(signingKey), string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	host, port, _ := net.SplitHostPort(s.Address)
	args := append([]string{
		"--bind-address=" + host, "--advertise-address=" + host, "--secure-port=" + port, "--endpoint-reconciler-type=none",
		"--etcd-servers=" + s.etcd, "--service-cluster-ip-range=192.0.2.0/24", "--authorization-mode=RBAC", "--token-auth-file=" + s.file("admins.csv"),
		"--tls-cert-file=" + s.file("kube.crt"), "--tls-private-key-file=" + s.file("kube.key"),
		"--service-account-issuer=" + s.Issuer, "--service-account-signing-key-file=" + s.file(signingKey),
	}, s.Flags...)
	for _, name := range append(olderKeys, signingKey) {
		args = append(args, "--service-account-key-file="+s.file(name))
	}
	s.Process = s.bin.StartProgram(s.t, nil, s.programs+"kube-apiserver", args...)
	harness.Eventually(s.t, Patience, "kube-apiserver is ready", func() bool {
		_, err := s.Call("GET", "/readyz", "")
		return err == nil
	})
}

// StartControllers starts kube-controller-manager, which creates the pods of StatefulSets and Jobs.
func (s *Server) StartControllers() {
	s.bin.StartProgram(s.t, nil, s.programs+"kube-controller-manager", "--kubeconfig="+s.Kubeconfig, "--leader-elect=false",
		"--secure-port=0", "--root-ca-file="+s.file("ca.crt"), "--flex-volume-plugin-dir="+s.file("plugins"))
}

// Call sends a request as an administrator. The body of a PATCH is a merge patch, or a JSON patch if it is an array.
// If the path names a field manager, it is applied as "kubectl apply --server-side" does.
func (s *Server) Call(method, path, body string) ([]byte, error) {
	req, err := http.NewRequestWithContext(s.t.Context(), method, s.URL+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	contentType := "application/json"
	switch {
	case method != http.MethodPatch:
	case strings.HasPrefix(body, "["):
		contentType = "application/json-patch+json"
	case req.URL.Query().Has("fieldManager"):
		contentType = "application/apply-patch+yaml"
	default:
		contentType = "application/merge-patch+json"
	}
	req.Header = http.Header{"Authorization": {"Bearer secret"}, "Content-Type": {contentType}}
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

// Must is like Call, but ends the test if the request fails.
func (s *Server) Must(method, path, body string) []byte {
	s.t.Helper()
	text, err := s.Call(method, path, body)
	if err != nil {
		s.t.Fatal(err)
	}
	return text
}

// Create creates an object.
func (s *Server) Create(path, body string) []byte {
	s.t.Helper()
	return s.Must(http.MethodPost, path, body)
}

// PodToken requests the token that the kubelet would project into a pod. Without an audience, it is for the API server.
func (s *Server) PodToken(namespace, account, pod string, audiences ...string) string {
	s.t.Helper()
	list, _ := json.Marshal(audiences) // Strings are always encodable.
	text := s.Create("/api/v1/namespaces/"+namespace+"/serviceaccounts/"+account+"/token",
		fmt.Sprintf(`{"spec":{"audiences":%s,"boundObjectRef":{"apiVersion":"v1","kind":"Pod","name":%q}}}`, list, pod))
	var response struct{ Status struct{ Token string } }
	if err := json.Unmarshal(text, &response); err != nil {
		s.t.Fatal(err)
	}
	return response.Status.Token
}

// For returns a view of the server that reports failures to a subtest.
func (s *Server) For(t *testing.T) *Server {
	view := *s
	view.t = t
	return &view
}
