package httpapi_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/internal/service"
	"holt/raftfsm/acl"
	"holt/raftfsm/command"
)

// The time of a busy token's last use is proposed about once a minute, and an idle token causes no proposal. A use
// during an outage is recorded afterwards.
func TestTheUseOfATokenIsReplicatedAboutOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		node := apitest.NewNode()
		defer node.Close()
		node.SetTime(time.Now().Add(time.Hour).UnixMilli())
		cfg := node.Config().ServiceConfig
		cfg.Logger, cfg.Login.Super = node.Config().Logger, acl.DigestOf("root", "root").Name
		s, err := service.New(cfg)
		must(err)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go s.RecordTokenUses(ctx)

		var root, ann service.Caller
		must(s.Logins().Password(ctx, &root.Identity, "root", "root", root.Address))
		_, err = s.SetUser(ctx, &root, "ann", service.UserUpdate{})
		must(err)
		token, err := s.CreateToken(ctx, &root, "ann", "", 0)
		must(err)
		sinceRecordedUse := func() time.Duration {
			state, err := node.State()
			must(err)
			return time.Since(time.UnixMilli(state.Accounts.Get("ann").Tokens[0].LastUsed))
		}

		// A connection logs in once, and its token is checked on each request.
		before := node.Proposed()
		must(s.Logins().Token(ctx, &ann.Identity, token.Secret))
		for range 6000 {
			must(s.Logins().Check(&ann.Identity))
			time.Sleep(100 * time.Millisecond)
		}
		if n := node.Proposed() - before; n > 10 {
			t.Errorf("ten minutes of requests made %d proposals, want at most 10", n)
		}
		if lag := sinceRecordedUse(); lag > service.TokenUsePrecision+2*service.TokenUseInterval {
			t.Errorf("the recorded use is %s old, want at most %s", lag, service.TokenUsePrecision+2*service.TokenUseInterval)
		}

		time.Sleep(2 * service.TokenUseInterval)
		before = node.Proposed()
		time.Sleep(10 * time.Minute)
		if n := node.Proposed() - before; n != 0 {
			t.Errorf("an idle token caused %d proposals, want 0", n)
		}

		node.Fail(apitest.Faults{Propose: command.ErrNoLeader})
		must(s.Logins().Check(&ann.Identity))
		time.Sleep(time.Minute)
		node.Fail(apitest.Faults{})
		time.Sleep(2 * service.TokenUseInterval)
		if got, want := sinceRecordedUse(), time.Minute+2*service.TokenUseInterval; got != want {
			t.Errorf("after an outage, the recorded use is %s old, want %s", got, want)
		}
	})
}
