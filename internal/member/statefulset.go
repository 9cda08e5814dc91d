package member

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"holt/httpapi"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/internal/base/background"
	"holt/internal/base/certs"
	"holt/internal/base/filename"
	"holt/internal/member/statefulset"
	"holt/raftfsm"
	"holt/raftfsm/guard"
)

const (
	// emptyVolumeHeader carries statefulset.EmptyMark in the responses of a pod that waits with an empty volume.
	emptyVolumeHeader = "Holt-Empty-Volume"
	// foundedFile is a marker in the data directory of the pod that bootstrapped the cluster. It records that the pod has
	// added the others, so that it never adds back a member that was removed later.
	foundedFile = "founded"
	// replacePodTimeout limits one attempt to replace a lost volume. The pod then looks for the cluster again, since
	// 'holt recover' may have created a new one.
	replacePodTimeout = time.Minute
)

// inStatefulSet reports whether the member is a pod whose membership 'holt cluster resize' manages.
func (c Config) inStatefulSet() bool { return c.ReplicasFile != "" }

// pod returns this member's name and addresses.
func (c Config) pod() wire.Member {
	return wire.Member{ID: c.Name, RaftAddr: c.RaftAdvertise, URL: c.URL}
}

// isPodName reports whether the name belongs to one of this member's StatefulSets. A pod must not add itself, because that
// would undo a scale-down, so every name counts as a pod's while the file is unreadable.
func (c Config) isPodName(name string) bool {
	if !c.inStatefulSet() {
		return false
	}
	r, err := statefulset.ReadFile(c.ReplicasFile)
	return err != nil || r.IsPod(name)
}

// wipePodAdvice tells how to replace the data directory of a pod, whose image has no shell.
const wipePodAdvice = "take a snapshot of the volume, and delete the pod's volume claim and then the pod, which rejoins by itself"

// withPodAdvice extends an error whose advice is to move the data directory aside.
func (c Config) withPodAdvice(err error) error {
	var store *guard.StoreError
	untrusted := []guard.Reason{guard.ReasonDamaged, guard.ReasonAmnesia, guard.ReasonForeign}
	if c.inStatefulSet() && errors.As(err, &store) && slices.Contains(untrusted, store.Reason) {
		return fmt.Errorf("%w; on Kubernetes, and only if all other members are ready, do not move the directory but %s", err, wipePodAdvice)
	}
	return err
}

// withPodRole validates the settings of a pod, and returns c with the role that follows from the pod's name.
func (c Config) withPodRole() (Config, error) {
	if !c.inStatefulSet() {
		return c, nil
	}
	r, err := statefulset.ReadFile(c.ReplicasFile)
	switch {
	case err != nil:
		return c, fmt.Errorf("HOLT_REPLICAS_FILE: %w", err)
	case c.Cluster != "" || c.joins() || !c.Voter:
		return c, errors.New("HOLT_REPLICAS_FILE cannot be combined with HOLT_CLUSTER, HOLT_JOIN, HOLT_REPLACE or HOLT_VOTER; " +
			"a pod with an empty volume joins its cluster or replaces its predecessor by itself")
	case c.Name == "" || c.RaftAdvertise == "" || c.URL == "":
		return c, errors.New("HOLT_REPLICAS_FILE requires HOLT_NAME, HOLT_RAFT_ADVERTISE and HOLT_URL")
	}
	if err := r.CheckPod(c.pod()); err != nil {
		return c, fmt.Errorf("HOLT_REPLICAS_FILE: %w", err)
	}
	c.Voter = r.IsVoter(c.Name)
	return c, nil
}

// emptyPod is the state of a pod that waits with an empty volume. It serves the pod's HTTP port meanwhile.
type emptyPod struct{ mark, reason atomic.Pointer[string] }

// ServeHTTP reports that the pod is live, and rejects everything else like a member that has no leader.
func (p *emptyPod) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if mark := p.mark.Load(); mark != nil {
		w.Header().Set(emptyVolumeHeader, *mark)
	}
	w.Header().Set("Cache-Control", "no-store")
	if r.URL.Path == "/livez" {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(wire.Health{OK: true, Checks: []wire.Check{}}) // The caller may be gone.
		return
	}
	detail := "this pod has an empty volume and is not part of a cluster yet"
	if reason := p.reason.Load(); reason != nil && r.URL.Path == "/readyz" {
		detail += ": " + *reason
	}
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(http.StatusServiceUnavailable)
	_ = json.NewEncoder(w).Encode(wire.Problem{
		Type: "urn:holt:problem:" + string(wire.NoLeader), Title: "There is no leader", Status: http.StatusServiceUnavailable,
		Detail: detail, Code: wire.NoLeader, Retryable: true,
	})
}

// serveEmptyPod serves p on the member's HTTP port until stop is called.
func (m *member) serveEmptyPod(p *emptyPod) (stop func(), err error) {
	l, err := net.Listen("tcp", m.cfg.HTTPAddr)
	if err != nil {
		return nil, fmt.Errorf("HOLT_HTTP_ADDR: %w", err)
	}
	l = m.withProxyProtocol(l)
	if m.certificates.clients != nil {
		l = httpapi.SecureListener(l, m.clientTLS())
	}
	server := httpapi.NewServer(m.cfg.HTTPAddr, p, m.log)
	server.SetKeepAlivesEnabled(false)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(l) // If it fails, so does the liveness probe.
	}()
	return func() {
		_ = server.Close()
		<-done
	}, nil
}

// awaitCluster waits until a pod with an empty volume may join its cluster, and returns the membership. It returns nil
// if the pod is to bootstrap the cluster.
func (m *member) awaitCluster() (*raftfsm.Join, error) {
	ctx, stop := signal.NotifyContext(m.ctx, syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	var empty emptyPod
	stopServing, err := m.serveEmptyPod(&empty)
	if err != nil {
		return nil, err
	}
	defer stopServing()
	var logged time.Time
	for {
		join, err := m.findCluster(ctx, &empty)
		if err == nil {
			return join, nil
		}
		empty.reason.Store(new(err.Error()))
		if time.Since(logged) >= joinLogEvery && ctx.Err() == nil {
			logged = time.Now()
			m.log.Warn("waiting with an empty volume", "reason", err)
		}
		if !background.Sleep(ctx, joinRetryEvery) {
			return nil, fmt.Errorf("stopped by a signal before this pod became part of a cluster: %w", ctx.Err())
		}
	}
}

// findCluster is one attempt of awaitCluster. It rereads the replicas, which change while the pod runs.
func (m *member) findCluster(ctx context.Context, empty *emptyPod) (*raftfsm.Join, error) {
	r, err := statefulset.ReadFile(m.cfg.ReplicasFile)
	if err != nil {
		return nil, err
	}
	empty.mark.Store(new(statefulset.EmptyMark(m.cfg.URL, r)))
	secure, err := m.cfg.outboundTLS()
	if err != nil {
		return nil, err
	}
	ask := func(ctx context.Context, url string) statefulset.Response { return m.askPod(ctx, url, secure) }
	cl, err := statefulset.Pod{Self: m.cfg.pod(), Ask: ask}.Decide(ctx, r)
	if err != nil {
		return nil, err
	}
	if cl == nil {
		m.log.Info("bootstrapping a new cluster, because the volumes of all pods are empty", "replicas", r.String())
		return nil, nil
	}
	m.log.Info("joining", "name", m.cfg.Name, "cluster", cl.ClusterID, "members", len(cl.Members), "of", cl.Name)
	// A voter's pod that is listed as an observer was interrupted while it replaced its predecessor.
	if self := statefulset.Find(cl, m.cfg.Name); self.Voter || self.Observer && m.cfg.Voter {
		if err := m.replacePod(ctx, cl); err != nil {
			return nil, err
		}
		self.Voter = false
	}
	return joinFrom(cl, m.cfg.PeerSecret == "" && !m.cfg.requiresPeerTLS())
}

// replacePod takes over the place that this pod had in cl before its volume was lost.
func (m *member) replacePod(ctx context.Context, cl *wire.Cluster) error {
	var urls []string
	for _, other := range cl.Members {
		if other.Voter && other.ID != m.cfg.Name {
			urls = append(urls, other.URL)
		}
	}
	c, err := m.clientOf(client.Config{Endpoints: urls, Timeout: registerTimeout})
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, replacePodTimeout)
	defer cancel()
	err = m.replace(ctx, c, cl, m.cfg.Name)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("the member of this name could not be replaced within %v", replacePodTimeout)
	}
	return err
}

// askPod implements statefulset.Pod.Ask.
func (m *member) askPod(ctx context.Context, url string, secure *tls.Config) statefulset.Response {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/livez", http.NoBody)
	if err != nil {
		return statefulset.Response{Err: err}
	}
	res, err := (&http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return statefulset.Response{Err: certs.Explain(err)}
	}
	res.Body.Close()
	if mark := res.Header.Get(emptyVolumeHeader); mark != "" {
		return statefulset.Response{EmptyMark: mark}
	}
	c, err := m.clientOf(client.Config{Endpoints: []string{url}, Timeout: surveyTimeout})
	if err != nil {
		return statefulset.Response{Err: err}
	}
	defer c.Close()
	cl, err := c.Cluster(ctx)
	if err != nil {
		return statefulset.Response{Err: err}
	}
	return statefulset.Response{Cluster: cl}
}

// addOtherPods makes the other pods members of the cluster that this pod has bootstrapped. It retries until it succeeds
// or ctx is done, and does nothing on other members.
func (m *member) addOtherPods(ctx context.Context) {
	marker := filename.Join(m.folder.Dir, foundedFile)
	isFounder := m.cfg.inStatefulSet() && !m.folder.Joined && len(m.folder.Members) == 1
	if _, err := os.Stat(marker); !isFounder || !errors.Is(err, os.ErrNotExist) {
		return
	}
	status := background.Track(m.log, background.Task{
		Name: "registration", Problem: "failed to add the other pods to the new cluster; retrying",
		Action: "check the other pods with 'kubectl describe pod'",
	})
	defer status.Clear()
	for {
		err := m.addMissingPods(ctx)
		if err == nil {
			err = m.folder.WriteFile(foundedFile, nil)
		}
		if err == nil || ctx.Err() != nil {
			return
		}
		status.Report(err)
		if !background.Sleep(ctx, joinRetryEvery) {
			return
		}
	}
}

func (m *member) addMissingPods(ctx context.Context) error {
	r, err := statefulset.ReadFile(m.cfg.ReplicasFile)
	if err != nil {
		return err
	}
	for _, pod := range r.Members(m.cfg.pod()) {
		if pod.ID == m.cfg.Name {
			continue
		}
		if err := m.node.AddMember(ctx, raftfsm.MemberSpec{Name: pod.ID, RaftAddr: pod.RaftAddr, URL: pod.URL, Voter: *pod.Voter}); err != nil {
			return err
		}
	}
	return nil
}
