package process

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// runbooks follows the manual on a secure cluster. A member's variables change only where the manual says so.
type runbooks struct {
	*operator
	members []*harness.Member
	spare   *harness.Member // holds the addresses for the move
	random  *rand.Rand
	hosts   []string // the arguments of holt certs
	serial  int      // makes names unique

	app        *client.Client
	session    *client.Session
	ephemerals string // the output of showEphemerals
	messages   chan client.Message
}

// The manual's procedures for rotating credentials, replacing and moving members, recovering a quorum and rebuilding
// from a backup run in a random order on one cluster. No write is lost, and holt doctor finds no differing settings at
// the end. An application keeps its session, lock and watch position except across the recovery and the rebuild.
func TestRunbooksInARandomOrder(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, seed := range tier.SeedRange(t, 2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { followRunbooks(t, seed) })
	}
}

func followRunbooks(t *testing.T, seed uint64) {
	r := startRunbooks(t, seed)
	steps := []struct {
		name           string
		run            func()
		mayEndSessions bool
	}{
		{"rotate the peer secret", r.rotatePeerSecret, false},
		{"rotate the superuser's password", r.rotatePassword, false},
		{"rotate the backup key", r.rotateBackupKey, false},
		{"rotate the certificates", r.rotateCertificates, false},
		{"rotate the token", r.rotateToken, false},
		{"replace two members", r.replaceTwo, false},
		{"move", r.move, false},
		{"undo a move", r.undoMove, false},
		{"recover", r.recoverQuorum, true},
		{"rebuild", r.rebuild, true},
	}
	for _, i := range r.random.Perm(len(steps)) {
		t.Log(steps[i].name)
		steps[i].run()
		r.checkApplication(steps[i].mayEndSessions)
	}
	if got := strings.Fields(r.must("holt ls /steps --consistency linearizable")); len(got) != len(steps) {
		t.Errorf("the znodes %v remain, want one for each of %d steps", got, len(steps))
	}
	if _, out := r.run("holt doctor --all"); strings.Contains(out, "the members differ") {
		t.Errorf("after the runbooks, holt doctor reports that the members differ, want no such finding:\n%s", out)
	}
}

func startRunbooks(t *testing.T, seed uint64) *runbooks {
	r := &runbooks{
		operator: newOperator(t, harness.Env{"HOLT_CA": "ca.crt", "HOLT_USER": "root"}),
		spare:    bin.NewMember(t, "spare"), random: rand.New(rand.NewPCG(seed, 0)), messages: make(chan client.Message, 1000),
	}
	r.env["HOLT_PASSWORD_FILE"] = r.newSecret()
	r.members = bin.NewCluster(t, 3, harness.Env{
		"HOLT_PEER_SECRET": "", "HOLT_PEER_SECRET_FILE": r.newSecret(), "HOLT_CA": r.path("ca.crt"), "HOLT_PEER_TLS_CA": r.path("ca.crt"),
		"HOLT_SUPER": "root", "HOLT_SUPER_PASSWORD_FILE": r.env["HOLT_PASSWORD_FILE"], "HOLT_REQUIRE_LOGIN": "true",
		"HOLT_BACKUP_EVERY": "1h", "HOLT_BACKUP_RECIPIENTS": r.newKey(),
	}).Members
	spareHost, _, _ := net.SplitHostPort(r.spare.HTTPAddr)
	var urls []string
	for _, m := range r.members {
		host, _, _ := net.SplitHostPort(m.HTTPAddr)
		r.hosts = append(r.hosts, m.Name+"="+host+","+spareHost)
		m.URL = "https://" + m.HTTPAddr
		urls = append(urls, m.URL)
		m.Env["HOLT_BACKUP_DIR"] = r.path("backups-" + m.Name)
		for _, use := range []string{"HOLT_TLS", "HOLT_PEER_TLS"} {
			m.Env[use+"_CERT"] = r.path(m.Name + ".crt")
			m.Env[use+"_KEY"] = r.path(m.Name + ".key")
		}
	}
	urls = append(urls, "https://"+r.spare.HTTPAddr)
	r.env["HOLT_ENDPOINTS"] = strings.Join(urls, ",")
	certificates(t, r.dir, r.hosts...)
	for _, m := range r.members {
		m.TLS = clientTLSConfig(t, r.dir)
		m.Env["HOLT_CLUSTER"] = r.clusterList()
		m.Start()
	}
	r.awaitStatus("lineage")
	r.must("holt cluster init --timeout 2m")
	r.must("holt user add app --no-password && holt token create app --name first >app.token && holt set /steps ''")
	r.must("holt user add ops --no-password --group superusers && holt token create ops >ops.token")
	r.startApplication(urls)
	return r
}

func (r *runbooks) path(name string) string { return filepath.Join(r.dir, name) }

func (r *runbooks) unique(prefix string) string {
	r.serial++
	return fmt.Sprint(prefix, r.serial)
}

func (r *runbooks) newSecret() string {
	path := r.path(r.unique("secret"))
	r.must("head -c 24 /dev/urandom | base64 >" + path)
	return path
}

func (r *runbooks) clusterList() string {
	var list []string
	for _, m := range r.members {
		list = append(list, m.Name+"="+m.RaftAddr+"="+m.URL)
	}
	return strings.Join(list, ",")
}

func (r *runbooks) shuffled() []*harness.Member {
	all := slices.Clone(r.members)
	r.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// awaitStatus waits until holt status succeeds, lists all members and prints the given texts.
func (r *runbooks) awaitStatus(texts ...string) {
	r.t.Helper()
	texts = append(texts, "\na ", "\nb ", "\nc ")
	harness.EventuallyObserved(r.t, harness.SettleTime, fmt.Sprintf("holt status succeeds and prints %q", texts), func() (any, bool) {
		status, out := r.run("holt status")
		return fmt.Sprintf("exit status %d:\n%s", status, out),
			status == 0 && !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) })
	})
}

func (r *runbooks) restart(m *harness.Member, changes harness.Env) *harness.Member {
	m.Signal(syscall.SIGTERM)
	m.Exit(harness.ReadyTime)
	maps.Copy(m.Env, changes)
	return m.Start()
}

func (r *runbooks) restartAll(changes harness.Env) {
	for _, m := range r.shuffled() {
		r.restart(m, changes)
		r.awaitStatus()
	}
}

func (r *runbooks) lose(members ...*harness.Member) {
	for _, m := range members {
		m.Kill()
		m.Wipe()
	}
}

func (r *runbooks) rotatePeerSecret() {
	r.restartAll(harness.Env{"HOLT_PEER_SECRET_FILE": r.newSecret(), "HOLT_PEER_FORMER_SECRET_FILE": r.members[0].Env["HOLT_PEER_SECRET_FILE"]})
	r.restartAll(harness.Env{"HOLT_PEER_FORMER_SECRET_FILE": ""})
}

func (r *runbooks) rotatePassword() {
	password := r.newSecret()
	maps.Copy(r.env, harness.Env{"HOLT_USER": "", "HOLT_PASSWORD_FILE": "", "HOLT_TOKEN_FILE": "ops.token"})
	r.restartAll(harness.Env{"HOLT_SUPER_PASSWORD_FILE": password})
	maps.Copy(r.env, harness.Env{"HOLT_USER": "root", "HOLT_PASSWORD_FILE": password, "HOLT_TOKEN_FILE": ""})
}

func (r *runbooks) rotateBackupKey() {
	r.must("rm key.txt")
	r.restartAll(harness.Env{"HOLT_BACKUP_RECIPIENTS": r.newKey()})
}

func (r *runbooks) rotateCertificates() { certificates(r.t, r.dir, "--renew") }

func (r *runbooks) rotateToken() {
	r.must("holt token create app --name second >new.token && mv new.token app.token")
	r.must(`holt token revoke app $(holt token ls app | awk '$4 == "first" {print $1}')`)
}

// replaceTwo replaces the second member as soon as holt status succeeds. The cluster would lose its quorum if the first
// replacement were not yet a voter by then.
func (r *runbooks) replaceTwo() {
	all := r.shuffled()
	for _, m := range all[:2] {
		r.lose(m)
		m.Env["HOLT_REPLACE"] = "true"
		join := m.Env["HOLT_JOIN"]
		if join != "" && !slices.ContainsFunc(all, func(other *harness.Member) bool { return other.URL == join }) {
			m.Env["HOLT_JOIN"] = all[2].URL
		}
		m.Start()
		r.awaitStatus()
	}
}

func (r *runbooks) move() {
	m := r.shuffled()[0]
	m.RaftAddr = r.spare.RaftAddr
	m.URL = "https://" + r.spare.HTTPAddr
	r.restart(m, harness.Env{"HOLT_HTTP_ADDR": r.spare.HTTPAddr, "HOLT_URL": m.URL, "HOLT_RAFT_ADDR": m.RaftAddr, "HOLT_RAFT_ADVERTISE": m.RaftAddr}).Ready()
}

func (r *runbooks) undoMove() {
	m, unused := r.shuffled()[0], bin.NewMember(r.t, "unused")
	previous := harness.Env{"HOLT_RAFT_ADDR": m.Env["HOLT_RAFT_ADDR"], "HOLT_RAFT_ADVERTISE": m.Env["HOLT_RAFT_ADVERTISE"]}
	r.restart(m, harness.Env{"HOLT_RAFT_ADDR": unused.RaftAddr, "HOLT_RAFT_ADVERTISE": unused.HTTPAddr})
	harness.Eventually(r.t, harness.SettleTime, "/readyz explains why the move fails", func() bool {
		_, _, body := m.Get("/readyz")
		return strings.Contains(body, "cannot reach that address")
	})
	r.restart(m, previous).Ready()
}

func (r *runbooks) recoverQuorum() {
	all := r.shuffled()
	survivor := all[0]
	r.must("holt ls /steps --consistency linearizable --endpoints " + survivor.URL) // The survivor has every write afterwards.
	r.lose(all[1:]...)
	survivor.Kill()
	r.must("holt recover --yes --data-dir " + survivor.Dir)
	delete(survivor.Env, "HOLT_JOIN")
	survivor.Start()
	for _, m := range all[1:] {
		delete(m.Env, "HOLT_REPLACE")
		m.Env["HOLT_JOIN"] = survivor.URL
		m.Start()
	}
	r.awaitStatus()
}

func (r *runbooks) rebuild() {
	r.must("holt snapshot save last.age --recipient " + r.members[0].Env["HOLT_BACKUP_RECIPIENTS"])
	r.lose(r.members...)
	for _, m := range r.shuffled() {
		maps.Copy(m.Env, harness.Env{"HOLT_JOIN": "", "HOLT_REPLACE": "", "HOLT_CLUSTER": r.clusterList()})
		m.Start()
	}
	r.awaitStatus("awaiting data", "lineage")
	r.must("holt snapshot restore last.age --identity key.txt --with-access")
}

// startApplication opens the one stream of the test, takes a lock and registers a service.
func (r *runbooks) startApplication(urls []string) {
	var err error
	r.app, err = client.New(client.Config{Endpoints: urls, CAFile: r.path("ca.crt"), TokenFile: r.path("app.token"), Timeout: harness.Patience})
	if err != nil {
		r.t.Fatal(err)
	}
	var wg sync.WaitGroup
	r.t.Cleanup(r.app.Close)
	r.t.Cleanup(wg.Wait)
	wg.Go(func() { r.watch(r.t.Context()) })
	r.nextMessage()
	r.openSession()
}

func (r *runbooks) watch(ctx context.Context) {
	defer close(r.messages)
	for message, err := range r.app.Watch(ctx, client.WatchOptions{Paths: []string{"/steps"}, Recursive: true}) {
		if err != nil {
			r.t.Log("the stream ended:", err)
			return
		}
		select {
		case r.messages <- message:
		case <-ctx.Done():
		}
	}
}

func (r *runbooks) nextMessage() client.Message {
	select {
	case message, open := <-r.messages:
		if open {
			return message
		}
	case <-time.After(harness.SettleTime):
	}
	r.t.Fatal("the application's watch has ended or is silent, want another message")
	return client.Message{}
}

func (r *runbooks) openSession() {
	ctx := r.t.Context()
	var err error
	if r.session, err = r.app.OpenSession(ctx, 15*time.Second); err != nil {
		r.t.Fatalf("opening the application's session failed: %v, want it to succeed", err)
	}
	r.t.Cleanup(r.session.Leave)
	if _, err := r.session.Mutex("/lock").Lock(ctx); err != nil {
		r.t.Fatalf("taking the application's lock failed: %v, want it to succeed", err)
	}
	if _, err := r.session.Client().Create(ctx, "/service", nil, client.Ephemeral); err != nil {
		r.t.Fatalf("registering the application's service failed: %v, want it to succeed", err)
	}
	r.ephemerals = r.must(showEphemerals)
}

const showEphemerals = "holt ls /lock --consistency linearizable && holt stat /service --json --consistency linearizable"

// checkApplication writes a znode in the session, and waits until the stream delivers it.
func (r *runbooks) checkApplication(mayHaveEnded bool) {
	if mayHaveEnded {
		r.awaitMessage(func(m client.Message) bool { return m.Kind == client.Reset })
		_ = r.session.Close(r.t.Context())
		r.openSession()
	}
	path := r.unique("/steps/")
	if _, err := r.session.Client().Put(r.t.Context(), path, nil, client.Any()); err != nil || r.session.Err() != nil {
		r.t.Fatalf("Put(%s) = %v, and the session's Err() = %v, want nil for both", path, err, r.session.Err())
	}
	if got := r.must(showEphemerals); got != r.ephemerals {
		r.t.Fatalf("the lock and the registration are:\n%s\nwant:\n%s", got, r.ephemerals)
	}
	r.awaitMessage(func(m client.Message) bool {
		if m.Kind == client.Reset && !mayHaveEnded || m.Kind == client.Changed && m.Events[0].Path != path {
			r.t.Fatalf("the stream delivered %s, want the creation of %s", m.JSON, path)
		}
		return m.Kind == client.Changed
	})
}

func (r *runbooks) awaitMessage(wanted func(client.Message) bool) {
	harness.EventuallyObserved(r.t, harness.SettleTime, "the stream delivers the expected message", func() (any, bool) {
		message := r.nextMessage()
		return string(message.JSON), wanted(message)
	})
}
