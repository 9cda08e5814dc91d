package service

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holt/internal/service/limits"
	"holt/raftfsm/command"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
)

type (
	// Filter selects the events of a subscription.
	Filter = watch.Filter
	// Message holds the events of one transaction. It is immutable and may be shared.
	Message = watch.Message
	// Feed delivers events without regard to permissions. See Observe.
	Feed = watch.Subscription
)

// Limits on the paths of one subscription and of all subscriptions together.
const (
	MaxFilterPaths    = watch.MaxPaths
	MaxAllFilterPaths = watch.MaxAllPaths
)

// ErrTooManySubscriptions reports that this member cannot take another subscription.
var ErrTooManySubscriptions = &Error{Code: Throttled, Detail: "this member has reached its limit of streams or of watched paths; retry later"}

// forgetSpentWait bounds the write that forgets spent watches.
const forgetSpentWait = 2 * time.Second

// Observe subscribes to the events after a zxid on behalf of the member itself, for example to wake a long poll. The
// events are not filtered, so they must not be sent to a client. The Feed must be closed.
func (s *Service) Observe(f Filter, after znode.Zxid) (*Feed, error) {
	feed, err := s.hub.Subscribe(f, after)
	switch {
	case errors.Is(err, watch.ErrTooMany):
		return nil, ErrTooManySubscriptions
	case err != nil:
		return nil, command.ErrShuttingDown
	}
	return feed, nil
}

// Subscription delivers the events that one caller may see, in zxid order. It is not safe for concurrent use.
type Subscription struct {
	service *Service
	caller  *Caller
	filter  Filter
	feed    *Feed
	charged int64 // the units of limits.StreamPaths that the subscription holds
	// filtered records whether the last Take removed any event.
	filtered        bool
	withheld        bool       // whether an ACL has hidden an event since one last opened a znode
	checked         znode.Zxid // the changes of policies up to this zxid have been examined
	accessChangedAt znode.Zxid // see AccessChangedAt
	denials         []denial   // see noteEndedDenials
	// policies are those that Take has last seen. Without the history, only they show that a policy has changed.
	policies *znode.Policies
	// skipsEphemerals is set by SkipEphemerals.
	skipsEphemerals bool
	hiddenChanges   []znode.Path // see HidChanges
	// readingUntil is the argument of the last call of Advanced, or nil. Other goroutines read it.
	readingUntil atomic.Pointer[time.Time]
}

// denial is a path at which a policy or an ACL has hidden an event.
type denial struct {
	path     znode.Path
	byPolicy bool
}

// maxDenials bounds the denials that a subscription remembers. The oldest is forgotten first.
const maxDenials = 64

// Subscribe subscribes the caller to the events after a zxid. The Subscription must be closed.
func (s *Service) Subscribe(c *Caller, f Filter, after znode.Zxid) (*Subscription, error) {
	f.ACL = true // noteAccessChanges needs these events. They are never delivered.
	feed, err := s.Observe(f, after)
	if err != nil {
		return nil, err
	}
	sub := &Subscription{service: s, caller: c, filter: f, feed: feed, checked: after}
	if now, err := s.Current(c); err == nil {
		sub.policies = now.state.Policies
	}
	if sub.charged, err = chargeStreamPaths(c, &f); err != nil {
		feed.Close()
		return nil, err
	}
	s.subscriptions.add(sub)
	return sub, nil
}

// SkipEphemerals makes Take omit the messages that are known to concern only ephemeral znodes.
func (sub *Subscription) SkipEphemerals() { sub.skipsEphemerals = true }

// Unchecked returns the feed without regard to the caller's permissions, for a subscriber that never calls Take and uses the
// events only as a signal to read. Neither the events nor their zxids may be sent to a client.
func (sub *Subscription) Unchecked() *Feed { return sub.feed }

// Ready receives a value when Take may have something new.
func (sub *Subscription) Ready() <-chan struct{} { return sub.feed.Ready() }

// SetPush lets a shared worker deliver new messages by calling push, which must never block. It either calls Take and
// returns true, or returns false to have Ready signaled. Calls may overlap and may follow Close.
func (sub *Subscription) SetPush(push func() (delivered bool)) { sub.feed.SetPush(push) }

// Done is closed when the member shuts down.
func (sub *Subscription) Done() <-chan struct{} { return sub.feed.Done() }

// Take stores the next messages in buf, without the events that the caller may not see. This and earlier calls have
// covered everything up to upTo. If lost is true, the events since the previous upTo are no longer known, and n is 0.
func (sub *Subscription) Take(buf []*Message) (n int, upTo znode.Zxid, lost bool, err error) {
	taken, upTo, lost := sub.feed.Take(buf)
	sub.filtered, sub.hiddenChanges = false, nil
	now, err := sub.service.Current(sub.caller)
	if err == nil {
		if sub.skipsEphemerals {
			taken = len(slices.DeleteFunc(buf[:taken], now.onlyEphemerals))
		}
		sub.noteAccessChanges(now, buf[:taken])
	}
	if taken == 0 {
		return 0, upTo, lost, nil
	}
	for i := 0; i < taken && err == nil; i++ {
		m := now.visiblePart(buf[i], &sub.filter)
		sub.filtered = sub.filtered || m != buf[i]
		if sub.skipsEphemerals && m != buf[i] {
			sub.noteHiddenChanges(now, buf[i])
		}
		if m != nil {
			buf[n] = m
			n++
		}
	}
	clear(buf[n:taken])
	return n, upTo, lost, err
}

// Filtered reports whether the last Take removed any event that the caller may not see.
func (sub *Subscription) Filtered() bool { return sub.filtered }

// HidChanges reports whether the last Take hid a change at or below p, other than that of an ACL. It requires SkipEphemerals.
func (sub *Subscription) HidChanges(p znode.Path) bool {
	return slices.ContainsFunc(sub.hiddenChanges, p.Covers)
}

func (sub *Subscription) noteHiddenChanges(now View, m *Message) {
	for i := range m.Events {
		if e := &m.Events[i]; e.Type != znode.NodeACLChanged && now.hidesEvent(e, m.Zxid, &sub.filter) {
			sub.hiddenChanges = append(sub.hiddenChanges, e.Path)
		}
	}
}

// AccessChangedAt returns the last zxid at which Take has seen the caller gain access to a watched znode, or lose access to a
// descendant of a watched path. It is 0 if there is none. The events from the time of a denial stay hidden, so the client must be
// told to read again before it passes that zxid.
func (sub *Subscription) AccessChangedAt() znode.Zxid { return sub.accessChangedAt }

// Sent records that everything up to z has been sent to the client, which releases the responses in AwaitEvents.
func (sub *Subscription) Sent(z znode.Zxid) {
	if sub.filter.Session != 0 {
		sub.feed.Sent(z)
	}
}

// Advanced records that the client has accepted another part of a long transfer, and counts as reading it until the given time.
// That extends the waits in AwaitEvents.
func (sub *Subscription) Advanced(until time.Time) { sub.readingUntil.Store(&until) }

// Close ends the subscription.
func (sub *Subscription) Close() {
	sub.service.subscriptions.remove(sub)
	sub.feed.Close()
	if sub.charged > 0 {
		sub.caller.Claim.Release(limits.StreamPaths, sub.charged)
		sub.charged = 0
	}
}

// AwaitEvents waits until the subscriptions of the caller's session on this member have sent all events up to z, and fails
// after a period of length limit in which none has advanced. A protocol calls it before it sends a response that reveals the
// state at z, so that a client never sees a change before the event that announces it. After an error, the response must not be sent.
func (s *Service) AwaitEvents(ctx context.Context, c *Caller, z znode.Zxid, limit time.Duration) error {
	state, err := s.reader.State()
	if err != nil || c.Session == nil {
		return nil
	}
	var owner znode.Owner
	if live := state.Sessions.ByKey(*c.Session); live != nil {
		owner = live.Owner
	} else if ended := state.Sessions.EndedByKey(*c.Session); ended != nil {
		owner = ended.Owner
	} else {
		return nil // A session that this member does not know has no subscriptions here.
	}
	for {
		began := time.Now()
		period, cancel := context.WithTimeout(ctx, limit)
		err := s.hub.Flushed(period, owner, z)
		cancel()
		if err == nil || errors.Is(err, watch.ErrClosed) {
			return nil
		}
		if ctx.Err() != nil || !s.subscriptions.readsAfter(owner, began) {
			s.log.Warn("response aborted because the events before it could not be sent", "session", owner, "zxid", z, "error", err)
			return err
		}
	}
}

// ResumeSession prepares a subscription to the events of a session and returns the session's public name. It renews
// the session. The client confirms that it has received all events up to the zxid received, so the one-shot watches
// that fired up to there can be forgotten. v is zero if this member has no state yet.
func (s *Service) ResumeSession(ctx context.Context, v View, key znode.SessionKey, received znode.Zxid) (znode.Owner, error) {
	owner, err := s.touch(ctx, v.state, key)
	if err != nil || v.state == nil || received > v.Zxid {
		return owner, err
	}
	for w := range v.state.Sessions.Spent(owner) {
		if w.Zxid > received {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, forgetSpentWait)
		defer cancel()
		if _, err := s.Write(ctx, &Caller{Session: &key}, "", znode.HeardOp(received)); err != nil {
			s.log.Debug("spent watches are kept until the session resumes again", "session", owner, "error", err)
		}
		break
	}
	return owner, nil
}

// LastChange returns the zxid of the last message or reset after since that a stream would send to the caller, or 0 if there
// is none. documents selects a stream that only signals changes of documents. known is false if a stream could not resume
// from since.
func (v View) LastChange(f Filter, since znode.Zxid, documents bool) (last znode.Zxid, known bool) {
	if since < v.EventsFloor() || since < v.RestoredAt() || since > v.Zxid {
		return 0, false
	}
	f.ACL = true // As in Subscribe.
	sub := &Subscription{filter: f, checked: since, policies: v.state.Policies, skipsEphemerals: documents}
	last = sub.replay(v, since)
	if len(sub.hiddenChanges) > 0 {
		// The stream is reset if the documents are readable now. Like that reset, the result omits when they changed.
		checked, err := v.RequireReadableDocuments(f.Paths)
		if err == nil && slices.ContainsFunc(checked, sub.HidChanges) {
			return v.Zxid, true
		}
	}
	return max(last, sub.accessChangedAt), true
}

// replay examines the events after since as Take would, and returns the zxid of the last message that the caller may see. A
// long replay takes a turn of limits.Compute, as the read of a large document does.
func (sub *Subscription) replay(now View, since znode.Zxid) (last znode.Zxid) {
	walk := documentWalk{view: now}
	defer walk.end()
	walk.count(now.state.Events.BytesAfter(since))
	sub.noteAccessChanges(now, nil) // A change of a policy has no event.
	records, _ := now.state.Events.After(since)
	for m := range sub.filter.Messages(records) {
		if sub.skipsEphemerals && now.onlyEphemerals(m) {
			continue
		}
		sub.noteAccessChanges(now, []*Message{m})
		visible := now.visiblePart(m, &sub.filter)
		if visible != nil {
			last = m.Zxid
		}
		if sub.skipsEphemerals && visible != m {
			sub.noteHiddenChanges(now, m)
		}
	}
	return last
}

// SubscriptionInfo describes an open Subscription for an operator.
type SubscriptionInfo struct {
	Filter  Filter
	Address netip.Addr
	Opened  time.Time
}

// Subscriptions returns the oldest subscriptions on this member, at most limit, and the number of all. It leaves out
// the paths that the caller of v may not see, and does not list a subscription that has no others.
func (s *Service) Subscriptions(v View, limit int) (listed []SubscriptionInfo, total int) {
	s.subscriptions.mu.Lock()
	all := slices.Collect(maps.Values(s.subscriptions.open))
	s.subscriptions.mu.Unlock()
	slices.SortFunc(all, func(a, b *SubscriptionInfo) int { return a.Opened.Compare(b.Opened) })
	for _, open := range all {
		if len(listed) == limit {
			break
		}
		info := *open
		info.Filter.Paths = slices.DeleteFunc(slices.Clone(info.Filter.Paths), func(p znode.Path) bool { return !v.CanSee(p) })
		if len(info.Filter.Paths) > 0 || info.Filter.Session != 0 {
			listed = append(listed, info)
		}
	}
	return listed, len(all)
}

// subscriptionSet holds the open subscriptions. The hub bounds their number.
type subscriptionSet struct {
	mu   sync.Mutex // guards open, whose values are immutable
	open map[*Subscription]*SubscriptionInfo
}

func (set *subscriptionSet) add(sub *Subscription) {
	info := &SubscriptionInfo{Filter: sub.filter, Address: sub.caller.Address, Opened: time.Now()}
	set.mu.Lock()
	defer set.mu.Unlock()
	if set.open == nil {
		set.open = make(map[*Subscription]*SubscriptionInfo)
	}
	set.open[sub] = info
}

func (set *subscriptionSet) remove(sub *Subscription) {
	set.mu.Lock()
	defer set.mu.Unlock()
	delete(set.open, sub)
}

// readsAfter reports whether the client of one of the session's subscriptions counts as reading after t.
func (set *subscriptionSet) readsAfter(session znode.Owner, t time.Time) bool {
	set.mu.Lock()
	defer set.mu.Unlock()
	for sub, info := range set.open {
		if until := sub.readingUntil.Load(); info.Filter.Session == session && until != nil && until.After(t) {
			return true
		}
	}
	return false
}
