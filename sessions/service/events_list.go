package service

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"holt/raftfsm/znode"
)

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
