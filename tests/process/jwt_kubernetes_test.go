package process

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/httpapi/client"
	"holt/internal/service/login/jwt/jwttest"
	"holt/tests/harness"
	"holt/tests/kubetest"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// addPod creates a namespace with the service account billing and a pod of that name.
func addPod(s *kubetest.Server, namespace string) {
	s.Create("/api/v1/namespaces", fmt.Sprintf(`{"metadata":{"name":%q}}`, namespace))
	s.Create("/api/v1/namespaces/"+namespace+"/serviceaccounts", `{"metadata":{"name":"billing"}}`)
	s.Create("/api/v1/namespaces/"+namespace+"/pods",
		`{"metadata":{"name":"billing"},"spec":{"serviceAccountName":"billing","containers":[{"name":"main","image":"none"}]}}`)
}

// This follows docs/operations/jwt-kubernetes.md with a real API server. A pod's token grants the permissions of
// its namespace and service account, even while the API server is down. After each of two key rotations, tokens from
// the new key work over HTTP and ZooKeeper's protocol, and tokens from the previous key still work. A token for another
// audience or from a retired key is rejected.
func TestAPodLogsInAcrossRotationsOfTheKubernetesSigningKey(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	kube := kubetest.New(t, bin)
	kube.Restart("first.key")
	addPod(kube, "pay")
	addPod(kube, "search")
	issuers := filepath.Join(kube.Dir, "issuers.yaml")
	jwttest.WriteFile(t, issuers, fmt.Sprintf(`
- issuer: %s
  audiences: [holt]
  ca: ca.crt
  groups_claim: kubernetes.io.namespace
  prefix: "k8s:"
`, kube.URL))
	c := zktest.Start(t, bin, 3, harness.Env{"HOLT_JWT_ISSUERS_FILE": issuers, "HOLT_SUPER": rootDigest})
	harness.Eventually(t, kubetest.Patience, "the member explains why it has no keys", func() bool {
		return c.Members[0].Log.Has("it must be readable without a login")
	})
	kube.Create("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", `{"metadata":{"name":"issuer-discovery"},
		"roleRef":{"kind":"ClusterRole","name":"system:service-account-issuer-discovery"},"subjects":[{"kind":"Group","name":"system:unauthenticated"}]}`)

	h := newCommandHost(t, c.URLs(0)...)
	h.run(`echo root >root.pw; export HOLT_USER=root HOLT_PASSWORD_FILE=root.pw
		holt create /pay/secret hunter2 --parents; holt create /shared
		holt policy set /pay group:k8s:pay:cdrwa
		holt policy set /shared user:k8s:system:serviceaccount:search:billing:r`)
	everywhere := func(token, path string, want error) {
		t.Helper()
		for _, m := range c.Members {
			pod, err := client.New(client.Config{Endpoints: []string{m.URL}, Token: token, Timeout: kubetest.Patience})
			if err == nil {
				_, err = pod.Get(t.Context(), path, client.Linearizable)
				pod.Close()
			}
			if !errors.Is(err, want) {
				t.Fatalf("reading %s on member %s: got %v, want %v", path, m.Name, err, want)
			}
		}
	}
	first := kube.PodToken("pay", "billing", "billing", "holt")
	everywhere(first, "/pay/secret", nil)
	everywhere(first, "/shared", client.NoAuth)
	everywhere(kube.PodToken("search", "billing", "billing", "holt"), "/shared", nil)
	everywhere(kube.PodToken("search", "billing", "billing", "holt"), "/pay/secret", client.NoAuth)
	everywhere(kube.PodToken("pay", "billing", "billing", kube.URL), "/pay/secret", client.AuthFailed)

	conn := zktest.Connect(t, time.Minute, c.Addrs()...)
	overZooKeeper := func(token string) {
		t.Helper()
		err := conn.AddAuth("digest", []byte("jwt:"+token))
		if data, _, getErr := conn.Get("/pay/secret"); string(data) != "hunter2" {
			t.Fatalf("a read over ZooKeeper's protocol returned %q, %v, want the secret", data, errors.Join(err, getErr))
		}
	}
	if _, _, err := conn.Get("/pay/secret"); !errors.Is(err, zk.ErrNoAuth) {
		t.Fatalf("a read over ZooKeeper's protocol without a login returned %v, want %v", err, zk.ErrNoAuth)
	}
	overZooKeeper(first)

	unseen := kube.PodToken("pay", "billing", "billing", "holt")
	kube.Process.Kill()
	everywhere(unseen, "/pay/secret", nil)

	kube.Restart("second.key", "first.key")
	second := kube.PodToken("pay", "billing", "billing", "holt")
	everywhere(second, "/pay/secret", nil)
	everywhere(first, "/pay/secret", nil)
	overZooKeeper(second)

	kube.Restart("third.key", "second.key")
	third := kube.PodToken("pay", "billing", "billing", "holt")
	everywhere(third, "/pay/secret", nil)
	everywhere(second, "/pay/secret", nil)
	everywhere(first, "/pay/secret", client.AuthFailed)
	overZooKeeper(third)
	jwttest.WriteFile(t, filepath.Join(h.dir, "token"), third)
	h.run("holt whoami --token-file token | grep -x user:k8s:system:serviceaccount:pay:billing")
}
