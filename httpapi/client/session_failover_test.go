package client_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/wire"

	"holt/httpapi/client"
)

// Sessions stay alive although a member that is cut off from the quorum serves local reads, which keep making it the
// preferred endpoint. This requires a renewal that has failed there to try all other members first.
func TestReadsDoNotSteerRenewalsBackToACutOffMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLeaseServer(t)
		s.answer = func(host string, r *http.Request) (*http.Response, error) {
			switch {
			case r.Method != http.MethodGet:
				return s.serve(host, r)
			case host == "a":
				return jsonOf(r, http.StatusOK, `{}`)
			}
			return nil, io.ErrUnexpectedEOF
		}
		var responses atomic.Int64
		s.onRenewal = func(host string, r *http.Request, _ []string) (*http.Response, error) {
			switch {
			case host == "a":
				return neverRespond(r)
			case responses.Add(1) <= 4: // Each session loses one response from each healthy member.
				time.Sleep(time.Millisecond)
				return nil, io.ErrUnexpectedEOF
			}
			return nil, nil
		}
		sessions := s.open(2, 12*time.Second)
		for range 1500 {
			time.Sleep(10 * time.Millisecond)
			if _, err := s.client.Limits(t.Context()); err != nil {
				t.Fatalf("Limits() = %v, want the cut-off member to serve the read", err)
			}
		}
		s.requireAlive(sessions)
	})
}

// Two sessions stay alive although the first two members each take 2.9 s to refuse a keepalive. The session timeout
// allows three such attempts, so a retry must not go to the member that has just refused the batch.
func TestSessionsOfAFailedBatchContinueAtTheNextMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLeaseServer(t)
		s.onRenewal = func(host string, r *http.Request, _ []string) (*http.Response, error) {
			if host == "c" {
				return nil, nil
			}
			select {
			case <-time.After(2900 * time.Millisecond):
				return problemOf(r, http.StatusServiceUnavailable, wire.NoLeader, "")
			case <-r.Context().Done():
				return nil, r.Context().Err()
			}
		}
		sessions := s.open(2, 12*time.Second)
		time.Sleep(time.Minute)
		s.requireAlive(sessions)
	})
}

// A session stays alive although a load balancer without health checks sends six of every seven requests to a member
// that never responds.
func TestSessionSurvivesABalancerThatKeepsChoosingAFrozenMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newMemCluster(t)
		var requests atomic.Int64
		balancer := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			if requests.Add(1)%7 != 1 {
				return dialBlackHole(), nil
			}
			return cluster.dial(ctx, network, "a:80")
		}}
		c := connect(t, client.Config{Endpoints: []string{"balancer"}, HTTP: &http.Client{Transport: balancer}})
		s := must(c.OpenSession(t.Context(), 30*time.Second))
		defer s.Leave()
		time.Sleep(5 * time.Minute)
		if err := s.Err(); err != nil {
			t.Errorf("Err() = %v, want a live session", err)
		}
	})
}

// If a keepalive's response is lost and the session then times out, Session.Err does not match OutcomeUnknown.
func TestLostSessionIsNotAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newMemCluster(t)
		s := must(cluster.connect(t, client.Config{Endpoints: []string{"a"}}).OpenSession(t.Context(), 30*time.Second))
		defer s.Leave()
		cluster.members["a"].loseResponse.Store(new(cluster.members["a"].stop))
		<-s.Lost()
		if err := s.Err(); errors.Is(err, client.OutcomeUnknown) {
			t.Errorf("Err() = %v, want no unknown outcome", err)
		}
	})
}
