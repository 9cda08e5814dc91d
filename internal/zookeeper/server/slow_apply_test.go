package server

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"holt/internal/service"
	"holt/raftfsm"
	"holt/raftfsm/znode"
)

// slowApply delays the apply goroutine of each member once, as a large transaction does.
type slowApply [3]atomic.Int64

// slowWatchers runs on one member's apply goroutine, before the leases learn of the new state.
type slowWatchers struct {
	raftfsm.Watchers
	delay *atomic.Int64
}

func (w slowWatchers) Publish(s *znode.State) {
	time.Sleep(time.Duration(w.delay.Swap(0)))
	w.Watchers.Publish(s)
}

func (a *slowApply) setup() setup {
	s := threeMembers
	s.watchers = func(member int, w raftfsm.Watchers) raftfsm.Watchers { return slowWatchers{w, &a[member]} }
	return s
}

func (a *slowApply) delayAll(d time.Duration) {
	for i := range a {
		a[i].Store(int64(d))
	}
}

func (c *testCluster) connectFor(member int, timeout time.Duration) *client {
	return mustHandshake(c.t, c.dial(member), &client{timeout: timeout})
}

// Applying a closeSession takes two session timeouts, during which other clients must keep receiving responses to pings. The
// closing client keeps pinging too, so its session is renewed in the same batches as the others.
func TestALongCloseDisconnectsNoOtherClient(t *testing.T) {
	var apply slowApply
	withCluster(t, apply.setup(), func(t *testing.T, cluster *testCluster) {
		const timeout = 4 * time.Second
		for member := range 3 {
			holder := cluster.connectFor(member, timeout)
			bystanders := []*client{cluster.connectFor(0, timeout), cluster.connectFor(1, timeout), cluster.connectFor(2, timeout)}
			time.Sleep(time.Second)
			apply.delayAll(2 * timeout)
			holder.send(encode(opCloseSession))
			time.Sleep(time.Second)
			bystanders[0].send(set("/", "waits"))
			for range 20 {
				time.Sleep(timeout / 10)
				for i, c := range bystanders {
					if time.Now().After(c.readDeadline()) {
						t.Fatalf("during a close on member %d, the client of member %d received nothing for two thirds of its timeout, want responses to its pings", member, i)
					}
				}
			}
			bystanders[0].wantResponse(codeOK)
			for _, c := range bystanders {
				c.ok(set("/", ""))
			}
		}
	})
}

// A session whose closeSession is committed cannot be renewed, even while the leader is still applying it. Other sessions
// can. The followers have already deleted the session's ephemeral znodes, so another client may hold its locks.
func TestALeaderThatHasYetToApplyACloseDoesNotRenewTheSession(t *testing.T) {
	var apply slowApply
	withCluster(t, apply.setup(), func(t *testing.T, cluster *testCluster) {
		leader, follower := cluster.Leader(), cluster.Followers()[0]
		closed, other := cluster.connect(follower), cluster.connect(follower)
		keys := []znode.SessionKey{cluster.sessionOf(closed).Key, cluster.sessionOf(other).Key}
		time.Sleep(time.Second)
		apply[leader].Store(int64(3 * time.Second))
		closed.ok(opCloseSession)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		leases := must(cluster.members[follower].service.TryRenewAll(ctx, keys))
		want(t, "the closed session is alive", leases[0].Alive, false)
		want(t, "the other session is alive", leases[1].Alive, true)
		_, err := cluster.members[leader].service.Renew(t.Context(), &service.Caller{Session: &keys[0]})
		want(t, "code of a renewal that waits", service.ErrorOf(err).Code, service.ErrorOf(service.EndedError(0)).Code)
		time.Sleep(3 * time.Second)
	})
}

// The time that members spend applying a slow transaction does not count toward a session's timeout, because a disconnected
// client cannot resume its session during that time.
func TestTheWaitForApplyDoesNotCountAgainstALease(t *testing.T) {
	var apply slowApply
	withCluster(t, apply.setup(), func(t *testing.T, cluster *testCluster) {
		const timeout = 4 * time.Second
		writer, lost := cluster.connect(0), cluster.connectFor(0, timeout)
		time.Sleep(100 * time.Millisecond) // All members must have applied both sessions, so that the same entry delays each.
		lost.conn.Close()
		apply.delayAll(timeout - 200*time.Millisecond)
		writer.ok(set("/", ""))
		time.Sleep(timeout / 2)
		want(t, "timeout of the resumed session", mustHandshake(t, cluster.dial(1), lost).timeout, timeout)
	})
}

func TestSyncWaitsForAWriteThatAnotherMemberAcknowledged(t *testing.T) {
	var apply slowApply
	withCluster(t, apply.setup(), func(t *testing.T, cluster *testCluster) {
		follower := cluster.Followers()[0]
		writer, reader := cluster.connect(cluster.Leader()), cluster.connect(follower)
		apply[follower].Store(int64(time.Second))
		writer.ok(create("/delays-the-follower", 0))
		time.Sleep(200 * time.Millisecond)
		writer.ok(create("/a", 0))
		reader.expect(codeNoNode, get("/a"))
		reader.ok(opSync, "/")
		reader.ok(get("/a"))
	})
}
