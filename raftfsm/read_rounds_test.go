package raftfsm

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/command"
)

func newTestRounds(t *testing.T) *rounds {
	return &rounds{ctx: t.Context(), spawn: func(f func()) { go f() }}
}

// A round is one request for a read index. Readers share rounds, so 1,000 readers cause at most 100, but no reader uses
// a round that began before it arrived. After close, a reader gets ErrShuttingDown.
func TestAReaderJoinsOnlyARoundThatHasNotBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Uint64
		rs := newTestRounds(t)
		rs.ask = func(context.Context) (uint64, error) {
			number := asked.Add(1)
			time.Sleep(10 * time.Millisecond)
			return number, nil
		}
		random := rand.New(rand.NewPCG(7, 8))
		var readers sync.WaitGroup
		for range 1000 {
			time.Sleep(time.Duration(1 + random.IntN(200_000)))
			readers.Go(func() {
				begun := asked.Load()
				if number, err := rs.index(t.Context()); err != nil || number <= begun {
					t.Errorf("index() = round %d, %v; want a later round than %d, which had already begun", number, err, begun)
				}
			})
		}
		readers.Wait()
		if got := asked.Load(); got > 100 {
			t.Errorf("1,000 readers within the time of ten rounds caused %d rounds, want at most 100", got)
		}
		rs.close()
		if _, err := rs.index(t.Context()); !errors.Is(err, command.ErrShuttingDown) {
			t.Errorf("index() after close() = %v, want ErrShuttingDown", err)
		}
	})
}

// A round is one request for a read index. Several may be in flight, up to a limit, if all recent rounds were slow and
// the last one did not time out. Otherwise only one is.
func TestRoundsOverlapOnlyIfEvenTheShortestRecentOneWasSlow(t *testing.T) {
	const quick, slow, limit = minOverlappingRound / 2, 10 * time.Millisecond, immediateRounds + spacedRounds
	for _, tt := range []struct {
		name    string
		earlier []time.Duration // the durations of the earlier rounds
		pause   time.Duration   // the time between them
		want    int32           // the rounds in flight once they all hang
	}{
		{"no earlier round", nil, 0, 1},
		{"slow rounds", []time.Duration{slow, slow}, 0, limit},
		{"a quick round among slow ones", []time.Duration{slow, quick, slow, slow}, 0, 1},
		{"one slow round after an idle time", []time.Duration{quick, slow}, time.Hour, 1},
		{"a quick round long ago", []time.Duration{quick, slow, slow}, roundMemory, limit},
		{"the last round timed out", []time.Duration{slow, 2 * roundTimeout}, 0, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rs := newTestRounds(t)
				for _, d := range tt.earlier {
					rs.ask = func(ctx context.Context) (uint64, error) {
						time.Sleep(d)
						return 0, ctx.Err()
					}
					_, _ = rs.index(t.Context())
					time.Sleep(tt.pause)
				}
				var inFlight atomic.Int32
				rs.ask = func(ctx context.Context) (uint64, error) {
					inFlight.Add(1)
					<-ctx.Done()
					return 0, ctx.Err()
				}
				for range 500 {
					go func() { _, _ = rs.index(t.Context()) }()
					time.Sleep(time.Millisecond)
				}
				if got := inFlight.Load(); got != tt.want {
					t.Errorf("500 readers have %d rounds in flight, want %d", got, tt.want)
				}
			})
		})
	}
}
