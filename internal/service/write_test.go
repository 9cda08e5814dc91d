package service

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/service/login"
	"holt/raftfsm/acl"
	"holt/raftfsm/command"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
)

// laggingMember is a Reader and a Proposer that needs its lag for each linearizable read and for each write.
type laggingMember struct {
	machineStateReader
	lag time.Duration
}

func (m *laggingMember) HasRecentState() bool { return false }

func (m *laggingMember) Linearizable(ctx context.Context) (*znode.State, error) {
	select {
	case <-time.After(m.lag):
		return m.State()
	case <-ctx.Done():
		return nil, command.ErrNoLeader
	}
}

func (m *laggingMember) ProposeAllUntil(ctx context.Context, txns []znode.Txn, timeUp <-chan struct{}) ([]*znode.Result, error) {
	select {
	case <-time.After(m.lag):
		return []*znode.Result{m.machine.Apply(&txns[0])}, nil
	case <-ctx.Done():
	case <-timeUp:
	}
	return nil, command.ErrUnknown
}

// A write with a token succeeds on each member on which an anonymous one does. If its login cannot be confirmed, it is refused for
// certain within one wait.
func TestConfirmingALoginDoesNotShortenTheWaitForTheOutcome(t *testing.T) {
	const wait = DefaultWriteWait
	ops := []znode.Op{znode.PutOp(znode.MustPath("/a"), "")}
	writes := map[string]func(context.Context, *Service, *Caller) error{
		"Write": func(ctx context.Context, s *Service, c *Caller) error {
			_, err := s.Write(ctx, c, "", ops...)
			return err
		},
		"WriteRetrying": func(ctx context.Context, s *Service, c *Caller) error {
			_, err := s.WriteRetrying(ctx, c, "", ops, wait, nil)
			return err
		},
		"Sequence": func(_ context.Context, s *Service, c *Caller) error {
			var sequence Sequence[int]
			sequence.Add(s, c, 0, 1, ops)
			return sequence.Apply(nil).err
		},
	}
	for name, write := range writes {
		for _, tt := range []struct {
			name      string
			hasToken  bool
			lag, took time.Duration
			want      error
		}{
			{"token on a lagging member", true, wait * 6 / 10, wait * 12 / 10, nil},
			{"token without a quorum", true, time.Hour, wait, command.ErrNoLeader},
			{"anonymous on a lagging member", false, wait * 6 / 10, wait * 6 / 10, nil},
			{"anonymous without a quorum", false, time.Hour, wait, command.ErrUnknown},
		} {
			t.Run(name+"/"+tt.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s, caller := newLaggingService(t, tt.lag)
					if !tt.hasToken {
						caller = new(Caller)
					}
					began := time.Now()
					err := write(t.Context(), s, caller)
					if took := time.Since(began); !errors.Is(err, tt.want) || took != tt.took {
						t.Errorf("the write returned %v after %v, want %v after %v", err, took, tt.want, tt.took)
					}
				})
			})
		}
	}
}

// newLaggingService returns the service of a laggingMember, and a caller that has logged in with a token.
func newLaggingService(t *testing.T, lag time.Duration) (*Service, *Caller) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	member := &laggingMember{machine: znode.NewMachine()}
	member.machine.SetRules(znode.NewestRules)
	s, err := New(Config{
		Proposer: member, Reader: member, Sessions: struct{ Sessions }{}, Hub: new(watch.Hub), Logger: slog.New(slog.DiscardHandler),
		Login: login.Config{Super: acl.DigestOf("root", "root").Name},
	})
	check(err)
	var root, ann Caller
	check(s.logins.Password(t.Context(), &root.Identity, "root", "root", root.Address))
	_, err = s.SetUser(t.Context(), &root, "ann", UserUpdate{})
	check(err)
	token, err := s.CreateToken(t.Context(), &root, "ann", "", 0)
	check(err)
	check(s.logins.Token(t.Context(), &ann.Identity, token.Secret))
	member.lag = lag
	return s, &ann
}
