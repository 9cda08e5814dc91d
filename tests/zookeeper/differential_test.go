package zookeeper

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"holt/tests/ensemble"
	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

const (
	// numSessions is the number of clients in a random sequence.
	numSessions = 3
	// stepsPerSeed is the length of a random sequence. A step is a pipeline or a change of a client's connection.
	stepsPerSeed = 100
	// shownLines limits the transcript that is printed before a difference.
	shownLines = 60
)

// Random sequences produce the same responses and events, in the same order, on three members and on a real ZooKeeper.
// The name of each subtest is its seed.
func TestRandomSequencesMatchZooKeeper(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	seeds := uint64(4)
	if harness.Long() {
		seeds = 200
	}
	zooKeeper, members := []string{ensemble.Start(t).Addr}, zktest.Start(t, bin, 3, nil).Addrs()
	for _, seed := range tier.SeedRange(t, seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			root := fmt.Sprintf("/seed-%d", seed)
			c := &comparison{t: t, want: newTarget(t, zooKeeper), got: newTarget(t, members), random: newGenerator(seed, root)}
			c.run()
			t.Logf("compared %d responses, %d writes among them, and %d events", c.responses, len(c.got.writes), c.events)
			if len(c.got.writes) < stepsPerSeed/4 || c.events == 0 {
				t.Errorf("the sequence had %d writes and %d events, want at least %d and 1", len(c.got.writes), c.events, stepsPerSeed/4)
			}
		})
	}
}

// comparison runs one sequence on ZooKeeper and holt in lockstep.
type comparison struct {
	t                 *testing.T
	want, got         *target
	random            *generator
	transcript        []string // the lines on which both servers agreed
	responses, events int
}

func (c *comparison) run() {
	for i := range numSessions {
		c.reconnect(i)
	}
	c.send(0, rawRequest{op: opCreate2, path: c.random.root, perms: permAll})
	c.random.forget(c.random.root) // The root is never deleted.
	c.collectEvents(0, false)
	for range stepsPerSeed {
		i := c.random.IntN(numSessions)
		switch n := c.random.IntN(100); {
		case c.want.clients[i].conn == nil:
			c.reconnect(i)
		case n < 15:
			c.transcript = append(c.transcript, fmt.Sprintf("client %d disconnects", i))
			c.want.clients[i].disconnect()
			c.got.clients[i].disconnect()
		case n < 19:
			c.closeSession(i)
		default:
			c.send(i, c.random.pipeline(i)...)
			c.collectEvents(i, false)
		}
	}
	for i := range numSessions {
		c.reconnect(i)
		c.closeSession(i)
	}
}

func (c *comparison) send(client int, requests ...rawRequest) {
	c.compare(client, false, func(s *target) ([]frame, error) { return s.clients[client].pipeline(requests...) })
}

// collectEvents compares the events that all clients except one have received. They precede the response to a sync.
func (c *comparison) collectEvents(except int, unordered bool) {
	for i := range numSessions {
		if i != except && c.want.clients[i].conn != nil {
			c.compare(i, unordered, func(s *target) ([]frame, error) { return s.clients[i].pipeline(rawRequest{op: opSync, path: "/"}) })
		}
	}
}

// reconnect moves a client to the next server and restores its watches.
func (c *comparison) reconnect(client int) {
	c.compare(client, false, func(s *target) ([]frame, error) {
		if err := s.connect(client); err != nil {
			return nil, err
		}
		return s.clients[client].restoreWatches()
	})
}

// closeSession closes a client's session and checks that it cannot be resumed. The order of the events is ignored,
// because ZooKeeper deletes the ephemeral znodes in the order of a hash table.
func (c *comparison) closeSession(client int) {
	c.compare(client, true, func(s *target) ([]frame, error) {
		frames, err := s.clients[client].pipeline(rawRequest{op: opCloseSession})
		if err != nil {
			return nil, err
		}
		if err := s.connect(client); !errors.Is(err, errSessionExpired) {
			return nil, errors.Join(errors.New("resuming a closed session did not report its expiry"), err)
		}
		return frames, nil
	})
	c.collectEvents(client, true)
}

// compare performs an exchange with both servers, and stops the test unless they send the same frames.
func (c *comparison) compare(client int, unordered bool, exchange func(*target) ([]frame, error)) {
	wantFrames, err := exchange(c.want)
	if err != nil {
		c.t.Fatalf("the exchange of client %d with ZooKeeper failed: %v", client, err)
	}
	gotFrames, err := exchange(c.got)
	if err != nil {
		c.t.Errorf("the exchange of client %d with holt failed: %v, want it to succeed as with ZooKeeper", client, err)
	}
	want, got := c.want.describeAll(client, wantFrames, unordered), c.got.describeAll(client, gotFrames, unordered)
	for i, line := range want {
		if i == len(got) || got[i] != line {
			c.t.Fatalf("holt differs from ZooKeeper after:\n%s\n\nZooKeeper:\n%s\n\nholt:\n%s",
				strings.Join(c.transcript[max(0, len(c.transcript)-shownLines):], "\n"),
				strings.Join(want[i:min(i+3, len(want))], "\n"), strings.Join(got[i:min(i+3, len(got))], "\n"))
		}
		c.transcript = append(c.transcript, line)
	}
	for _, f := range wantFrames {
		if f.event != 0 {
			c.events++
			continue
		}
		c.responses++
		c.random.learn(f.request, &f.result)
	}
}

// target is one side of a comparison. It replaces zxids, times and session IDs with names that both sides share.
type target struct {
	addrs       []string
	clients     [numSessions]*rawClient
	connections int
	sessions    []int64         // in the order in which they were opened
	writes      []int64         // the zxids of the successful writes, in order
	times       map[int64]int64 // the time of each zxid that has appeared in a stat
}

func newTarget(t *testing.T, addrs []string) *target {
	s := &target{addrs: addrs, sessions: []int64{0}, times: map[int64]int64{}}
	for i := range s.clients {
		s.clients[i] = &rawClient{timeout: zktest.Patience, patience: zktest.Patience}
		t.Cleanup(s.clients[i].disconnect)
	}
	return s
}

func (s *target) connect(client int) error {
	s.connections++
	err := s.clients[client].connect(s.addrs[s.connections%len(s.addrs)])
	if id := s.clients[client].session; !slices.Contains(s.sessions, id) {
		s.sessions = append(s.sessions, id)
	}
	return err
}

// describeAll returns one line for each frame. If unordered is set, the events before the last response are sorted.
func (s *target) describeAll(client int, frames []frame, unordered bool) (lines []string) {
	for _, f := range frames {
		if f.event != 0 { // Events carry a zxid only since ZooKeeper 3.9.
			lines = append(lines, fmt.Sprintf("client %d: event %s %s", client, f.event, f.path))
			continue
		}
		if changesTree(&f.result) {
			s.writes = append(s.writes, f.zxid)
		}
		line := fmt.Sprintf("client %d: %v -> %s", client, *f.request, s.describe(&f.result))
		if dependsOnTree(f.request) {
			line += fmt.Sprintf(" after write %d", s.writesUpTo(f.zxid))
		}
		lines = append(lines, line)
	}
	if unordered && len(lines) > 0 {
		slices.Sort(lines[:len(lines)-1])
	}
	return lines
}

// changesTree reports whether a result is that of a successful write. ZooKeeper gives a zxid to rejected writes too.
func changesTree(r *result) bool {
	switch r.op {
	case opCreate, opCreate2, opDelete, opSetData, opSetACL, opCloseSession:
		return r.code == codeOK
	}
	return slices.ContainsFunc(r.items, func(item result) bool { return changesTree(&item) })
}

// dependsOnTree reports whether a server has to look at the tree to handle a request. If not, the response may carry
// any zxid.
func dependsOnTree(r *rawRequest) bool {
	switch r.op {
	case opCreate, opCreate2, opSetACL:
		return r.perms != 0 && !strings.HasSuffix(r.path, invalidName)
	case opMulti:
		return len(r.items) > 0 && dependsOnTree(&r.items[0])
	}
	return true
}

func (s *target) writesUpTo(zxid int64) int {
	n, _ := slices.BinarySearch(s.writes, zxid+1)
	return n
}

func (s *target) describe(r *result) string {
	text := fmt.Sprintf("op %d code %d", r.op, r.code)
	if r.op == opGetData {
		text += fmt.Sprintf(" data=%q null=%t", r.data, r.data == nil)
	}
	if r.path != "" || r.list != nil || r.number != 0 {
		text += fmt.Sprintf(" %q %q %d", r.path, r.list, r.number)
	}
	if st := r.stat; st != nil {
		text += fmt.Sprintf(" czxid=%s%s mzxid=%s%s pzxid=%s versions=%d/%d/%d owner=%d length=%d children=%d",
			s.zxidName(st.czxid), s.checkTime(st.czxid, st.ctime), s.zxidName(st.mzxid), s.checkTime(st.mzxid, st.mtime), s.zxidName(st.pzxid),
			st.version, st.cversion, st.aversion, slices.Index(s.sessions, st.owner), st.dataLength, st.numChildren)
	}
	for i := range r.items {
		text += " [" + s.describe(&r.items[i]) + "]"
	}
	return text
}

// zxidName returns the number of the write that had a zxid.
func (s *target) zxidName(zxid int64) string {
	if i := slices.Index(s.writes, zxid); i >= 0 {
		return fmt.Sprint(i + 1)
	}
	return fmt.Sprintf("unknown(%#x)", zxid)
}

// checkTime returns "" if a zxid has had the same time in every stat.
func (s *target) checkTime(zxid, time int64) string {
	if earlier, seen := s.times[zxid]; time <= 0 || seen && earlier != time {
		return fmt.Sprintf("(time %d, earlier %d)", time, earlier)
	}
	s.times[zxid] = time
	return ""
}
