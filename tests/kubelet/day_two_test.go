package kubelet

import (
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

const (
	three = "holt-0 holt-1 holt-2"
	five  = three + " holt-3 holt-4"
	// observationTime is how long a test watches pods that must not join or bootstrap. It exceeds all of holt's grace periods.
	observationTime = 20 * time.Second
)

// wantWaiting checks that the pods are still not ready after observationTime.
func (c *cluster) wantWaiting(names ...string) {
	c.t.Helper()
	time.Sleep(observationTime)
	for _, name := range names {
		if p := c.pods[name]; p.passes(p.container().ReadinessProbe) || p.log.Has("bootstrapping") {
			c.t.Fatalf("%s is ready or has bootstrapped a cluster (bootstrapped: %t), want it to keep waiting", name, p.log.Has("bootstrapping"))
		}
	}
}

// With the production values, a lock holder and a writer survive scaling in both directions, lost volumes and a rolling
// update. Scaling restarts none of the original pods, a backup reaches S3, and holt doctor passes.
func TestProductionPodsScaleAndRollWhileALockIsHeld(t *testing.T) {
	tier.Long(t)
	onNode(t, func(c *cluster) {
		c.helmArgs = []string{"--values", "values-production.yaml"}
		backups := c.startS3()
		c.install("replicas=3")
		c.wantMembers(three, "")
		c.mustRunHooks(c.applied, "test") // holt doctor fails if it has a warning.
		finishLock, finishWriter := c.holdLock(), c.startWriter()
		original := maps.Clone(c.pods)

		c.upgrade("replicas=5", "observers=2")
		c.wantMembers(five, "holt-observer-0 holt-observer-1")
		_, err := c.connect().Transfer(c.t.Context(), "holt-4")
		check(c.t, err)

		// A removed pod restarts between the hook and the change of the StatefulSet.
		smaller := c.render("replicas=3", "observers=1")
		const steps = "transferred leadership to holt-0\nremoved holt-4\nremoved holt-3\nremoved holt-observer-1\n"
		if output := c.mustRunHooks(smaller, "pre-upgrade"); !strings.Contains(output, steps) {
			c.t.Fatalf("the hook printed:\n%s\nwant it to contain:\n%s", output, steps)
		}
		c.delete("holt-3")
		c.create("holt-3")
		c.wantWaiting("holt-3", "holt-4", "holt-observer-1")
		c.wantMembers(three, "holt-observer-0")
		c.apply(smaller)

		c.upgrade("replicas=5", "observers=1")
		c.wantMembers(five, "holt-observer-0")
		if c.pods["holt-4"].log.Has("empty volume") {
			c.t.Error("holt-4 did not use its retained volume")
		}
		for name, p := range original {
			if c.pods[name] != p {
				c.t.Errorf("scaling restarted %s", name)
			}
		}

		c.loseVolumes("holt-0", "holt-observer-0")
		c.awaitReady("holt-0", "holt-observer-0")
		c.wantMembers(five, "holt-observer-0")

		c.upgrade("replicas=3", "observers=1")
		c.upgrade("replicas=3", "observers=1", "settings.HOLT_UI_BANNER=updated")
		c.wantMembers(three, "holt-observer-0")
		if c.pods["holt-1"] == original["holt-1"] {
			c.t.Error("the new setting caused no rolling update")
		}

		finishWriter()
		finishLock()
		harness.Eventually(c.t, stepTime, "there is a backup in S3", func() bool { return backups() > 0 })
		c.mustRunHooks(c.applied, "test")
	})
}

// The cluster keeps its data through a rollback, a refused scale-down, the loss of two of five volumes, and kubectl scale.
// After the loss of three volumes, the empty pods wait until holt recover has been run.
func TestDefaultPodsSurviveFailedUpgradesAndLostVolumes(t *testing.T) {
	tier.Long(t)
	onNode(t, func(c *cluster) {
		c.helmArgs = []string{"--set", "settings.HOLT_SNAPSHOT_BYTES=65536"}
		c.install("replicas=1")
		_, err := c.connect().Create(c.t.Context(), "/kept", nil, client.Persistent)
		check(c.t, err)
		c.upgrade("replicas=5")
		c.wantMembers(five, "")

		c.t.Log("an upgrade fails after its hook, and is rolled back")
		c.delete("holt-4") // It does not learn of its removal.
		c.mustRunHooks(c.render("replicas=3"), "pre-upgrade")
		c.wantMembers(three, "")
		holt := c.connect()
		for range 600 { // The log is compacted beyond the end of the removed pods' logs.
			_, err := holt.Put(c.t.Context(), "/kept", make([]byte, 1<<10), client.Any())
			check(c.t, err)
		}
		c.create("holt-4")
		c.wantWaiting("holt-3", "holt-4")
		c.mustRunHooks(c.applied, "pre-rollback")
		c.awaitReady("holt-3", "holt-4")
		c.wantMembers(five, "")
		if !c.pods["holt-3"].log.Has("restored a snapshot") {
			c.t.Error("holt-3 caught up without a snapshot, although the log should have been compacted")
		}

		c.t.Log("the hook refuses while two of the three remaining voters are down")
		c.delete("holt-1", "holt-2")
		smaller := c.render("replicas=3")
		for _, job := range smaller.ofKind("Job") {
			job.Spec.Template.Spec.Containers[0].Args = append(job.Spec.Template.Spec.Containers[0].Args, "--wait=10s")
		}
		if output, status := c.runHooks(smaller, "pre-upgrade"); status != 7 || !strings.Contains(output, "repair holt-1, holt-2 first") {
			c.t.Fatalf("the hook exited with status %d, want 7 and the advice to repair holt-1 and holt-2:\n%s", status, output)
		}
		c.wantMembers(five, "")
		c.create("holt-1", "holt-2")
		c.awaitReady("holt-1", "holt-2")

		c.loseVolumes("holt-0", "holt-1")
		c.awaitReady("holt-0", "holt-1")
		c.wantMembers(five, "")

		c.t.Log("kubectl scale --replicas=3")
		c.delete("holt-4", "holt-3")
		if output, _ := c.runHooks(c.applied, "test"); !strings.Contains(output, "kubectl scale") {
			c.t.Errorf("with two pods scaled away, holt doctor printed %q, want a mention of kubectl scale", output)
		}
		c.wantMembers(five, "")
		if _, err := c.connect().Stat(c.t.Context(), "/kept", client.Linearizable); err != nil {
			c.t.Fatalf("Stat(/kept) after kubectl scale failed: %v, want the znode to exist", err)
		}

		c.t.Log("the first three volumes are lost while the other pods are unreachable, and then running")
		c.loseVolumes("holt-0", "holt-1", "holt-2")
		c.wantWaiting("holt-0", "holt-1", "holt-2")
		c.create("holt-3", "holt-4")
		c.wantWaiting("holt-0", "holt-1", "holt-2")

		c.t.Log("holt recover creates a cluster from holt-3, and the others join it")
		c.delete("holt-3")
		recovery := c.applied.pods()["holt-3"].Spec.Template
		recovery.Spec.Containers = []container{recovery.Spec.Containers[0]}
		recovery.Spec.Containers[0].Args = []string{"recover", "--yes"}
		c.runWithClaim("holt-3", recovery)
		c.delete("holt-4")
		check(c.t, os.RemoveAll(c.claimDir("holt-4")))
		c.create("holt-3", "holt-4")
		c.upgrade("replicas=5")
		c.wantMembers(five, "")
		if _, err := c.connect().Stat(c.t.Context(), "/kept", client.Linearizable); err != nil {
			c.t.Fatalf("Stat(/kept) after holt recover failed: %v, want the znode to exist", err)
		}
	})
}

// A Helm release shrinks from five pods to three, moves from plaintext to TLS, and grows again. All five members then
// have https URLs, including the two whose retained volumes still had the plaintext URLs. No write fails once TLS is
// enabled. The pre-upgrade hook that enables TLS must work before the certificate exists.
func TestPodsMoveToTLSAndRetainedVolumesFollow(t *testing.T) {
	tier.Long(t)
	onNode(t, func(c *cluster) {
		c.install("replicas=5")
		c.wantMembers(five, "")
		c.upgrade("replicas=3")
		c.upgrade("replicas=3", "tls.certManager.enabled=true", "tls.allowPlaintext=true")
		finishWriter := c.startWriter()
		c.upgrade("replicas=3", "tls.certManager.enabled=true")
		c.upgrade("replicas=5", "tls.certManager.enabled=true")
		c.wantMembers(five, "")
		finishWriter()
		cl, err := c.connect().Cluster(c.t.Context())
		check(c.t, err)
		for _, m := range cl.Members {
			if !strings.HasPrefix(m.URL, "https://") {
				c.t.Errorf("%s has the URL %s, want https", m.ID, m.URL)
			}
		}
	})
}

// The pods accept a SASL login. While one of three voters is down, the pre-upgrade hook refuses a rolling update, even if it
// cannot log in. The upgrade succeeds once the voter is back.
func TestPodsAcceptSASLAndRefuseAnUnsafeRollingUpdate(t *testing.T) {
	tier.Long(t)
	onNode(t, func(c *cluster) {
		logIn := c.enableSASL()
		c.install("auth.requireLogin=true")
		c.wantMembers(three, "")
		logIn()

		c.delete("holt-0")
		changed := c.render("auth.requireLogin=true", "settings.HOLT_UI_BANNER=updated")
		for _, job := range changed.ofKind("Job") {
			job.Spec.Template.Spec.Containers[0].Args = append(job.Spec.Template.Spec.Containers[0].Args, "--wait=20s")
		}
		if output, status := c.runHooks(changed, "pre-upgrade"); status != 7 || !strings.Contains(output, "repair holt-0 first") {
			c.t.Fatalf("the hook exited with status %d, want 7 and the advice to repair holt-0:\n%s", status, output)
		}
		c.data["Secret/holt-auth"]["superuser-password"] = "a password that no member knows yet"
		if output, status := c.runHooks(changed, "pre-upgrade"); status != 7 || !strings.Contains(output, "repair holt-0 first") {
			c.t.Fatalf("without a login, the hook exited with status %d, want 7 and the advice to repair holt-0:\n%s", status, output)
		}
		c.create("holt-0")
		c.upgrade("auth.requireLogin=true", "settings.HOLT_UI_BANNER=updated")
		c.wantMembers(three, "")
	})
}

// Three Helm upgrades replace the peer secret, with the old one accepted as the former secret in between. A pod that
// loses its volume during the rotation rejoins. No write fails, and a ZooKeeper client keeps its lock throughout.
func TestPodsRotateThePeerSecretWhileALockIsHeld(t *testing.T) {
	tier.Long(t)
	onNode(t, func(c *cluster) {
		const former = "settings.HOLT_PEER_FORMER_SECRET_FILE=/etc/holt/auth/former"
		c.helmArgs = []string{"--set", "auth.requireLogin=true,tls.certManager.enabled=true"}
		c.install()
		finishLock, finishWriter := c.holdLock(), c.startWriter()
		secret := c.data["Secret/holt-auth"]
		secret["former"] = secret["peer-secret"]
		c.upgrade(former)

		secret["peer-secret"] = "the second peer secret of this test"
		c.loseVolumes("holt-1") // Its new pod is the only one that knows the new secret.
		c.awaitReady("holt-1")
		c.upgrade(former, "podAnnotations.restarted=once") // Rendering cannot look up the Secret's checksum.

		c.upgrade()
		c.wantMembers(three, "")
		finishWriter()
		finishLock()
	})
}

// runWithClaim runs a pod to completion with the name and the volume of a member's pod.
func (c *cluster) runWithClaim(name string, template podTemplate) {
	c.t.Helper()
	p := c.startPod(name, template, c.applied.pods()[name])
	p.wait(c.t)
	if !p.cmd.ProcessState.Success() {
		c.t.Fatalf("holt %v on the volume of %s ended with %v, want success", template.Spec.Containers[0].Args, name, p.cmd.ProcessState)
	}
}
