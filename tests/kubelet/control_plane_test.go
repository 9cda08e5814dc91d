package kubelet

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"holt/tests/kubetest"
)

const (
	corePath        = "/api/v1/namespaces/" + namespace + "/"
	statefulSetPath = "/apis/apps/v1/namespaces/" + namespace + "/statefulsets/"
	// earlyInitJob is the chart's only Job that is not a hook. Its pod remains until the first upgrade.
	earlyInitJob = "holt-early-init"
	// syncPause is the pause between two comparisons of the node with the API server.
	syncPause = 500 * time.Millisecond
)

// controlPlane runs the pods that a real API server and its controllers ask for, and reports their states. It does so
// only while the test waits in one of its methods.
type controlPlane struct {
	*cluster
	kube *kubetest.Server
	// unschedulable is the name of a pod that stays pending.
	unschedulable string
	// slowImage is an image whose pods stay pending.
	slowImage string
	running   map[string]*pod   // by UID
	reported  map[string]string // the last reported state, by UID
	lastHook  *pod
}

func newControlPlane(c *cluster) *controlPlane {
	c.bin.Root = c.root
	kube := kubetest.New(c.t, c.bin)
	kube.Restart("signing.key")
	kube.StartControllers()
	kube.Create("/api/v1/namespaces", `{"metadata":{"name":"`+namespace+`","labels":{"pod-security.kubernetes.io/enforce":"restricted"}}}`)
	for _, service := range c.render().ofKind("Service") {
		if !service.Spec.PublishNotReadyAddresses {
			c.serve(service)
		}
	}
	return &controlPlane{cluster: c, kube: kube, running: map[string]*pod{}, reported: map[string]string{}}
}

// list returns the objects of one kind that belong to the release.
func (c *controlPlane) list(kind, path string) release {
	var list struct{ Items release }
	check(c.t, json.Unmarshal(c.kube.Must("GET", path+"?labelSelector=app.kubernetes.io/instance=holt", ""), &list))
	for _, o := range list.Items {
		o.Kind = kind
	}
	return list.Items
}

// sync stops the deleted pods, starts the new ones, and reports the states that have changed.
func (c *controlPlane) sync() {
	pods := c.list("Pod", corePath+"pods") // The objects that a pod needs are older, so they are listed afterwards.
	c.store(slices.Concat(c.list("ConfigMap", corePath+"configmaps"), c.list("Secret", corePath+"secrets"), c.list("StatefulSet", statefulSetPath)))
	for uid, p := range c.running {
		if slices.ContainsFunc(pods, func(o *object) bool { return o.Metadata.UID == uid }) {
			continue
		}
		if p.set != nil {
			c.delete(p.name)
		} else {
			p.stop(syscall.SIGKILL)
		}
		delete(c.running, uid)
	}
	for _, o := range pods {
		switch p := c.running[o.Metadata.UID]; {
		case p != nil && len(p.template.Spec.Containers) > 1 && p.hasExited() && p.cmd.ProcessState.Success():
			p.template.Spec.Containers = p.template.Spec.Containers[1:] // An init container has finished.
			c.running[o.Metadata.UID] = c.startPod(p.name, p.template, nil)
		case p != nil:
			c.report(o.Metadata.UID, p)
		case o.Metadata.Name != c.unschedulable && o.Spec.Containers[0].Image != c.slowImage:
			c.start(o)
		}
	}
}

func (c *controlPlane) start(o *object) {
	name, template := o.Metadata.Name, podTemplate{o.Metadata, o.Spec.podSpec}
	if o.Metadata.Labels["holt/role"] == "" {
		if hook := &template.Spec.Containers[0]; c.unschedulable != "" && slices.Contains(hook.Args, "resize") {
			hook.Args = append(hook.Args, "--wait=20s") // Waiting longer would not bring the pod back.
		}
		template.Spec.Containers = slices.Concat(template.Spec.InitContainers, template.Spec.Containers)
		c.running[o.Metadata.UID] = c.startPod(name, template, nil)
		if o.Metadata.Labels["job-name"] != earlyInitJob {
			c.lastHook = c.running[o.Metadata.UID]
		}
		return
	}
	set := c.applied.pods()[name]
	if set == nil {
		return // The StatefulSet has shrunk since the pod was listed.
	}
	p := c.startPod(name, template, set)
	c.running[o.Metadata.UID] = p
	c.mu.Lock()
	c.pods[name] = p
	c.mu.Unlock()
	c.records[name+"."+set.Spec.ServiceName+"."+namespace+".svc.cluster.local"] = p.ip
	c.writeHosts()
}

// report updates the status of a pod. A member that has exited stays in the phase Running, as in a crash loop.
func (c *controlPlane) report(uid string, p *pod) {
	phase, ready := "Running", "False"
	switch finished := p.set == nil && p.hasExited(); {
	case finished && !p.cmd.ProcessState.Success():
		phase = "Failed"
	case finished && len(p.template.Spec.Containers) == 1:
		phase = "Succeeded"
	case p.isReady():
		ready = "True"
	}
	if c.reported[uid] == phase+ready {
		return
	}
	status := fmt.Sprintf(`{"metadata":{"uid":%q},"status":{"phase":%q,"conditions":[{"type":"Ready","status":%q,"lastTransitionTime":%q}]}}`,
		uid, phase, ready, time.Now().UTC().Format(time.RFC3339))
	if _, err := c.kube.Call("PATCH", corePath+"pods/"+p.name+"/status", status); err == nil { // The pod may be gone.
		c.reported[uid] = phase + ready
	}
}

// await runs the pods until the condition holds.
func (c *controlPlane) await(condition string, holds func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(2 * stepTime); time.Now().Before(deadline) && !c.t.Failed(); time.Sleep(syncPause) {
		c.sync()
		if holds() {
			return
		}
	}
	c.t.Fatalf("gave up waiting until %s", condition)
}

// awaitRollout waits until the voters' StatefulSet has that many pods, and all are ready and up to date.
func (c *controlPlane) awaitRollout(count int) {
	c.t.Helper()
	var last string
	defer func() {
		if c.t.Failed() {
			c.t.Log("the StatefulSet was last seen as", last)
		}
	}()
	c.await(fmt.Sprintf("%d pods are ready and up to date", count), func() bool {
		var set struct {
			Metadata struct{ Generation int }
			Status   struct{ ObservedGeneration, Replicas, UpdatedReplicas, ReadyReplicas int }
		}
		check(c.t, json.Unmarshal(c.kube.Must("GET", statefulSetPath+"holt", ""), &set))
		last = fmt.Sprintf("%+v, with %d pods on the node", set, len(c.pods))
		s := set.Status
		return s.ObservedGeneration == set.Metadata.Generation && s.Replicas == count && s.UpdatedReplicas == count &&
			s.ReadyReplicas == count && len(c.pods) == count
	})
}

// helm runs helm, and returns its output followed by that of its last hook. It must fail with wantError in that output,
// or succeed if wantError is "".
func (c *controlPlane) helm(wantError string, args ...string) string {
	c.t.Helper()
	c.t.Log(time.Now().Format(time.TimeOnly), "helm", args)
	cmd := exec.CommandContext(c.t.Context(), filepath.Join(c.root, ".cache/bin/helm"),
		slices.Concat(args, []string{"--kubeconfig=" + c.kube.Kubeconfig, "--namespace=" + namespace})...)
	cmd.Dir = filepath.Join(c.root, "cmd/holt/dist/helm/holt")
	cmd.Env = []string{"HOME=" + c.dir}
	var output strings.Builder
	cmd.Stdout, cmd.Stderr = &output, &output
	c.lastHook = nil
	done := make(chan error, 1)
	c.background.Go(func() { done <- cmd.Run() })
	c.await("helm exits", func() bool { return len(done) > 0 })
	err := <-done
	if c.lastHook != nil {
		output.WriteString(c.lastHook.log.String())
	}
	if (err == nil) != (wantError == "") || !strings.Contains(output.String(), wantError) {
		c.t.Fatalf("helm %v returned %v, want a failure that prints %q, or success if that is empty:\n%s", args, err, wantError, &output)
	}
	return output.String()
}

// helmUpgrade installs or upgrades the release with only the given values. wantError is as for helm.
func (c *controlPlane) helmUpgrade(values, wantError string) string {
	c.t.Helper()
	return c.helm(wantError, "upgrade", "--install", "holt", ".", "--set=image.repository=holt,"+values)
}

// scale sends the request of "kubectl scale".
func (c *controlPlane) scale(replicas int) {
	c.kube.Must("PUT", statefulSetPath+"holt/scale?fieldManager=kubectl",
		fmt.Sprintf(`{"apiVersion":"autoscaling/v1","kind":"Scale","metadata":{"name":"holt"},"spec":{"replicas":%d}}`, replicas))
}
