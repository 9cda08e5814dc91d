package raftfsm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/hashicorp/raft"

	"holt/raftfsm/command"
	"holt/raftfsm/peer"
)

const (
	// MaxVoters is the maximum number of voters, including members that are waiting for promotion.
	MaxVoters = 9
	// MaxNameBytes, MaxAddrBytes and MaxURLBytes limit the length of a member's name, Raft address and URL.
	MaxNameBytes = peer.MaxName
	MaxAddrBytes = 261
	MaxURLBytes  = 1024
	// changeTimeout limits a membership change, including its retries after leader changes.
	changeTimeout = 10 * time.Second
	// changeWait limits how long a change waits for the previous one to finish.
	changeWait = 3 * time.Second
	// changePause is the delay between attempts.
	changePause = 50 * time.Millisecond
	// changeVisibleTimeout limits how long the requesting member waits for a change to become visible locally.
	changeVisibleTimeout = time.Second
	// MaxChangeBytes limits the encoded size of a change request and of its response.
	MaxChangeBytes = 16 << 10
)

// changeKind is the type of a membership change.
type changeKind string

const (
	changeAdd      changeKind = "add"
	changeRemove   changeKind = "remove"
	changeTransfer changeKind = "transfer"
	changeUpgrade  changeKind = "upgrade"
)

// change is a request to the leader. It is encoded as JSON, because other versions may have different fields.
type change struct {
	Kind   changeKind
	Member command.MemberSpec // only Name is set for a removal or a transfer, and nothing for an upgrade
	// Term, unless it is zero, is the only term in which the leader may accept the change. The requester of a transfer then
	// knows which elections came after it, even if no response arrives.
	Term uint64 `json:",omitempty"`
}

// changeResponse is the response to a change. The change succeeded if all fields except Index are zero.
type changeResponse struct {
	Index   uint64               `json:",omitempty"` // the log index of the change
	Reason  command.ChangeReason `json:",omitempty"` // nonzero if the change was rejected
	Detail  string               `json:",omitempty"`
	Again   bool                 `json:",omitempty"` // not applied: the recipient is not, or is no longer, the leader
	Unknown bool                 `json:",omitempty"`
	// ElectionPending means that the failure in the other fields is an electionPendingError.
	ElectionPending bool `json:",omitempty"`
}

// AddMember adds a member, or updates the address, URL or role of an existing one. It can be called on any member and
// returns once the change is committed. A voter that is new or has moved starts as a non-voter, and the leader promotes it
// when it has caught up. A member that is still running at its old address cannot move.
// A request that changes nothing succeeds. The possible errors are *command.ChangeError, ErrNoLeader,
// ErrUnknown and ErrShuttingDown.
func (n *Node) AddMember(ctx context.Context, m command.MemberSpec) error {
	if err := checkSpec(m); err != nil {
		return err
	}
	return n.change(ctx, change{Kind: changeAdd, Member: m})
}

// RemoveMember removes a member. It can be called on any member. A leader transfers leadership before it is removed.
func (n *Node) RemoveMember(ctx context.Context, name string) error {
	return n.change(ctx, change{Kind: changeRemove, Member: command.MemberSpec{Name: name}})
}

// change sends a change to the leader and retries, with the next leader if necessary. Retrying is safe, because a
// repeated request finds the change already applied.
func (n *Node) change(ctx context.Context, ch change) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	unknown := false
	for {
		index, err := n.askChange(ctx, n.role(), ch)
		var refused *command.ChangeError
		switch {
		case err == nil:
			n.waitChangeVisible(ctx, index)
			return nil
		case errors.As(err, &refused):
			return afterUnknown(ch, refused, unknown)
		case errors.Is(err, command.ErrUnknown):
			unknown = true
		}
		if err := n.pauseChange(ctx); err != nil {
			if unknown {
				return command.ErrUnknown
			}
			return err
		}
	}
}

// pauseChange waits for the next attempt of a change. If there can be none, it returns ErrNoLeader or ErrShuttingDown.
func (n *Node) pauseChange(ctx context.Context) error {
	select {
	case <-time.After(changePause):
		return nil
	case <-ctx.Done():
		return command.ErrNoLeader
	case <-n.stop:
		return command.ErrShuttingDown
	}
}

// afterUnknown returns the error for a rejected change. If unknown is true, an earlier attempt may have succeeded.
func afterUnknown(ch change, refused *command.ChangeError, unknown bool) error {
	switch {
	case unknown && ch.Kind == changeRemove && refused.Reason == command.ChangeNoMember:
		return nil
	case unknown && refused.Reason == command.ChangeInProgress:
		return command.ErrUnknown // the change in progress may be the earlier attempt
	}
	return refused
}

// waitChangeVisible waits up to changeVisibleTimeout for the change to become visible on this member, so that the
// caller can read it here.
func (n *Node) waitChangeVisible(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, changeVisibleTimeout)
	defer cancel()
	n.progress.atIndex(ctx, index)
}

// askChange makes one attempt to have the leader of r apply a change.
func (n *Node) askChange(ctx context.Context, r role, ch change) (index uint64, err error) {
	if r.leads {
		return n.makeChange(ctx, ch)
	}
	if r.leader == "" {
		return 0, errNotReady
	}
	b, err := json.Marshal(ch)
	if err != nil {
		return 0, fmt.Errorf("encoding a change: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go n.cancelOnLeaderChange(ctx, r, cancel) // exits when ctx is done
	conn, err := n.calls.Get(ctx, r.target())
	if err != nil {
		return 0, errNotReady
	}
	if b, err = conn.Call(ctx, kindChange, b); err != nil {
		var remote *peer.RemoteError
		if errors.Is(err, peer.ErrNotSent) || errors.As(err, &remote) {
			return 0, errNotReady
		}
		return 0, command.ErrUnknown
	}
	return parseChangeResponse(b)
}

// parseChangeResponse returns the results of the leader's makeChange.
func parseChangeResponse(b []byte) (index uint64, err error) {
	var a changeResponse
	if err := json.Unmarshal(b, &a); err != nil {
		return 0, command.ErrUnknown
	}
	if a.ElectionPending {
		return 0, electionPendingError{a.err()}
	}
	return a.Index, a.err()
}

func (a *changeResponse) err() error {
	switch {
	case a.Unknown:
		return command.ErrUnknown
	case a.Again:
		return errNotReady
	case a.Reason != 0:
		return &command.ChangeError{Reason: a.Reason, Detail: a.Detail}
	}
	return nil
}

// onChange handles a change that another member forwarded to the leader.
func (n *Node) onChange(ctx context.Context, _ peer.Peer, _ byte, b []byte) ([]byte, error) {
	var ch change
	if len(b) > MaxChangeBytes {
		return nil, fmt.Errorf("membership change is too large: %d bytes, the limit is %d", len(b), MaxChangeBytes)
	}
	if err := json.Unmarshal(b, &ch); err != nil {
		return nil, fmt.Errorf("decoding a membership change: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	index, err := n.makeChange(ctx, ch)
	a := changeResponse{Index: index, ElectionPending: errors.As(err, new(electionPendingError))}
	var refused *command.ChangeError
	switch {
	case err == nil:
	case errors.As(err, &refused):
		a.Reason, a.Detail = refused.Reason, refused.Detail
	case errors.Is(err, command.ErrUnknown):
		a.Unknown = true
	default:
		a.Again = true
	}
	return json.Marshal(a)
}

// checkSpec rejects a member specification that is malformed or cannot be stored.
func checkSpec(m command.MemberSpec) error {
	for _, f := range []struct {
		field, value string
		limit        int
	}{{"name", m.Name, MaxNameBytes}, {"raft address", m.RaftAddr, MaxAddrBytes}, {"URL", m.URL, MaxURLBytes}} {
		switch {
		case f.value == "":
			return command.Refuse(command.ChangeInvalid, "a member needs a %s", f.field)
		case len(f.value) > f.limit:
			return command.Refuse(command.ChangeInvalid, "the %s of a member must be at most %d bytes, not %d", f.field, f.limit, len(f.value))
		case strings.ContainsFunc(f.value, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }):
			return command.Refuse(command.ChangeInvalid, "the %s of a member must not contain spaces or control characters: %q", f.field, f.value)
		}
	}
	if _, _, err := net.SplitHostPort(m.RaftAddr); err != nil {
		return command.Refuse(command.ChangeInvalid, "the raft address of a member must be host:port, not %q", m.RaftAddr)
	}
	return nil
}

// makeChange applies a change on the leader. Changes are serialized, and each waits at most changeWait for its turn. It
// returns the index of the change's entry or of a later one. Any error other than *command.ChangeError and ErrUnknown
// means that the membership was not changed and that the request should be sent to the current leader.
func (n *Node) makeChange(ctx context.Context, ch change) (index uint64, err error) {
	wait, cancel := context.WithTimeout(ctx, changeWait)
	defer cancel()
	select {
	case n.changing <- struct{}{}:
		defer func() { <-n.changing }()
	case <-wait.Done():
		return 0, command.Refuse(command.ChangeInProgress, "another membership change is in progress")
	case <-n.stop:
		return 0, command.ErrShuttingDown
	}
	if ch.Term != 0 && ch.Term != n.raft.CurrentTerm() {
		return 0, errNotReady
	}
	if ch.Kind == changeTransfer {
		return 0, n.handOver(ctx, ch.Member.Name)
	}
	if ch.Kind == changeUpgrade {
		return n.upgradeAsLeader(ctx)
	}
	e, err := n.edit(ctx)
	if err != nil {
		return 0, err
	}
	switch ch.Kind {
	case changeAdd:
		err = e.add(ctx, ch.Member)
	case changeRemove:
		err = e.remove(ctx, ch.Member.Name)
	default:
		err = command.Refuse(command.ChangeInvalid, "the leader runs an older version that does not support the change %q", ch.Kind)
	}
	return e.index, err
}

// edit is a Raft configuration change in progress. Only the goroutine that holds Node.changing uses it.
type edit struct {
	*Node
	all   []server // the configuration being changed
	index uint64   // its log index; Raft rejects a change if the configuration has moved on
}

// edit reads the configuration and its log index. Raft returns that index only when it writes a configuration, so edit
// rewrites the current one by removing a member that cannot exist. Once that entry is committed in this term, no
// earlier change is pending.
func (n *Node) edit(ctx context.Context) (*edit, error) {
	index, err := n.writeConfig(ctx, func() raft.IndexFuture { return n.raft.RemoveServer("", 0, enqueueTimeout) })
	if errors.Is(err, command.ErrUnknown) {
		err = errNotReady // the entry changes nothing, so a retry is safe
	}
	if err != nil {
		return nil, err
	}
	return &edit{n, n.servers(), index}, nil
}

// writeConfig calls do to write a configuration and waits until it is committed. Like every entry in flight, it holds a
// slot that Close waits for, because Raft abandons the futures of committed but unapplied entries at shutdown.
func (n *Node) writeConfig(ctx context.Context, do func() raft.IndexFuture) (index uint64, err error) {
	select {
	case n.outbox.slots <- struct{}{}:
	case <-ctx.Done():
		return 0, errNotReady
	case <-n.stop:
		return 0, command.ErrShuttingDown
	}
	f := n.submit(do)
	done := make(chan error, 1)
	n.outbox.whenDone(f, func(err error) { done <- err })
	select {
	case err = <-done:
	case <-ctx.Done():
		return 0, command.ErrUnknown
	case <-n.stop:
		return 0, command.ErrUnknown
	}
	switch {
	case err == nil:
		return f.Index(), nil
	case notInLog(err):
		return 0, errNotReady
	}
	n.log.Warn("the outcome of a membership change is unknown", "error", err)
	return 0, command.ErrUnknown
}

// step commits one configuration change and records its log index.
func (e *edit) step(ctx context.Context, what, name string, do func() raft.IndexFuture) error {
	index, err := e.writeConfig(ctx, func() raft.IndexFuture { return e.reconfigure(do) })
	if err != nil {
		return err
	}
	e.index = index
	e.log.Info("membership changed", "change", what, "member", name, "index", index)
	return nil
}

// add adds or updates a member so that it matches m.
func (e *edit) add(ctx context.Context, m command.MemberSpec) error {
	// Validate again, because the request may come from a member that runs a different version.
	if err := checkSpec(m); err != nil {
		return err
	}
	if err := e.checkLimits(m); err != nil {
		return err
	}
	want := address{m.RaftAddr, m.URL, !m.Voter}.encode()
	id := raft.ServerID(m.Name)
	i := indexOf(e.all, m.Name)
	if i >= 0 && e.all[i].Addr != m.RaftAddr {
		if err := e.vacateSeat(ctx, i, m.RaftAddr); err != nil {
			return err
		}
	}
	switch {
	case i < 0 && m.UpdateOnly:
		return command.Refuse(command.ChangeInvalid, "%q is not a member, and may not add itself", m.Name)
	case i < 0:
		return e.step(ctx, "added", m.Name, func() raft.IndexFuture {
			return e.raft.AddNonvoter(id, want, e.index, enqueueTimeout)
		})
	case !e.all[i].Voter:
		if e.all[i].raw == want {
			return nil
		}
		return e.step(ctx, "changed", m.Name, func() raft.IndexFuture {
			return e.raft.AddNonvoter(id, want, e.index, enqueueTimeout)
		})
	case !m.Voter:
		return e.demote(ctx, i, want)
	}
	return e.changeVoter(ctx, i, m, want)
}

// changeVoter updates the address or URL of voter i, provided that a quorum is reachable at the resulting addresses.
func (e *edit) changeVoter(ctx context.Context, i int, m command.MemberSpec, want raft.ServerAddress) error {
	old := e.all[i]
	if old.URL == "" {
		old.URL = e.initialURL(old.Name)
	}
	if old.Addr == m.RaftAddr && old.URL == m.URL && !old.Observer {
		return nil
	}
	after := votersOf(slices.Clone(e.all))
	after[indexOf(after, m.Name)].address = parseAddress(want)
	if err := e.checkQuorum(ctx, after); err != nil {
		return err
	}
	return e.step(ctx, "changed", m.Name, func() raft.IndexFuture {
		return e.raft.AddVoter(raft.ServerID(m.Name), want, e.index, enqueueTimeout)
	})
}

// checkLimits rejects a member that would exceed a limit or that has another member's address.
func (e *edit) checkLimits(m command.MemberSpec) error {
	voters := 0
	for _, s := range e.all {
		switch {
		case s.Name == m.Name:
			continue
		case s.Addr == m.RaftAddr:
			return command.Refuse(command.ChangeInvalid, "%s is the raft address of member %q", m.RaftAddr, s.Name)
		case s.Voter || s.awaitsPromotion():
			voters++
		}
	}
	switch {
	case m.Voter && voters >= MaxVoters:
		return command.Refuse(command.ChangeInvalid, "a cluster can have at most %d voters: add %q as an observer", MaxVoters, m.Name)
	case indexOf(e.all, m.Name) < 0 && len(e.all) >= MaxMembers:
		return command.Refuse(command.ChangeInvalid, "a cluster can have at most %d members", MaxMembers)
	}
	return nil
}

// demote turns voter i into an observer. It sets the observer flag first, so that if this leader fails between the two
// steps, the next one completes the demotion and does not promote the member again.
func (e *edit) demote(ctx context.Context, i int, want raft.ServerAddress) error {
	s := e.all[i]
	if err := e.checkRemoval(ctx, s); err != nil {
		return err
	}
	id := raft.ServerID(s.Name)
	if s.raw != want {
		if err := e.step(ctx, "marked for demotion", s.Name, func() raft.IndexFuture {
			return e.raft.AddVoter(id, want, e.index, enqueueTimeout)
		}); err != nil {
			return err
		}
	}
	return e.step(ctx, "demoted", s.Name, func() raft.IndexFuture {
		return e.raft.DemoteVoter(id, e.index, enqueueTimeout)
	})
}

// remove removes the named member.
func (e *edit) remove(ctx context.Context, name string) error {
	i := indexOf(e.all, name)
	if i < 0 {
		return command.Refuse(command.ChangeNoMember, "there is no member %q", name)
	}
	if e.all[i].Voter {
		if err := e.checkRemoval(ctx, e.all[i]); err != nil {
			return err
		}
	}
	return e.step(ctx, "removed", name, func() raft.IndexFuture {
		return e.raft.RemoveServer(raft.ServerID(name), e.index, enqueueTimeout)
	})
}

// checkRemoval returns an error if the cluster cannot safely lose the voter. If the voter is this leader, it transfers
// leadership and returns errNotReady, so that the request is retried on the next leader.
func (e *edit) checkRemoval(ctx context.Context, s server) error {
	after := slices.DeleteFunc(votersOf(slices.Clone(e.all)), func(o server) bool { return o.Name == s.Name })
	if len(after) == 0 {
		return command.Refuse(command.ChangeUnsafe, "%q is the last voter", s.Name)
	}
	if err := e.checkQuorum(ctx, after); err != nil {
		return err
	}
	if s.Name != e.cfg.Name {
		return nil
	}
	if err := e.handOver(ctx, ""); err != nil {
		return err
	}
	return errNotReady
}

// checkQuorum rejects a change unless a quorum of the resulting voters responds. It queries them now, at their new
// addresses, because earlier responses may be out of date.
func (n *Node) checkQuorum(ctx context.Context, after []server) error {
	answers := n.askVoters(ctx, after)
	needed := len(after)/2 + 1
	if len(answers) >= needed {
		return nil
	}
	var silent []string
	for _, s := range after {
		if _, ok := answers[s.Name]; !ok {
			silent = append(silent, s.Name)
		}
	}
	return command.Refuse(command.ChangeUnsafe, "this change would lose quorum: %d of the %d voters are needed and %d responded (no response from %s)",
		needed, len(after), len(answers), strings.Join(silent, ", "))
}
