package migrate

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash"
	"hash/fnv"
	"slices"
	"strings"
	"sync"
)

const (
	// walkWindow limits the requests that a walk has in flight. It stays well below ZooKeeper's default
	// globalOutstandingLimit of 1,000, above which a server throttles all of its clients.
	walkWindow = 256
	// walkWindowBytes limits the data that a walk holds. It may be exceeded by one znode.
	walkWindowBytes = 32 << 20
)

// znodeReader reads the parts of a znode with one request each. Its methods are called concurrently for different znodes.
type znodeReader interface {
	readACL(ctx context.Context, s *liveZnode) error // also reads the stat
	readChildren(ctx context.Context, s *liveZnode) error
	readData(ctx context.Context, s *liveZnode) error
}

// walkStep is the next part of a znode that a walk has to read.
type walkStep uint8

const (
	needsACL walkStep = iota
	needsChildren
	needsData
	complete
)

// pendingZnode is a znode that a walk has discovered but not yet visited.
type pendingZnode struct {
	path  string
	znode *liveZnode // nil until the first request
	step  walkStep
	err   error // reported only if the walk reaches the znode
}

// walker reads a subtree in rounds of concurrent requests. Each round advances the next walkWindow znodes in the order of
// the visits, whichever parents they have, so the number of round trips hardly depends on the shape of the tree.
type walker struct {
	reader   znodeReader
	withData bool
	stack    []pendingZnode // the last element is visited next
}

// walk reads the subtree at root and calls visit for each znode, with parents first and siblings sorted by name. visit
// reports whether to descend into the znode's children. A znode that is deleted meanwhile is left out; the change shows
// in its parent's stat. No request is in flight while visit runs or after walk has returned.
func walk(ctx context.Context, reader znodeReader, root string, withData bool, visit func(*liveZnode) (bool, error)) error {
	w := &walker{reader: reader, withData: withData, stack: []pendingZnode{{path: root}}}
	for len(w.stack) > 0 {
		if err := ctx.Err(); err != nil {
			return err
		}
		next := w.stack[len(w.stack)-1]
		if next.step != complete {
			w.runRound(ctx)
			continue
		}
		w.stack = slices.Delete(w.stack, len(w.stack)-1, len(w.stack))
		descend := false
		switch {
		case next.err == nil:
			var err error
			if descend, err = visit(next.znode); err != nil {
				return err
			}
		case !isMissing(next.err):
			return next.err
		case next.path == root:
			return &MissingError{root}
		}
		if !descend {
			w.dropDescendants(next.path)
		}
	}
	return nil
}

// MissingError reports that the root of the requested subtree does not exist in a live ensemble.
type MissingError struct{ Path string }

func (e *MissingError) Error() string { return fmt.Sprintf("znode %s does not exist", e.Path) }

// dropDescendants removes the descendants of the znode that was just taken from the stack.
func (w *walker) dropDescendants(path string) {
	end := len(w.stack)
	for end > 0 && within(w.stack[end-1].path, path) {
		end--
	}
	w.stack = slices.Delete(w.stack, end, len(w.stack))
}

// runRound reads one more part of the znodes at the top of the stack, and inserts the children that it discovers. Data is
// read only once the order of the whole window is known, so that it is never held for a znode that has to wait.
func (w *walker) runRound(ctx context.Context) {
	start, ordered := len(w.stack), true
	for covered := 0; start > 0 && covered < walkWindow; covered++ {
		start--
		p := &w.stack[start]
		ordered = ordered && p.step >= needsData
		if p.step == needsChildren {
			covered += max(int(p.znode.stat.NumChildren), 0)
		}
	}
	var requests sync.WaitGroup
	var dataBytes int64
	for i := len(w.stack) - 1; i >= start && dataBytes < walkWindowBytes; i-- {
		p := &w.stack[i]
		if p.step == complete || (p.step == needsData && !ordered) {
			continue
		}
		if p.step == needsData {
			dataBytes += p.znode.size
		}
		requests.Go(func() { w.advance(ctx, p) })
	}
	requests.Wait()
	w.insertChildren(start)
}

// advance reads the next part of a znode.
func (w *walker) advance(ctx context.Context, p *pendingZnode) {
	switch p.step {
	case needsACL:
		p.znode = &liveZnode{path: p.path}
		p.err = w.reader.readACL(ctx, p.znode)
	case needsChildren:
		p.err = w.reader.readChildren(ctx, p.znode)
	case needsData:
		p.err = w.reader.readData(ctx, p.znode)
	case complete:
	}
	p.step++
	// An ACL can be read without the read permission. Listing a protected leaf reveals a denial even without its data.
	if p.step == needsChildren && p.znode.stat.NumChildren == 0 && p.znode.acl == nil {
		p.step++
	}
	if p.err != nil || (p.step == needsData && !w.withData) {
		p.step = complete
	}
}

// insertChildren puts the newly listed children of the znodes in stack[start:] behind their parents.
func (w *walker) insertChildren(start int) {
	window := slices.Clone(w.stack[start:])
	w.stack = w.stack[:start]
	for _, p := range window {
		if p.znode != nil {
			slices.Sort(p.znode.names)
			prefix := strings.TrimSuffix(p.path, "/") + "/"
			for _, name := range slices.Backward(p.znode.names) {
				w.stack = append(w.stack, pendingZnode{path: prefix + name})
			}
			p.znode.names = nil
		}
		w.stack = append(w.stack, p)
	}
}

// fingerprint is a hash of the paths and change counters seen in one pass, used to detect changes between two passes.
type fingerprint struct {
	sum    hash.Hash
	newest uint64 // the highest zxid in any znode
}

func newFingerprint() *fingerprint { return &fingerprint{sum: fnv.New128a()} }

func (p *fingerprint) add(s *liveZnode) {
	b := binary.AppendUvarint(nil, uint64(len(s.path)))
	b = append(b, s.path...)
	for _, v := range []int64{s.stat.Czxid, s.stat.Mzxid, s.stat.Pzxid, int64(s.stat.Aversion), s.created} {
		b = binary.BigEndian.AppendUint64(b, uint64(v))
	}
	p.sum.Write(b)
	p.newest = max(p.newest, uint64(s.stat.Czxid), uint64(s.stat.Mzxid), uint64(s.stat.Pzxid))
}

func (p *fingerprint) equal(other *fingerprint) bool {
	return string(p.sum.Sum(nil)) == string(other.sum.Sum(nil))
}
