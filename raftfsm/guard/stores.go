package guard

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// DefaultCacheEntries is the default for Config.CacheEntries.
	DefaultCacheEntries = 256
	// DefaultCacheBytes is the default for Config.CacheBytes.
	DefaultCacheBytes = 8 << 20
	// DeleteChunk is the number of entries that one transaction deletes from the start of the log. bbolt deletes 5,000
	// entries in about 10 ms, and appends are blocked during that time.
	DeleteChunk = 5000
	// deleteChunkBytes lowers that number for large entries, because bbolt reads each of their leaves to delete it.
	deleteChunkBytes = 16 << 20
)

// Raw is the underlying store that Logs and Stable wrap. In production, it is a *Store.
type Raw interface {
	raft.LogStore
	raft.StableStore
}

// Reporter is implemented by a Raw store that also writes in the background.
type Reporter interface {
	// OnFailure registers a function that is called with the store's first fatal error.
	OnFailure(callback func(error))
}

// Config configures NewStores.
type Config struct {
	// Raw is the underlying store. It must allow gaps in the log, so it cannot be a raft.MonotonicLogStore. The caller
	// closes it after Raft has shut down.
	Raw Raw
	// Stall records the writes to Raw that are in flight.
	Stall *Stall
	// Fatal is called once, with the first error that reveals damage or leaves the state of the disk unknown. It should
	// exit the process, and must not use the stores, whose calls block meanwhile. If it returns, they all fail with that
	// error, which may make Raft panic.
	Fatal func(error)
	// CheckEntry, if not nil, validates every entry that is read from Raw, sent or received. It must verify the data
	// of a command against a checksum in its first eight bytes, because the entry's own checksums cover no more of it.
	CheckEntry func(*raft.Log) error
	// Observe, if not nil, is called after every successful append with its duration, its number of entries and the
	// size of their data.
	Observe func(took time.Duration, entries, bytes int)
	// CacheEntries and CacheBytes limit the in-memory cache of the newest entries. Zero selects the default.
	CacheEntries, CacheBytes int
}

// Validate returns an error if the configuration is incomplete or invalid.
func (c Config) Validate() error {
	if c.Raw == nil || c.Stall == nil || c.Fatal == nil {
		return errors.New("guard stores: Raw, Stall and Fatal are required")
	}
	if m, ok := c.Raw.(raft.MonotonicLogStore); ok && m.IsMonotonic() {
		return errors.New("guard stores: Raw must allow gaps in the log")
	}
	if c.CacheEntries < 0 || c.CacheBytes < 0 {
		return errors.New("guard stores: negative cache size")
	}
	return nil
}

// NewStores layers the wrappers in the required order and returns the log store and the stable store for raft.NewRaft.
// The two share their failure state: after a fatal error in either one, both fail permanently.
func NewStores(c Config) (*Logs, *Stable, error) {
	if err := c.Validate(); err != nil {
		return nil, nil, err
	}
	if c.CacheEntries == 0 {
		c.CacheEntries = DefaultCacheEntries
	}
	if c.CacheBytes == 0 {
		c.CacheBytes = DefaultCacheBytes
	}
	d := &disk{raw: c.Raw, stall: c.Stall, fatal: c.Fatal, check: c.CheckEntry, observe: c.Observe}
	d.checksummed, _ = c.Raw.(checksummedStore)
	if raw, ok := c.Raw.(Reporter); ok {
		raw.OnFailure(func(err error) { _ = d.trip(err) })
	}
	return &Logs{store: newCache(d, c.CacheEntries, c.CacheBytes), disk: d}, &Stable{disk: d}, nil
}
