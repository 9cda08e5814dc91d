package process

import (
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// pods are members that are configured like the pods of a StatefulSet, with required logins. They share their ports, and
// a hosts file gives each its own address.
type pods struct {
	t       *testing.T
	members []*harness.Member
	dir     string
}

func newPods(t *testing.T, replicas string) *pods {
	t.Helper()
	p := &pods{t: t, dir: t.TempDir()}
	var hosts strings.Builder
	for i := range 9 { // The first pod looks for all possible voters before it bootstraps.
		m := bin.NewMember(t, fmt.Sprint("holt-", i))
		p.members = append(p.members, m)
		ip, _, _ := net.SplitHostPort(m.HTTPAddr)
		_, httpPort, _ := net.SplitHostPort(p.members[0].HTTPAddr)
		_, raftPort, _ := net.SplitHostPort(p.members[0].RaftAddr)
		fmt.Fprintf(&hosts, "%s %s.holt\n", ip, m.Name)
		m.URL = "http://" + ip + ":" + httpPort
		maps.Copy(m.Env, harness.Env{
			"HOLT_HTTP_ADDR": ip + ":" + httpPort, "HOLT_URL": "http://" + m.Name + ".holt:" + httpPort,
			"HOLT_RAFT_ADDR": ip + ":" + raftPort, "HOLT_RAFT_ADVERTISE": m.Name + ".holt:" + raftPort,
			"HOLT_REPLICAS_FILE": p.path("replicas"), "HOLT_PEER_SECRET": "a secret of the tests",
			"HOLT_SUPER": "admin", "HOLT_SUPER_PASSWORD_FILE": p.path("password"), "HOLT_REQUIRE_LOGIN": "true",
		})
	}
	p.write("hosts", hosts.String())
	p.write("password", "the superuser's password\n")
	p.write("replicas", replicas)
	return p
}

func (p *pods) path(name string) string { return filepath.Join(p.dir, name) }

// write replaces a file atomically, as the kubelet does.
func (p *pods) write(name, text string) {
	p.t.Helper()
	if err := os.WriteFile(p.path("new"), []byte(text), 0o600); err != nil {
		p.t.Fatal(err)
	}
	if err := os.Rename(p.path("new"), p.path(name)); err != nil {
		p.t.Fatal(err)
	}
}

func (p *pods) start(ordinals ...int) {
	p.t.Helper()
	for _, i := range ordinals {
		p.members[i].StartWithHosts(p.path("hosts"))
	}
}

// run runs a subcommand as the superuser.
func (p *pods) run(args string) (output string, status int) {
	p.t.Helper()
	env := harness.Env{"HOLT_ENDPOINTS": p.members[0].Env["HOLT_URL"], "HOLT_USER": "admin", "HOLT_PASSWORD_FILE": p.path("password")}
	return bin.RunWithHosts(p.t, p.path("hosts"), env, strings.Fields(args)...)
}

// holt runs a subcommand as the superuser, and checks its exit status and a part of its output.
func (p *pods) holt(args string, wantStatus int, wantOutput string) {
	p.t.Helper()
	out, status := p.run(args)
	if status != wantStatus || !strings.Contains(out, wantOutput) {
		p.t.Fatalf("holt %s exited with status %d and printed:\n%s\nwant status %d and %q", args, status, out, wantStatus, wantOutput)
	}
}

// waits checks that a pod is live, but not ready for the given reason.
func (p *pods) waits(ordinal int, reason string) {
	p.t.Helper()
	m := p.members[ordinal]
	harness.EventuallyObserved(p.t, harness.ReadyTime, fmt.Sprintf("%s is live and its /readyz returns 503 with %q", m.Name, reason), func() (any, bool) {
		status, _, body := m.Get("/readyz")
		if status != http.StatusServiceUnavailable || !strings.Contains(body, reason) {
			return fmt.Sprintf("/readyz returned %d %s", status, body), false
		}
		live := m.Status("/livez")
		return fmt.Sprintf("/livez returned %d", live), live == http.StatusOK
	})
}

// New pods wait for the pod with the data, and then serve that data. Meanwhile, holt cluster resize succeeds only if it
// has nothing to change. A wiped first pod also waits if another pod has data but no leader.
func TestEmptyPodsDoNotBootstrapWhileThePodWithTheDataIsDown(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	p := newPods(t, "holt=1")
	p.start(0)
	p.members[0].Ready()
	p.holt("cluster init", 0, "")
	p.holt("set /kept yes", 0, "")
	p.holt("cluster resize holt=3", 0, "added holt-1\nadded holt-2\n")
	p.members[0].Kill()

	// Without a cluster, the hook passes only if it has nothing to change.
	p.holt("cluster resize holt=1 --wait=1s --from="+p.path("replicas"), 0, "was not checked")
	p.holt("cluster resize holt=3 --wait=1s --from="+p.path("replicas"), 6, "unreachable")

	p.write("replicas", "holt=3")
	p.start(1, 2)
	p.waits(1, "empty volume from holt-0: dial")
	p.waits(2, "empty volume from holt-0: dial")
	p.start(0)
	p.members[1].Ready()
	p.members[2].Ready()
	p.holt("get /kept --consistency=linearizable --endpoints="+p.members[2].Env["HOLT_URL"], 0, "yes")

	p.members[0].Kill()
	p.members[0].Wipe()
	p.members[1].Kill()
	p.members[1].Wipe()
	p.waits(2, "no leader")
	p.start(0, 1)
	p.waits(0, "has data on holt-2 but no leader")
}

// Pods that holt cluster resize, the Helm hook, has removed do not rejoin when they restart, with or without their
// volumes. After another resize, they catch up and vote.
func TestRemovedPodsStayOutsideUntilTheHookAddsThemBack(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	p := newPods(t, "holt=3 holt-observer=0")
	p.start(0, 1)
	p.waits(0, "empty volume from holt-2: dial")
	p.start(2)
	for _, m := range p.members[:3] {
		m.Ready()
	}
	p.holt("cluster init --timeout=2m", 0, "")
	p.holt("cluster resize holt=1", 0, "removed holt-2\nremoved holt-1\n")

	// The replicas file still says 3. One pod restarts with its volume and one without, and so does the first pod.
	for _, m := range p.members[:3] {
		m.Kill()
	}
	p.members[2].Wipe()
	p.start(0, 1, 2)
	p.members[0].Ready()
	p.waits(1, "is not a member")
	p.waits(2, "is not a member")
	p.holt("set /missed yes", 0, "")

	p.holt("cluster resize holt=3 --from="+p.path("replicas"), 0, "added holt-1\nadded holt-2\n")
	p.members[1].Ready()
	p.members[2].Ready()
	p.members[0].Kill() // Being ready means that both vote.
	p.holt("get /missed --consistency=linearizable --timeout=1m --endpoints="+p.members[1].Env["HOLT_URL"], 0, "yes")
}

// A pod is removed while it is down. It restarts with another URL, as it would after TLS has been turned on, and
// therefore asks the cluster to update its addresses. Its /readyz then reports that it is not a member.
func TestARemovedPodCannotAddItselfByRegisteringItsAddresses(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	p := newPods(t, "holt=3")
	p.start(0, 1, 2)
	for _, m := range p.members[:3] {
		m.Ready()
	}
	p.members[2].Kill()
	p.holt("cluster resize holt=2", 0, "removed holt-2\n")
	p.members[2].Env["HOLT_URL"] = "http://holt-2.holt:1"
	p.start(2)
	p.waits(2, "is not a member")
}

// A pod whose raft.db is damaged exits with a failure, and advises deleting its Kubernetes PersistentVolumeClaim.
func TestAPodWithADamagedVolumeAdvisesDeletingItsClaim(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	p := newPods(t, "holt=1")
	p.start(0)
	m := p.members[0].Ready()
	m.Kill()
	if err := os.WriteFile(filepath.Join(m.Env["HOLT_DATA_DIR"], "raft.db"), []byte(strings.Repeat("damaged", 1<<12)), 0o600); err != nil {
		t.Fatal(err)
	}
	p.start(0)
	if status := m.Exit(harness.ReadyTime); status == 0 || !m.Log.Has("delete the pod's volume claim") {
		t.Errorf("the pod exited with status %d, want a failure and the advice to delete its volume claim:\n%s", status, m.Log)
	}
}

// While holt-1 is down, holt cluster resize, the Helm hook, refuses a changed revision, because Kubernetes would restart
// holt-2. It accepts the revision once holt-1 is back.
func TestTheHookRefusesARollingUpdateThatWouldLoseTheQuorum(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	p := newPods(t, "holt=3")
	p.start(0, 1, 2)
	for _, m := range p.members[:3] {
		m.Ready()
	}
	p.members[1].Kill()
	resize := "cluster resize holt=3 --revision-from=" + p.path("revision")
	p.holt(resize+" --revision=new", 0, "the membership matches")
	p.write("revision", "old")
	p.holt(resize+" --revision=old", 0, "the membership matches")
	harness.Eventually(t, harness.ReadyTime, "the hook refuses", func() bool {
		out, status := p.run(resize + " --revision=new --wait=1s")
		return status == 7 && strings.Contains(out, "while holt-2 restarts; repair holt-1 first")
	})
	p.start(1)
	p.holt(resize+" --revision=new", 0, "the membership matches")
}
