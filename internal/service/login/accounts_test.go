package login

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// A password that was set through another member works at once, whether this member lags or has only just started.
func TestALoginSeesTheLatestAccounts(t *testing.T) {
	withMember(t, func(m *testMember) {
		stale := m.local
		m.setPassword("ann", "new")
		m.local = stale
		m.wantLogin("ann:new", "accepted")
		m.local = nil
		m.behind = errors.New("behind")
		m.wantLogin("ann:new", "accepted")
	}, withoutSuperuser)
}

// A member without a quorum accepts the passwords that it knows, and waits only once. It does not blame a client for any other
// password until the quorum is back.
func TestAMemberWithoutAQuorumUsesItsLocalAccounts(t *testing.T) {
	withMember(t, func(m *testMember) {
		m.noQuorum = true
		begin := time.Now()
		m.wantLogin("ann:pw", "accepted")
		m.wantLogin("ann:other", "transient")
		m.local = nil // Without accounts, no password can be out of date.
		m.wantLogin("fay:other", "failed")
		if took := time.Since(begin); took != AccountsWait {
			m.t.Errorf("the logins took %v, want %v", took, AccountsWait)
		}
		m.noQuorum = false
		time.Sleep(accountsRetryPause)
		m.setPassword("bob", "pw")
		m.wantLogin("ann:other", "failed")
	})
}

// A client that hangs up does not make the member fall back to stale accounts.
func TestACanceledLoginIsNotALossOfTheQuorum(t *testing.T) {
	withMember(t, func(m *testMember) {
		canceled, cancel := context.WithCancel(m.t.Context())
		cancel()
		unknown, _ := NewToken()
		m.want("a canceled login", m.Token(canceled, new(Identity), unknown), "transient")
		m.wantLogin("ann:wrong", "failed")
	})
}

func TestLoginsThatWaitForAQuorumAreLimited(t *testing.T) {
	tier.Slow(t)
	withMember(t, func(m *testMember) {
		m.noQuorum = true
		unknown, _ := NewToken()
		begin := time.Now()
		var wg sync.WaitGroup
		for range MaxAccountLookups {
			wg.Go(func() { _ = m.Token(m.t.Context(), new(Identity), unknown) })
		}
		synctest.Wait()
		m.wantLogin(unknown, "transient")
		if took := time.Since(begin); took > 0 {
			m.t.Errorf("a login beyond the limit waited for %v, want no wait", took)
		}
		wg.Wait()
		m.noQuorum = false
		m.wantLogin(unknown, "failed")
	})
}

func TestARemovedAccountLosesItsSessionsAndTokens(t *testing.T) {
	withMember(t, func(m *testMember) {
		user := m.identity("token ann").SessionUser()
		if m.IsRemoved(m.local, user) || m.IsRemoved(nil, user) {
			m.t.Error("IsRemoved() = true before the removal, want false even on a member that lacks the account")
		}
		token := m.local.Get("ann").Tokens[0]
		m.change(znode.AccountChange{Action: znode.RemoveUser, User: "ann"})
		if !m.IsRemoved(m.local, user) {
			m.t.Error("IsRemoved() = false after the removal, want true")
		}
		if uses := m.TokenUses(0); len(uses) > 0 || m.LastUsed(&token) != 0 {
			m.t.Errorf("TokenUses() = %v and LastUsed() = %d, want the token to be forgotten", uses, m.LastUsed(&token))
		}
	}, withoutUsersFile)
}

func TestAFileUserThatBecameTheSuperuserKeepsItsSessions(t *testing.T) {
	withMember(t, func(m *testMember) {
		if m.IsRemoved(m.local, znode.NewSessionUser("root", znode.LocalUser)) {
			m.t.Error("IsRemoved(root) = true, want false")
		}
	})
}
