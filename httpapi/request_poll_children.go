package httpapi

import (
	"slices"
	"sync"

	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// childFeeds wakes the polls that wait for a change of a znode's children or their data. No filter selects only the
// children, so it subscribes to the subtree and drops the events of deeper znodes. The polls of a path share that
// subscription, so a deeper write costs the same however many of them wait. The zero value is ready for use.
type childFeeds struct {
	mu     sync.Mutex // guards byPath, and the polls of each of its values
	byPath map[string]*sharedFeed
}

// sharedFeed is the subscription for one path. It and its goroutine last for as long as it has polls.
type sharedFeed struct {
	feed    *service.Feed
	path    znode.Path
	polls   map[*childFeed]struct{}
	stop    chan struct{}
	stopped chan struct{}
}

// childFeed is the pollFeed of one poll.
type childFeed struct {
	all    *childFeeds
	shared *sharedFeed
	ready  chan struct{} // holds one signal, which stands for any number of changes
}

// join returns a feed for a poll that has examined the state at a zxid.
func (c *childFeeds) join(s *service.Service, path znode.Path, after znode.Zxid) (*childFeed, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := &childFeed{all: c, shared: c.byPath[path.String()], ready: make(chan struct{}, 1)}
	if f.shared != nil {
		f.signal() // The subscription may already have delivered a change that the poll has not seen.
		f.shared.polls[f] = struct{}{}
		return f, nil
	}
	feed, err := s.Observe(service.Filter{Paths: []znode.Path{path}, Recursive: true, Data: true, ACL: true}, after)
	if err != nil {
		return nil, err
	}
	f.shared = &sharedFeed{
		feed: feed, path: path, polls: map[*childFeed]struct{}{f: {}},
		stop: make(chan struct{}), stopped: make(chan struct{}),
	}
	if c.byPath == nil {
		c.byPath = make(map[string]*sharedFeed)
	}
	c.byPath[path.String()] = f.shared
	go c.forward(f.shared)
	return f, nil
}

// forward signals the polls of a path after each change of the znode or its children.
func (c *childFeeds) forward(shared *sharedFeed) {
	defer close(shared.stopped)
	childDepth := shared.path.Depth() + 1
	concernsPolls := func(m *service.Message) bool {
		return slices.ContainsFunc(m.Events, func(e znode.Event) bool { return e.Path.Depth() <= childDepth })
	}
	for {
		select {
		case <-shared.stop:
			return
		case <-shared.feed.Ready():
		}
		if takeMatching(shared.feed, concernsPolls) == 0 {
			continue
		}
		c.mu.Lock()
		for f := range shared.polls {
			f.signal()
		}
		c.mu.Unlock()
	}
}

func (f *childFeed) signal() {
	select {
	case f.ready <- struct{}{}:
	default:
	}
}

func (f *childFeed) Ready() <-chan struct{} { return f.ready }
func (f *childFeed) take() znode.Zxid       { return unknownZxid }
func (f *childFeed) Done() <-chan struct{}  { return f.shared.feed.Done() }

// Close removes the poll. The last poll of a path also ends the subscription.
func (f *childFeed) Close() {
	shared := f.shared
	f.all.mu.Lock()
	delete(shared.polls, f)
	isLast := len(shared.polls) == 0
	if isLast {
		delete(f.all.byPath, shared.path.String())
	}
	f.all.mu.Unlock()
	if isLast {
		close(shared.stop)
		<-shared.stopped
		shared.feed.Close()
	}
}
