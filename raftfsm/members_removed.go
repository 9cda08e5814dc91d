package raftfsm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"holt/internal/base/background"
	"holt/raftfsm/command"
	"holt/raftfsm/peer"
	"holt/raftfsm/znode"
)

// membershipResponse tells a member whether it still belongs to the cluster. It is encoded as JSON, because other
// versions may have different fields.
type membershipResponse struct {
	Sure   bool // the responder has a leader and has caught up
	Member bool
	Addr   string `json:",omitempty"` // the member's Raft address if the responder has a leader
	// Process identifies the responding process.
	Process command.Origin `json:",omitempty"`
	// Unreachable means that the responder could not connect to the address in the request.
	Unreachable bool `json:",omitempty"`
	// Lineage and LogEnd describe the responder's log.
	Lineage znode.Lineage `json:",omitempty"`
	LogEnd  logEnd
}

const (
	// maxMembershipBytes limits the size of an encoded membershipResponse.
	maxMembershipBytes = 1 << 10
	// removalCheckPause is the interval at which a member without a leader asks the others whether it has been removed.
	removalCheckPause = 5 * time.Second
	// silentLogPause is the minimum interval between warnings about unreachable voters.
	silentLogPause = time.Minute
)

// onMember handles another member's askMembership request. If that names an address, onMember tries to reach the caller there.
func (n *Node) onMember(ctx context.Context, from peer.Peer, _ byte, addr []byte) ([]byte, error) {
	r, servers := n.role(), n.servers()
	current := n.Ready() && n.IsMember() && r.leader != ""
	a := membershipResponse{Sure: current && r.leader != from.Name, Process: n.proposals.origin, Lineage: n.lineage(), LogEnd: n.logEnd()}
	if i := indexOf(servers, from.Name); i >= 0 {
		a.Member = true
		if current { // The leader may be a replacement, which has the caller's name.
			a.Addr = servers[i].Addr
		}
	}
	a.Unreachable = len(addr) > 0 && !n.reaches(ctx, peer.Target{Name: from.Name, Addr: string(addr)})
	return json.Marshal(a)
}

// watchRemoval logs an error when this member is removed. A member normally learns of its removal from the Raft log. If
// it was down or partitioned at the time, no leader contacts it again, so it has to ask the others.
func (n *Node) watchRemoval() {
	tick := time.NewTicker(removalCheckPause / 10)
	defer tick.Stop()
	lastLeader, wasMember := time.Now(), false
	var logged time.Time
	// Such a member does not count as removed, because it may have moved to an address that the leader cannot reach yet.
	address := background.Track(n.log, background.Task{
		Name: "seat", Problem: "the cluster expects this member at another address", Severe: true,
		Action: "if the member has been replaced, stop it, keep it from starting again, and move its data directory aside; " +
			"otherwise make that address reachable, or record the right one with 'holt cluster add'",
	})
	strangers := background.Track(n.log, strangersTask)
	for {
		select {
		case <-tick.C:
		case <-n.stop:
			return
		}
		if n.role().leader != "" {
			lastLeader = time.Now()
			n.removed.Store(false)
			n.lineages.disputed.Store(false)
			n.lineages.outvoted.Store(false)
			address.Report(nil)
			strangers.Report(nil)
		} else if time.Since(lastLeader) >= removalCheckPause {
			lastLeader = time.Now()
			err := n.findStrangers()
			strangers.Report(err)
			if err != nil || n.isOutvoted() {
				continue // The membership of another cluster says nothing about this one.
			}
			removed, otherAddr := n.judgeRemoval(n.askMemberships(n.others(), ""))
			n.removed.Store(removed)
			if otherAddr != "" {
				address.Report(fmt.Errorf("the recorded address is %s", otherAddr))
			} else if time.Since(logged) >= silentLogPause && n.logSilentVoters() {
				logged = time.Now()
			}
		}
		isMember := n.IsMember()
		if wasMember && !isMember {
			n.log.Error("this member has been removed from the cluster: stop it; to add it again, move its data directory aside and start it with HOLT_JOIN")
		}
		wasMember = isMember
	}
}

// logSilentVoters logs the unreachable voters and a remedy if too few voters respond to elect a leader. It reports
// whether it logged.
func (n *Node) logSilentVoters() bool {
	voters := n.voters()
	answers := n.askVoters(n.ctx, voters)
	if addr, held := n.seat(); !held && addr != n.cfg.RaftAdvertise {
		delete(answers, n.cfg.Name) // The others do not know this address.
	}
	if len(answers) > len(voters)/2 || !n.IsMember() || errors.Is(n.CheckSeat(), ErrSeatTaken) || n.ctx.Err() != nil {
		return false
	}
	var silent []string
	for _, s := range voters {
		if _, ok := answers[s.Name]; !ok {
			silent = append(silent, s.Name+" at "+s.Addr)
		}
	}
	n.log.Warn("there is no leader because too few voters are reachable at their known addresses: start those that are down; if they have moved, "+
		"stop all members, run holt readdress with the new addresses on each data directory, and start them again",
		"silent", strings.Join(silent, ", "), "answer", len(answers), "needed", len(voters)/2+1)
	return true
}

// membershipViews holds the responses of other members, by name.
type membershipViews map[string]membershipResponse

// askMemberships calls askMembership for several members, and returns the responses that arrive within askVotersTimeout.
func (n *Node) askMemberships(all []server, addr string) membershipViews {
	ctx, cancel := context.WithTimeout(n.ctx, askVotersTimeout)
	defer cancel()
	return askEach(all, func(s server) (membershipResponse, error) { return n.askMembership(ctx, s.target(), addr) })
}

// judgeRemoval reports whether this member has been removed. One authoritative response is enough. otherAddr is this member's
// address in a cluster that has a leader, if that differs from the address in its own log.
func (n *Node) judgeRemoval(views membershipViews) (removed bool, otherAddr string) {
	servers := n.servers()
	self := indexOf(servers, n.cfg.Name)
	for _, a := range views {
		switch {
		case a.Sure && !a.Member:
			return true, ""
		case a.Addr != "" && self >= 0 && a.Addr != servers[self].Addr:
			otherAddr = a.Addr
		}
	}
	return false, otherAddr
}

// askMembership asks a member whether this one belongs to the cluster and, unless addr is empty, can be reached at addr.
func (n *Node) askMembership(ctx context.Context, to peer.Target, addr string) (a membershipResponse, err error) {
	conn, err := n.calls.Get(ctx, to)
	if err != nil {
		return a, err
	}
	b, err := conn.Call(ctx, kindMember, []byte(addr))
	if err != nil {
		return a, err
	}
	if len(b) > maxMembershipBytes {
		return a, fmt.Errorf("membership response is too large: %d bytes, the limit is %d", len(b), maxMembershipBytes)
	}
	err = json.Unmarshal(b, &a)
	return a, err
}
