package conformance

import (
	"slices"
	"strings"
	"testing"
	"time"

	"holt/internal/service/audit"
	"holt/raftfsm/znode"
)

// row is one request, with the facts about it that cannot be observed.
type row struct {
	request request
	// access is the outcome if the caller has no permission on /app. accessByACL, if set, replaces it for the case
	// that an ACL and not a policy withholds the permission.
	access, accessByACL access
	// audit is the op of the request's line in the audit log, or "" if a success is not recorded.
	audit string
	// waits means that the request waits for changes of /app/item, and reports them.
	waits bool
	// exempt names the rules that do not apply by design, each with the reason.
	exempt exemptions
}

type exemptions map[ruleName]string

// access is the way in which a request is protected. In no case may a restricted caller learn a secret.
type access int

const (
	denied        access = iota + 1 // The request is rejected with no_auth.
	filtered                        // The request succeeds, and omits the data that the caller may not read.
	unaffected                      // The request concerns no znode that the caller does not own.
	superuserOnly                   // Only the superuser may send the request.
)

// request is the part of a row that depends on the protocol.
type request interface {
	String() string
	protocol() string
	// connect does all that comes before the request itself. user is "" for an anonymous caller. The request belongs to
	// ownSession. send sends it, and returns all that has arrived when the response is complete or the time is up.
	connect(w *world, user string) (send func(until time.Time) response)
}

// response is the outcome of a request in terms that both protocols share.
type response struct {
	// code is "ok", an error code of the HTTP API, or disconnected.
	code string
	// text holds all bytes that the client received.
	text string
}

// The codes that have no constant in package wire.
const (
	ok           = "ok"
	disconnected = "disconnected"
)

// outcome is all that can be observed of one request.
type outcome struct {
	response
	user          string
	payload       string
	before, after *znode.State // after is the state before provoke
	audit         []audit.Record
}

// scenario describes the circumstances under which a request is sent.
type scenario struct {
	options
	// user replaces the row's usual caller, unless it is "". anonymous selects a caller without credentials.
	user      string
	anonymous bool
	// first is called before connecting, before between connecting and sending, and during while the request is waiting.
	first, before, during func(*world)
}

// run sends the request of a row to a new member.
func (s *scenario) run(t *testing.T, r *row) (o outcome) {
	switch {
	case s.anonymous:
	case s.user != "":
		o.user = s.user
	case r.access == superuserOnly:
		o.user = superuser
	default:
		o.user = ordinary
	}
	withWorld(t, s.options, func(w *world) {
		if s.first != nil {
			s.first(w)
		}
		send := r.request.connect(w, o.user)
		w.takeAudit()
		if s.before != nil {
			s.before(w)
		}
		o.before, o.payload = w.state(), w.payload
		responded := make(chan response, 1)
		go func() { responded <- send(time.Now().Add(4 * settleTime)) }()
		time.Sleep(settleTime)
		o.after = w.state()
		if s.during != nil {
			s.during(w)
		}
		if r.waits {
			time.Sleep(settleTime)
			w.provoke()
		}
		o.response = <-responded
		o.audit = w.takeAudit()
	})
	return o
}

// changedZnodes returns the znodes that the request has created, changed or deleted, as they were last.
func (o *outcome) changedZnodes() (changed []*znode.Znode) {
	for n := range o.after.Tree.Subtree(znode.Root) {
		old := o.before.Tree.Get(n.Path())
		if old == nil || old.Data() != n.Data() || old.ACL() != n.ACL() {
			changed = append(changed, n)
		}
	}
	for n := range o.before.Tree.Subtree(znode.Root) {
		if o.after.Tree.Get(n.Path()) == nil {
			changed = append(changed, n)
		}
	}
	return changed
}

func (o *outcome) storedPayload() bool {
	return slices.ContainsFunc(o.changedZnodes(), func(n *znode.Znode) bool { return n.Data() == o.payload })
}

func (o *outcome) grewTree() bool {
	return o.after.Tree.Len() > o.before.Tree.Len() || o.after.Tree.Bytes() > o.before.Tree.Bytes()
}

func allRows() []row { return slices.Concat(httpRows(), zookeeperRows(), budgetRows()) }

// The conformance table lists HTTP and ZooKeeper requests. Each must succeed for an authorized caller, and obey every
// rule that applies to it, unless its row is exempt. The rules cover ACLs, policies, logins, revoked access, expired
// sessions, data limits, quotas, the audit log and the authors in the history.
func TestEveryRuleHoldsForEveryRequest(t *testing.T) {
	for _, r := range allRows() {
		t.Run(strings.ReplaceAll(r.request.String(), "/", "|"), func(t *testing.T) { // A slash would separate subtests.
			allowed := new(scenario).run(t, &r)
			checkAllowed(t, &r, &allowed)
			if t.Failed() {
				return
			}
			for _, rule := range slices.Concat(rules, budgetRules, revocationRules) {
				applies := rule.applies == nil || rule.applies(&r, &allowed)
				if _, exempt := r.exempt[rule.name]; exempt || !applies {
					continue
				}
				t.Run(string(rule.name), func(t *testing.T) {
					o := allowed
					if rule.scenario != nil {
						o = rule.scenario.run(t, &r)
					}
					rule.check(t, &r, &o)
				})
			}
		})
	}
}

// checkAllowed makes sure that a row can show a violation: it succeeds, and reveals the data that a restriction has to hide.
func checkAllowed(t *testing.T, r *row, o *outcome) {
	wantCode(t, o, ok)
	if r.access == 0 {
		t.Error("the row does not declare its access")
	}
	if r.access == filtered && !strings.Contains(o.text, secret) {
		t.Errorf("the response has no secret that could be filtered: %q", o.text)
	}
	if r.waits && !strings.Contains(o.text, lateSecret) {
		t.Errorf("the response does not report the change that it waited for: %q", o.text)
	}
}
