package conformance

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/bcrypt"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/internal/service"
	"holt/internal/service/audit"
	"holt/internal/service/limits"
	"holt/internal/service/login"
	"holt/internal/zookeeper/server"
	"holt/raftfsm/acl"
	"holt/raftfsm/peer/peertest"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
)

const (
	httpAddr      = "localhost:7070"
	zookeeperAddr = "localhost:2181"
	// settleTime is enough for everything that a step has set in motion, including the check of open logins.
	settleTime = 2 * service.RevocationInterval
)

// options are the differences between the members on which the cells run.
type options struct {
	requireLogin bool
	// oversized makes the payload exceed dataLimit by one byte. Otherwise it just fits.
	oversized bool
	// maxDataBytes replaces dataLimit, unless it is 0.
	maxDataBytes int
	// limits are the sizes of the member's pools.
	limits limits.Config
}

// world is one member that serves both protocols on an in-memory network.
type world struct {
	t       *testing.T
	node    *apitest.Node
	network *peertest.Network
	pools   *limits.Table
	users   users
	audit   testutil.Buffer
	root    acl.Who // the identities of the superuser

	payload      string
	owner        znode.Owner // the public name of ownSession
	placeholders *strings.Replacer
}

// withWorld runs a scenario on a new, populated member.
func withWorld(t *testing.T, o options, scenario func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, node: apitest.NewNode(), network: peertest.New(), payload: strings.Repeat("x", dataLimit)}
		defer w.node.Close()
		if o.oversized {
			w.payload += "x"
		}
		w.node.SetSettings(znode.Settings{HistoryBytes: 16 << 20})
		w.node.Fail(apitest.Faults{Others: []httpapi.Member{{ID: "n2", RaftAddr: "n2:7071", URL: "http://n2:7070", Voter: true}}})

		log := slog.New(slog.DiscardHandler)
		cfg := w.node.Config()
		cfg.ServiceConfig.Logger, cfg.HTTPConfig.Logger = log, log
		cfg.Audit = audit.New(audit.Config{Destination: &w.audit, Logger: log})
		defer cfg.Audit.Close()
		cfg.MaxDataBytes = cmp.Or(o.maxDataBytes, dataLimit)
		cfg.Limits = o.limits
		cfg.Login = login.Config{
			Super: acl.DigestOf(superuser, superuser).Name, Users: &w.users, RequireLogin: o.requireLogin, HashCost: bcrypt.MinCost,
		}
		svc, err := service.New(cfg.ServiceConfig)
		w.check(err)
		w.pools = svc.Limits()
		var root login.Identity
		w.check(svc.Logins().Password(t.Context(), &root, superuser, superuser, root.Peer))
		w.root = root.Who()
		w.placeholders = w.populate()

		cfg.Service = svc
		defer w.serveHTTP(cfg.HTTPConfig)()
		status := func() server.Status { return server.Status{Mode: "standalone", ServerID: 1} }
		defer server.Start(server.Config{Service: svc, Logger: log, Status: status, Words: []string{"*"}}, w.listen(zookeeperAddr)).Close()
		scenario(w)
	})
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) listen(addr string) net.Listener {
	l, err := w.network.Listen(addr)
	w.check(err)
	return l
}

func (w *world) dial(addr string) net.Conn { return w.dialFrom("client", addr) }

func (w *world) dialFrom(host, addr string) net.Conn {
	conn, err := w.network.Dialer(host)(w.t.Context(), "tcp", addr)
	w.check(err)
	w.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func (w *world) state() *znode.State {
	state, err := w.node.State()
	w.check(err)
	return state
}

// apply applies a transaction as the superuser. It bypasses the service, so it obeys no data limit and is not audited.
func (w *world) apply(session *znode.SessionKey, ops ...znode.Op) *znode.Result {
	w.t.Helper()
	res, err := w.node.Propose(w.t.Context(), &znode.Txn{Ops: ops, Session: session, Who: w.root})
	w.check(err)
	if res.Code != znode.OK {
		w.t.Fatalf("%s of %s = %s, want ok", ops[res.Failed].Kind, ops[res.Failed].Path, res.Code)
	}
	return res
}

// users is a users file with one entry, which can be removed. Its hash is the password itself.
type users struct{ removed atomic.Bool }

func (u *users) Hash(user string) string {
	if user != ordinary || u.removed.Load() {
		return ""
	}
	return user
}

func (u *users) Fits(hash, password string) bool { return hash != "" && hash == password }

// takeAudit returns the lines that have been audited since the previous call.
func (w *world) takeAudit() (records []audit.Record) {
	time.Sleep(settleTime)
	for d := json.NewDecoder(strings.NewReader(w.audit.Take())); d.More(); {
		var r audit.Record
		w.check(d.Decode(&r))
		records = append(records, r)
	}
	return records
}
