package main

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-zookeeper/zk"
	"golang.org/x/crypto/bcrypt"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/internal/service"
	"holt/internal/service/login"
	"holt/internal/zookeeper/server"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// Users with different rights write, apply documents, move, queue, lock, delete, revert and restore at random. No value that was written
// with a protection is ever returned to a caller whom that protection excludes, unless a user has widened it on purpose. A permitted
// write succeeds, a permitted read returns its value, and a repeated apply changes nothing.
//
// Each value is unique, so the test needs no model of the tree: it records the permitted readers of each value, and searches every response
// for the others. protection_steps_test.go has the writes, and protection_sweep_test.go has the reads.
func TestProtectedValuesStayProtected(t *testing.T) {
	tier.Slow(t)
	const steps, stepsPerSweep = 100, 20
	succeeded := map[string]int{}
	seeds := tier.Seeds(t, 30)
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newProtectedWorld(t, seed)
			for i := 1; i <= steps; i++ {
				step := pick(w.rng, w.favourites)
				w.actor = pick(w.rng, people)
				if step.run(w) {
					succeeded[step.name]++
				}
				w.noteChanges()
				if i%stepsPerSweep == 0 {
					w.sweep()
				}
			}
		})
	}
	for _, step := range protectionSteps {
		if len(seeds) >= 20 && !t.Failed() && succeeded[step.name] == 0 {
			t.Errorf("no step of the kind %q succeeded; the others did so %v times", step.name, succeeded)
		}
	}
}

// audience is a set of callers.
type audience uint8

const (
	annOnly audience = 1 << iota
	bobOnly
	catOnly
	anonymousOnly
	everybody = annOnly | bobOnly | catOnly | anonymousOnly
	// superuserOnly is in no audience, because the superuser may learn everything.
	superuserOnly audience = 0
)

var (
	people     = []audience{annOnly, bobOnly, catOnly}
	allCallers = []audience{annOnly, bobOnly, catOnly, anonymousOnly}
	userNames  = map[audience]string{annOnly: "ann", bobOnly: "bob", catOnly: "cat", superuserOnly: "root"}
)

func (a audience) includes(other audience) bool { return other&^a == 0 }

// String returns an ACL that grants everything to the audience.
func (a audience) String() string {
	if a == everybody {
		return "world:anyone:cdrwa"
	}
	var entries []string
	for _, person := range people {
		if a.includes(person) {
			entries = append(entries, "user:"+userNames[person]+":cdrwa")
		}
	}
	return strings.Join(entries, ",")
}

// grantedBy returns the callers to whom a list grants a permission.
func grantedBy(l acl.List, perm acl.Perms) (a audience) {
	for e := range l.Entries() {
		for _, caller := range allCallers {
			if e.Perms&perm != 0 && (e.Scheme == acl.World || e.Name == userNames[caller]) {
				a |= caller
			}
		}
	}
	return a
}

// The tree. Only the superuser has permissions outside /t, and the two vaults have a policy for Ann and Bob.
var (
	plainKeys    = []string{"/t/k/a", "/t/k/b", "/t/vault/a"}
	documentKeys = []string{"/t/d/a", "/t/d/b", "/t/d/m/a", "/t/d/m/b", "/t/d/m/c", "/t/d/n/a", "/t/d/vault/a", "/t/d/vault/b"}
	queuePaths   = []string{"/t/q", "/t/failed"}
	vaults       = []string{"/t/vault", "/t/d/vault"}
)

// admittedByPolicy returns the callers to whom the policy of a path grants everything.
func admittedByPolicy(path string) audience {
	if strings.Contains(path, "/vault") {
		return annOnly | bobOnly
	}
	return everybody
}

// trackedValue records the permitted readers of a value.
type trackedValue struct {
	// granted holds the callers for whom it was written, and those to whom it was opened on purpose.
	granted audience
	// closed holds the callers whom a later ACL has excluded. That can cover the past only if no other znode has had the value.
	closed audience
	homes  map[valueHome]bool
	// recreations counts the znodes that have replaced its only home.
	recreations int
}

// valueHome is a znode that has had a value.
type valueHome struct {
	path  string
	czxid znode.Zxid
}

// protectedWorld is one member that serves both protocols, and the record of its values.
type protectedWorld struct {
	t             *testing.T
	rng           *rand.Rand
	node          *apitest.Node
	api           http.Handler
	url           string
	zookeeperAddr string
	connections   map[audience]*zk.Conn
	passwords     string // a directory with the password file of each user

	// Each seed concentrates on some steps and some keys, so that long chains of steps meet one znode.
	favourites []protectionStep
	keys       []string

	actor   audience // the user who takes the current step
	values  map[string]*trackedValue
	states  []*znode.State // one for each step that has written since the last restore
	paths   map[string]bool
	backup  string
	journal []string

	beforeWrite atomic.Pointer[func()]
}

// selfNamedUsers is a users file in which each password is the user's name.
type selfNamedUsers struct{}

func (selfNamedUsers) Hash(user string) string {
	if user == "root" {
		return ""
	}
	return user
}

func (selfNamedUsers) Fits(hash, password string) bool { return hash == password }

func newProtectedWorld(t *testing.T, seed uint64) *protectedWorld {
	w := &protectedWorld{
		t: t, rng: rand.New(rand.NewPCG(seed, 0)), node: apitest.NewNode(), passwords: t.TempDir(),
		values: map[string]*trackedValue{}, paths: map[string]bool{}, connections: map[audience]*zk.Conn{},
	}
	t.Cleanup(w.node.Close)
	w.node.SetSettings(znode.Settings{HistoryBytes: 16 << 20})
	w.serve()
	for _, user := range userNames {
		w.check(os.WriteFile(filepath.Join(w.passwords, user), []byte(user), 0o600))
	}
	w.mustSend("PUT /v1/znodes/closed?acl="+annOnly.String(), "")
	for _, path := range []string{"/t/k", "/t/vault", "/t/d", "/t/sentinel"} {
		w.mustSend("PUT /v1/znodes"+path+"?parents=true", "")
	}
	w.mustSend("PUT /v1/policies/", aclBody("user:root:cdrwa"))
	for _, path := range append([]string{"/t"}, vaults...) {
		w.mustSend("PUT /v1/policies"+path, aclBody(admittedByPolicy(path).String()))
	}
	for _, key := range []string{"/t/d/vault/a", "/t/d/vault/b"} {
		w.mustSend("PUT /v1/znodes"+key+"?parents=true", w.newValue(admittedByPolicy(key)))
	}
	w.noteChanges()
	w.chooseFavourites(seed)
	return w
}

func (w *protectedWorld) serve() {
	cfg, log := w.node.Config(), slog.New(slog.DiscardHandler)
	cfg.ServiceConfig.Logger, cfg.HTTPConfig.Logger = log, log
	cfg.Login = login.Config{Super: acl.DigestOf("root", "root").Name, Users: selfNamedUsers{}, HashCost: bcrypt.MinCost}
	cfg.Proposer = w
	var err error
	cfg.Service, err = service.New(cfg.ServiceConfig)
	w.check(err)
	api, err := httpapi.New(cfg.HTTPConfig)
	w.check(err)
	w.api = api.Handler()
	web := httptest.NewServer(w.api)
	w.t.Cleanup(web.Close)
	w.t.Cleanup(api.EndStreams)
	w.url = web.URL

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	w.check(err)
	status := func() server.Status { return server.Status{Mode: "standalone", ServerID: 1} }
	zookeeper := server.Start(server.Config{Service: cfg.Service, Logger: log, Status: status}, listener)
	w.t.Cleanup(func() { zookeeper.Close() })
	w.t.Cleanup(w.closeZooKeeper)
	w.zookeeperAddr = listener.Addr().String()
}

func pick[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }

func (w *protectedWorld) chance(percent int) bool { return w.rng.IntN(100) < percent }

func (w *protectedWorld) fatalf(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%s\nafter these steps:\n%s", fmt.Sprintf(format, args...), strings.Join(w.journal, "\n"))
}

func (w *protectedWorld) check(err error) {
	w.t.Helper()
	if err != nil {
		w.fatalf("%v", err)
	}
}

// state returns the newest state, even while the member lags.
func (w *protectedWorld) state() *znode.State {
	state, err := w.node.Linearizable(w.t.Context())
	w.check(err)
	return state
}

func (w *protectedWorld) get(path string) *znode.Znode {
	return w.state().Tree.Get(znode.MustPath(path))
}

// holders returns the callers that have a permission on the znode at path, or would have it on a new one without an ACL.
func (w *protectedWorld) holders(path string, perm acl.Perms) audience {
	var l acl.List
	if n := w.get(path); n != nil {
		l = n.ACL()
	}
	return grantedBy(l, perm) & admittedByPolicy(path)
}

// newValue returns a unique value that only the given callers may learn.
func (w *protectedWorld) newValue(readers audience) string {
	text := fmt.Sprintf("secret%dx", len(w.values))
	w.values[text] = &trackedValue{granted: readers, homes: map[valueHome]bool{}}
	return text
}

var trackedText = regexp.MustCompile(`secret\d+x`)

// inspect fails the test if text, which a caller has received, has a value that the caller must not learn.
func (w *protectedWorld) inspect(caller audience, source, text string) {
	w.t.Helper()
	for _, found := range trackedText.FindAllString(text, -1) {
		if v := w.values[found]; !(v.granted &^ v.closed).includes(caller) {
			w.fatalf("%s returned %s to the user %q, but it is only for %q:\n%s", source, found, userNames[caller], v.granted&^v.closed, text)
		}
	}
}

// noteChanges records the state after a step, and reads each znode that the step has changed, as each caller.
func (w *protectedWorld) noteChanges() {
	now := w.state()
	var since znode.Zxid
	if len(w.states) > 0 {
		since = w.states[len(w.states)-1].Zxid
	}
	if now.Zxid == since {
		return
	}
	w.states = append(w.states, now)
	for n := range now.Tree.Subtree(znode.MustPath("/t")) {
		w.paths[n.Path().String()] = true
		if v := w.values[n.Data()]; v != nil {
			v.homes[valueHome{n.Path().String(), n.Czxid()}] = true
		}
	}
	for _, path := range slices.Sorted(maps.Keys(w.paths)) {
		if t, ok := now.Timeline(znode.MustPath(path)); ok && t.Last().Zxid > since {
			w.readPath(path)
		}
	}
}

// request sends a method and a target, which are separated by a space, and inspects the response.
func (w *protectedWorld) request(caller audience, line, body string) (ok bool, response string) {
	w.t.Helper()
	method, target, _ := strings.Cut(line, " ")
	req := httptest.NewRequestWithContext(w.t.Context(), method, w.url+target, strings.NewReader(body))
	if user := userNames[caller]; user != "" {
		req.SetBasicAuth(user, user)
	}
	recorder := httptest.NewRecorder()
	w.api.ServeHTTP(recorder, req)
	response = recorder.Body.String()
	if recorder.Code >= http.StatusInternalServerError {
		w.fatalf("%s returned status %d: %s", line, recorder.Code, response)
	}
	w.inspect(caller, line, response)
	return recorder.Code < http.StatusBadRequest, response
}

// send is like request, for a step of the actor.
func (w *protectedWorld) send(line, body string) (ok bool, response string) {
	w.t.Helper()
	w.journal = append(w.journal, fmt.Sprintf("%s: %s %.300q", userNames[w.actor], line, body))
	ok, response = w.request(w.actor, line, body)
	w.noteOutcome(ok, response)
	return ok, response
}

func (w *protectedWorld) noteOutcome(ok bool, response string) {
	outcome := fmt.Sprint(" -> zxid ", w.state().Zxid)
	if !ok {
		outcome = " -> " + strings.TrimSpace(response)
	}
	w.journal[len(w.journal)-1] += outcome
}

// mustSend sends a request as the superuser.
func (w *protectedWorld) mustSend(line, body string) string {
	w.t.Helper()
	ok, response := w.request(superuserOnly, line, body)
	if !ok {
		w.fatalf("%s failed for the superuser: %s", line, response)
	}
	return response
}

// command runs a subcommand as the actor, and inspects its output.
func (w *protectedWorld) command(in string, args ...string) bool {
	w.t.Helper()
	user, line := userNames[w.actor], "holt "+strings.Join(args, " ")
	w.journal = append(w.journal, fmt.Sprintf("%s: %s %.300q", user, line, in))
	exit, out, err := holt(w.t.Context(), in, append(args, "--endpoints", w.url, "--user", user, "--password-file", filepath.Join(w.passwords, user))...)
	w.noteOutcome(exit == 0, err)
	printed := out + err
	for _, own := range trackedText.FindAllString(in, -1) { // A plan shows its source.
		printed = strings.ReplaceAll(printed, own, "")
	}
	w.inspect(w.actor, line, printed)
	return exit == 0
}

// object is a JSON object.
type object = map[string]any

func toJSON(v any) string {
	text, _ := json.Marshal(v) // The tests pass only maps, slices and scalars.
	return string(text)
}

// aclEntries converts an ACL from the form of a parameter to that of a body.
func aclEntries(text string) (entries []object) {
	for entry := range strings.SplitSeq(text, ",") {
		fields := strings.Split(entry, ":")
		entries = append(entries, object{"scheme": fields[0], "id": fields[1], "perms": fields[2]})
	}
	return entries
}

func aclBody(text string) string { return toJSON(object{"acl": aclEntries(text)}) }
