package kubelet

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holt/internal/service/login/jwt/jwttest"
	"holt/tests/harness"
	"holt/tests/testutil"
)

const (
	namespace     = "infra"
	apiServerName = "kubernetes.default.svc"
	// dnsLag is how long the name of a new pod keeps its old address, or none. Go caches /etc/hosts for five more seconds.
	dnsLag = 3 * time.Second
)

// cluster stands in for a Kubernetes cluster with one release of the chart. Only the test's goroutine changes it.
type cluster struct {
	t         *testing.T
	root, dir string
	bin       *harness.Binary
	helmArgs  []string
	// misconfigured means that the members that start now are expected to exit.
	misconfigured bool

	applied    release
	data       map[string]map[string]string // Secrets and ConfigMaps, by "Kind/name"
	records    map[string]string            // IP addresses by DNS name
	started    int                          // number of pods so far
	background sync.WaitGroup

	mu   sync.Mutex      // guards pods against the Service's goroutines
	pods map[string]*pod // the pods of the StatefulSets
}

func newCluster(t *testing.T, root string, bin *harness.Binary) *cluster {
	c := &cluster{t: t, root: root, dir: t.TempDir(), bin: bin, pods: map[string]*pod{}, data: map[string]map[string]string{}}
	c.records = map[string]string{"localhost": "127.0.0.1", apiServerName: nodeIP}
	c.writeHosts()
	t.Cleanup(c.background.Wait)
	c.serveTokenKeys()
	return c
}

// serveTokenKeys publishes the keys of service account tokens, as the API server does: under its own CA, and only to
// clients that send a token.
func (c *cluster) serveTokenKeys() {
	dir := filepath.Join(c.dir, "api-certs")
	c.run(c.bin.Path, "certs", dir, "api="+apiServerName)
	ca, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
	check(c.t, err)
	c.data["ConfigMap/kube-root-ca.crt"] = map[string]string{"ca.crt": string(ca)}
	keys := jwttest.KeySet(jwttest.NewKey("kubernetes"))
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/openid/v1/jwks" || !strings.HasPrefix(r.Header.Get("Authorization"), "Bearer ") {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		_, _ = w.Write(keys) // The pod may have been killed.
	})}
	l, err := net.Listen("tcp", nodeIP+":443")
	check(c.t, err)
	c.t.Cleanup(func() { server.Close() })
	c.background.Go(func() {
		if err := server.ServeTLS(l, filepath.Join(dir, "api.crt"), filepath.Join(dir, "api.key")); !errors.Is(err, http.ErrServerClosed) {
			c.t.Errorf("serving the token keys: %v", err)
		}
	})
}

func (c *cluster) run(name string, args ...string) {
	c.t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		c.t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
}

// install is the first sync of a tool that only renders the chart, and the manual's step after it.
func (c *cluster) install(values ...string) {
	c.t.Helper()
	c.t.Log("helm install", values)
	r := c.render(values...)
	for _, service := range r.ofKind("Service") {
		if !service.Spec.PublishNotReadyAddresses {
			c.serve(service)
		}
	}
	c.apply(r)
	c.mustRunHooks(r, "post-install")
	c.initialize()
}

// upgrade is helm upgrade --wait.
func (c *cluster) upgrade(values ...string) {
	c.t.Helper()
	c.t.Log("helm upgrade", values)
	r := c.render(values...)
	c.mustRunHooks(r, "pre-upgrade")
	c.apply(r)
	c.mustRunHooks(r, "post-upgrade")
}

// runHooks runs the hooks of one event, and returns their output and the first exit status other than 0.
func (c *cluster) runHooks(r release, event string) (output string, status int) {
	c.t.Helper()
	for _, o := range r {
		if !slices.Contains(strings.Split(o.Metadata.Annotations["helm.sh/hook"], ","), event) {
			continue
		}
		template := o.Spec.Template
		if o.Kind == "Pod" {
			template = podTemplate{o.Metadata, o.Spec.podSpec}
		}
		p := c.startPod(o.Metadata.Name, template, nil)
		p.wait(c.t)
		output += p.log.String()
		if status = p.cmd.ProcessState.ExitCode(); status != 0 {
			break
		}
	}
	if output != "" {
		c.t.Logf("the %s hooks printed:\n%s", event, output)
	}
	return output, status
}

func (c *cluster) mustRunHooks(r release, event string) string {
	c.t.Helper()
	output, status := c.runHooks(r, event)
	if status != 0 {
		c.t.Fatalf("a %s hook exited with status %d, want 0", event, status)
	}
	return output
}

// store records the objects, and updates the volumes of the running pods.
func (c *cluster) store(r release) {
	c.t.Helper()
	c.applied = r
	c.issueCertificates(r)
	for _, o := range r.ofKind("ConfigMap") {
		c.data["ConfigMap/"+o.Metadata.Name] = o.Data
	}
	for _, o := range r.ofKind("Secret") {
		if key := "Secret/" + o.Metadata.Name; c.data[key] == nil { // The generated passwords survive upgrades.
			c.data[key] = map[string]string{}
			for name, encoded := range o.Data {
				text, err := base64.StdEncoding.DecodeString(encoded)
				check(c.t, err)
				c.data[key][name] = string(text)
			}
		}
	}
	for _, p := range c.pods {
		c.writeVolumes(p)
	}
}

// apply stores the objects, scales the StatefulSets, and replaces outdated pods in a rolling update.
func (c *cluster) apply(r release) {
	c.t.Helper()
	c.store(r)
	wanted := slices.Sorted(maps.Keys(r.pods()))
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(c.pods))) {
		if !slices.Contains(wanted, name) {
			c.delete(name)
		}
	}
	c.create(slices.DeleteFunc(slices.Clone(wanted), func(name string) bool { return c.pods[name] != nil })...)
	c.awaitReady(wanted...)
	for _, name := range slices.Backward(wanted) {
		if set := r.pods()[name]; !reflect.DeepEqual(c.pods[name].template, set.Spec.Template) {
			c.delete(name)
			c.create(name)
			c.awaitReady(name)
			time.Sleep(time.Duration(set.Spec.MinReadySeconds) * time.Second)
		}
	}
}

// pods maps the name of each pod of a StatefulSet to that StatefulSet.
func (r release) pods() map[string]*object {
	pods := map[string]*object{}
	for _, set := range r.ofKind("StatefulSet") {
		for i := range set.Spec.Replicas {
			pods[fmt.Sprint(set.Metadata.Name, "-", i)] = set
		}
	}
	return pods
}

// create starts pods of the applied StatefulSets, and publishes their addresses after dnsLag.
func (c *cluster) create(names ...string) {
	c.t.Helper()
	for _, name := range names {
		set := c.applied.pods()[name]
		p := c.startPod(name, set.Spec.Template, set)
		c.mu.Lock()
		c.pods[name] = p
		c.mu.Unlock()
		for _, service := range c.applied.ofKind("Service") {
			if service.Metadata.Name == set.Spec.ServiceName && service.Spec.PublishNotReadyAddresses && selects(service, p) {
				c.records[name+"."+set.Spec.ServiceName+"."+namespace+".svc.cluster.local"] = p.ip
			}
		}
	}
	if len(names) > 0 {
		time.Sleep(dnsLag)
		c.writeHosts()
	}
}

// delete stops pods gracefully. Their volumes remain, and so do their outdated DNS records.
func (c *cluster) delete(names ...string) {
	c.t.Helper()
	for _, name := range names {
		if !c.pods[name].stop(syscall.SIGTERM) {
			c.t.Fatalf("%s did not exit within its grace period", name)
		}
		c.mu.Lock()
		delete(c.pods, name)
		c.mu.Unlock()
	}
}

// loseVolumes kills pods and deletes their volumes, and then creates the pods again.
func (c *cluster) loseVolumes(names ...string) {
	c.t.Helper()
	c.t.Log("losing the volumes of", names)
	for _, name := range names {
		c.pods[name].stop(syscall.SIGKILL)
		check(c.t, os.RemoveAll(c.claimDir(name)))
	}
	c.create(names...)
}

func (c *cluster) awaitReady(names ...string) {
	c.t.Helper()
	began := time.Now()
	for _, name := range names {
		harness.Eventually(c.t, stepTime, name+" is ready", func() bool {
			if c.t.Failed() {
				c.t.FailNow()
			}
			return c.pods[name].isReady()
		})
	}
	c.t.Logf("%v ready after %v", names, time.Since(began).Round(time.Second))
}

func (c *cluster) writeHosts() {
	var hosts strings.Builder
	for name, ip := range c.records {
		fmt.Fprintln(&hosts, ip, name)
	}
	writeFile(c.t, filepath.Join(c.dir, "dns/hosts"), hosts.String(), 0o644)
}

// issueCertificates does the work of cert-manager.
func (c *cluster) issueCertificates(r release) {
	for _, o := range r.ofKind("Certificate") {
		if len(o.Spec.DNSNames) == 0 || c.data["Secret/"+o.Spec.SecretName] != nil {
			continue // It is the CA, or has been issued.
		}
		dir := filepath.Join(c.dir, "certs")
		c.run(c.bin.Path, "certs", dir, "holt="+strings.Join(o.Spec.DNSNames, ","))
		secret := map[string]string{}
		for key, file := range map[string]string{"tls.crt": "holt.crt", "tls.key": "holt.key", "ca.crt": "ca.crt"} {
			text, err := os.ReadFile(filepath.Join(dir, file))
			check(c.t, err)
			secret[key] = string(text)
		}
		c.data["Secret/"+o.Spec.SecretName] = secret
	}
}

func selects(service *object, p *pod) bool {
	for label, value := range service.Spec.Selector {
		if p.template.Metadata.Labels[label] != value {
			return false
		}
	}
	return true
}

// serve forwards each connection to a port of the Service to a random ready pod.
func (c *cluster) serve(service *object) {
	for _, port := range service.Spec.Ports {
		target := func() string {
			c.mu.Lock()
			ready := slices.DeleteFunc(slices.Collect(maps.Values(c.pods)), func(p *pod) bool { return !p.isReady() || !selects(service, p) })
			c.mu.Unlock()
			if len(ready) == 0 {
				return ""
			}
			p := ready[rand.N(len(ready))]
			return fmt.Sprint(p.ip, ":", p.container().port(port.TargetPort))
		}
		testutil.Relay{Target: target, DialTimeout: time.Second}.Start(c.t, fmt.Sprint(nodeIP, ":", port.Port))
	}
}
