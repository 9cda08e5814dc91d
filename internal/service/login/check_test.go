package login

import (
	"fmt"
	"testing"
	"time"

	"holt/raftfsm/znode"
)

// Every kind of login ends when its credential is revoked or expires. If only its identities change, the client is told to log
// in again. CheckQuickly agrees with Check.
func TestOpenConnectionsNoticeARevocation(t *testing.T) {
	expire := func(*testMember) { time.Sleep(2 * time.Hour) }
	remove := func(m *testMember) { m.change(znode.AccountChange{Action: znode.RemoveUser, User: "ann"}) }
	regroup := func(m *testMember) {
		m.change(znode.AccountChange{Action: znode.SetUser, User: "ann", SetGroups: true, Groups: []string{"pay"}})
	}
	for _, tt := range []struct {
		logins []string
		change func(*testMember)
		want   string
	}{
		{[]string{"certificate web"}, expire, "failed"},
		{[]string{"token ann"}, remove, "failed"},
		{[]string{"ann:pw"}, remove, "failed"},
		{[]string{"ann:pw"}, regroup, "transient"},
		{[]string{"sasl kafka:pw"}, func(m *testMember) { m.saslRevoked = true }, "failed"},
		{[]string{"certificate web", "fay:pw"}, func(m *testMember) { delete(m.users, "fay") }, "failed"},
		{[]string{"certificate web", "bob:guess"}, func(m *testMember) { m.change(znode.AccountChange{Action: znode.SetUser, User: "bob"}) }, "failed"},
	} {
		withMember(t, func(m *testMember) {
			id := m.identity(tt.logins...)
			if !id.Revocable() || !m.CheckQuickly(id) {
				m.t.Errorf("%q: Revocable() = %t and CheckQuickly() = %t, want both true", tt.logins, id.Revocable(), m.CheckQuickly(id))
			}
			tt.change(m)
			m.want(fmt.Sprint(tt.logins), m.Check(id), tt.want)
			if m.CheckQuickly(id) {
				m.t.Errorf("%q: CheckQuickly() = true after the change, want false", tt.logins)
			}
		})
	}
}

// If logins are required, the first account ends the logins of unknown names.
func TestTheFirstAccountEndsUnverifiedLogins(t *testing.T) {
	withMember(t, func(m *testMember) {
		m.local = nil
		id := m.identity("stranger:pw")
		m.setPassword("bob", "pw")
		m.want("the earlier login", m.Check(id), "failed")
	}, withoutUsersFile, withoutSuperuser, func(c *Config) { c.RequireLogin = true })
}

// A connection whose account is gone, as after a restore, does not keep the account's identities.
func TestALoginDoesNotOutlastItsAccount(t *testing.T) {
	withMember(t, func(m *testMember) {
		id := m.identity("ann:pw")
		m.local = nil
		if m.CheckQuickly(id) || m.Check(id) == nil {
			m.t.Errorf("CheckQuickly() = %t and Check() = %v, want false and an error", m.CheckQuickly(id), m.Check(id))
		}
	}, withoutUsersFile)
}
