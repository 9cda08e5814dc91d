// Package limits decides whether a member admits more work.
//
// A Table has one budget for each kind of work that holds a resource for a while. All protocols of a member share one
// Table, so a second port is no way around a limit. Admission never waits: work that does not fit is rejected with a
// FullError, and the client may retry.
package limits

import (
	"cmp"
	"fmt"
	"sync/atomic"
)

// Pool identifies a budget.
type Pool uint8

// The budgets of a member.
const (
	// Requests counts the requests in flight, except those that have moved to Streams.
	Requests Pool = iota
	// Streams counts requests that last long and do little, such as event streams and long polls.
	Streams
	// Pipelines counts the open pipelines.
	Pipelines
	// TreeReads counts the subtrees that are being sent to clients.
	TreeReads
	// Searches counts the searches of the tree or of the session table.
	Searches
	// Restores counts the backups that are being restored through this member.
	Restores

	numPools
)

// Sizes of the budgets.
const (
	// DefaultMaxRequests and DefaultMaxStreams apply where Config has a zero.
	DefaultMaxRequests = 4096
	DefaultMaxStreams  = 20_000
	// MaxPipelines limits the memory of pipelines, each of which holds up to four batches and one request.
	MaxPipelines = 128
	// MaxTreeReads limits the old states in memory: each tree read keeps one, with all znodes replaced since.
	MaxTreeReads = 16
	// MaxSearches limits the CPU time that searches take from other requests.
	MaxSearches = 8
)

// Config sets the budgets that an operator can change. A zero selects the default.
type Config struct {
	MaxRequests int
	MaxStreams  int
}

// Table holds the budgets of a member. It is safe for concurrent use.
type Table struct {
	budgets [numPools]budget
}

type budget struct {
	units string // the plural noun for error messages
	limit int64
	used  atomic.Int64
}

// New returns a Table with nothing in use.
func New(cfg Config) (*Table, error) {
	if cfg.MaxRequests < 0 || cfg.MaxStreams < 0 {
		return nil, fmt.Errorf("limits: a limit cannot be negative: %d requests, %d streams", cfg.MaxRequests, cfg.MaxStreams)
	}
	return &Table{budgets: [numPools]budget{
		Requests:  {units: "requests", limit: int64(cmp.Or(cfg.MaxRequests, DefaultMaxRequests))},
		Streams:   {units: "streams and long polls", limit: int64(cmp.Or(cfg.MaxStreams, DefaultMaxStreams))},
		Pipelines: {units: "pipelines", limit: MaxPipelines},
		TreeReads: {units: "tree reads", limit: MaxTreeReads},
		Searches:  {units: "searches", limit: MaxSearches},
		Restores:  {units: "restore", limit: 1},
	}}, nil
}

// Acquire takes one unit of a budget, or returns a *FullError. Each successful call needs one call of Release.
func (t *Table) Acquire(p Pool) error {
	b := &t.budgets[p]
	if b.used.Add(1) > b.limit {
		b.used.Add(-1)
		return &FullError{units: b.units, limit: b.limit}
	}
	return nil
}

// Release returns one unit to a budget.
func (t *Table) Release(p Pool) { t.budgets[p].used.Add(-1) }

// InUse returns the number of units that are taken.
func (t *Table) InUse(p Pool) int64 { return t.budgets[p].used.Load() }

// Limit returns the size of a budget.
func (t *Table) Limit(p Pool) int64 { return t.budgets[p].limit }

// FullError reports that a budget is exhausted.
type FullError struct {
	units string
	limit int64
}

func (e *FullError) Error() string {
	return fmt.Sprintf("this member has reached its limit of %d concurrent %s; retry later", e.limit, e.units)
}
