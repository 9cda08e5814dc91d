package kubelet

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// A release serves clients after helm install, and keeps its data when it is scaled and installed again. After the loss of all
// volumes, neither an upgrade nor another installation makes it serve an empty tree, and a restore brings the data back.
func TestOnlyTheFirstInstallationServesAnEmptyTree(t *testing.T) {
	tier.Long(t)
	onNode(t, func(node *cluster) {
		c := newControlPlane(node)
		c.helmUpgrade("replicas=1", "")
		c.awaitRollout(1)
		_, err := c.connect().Create(c.t.Context(), "/kept", nil, client.Persistent)
		check(c.t, err)
		c.helmUpgrade("replicas=3", "")
		c.reinstall()
		c.wantData()
		var backup bytes.Buffer
		_, _, err = c.connect().BackupWith(c.t.Context(), &backup, client.Linearizable)
		check(c.t, err)

		c.loseAllVolumes()
		c.wantAwaitedData("the loss of all volumes")
		c.helmUpgrade("replicas=3", "")
		c.wantAwaitedData("an upgrade")
		c.reinstall()
		c.wantAwaitedData("another installation")

		_, err = c.connect().Restore(c.t.Context(), bytes.NewReader(backup.Bytes()), false)
		check(c.t, err)
		c.wantData()
	})
}

// Helm waits for a parent chart's application, which needs holt, before it runs any hook. The Job that initializes the
// cluster in the meantime returns with each rollback to the first revision, and must then succeed without initializing it.
func TestASubchartIsInitializedOnlyDuringItsInstallation(t *testing.T) {
	tier.Long(t)
	onNode(t, func(node *cluster) {
		c := newControlPlane(node)
		parent := c.parentChart()
		helm := func(args ...string) { c.helm("", append(args, "--wait", "--wait-for-jobs")...) }
		helm("install", "holt", parent, "--set=application=true")
		c.wantData()
		helm("upgrade", "holt", parent, "--set=application=true")
		helm("rollback", "holt", "1")
		c.wantData()

		c.helm("", "upgrade", "holt", parent, "--set=application=true")
		c.loseAllVolumes()
		c.wantAwaitedData("the loss of all volumes")
		helm("rollback", "holt", "1")
		c.wantAwaitedData("a rollback")
	})
}

// A parent chart's hook of the default weight writes to holt, and fails the installation unless its only attempt succeeds.
func TestTheHookOfAParentChartFindsAClusterThatServes(t *testing.T) {
	tier.Long(t)
	onNode(t, func(node *cluster) {
		c := newControlPlane(node)
		c.helm("", "install", "holt", c.parentChart())
		c.awaitRollout(1)
		c.wantData()
	})
}

// parentChart writes a chart that has holt as a subchart, with one voter and an access file, and returns its directory. A
// post-install hook creates /kept. With the value "application", an ordinary Job does so, and retries until holt serves.
func (c *controlPlane) parentChart() string {
	dir := filepath.Join(c.dir, "shop")
	writeFile(c.t, dir+"/Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}", 0o644)
	writeFile(c.t, dir+"/values.yaml", `holt:
  image: {repository: holt}
  replicas: 1
  access: {file: {users: {ann: {groups: [pay]}}, policies: {/pay: ["group:pay:cdrwa"]}}}
`, 0o644)
	writeFile(c.t, dir+"/templates/job.yaml", `apiVersion: batch/v1
kind: Job
metadata:
  name: shop
  {{- if not .Values.application }}
  annotations: {helm.sh/hook: post-install}
  {{- end }}
spec:
  backoffLimit: {{ .Values.application | default false | ternary 6 0 }}
  template:
    {{- include "holt.hookPod" (dict "root" .Subcharts.holt "args" (list "create" "/kept" "--timeout=1m")) | nindent 4 }}
`, 0o644)
	check(c.t, os.CopyFS(dir+"/charts/holt", os.DirFS(filepath.Join(c.root, "cmd/holt/dist/helm/holt"))))
	return dir
}

// loseAllVolumes kills the members, and deletes their data and their pods.
func (c *controlPlane) loseAllVolumes() {
	c.t.Helper()
	for name, p := range c.pods {
		p.stop(syscall.SIGKILL)
		check(c.t, os.RemoveAll(c.claimDir(name)))
		c.kube.Must("DELETE", corePath+"pods/"+name, "")
	}
}

// reinstall uninstalls a release of three voters, and installs it again over its volumes.
func (c *controlPlane) reinstall() {
	c.t.Helper()
	c.awaitRollout(3)
	c.wantMembers(three, "")
	c.helm("", "uninstall", "holt")
	c.await("the pods are gone", func() bool { return len(c.pods) == 0 })
	c.helmUpgrade("replicas=3", "")
	c.awaitRollout(3)
}

func (c *controlPlane) wantData() {
	c.t.Helper()
	if _, err := c.connect().Stat(c.t.Context(), "/kept", client.Linearizable); err != nil {
		c.t.Fatalf("Stat(/kept) = %v, want the znode", err)
	}
}

func (c *controlPlane) wantAwaitedData(after string) {
	c.t.Helper()
	c.await("all pods are ready", func() bool {
		for name := range c.applied.pods() {
			if c.pods[name] == nil || !c.pods[name].isReady() {
				return false
			}
		}
		return true
	})
	ctx, cancel := context.WithTimeout(c.t.Context(), observationTime)
	defer cancel()
	if _, err := c.connect().Stat(ctx, "/kept", client.Linearizable); err == nil || !strings.Contains(err.Error(), "awaiting data") {
		c.t.Fatalf("after %s, Stat(/kept) = %v, want a cluster that is awaiting data", after, err)
	}
}

// initialize does the work of "kubectl exec holt-0 -- /holt cluster init".
func (c *cluster) initialize() {
	c.t.Helper()
	holt := c.connect()
	harness.EventuallyObserved(c.t, stepTime, "the cluster is initialized", func() (any, bool) {
		_, err := holt.Init(c.t.Context())
		return err, err == nil
	})
}
