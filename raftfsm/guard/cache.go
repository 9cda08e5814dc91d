package guard

import (
	"sync"

	"github.com/hashicorp/raft"
)

// cache keeps the newest log entries in memory, so that replicating and applying them does not read the disk. Unlike
// raft.LogCache, it limits bytes as well as entries, because 256 entries of 1 MiB would use too much memory.
//
// The cache always holds a contiguous range of entries that were stored successfully. Only appends fill it; reads never
// do.
type cache struct {
	raft.LogStore
	maxBytes int

	mu    sync.RWMutex // guards ring, first, count and bytes
	ring  []raft.Log   // entry i is at i modulo len(ring)
	first uint64       // oldest cached index; meaningless when count is 0
	count int
	bytes int // total entryBytes of the cached entries; at most maxBytes
}

func newCache(store raft.LogStore, entries, bytes int) *cache {
	return &cache{LogStore: store, maxBytes: bytes, ring: make([]raft.Log, entries)}
}

func (c *cache) GetLog(index uint64, out *raft.Log) error {
	c.mu.RLock()
	hit := c.count > 0 && index >= c.first && index < c.first+uint64(c.count)
	if hit {
		*out = *c.at(index)
	}
	c.mu.RUnlock()
	if hit {
		return nil
	}
	return c.LogStore.GetLog(index, out)
}

func (c *cache) StoreLog(entry *raft.Log) error { return c.StoreLogs([]*raft.Log{entry}) }

// StoreLogs evicts the entries that will be overwritten before it calls the store. If the store fails, the cache must
// serve neither the old entries nor the new ones.
func (c *cache) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 0 {
		return nil
	}
	c.mu.Lock()
	c.dropFrom(entries[0].Index)
	c.mu.Unlock()
	if err := c.LogStore.StoreLogs(entries); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range entries {
		c.push(e)
	}
	return nil
}

// DeleteRange evicts the entries before it deletes them. A concurrent read then falls through to the store, which is
// always authoritative.
func (c *cache) DeleteRange(lo, hi uint64) error {
	c.mu.Lock()
	if lo <= c.first {
		c.dropThrough(hi)
	} else {
		c.dropFrom(lo)
	}
	c.mu.Unlock()
	return c.LogStore.DeleteRange(lo, hi)
}

func (c *cache) at(index uint64) *raft.Log { return &c.ring[index%uint64(len(c.ring))] }

// push appends an entry and evicts the oldest ones as needed. If the entry does not directly follow the newest one, the
// cache is cleared first.
func (c *cache) push(e *raft.Log) {
	if c.count > 0 && e.Index != c.first+uint64(c.count) {
		c.dropFrom(0)
	}
	for c.count > 0 && (c.count == len(c.ring) || c.bytes+entryBytes(e) > c.maxBytes) {
		c.dropThrough(c.first)
	}
	if entryBytes(e) > c.maxBytes {
		return
	}
	if c.count == 0 {
		c.first = e.Index
	}
	*c.at(e.Index) = *e
	c.count++
	c.bytes += entryBytes(e)
}

// dropFrom evicts the entry at index and all later entries.
func (c *cache) dropFrom(index uint64) {
	for c.count > 0 && c.first+uint64(c.count)-1 >= index {
		c.forget(c.first + uint64(c.count) - 1)
	}
}

// dropThrough evicts all entries up to and including index.
func (c *cache) dropThrough(index uint64) {
	for c.count > 0 && c.first <= index {
		c.forget(c.first)
		c.first++
	}
}

// forget clears one slot, so that its data can be garbage collected.
func (c *cache) forget(index uint64) {
	e := c.at(index)
	c.bytes -= entryBytes(e)
	c.count--
	*e = raft.Log{}
}
