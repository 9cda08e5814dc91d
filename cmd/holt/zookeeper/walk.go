package zookeeper

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash"
	"hash/fnv"
	"slices"
	"strings"
)

const (
	// maxAhead limits the total number of prefetched znodes, each of which holds up to 1 MiB of data.
	maxAhead = 128
	// maxSiblings limits the number of prefetched children of one znode.
	maxSiblings = 16
)

// fetch reads one znode.
type fetch func(ctx context.Context, path string) (*liveZnode, error)

// prefetch is a request for a znode. Its other fields are set once done is closed.
type prefetch struct {
	done  chan struct{}
	znode *liveZnode
	err   error
}

// walk reads the subtree at root and calls visit for each znode, with parents first and siblings sorted by name. visit
// reports whether to descend into the znode's children. walk returns only after all its requests have finished.
func (c *client) walk(ctx context.Context, root string, f fetch, visit func(*liveZnode) (bool, error)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer c.prefetches.Wait()
	defer cancel()
	first, err := f(ctx, root)
	switch {
	case err != nil:
		return err
	case first.gone:
		return fmt.Errorf("znode %s does not exist", root)
	}
	return c.walkFrom(ctx, first, f, visit)
}

// walkFrom visits s and then its descendants.
func (c *client) walkFrom(ctx context.Context, s *liveZnode, f fetch, visit func(*liveZnode) (bool, error)) error {
	if in, err := visit(s); err != nil || !in {
		return err
	}
	slices.Sort(s.names)
	prefix := strings.TrimSuffix(s.path, "/") + "/"
	ahead := make([]*prefetch, 0, maxSiblings) // prefetches for s.names[i:]
	for i, name := range s.names {
		for len(ahead) < min(maxSiblings, len(s.names)-i) {
			a := c.startPrefetch(ctx, prefix+s.names[i+len(ahead)], f)
			if a == nil {
				break
			}
			ahead = append(ahead, a)
		}
		child, err := (*liveZnode)(nil), error(nil)
		if len(ahead) > 0 {
			child, err = c.awaitPrefetch(ahead[0])
			ahead = append(ahead[:0], ahead[1:]...)
		} else {
			child, err = f(ctx, prefix+name)
		}
		if err != nil {
			return err
		}
		if child.gone {
			continue
		}
		if err := c.walkFrom(ctx, child, f, visit); err != nil {
			return err
		}
	}
	return nil
}

// startPrefetch starts reading a znode in the background. It returns nil if maxAhead prefetches are outstanding.
func (c *client) startPrefetch(ctx context.Context, path string, f fetch) *prefetch {
	select {
	case c.slots <- struct{}{}:
	default:
		return nil
	}
	a := &prefetch{done: make(chan struct{})}
	c.prefetches.Go(func() {
		defer close(a.done)
		a.znode, a.err = f(ctx, path)
	})
	return a
}

// awaitPrefetch waits for a prefetch and releases its slot.
func (c *client) awaitPrefetch(a *prefetch) (*liveZnode, error) {
	<-a.done
	<-c.slots
	return a.znode, a.err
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
