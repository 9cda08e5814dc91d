package recipes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/tests/testutil"
	"holt/tests/tier"
)

func TestBarrierStateAgreesWithARecountAfterRandomChanges(t *testing.T) {
	s := &barrierState{participants: map[string]participant{}}
	random := rand.New(rand.NewPCG(1, 2))
	for zxid := range uint64(2000) {
		if path := fmt.Sprint(random.IntN(10)); random.IntN(2) == 0 {
			s.remove(path)
		} else {
			s.add(path, participant{zxid, random.IntN(3)})
		}
		fresh := &barrierState{participants: maps.Clone(s.participants)}
		opened := zxid / 50 * 50
		if got, want := s.count(2, opened, opened+40), fresh.count(2, opened, opened+40); got != want {
			t.Fatalf("at zxid %d, count() = %d, want %d", zxid, got, want)
		}
		if got, want := s.oldestSize(), fresh.oldestSize(); got != want {
			t.Fatalf("at zxid %d, oldestSize() = %d, want %d", zxid, got, want)
		}
	}
}

// enterAlone starts to enter a barrier for two, and returns once the participant is watching it.
func enterAlone(ctx context.Context, t *testing.T, server *clienttest.Server, s *client.Session) <-chan error {
	t.Helper()
	result := make(chan error, 1)
	go func() { result <- NewDoubleBarrier(s, "/step", 2).Enter(ctx) }()
	testutil.Poller{Timeout: time.Minute, Interval: time.Millisecond}.Require(t, "the participant is watching", func() bool {
		return slices.ContainsFunc(server.Requests(), func(r *http.Request) bool { return r.URL.Path == "/v1/watch" })
	})
	return result
}

// The participant's renewals fail, so only the client knows that the session is lost.
func TestDoubleBarrierEndsWithItsSession(t *testing.T) {
	tier.Slow(t)
	server, c := cluster(t)
	ctx := testContext(t)
	s, err := c.OpenSession(ctx, 4*time.Second)
	must(t, err)
	defer s.Leave()
	result := enterAlone(ctx, t, server, s)
	server.Before(func(_ http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/keepalive") {
			panic(http.ErrAbortHandler)
		}
	})
	if err := <-result; !errors.Is(err, client.SessionExpired) || ctx.Err() != nil {
		t.Errorf("Enter() = %v, want session_expired before the test's deadline", err)
	}
}

func TestDoubleBarrierNoticesThatItsZnodeIsGone(t *testing.T) {
	for _, want := range []client.Code{client.NoNode, client.SessionExpired} {
		server, c := cluster(t)
		ctx, s := testContext(t), session(t, c)
		result := enterAlone(ctx, t, server, s)
		if want == client.NoNode {
			_, err := c.DeleteTree(ctx, "/step", client.Any())
			must(t, err)
		} else {
			must(t, c.KillSession(ctx, s.Owner))
		}
		if err := <-result; !errors.Is(err, want) || ctx.Err() != nil {
			t.Errorf("Enter() = %v, want %s before the test's deadline", err, want)
		}
	}
}

func TestADeniedWithdrawalIsRepeated(t *testing.T) {
	server, c := cluster(t)
	ctx, cancel := context.WithCancel(testContext(t))
	result := enterAlone(ctx, t, server, session(t, c))
	var denials atomic.Int64
	server.Before(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete && denials.Add(1) <= 2 {
			w.Header().Set("Holt-Zxid", "0")
			w.WriteHeader(http.StatusForbidden)
			io.WriteString(w, `{"status":403,"code":"no_auth"}`)
		}
	})
	cancel()
	<-result
	testutil.Poller{Timeout: time.Minute, Interval: 50 * time.Millisecond}.Require(t, "the participant has left", func() bool {
		page, err := c.Children(t.Context(), "/step", client.ChildrenQuery{})
		return err == nil && len(page.Children) == 0
	})
}

// A withdrawal would be denied too, and would then be repeated for as long as the session lives.
func TestARefusedEntryIsNotWithdrawn(t *testing.T) {
	server, c := cluster(t)
	s := session(t, c)
	var deletions atomic.Int64
	server.Before(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.URL.Path, "/step") {
			return
		}
		if r.Method == http.MethodDelete {
			deletions.Add(1)
		}
		w.Header().Set("Holt-Zxid", "0")
		w.WriteHeader(http.StatusForbidden)
		io.WriteString(w, `{"status":403,"code":"no_auth"}`)
	})
	if err := NewDoubleBarrier(s, "/step", 2).Enter(testContext(t)); !errors.Is(err, client.NoAuth) || deletions.Load() != 0 {
		t.Errorf("Enter() = %v after %d deletions, want no_auth and no deletion", err, deletions.Load())
	}
}

// The response is lost, and the members have forgotten the outcome, so the retry finds the participant's own znode.
func TestAnEntryWithAForgottenOutcomeIsWithdrawn(t *testing.T) {
	server, c := cluster(t)
	s := session(t, c)
	server.Before(func(_ http.ResponseWriter, r *http.Request) { r.Header.Del("Idempotency-Key") })
	server.Lose(1)
	if err := NewDoubleBarrier(s, "/step", 2).Enter(testContext(t)); !errors.Is(err, client.NodeExists) {
		t.Fatalf("Enter() = %v, want node_exists", err)
	}
	if page, err := c.Children(t.Context(), "/step", client.ChildrenQuery{}); err != nil || len(page.Children) != 0 {
		t.Errorf("Children() = %+v, %v, want a barrier without participants", page, err)
	}
}

// The member creates the participant's znode, but its response is lost, and the retry is rejected.
func TestAnEntryWithAnUnknownOutcomeIsWithdrawn(t *testing.T) {
	server, c := cluster(t)
	s := session(t, c)
	server.Before(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/step/") && r.Method != http.MethodDelete {
			w.Header().Set("Holt-Zxid", "0")
			w.WriteHeader(http.StatusUnauthorized)
			io.WriteString(w, `{"status":401,"code":"auth_failed"}`)
		}
	})
	server.Lose(1)
	if err := NewDoubleBarrier(s, "/step", 2).Enter(testContext(t)); !errors.Is(err, client.OutcomeUnknown) {
		t.Fatalf("Enter() = %v, want outcome_unknown", err)
	}
	if page, err := c.Children(t.Context(), "/step", client.ChildrenQuery{}); err != nil || len(page.Children) != 0 {
		t.Errorf("Children() = %+v, %v, want a barrier without participants", page, err)
	}
}
