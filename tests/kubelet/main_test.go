// Package kubelet runs the pods of the Helm chart. The tests play the parts of the kubelet, DNS and the Service. The pods
// come from real helm and a real control plane, except in tests that must pause an upgrade at a chosen point. Those only
// render the chart, and also play the StatefulSet controller.
//
// Each container has its own network, PID and mount namespaces, a read-only root with only the holt binary, and the
// rendered user, arguments, variables, mounts and probes. Resource limits, seccomp profiles and network policies are not
// applied.
package kubelet

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/needs"
)

const (
	// binaryVariable passes the holt executable to the copy of the test that runs inside the node's namespaces.
	binaryVariable = "KUBELET_TEST_BINARY"
	// previousVariable does the same for the executable of the previous release, which is that of previousImage.
	previousVariable = "KUBELET_TEST_PREVIOUS"
	previousImage    = "holt:previous"
	// nodeIP is the address of the node's bridge, where the Service and MinIO listen. The pods have no other network.
	nodeIP = "10.56.0.1"
	// testTime limits a whole test, and stepTime limits each wait in it.
	testTime = 20 * time.Minute
	stepTime = 3 * time.Minute
)

func TestMain(m *testing.M) { os.Exit(needs.Main(m)) }

// onNode runs the test again in new network, PID and mount namespaces, and calls scenario there. All pods, mounts and
// network devices disappear with that process.
func onNode(t *testing.T, scenario func(*cluster)) { onNodeWithImages(t, false, scenario) }

// onNodeWithImages is like onNode. If previous is true, pods whose image is previousImage run the previous release.
func onNodeWithImages(t *testing.T, previous bool, scenario func(*cluster)) {
	root, err := harness.FindRoot()
	check(t, err)
	if binary := os.Getenv(binaryVariable); binary != "" {
		scenario(newCluster(t, root, harness.Installed(binary)))
		return
	}
	t.Parallel()
	if os.Geteuid() != 0 {
		needs.Missing(t, "root, to run pods as their own user")
	}
	needs.Program(t, filepath.Join(root, ".cache/bin/helm"))
	bin, err := harness.Build()
	check(t, err)
	t.Cleanup(func() { check(t, bin.Close()) })
	variables := fmt.Sprintf("%s=%q", binaryVariable, bin.Path)
	if previous { // The node has no network from which to download modules.
		old, err := harness.BuildPrevious()
		check(t, err)
		t.Cleanup(func() { check(t, old.Close()) })
		variables += fmt.Sprintf(" %s=%q", previousVariable, old.Path)
	}
	self, err := os.Executable()
	check(t, err)
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "hosts"), "127.0.0.1 localhost\n"+nodeIP+" holt\n", 0o644)
	script := fmt.Sprintf(`set -e
ip link add node type bridge; ip link set node address 02:00:00:00:00:01; ip address add %s/16 dev node; ip link set node up
mount --bind %q/hosts /etc/hosts
HOLT_TEST_LONG=1 TMPDIR=%[2]q %s %q -test.v -test.run='^%s$'`, nodeIP, dir, variables, self, t.Name())
	var log harness.Log
	status := bin.Shell(t, &log, root+"/tests/kubelet", script).Exit(testTime)
	t.Log(log.String())
	switch {
	case strings.Contains(log.String(), "--- SKIP: "+t.Name()):
		needs.Missing(t, "a program that the log of the test names")
	case status != 0 || !strings.Contains(log.String(), "--- PASS: "+t.Name()):
		t.Fatalf("the test failed on the node, with status %d", status)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writeFile replaces a file atomically, and creates its directory if necessary.
func writeFile(t *testing.T, path, text string, mode os.FileMode) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(t, os.WriteFile(path+".new", []byte(text), mode))
	check(t, os.Rename(path+".new", path))
}
