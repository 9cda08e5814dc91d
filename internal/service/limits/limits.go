// Package limits decides whether a member admits more work, and keeps track of which client holds how much.
//
// A Table has one pool for each resource that work holds for a while. All protocols of a member share one Table, so a
// second port is no way around a limit. A request or a connection takes units from the pools through a Claim, which
// charges them to its client.
//
// There are no fixed limits per client, because many honest users may share one address. Any client may use a pool up
// to its limit. Above the limit lies headroom, which is open only to clients that hold far less than the heaviest one.
// The heaviest client is therefore the first to be rejected, and a newcomer is admitted even if another client holds
// the whole pool. Work that can wait briefly does so in a queue that serves the lightest client first (queue.go).
//
// The package only counts. The caller decides what a piece of work costs, and which work belongs in a reserved lane.
package limits

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
)

// Pool identifies a budget.
type Pool uint8

// The pools of a member.
const (
	// Requests counts the requests in flight, except those that have moved to Streams or are in a reserved lane.
	Requests Pool = iota
	// Streams counts requests that last long and do little, such as event streams, long polls and lock waiters.
	Streams
	// Pipelines counts the open pipelines.
	Pipelines
	// TreeReads counts the subtrees that are being sent to clients.
	TreeReads
	// Searches counts the searches of the tree or of the session table.
	Searches
	// Restores counts the backups that are being restored through this member.
	Restores
	// Backups counts the backups that are being sent to clients.
	Backups
	// Bytes counts the memory of the bodies and responses in flight.
	Bytes
	// Connections counts the open connections of clients. See Listen.
	Connections
	// Compute counts the goroutines that are parsing or encoding something large. A unit must not be held during I/O.
	// It grows with the CPUs, so work that needs memory beyond its units of Bytes must use BeginParse.
	Compute
	// Drains counts the large bodies of rejected requests that are being discarded.
	Drains
	// InitialStates counts the streams that are sending their initial state.
	InitialStates
	// StreamPaths counts the paths of the streams that watch more than one.
	StreamPaths
	// ConnectionWatches counts the watches that belong to a connection and are not replicated.
	ConnectionWatches
	// SmallWrites and LargeWrites count the work of the writes that have been proposed but not applied. They are
	// separate, so that a client's ordinary writes do not queue behind its expensive ones. See BeginWrite.
	SmallWrites
	LargeWrites
	// MultiOps counts the ops of long ZooKeeper multis, from before they are decoded until they have been answered. They
	// cannot use Bytes, because connections that hold their frames there would wait for each other.
	MultiOps
	// LiveLeases and UnknownLeases count the sessions in bulk renewals that wait for the leader. A renewal that names
	// mostly sessions which this member does not know counts against UnknownLeases.
	LiveLeases
	UnknownLeases
	// RenewalLane, BulkRenewalLane and OperatorLane are reserved for requests that must succeed under overload.
	RenewalLane
	BulkRenewalLane
	OperatorLane
	// Sessions and Watches are replicated, so the Table cannot count them. See AdmitReplicated.
	Sessions
	Watches
	// Reconnections counts the new ZooKeeper connections that are taking over their sessions.
	Reconnections

	numPools
)

// Sizes of the pools.
const (
	// DefaultMaxRequests, DefaultMaxStreams, DefaultMaxBytes and DefaultMaxConnections apply where Config has a zero.
	DefaultMaxRequests    = 4096
	DefaultMaxStreams     = 20_000
	DefaultMaxBytes       = 256 << 20
	DefaultMaxConnections = 65_536
	// FreeBytes is the size up to which a body or a response needs no units of Bytes, because the number of requests
	// already bounds their total.
	FreeBytes = 16 << 10
	// MaxPipelines limits the goroutines and buffers of pipelines.
	MaxPipelines = 128
	// MaxTreeReads and MaxBackups limit the old states in memory: each download keeps one, with all znodes replaced
	// since.
	MaxTreeReads = 16
	MaxBackups   = 8
	// MaxSearches limits the CPU time that searches take from other requests.
	MaxSearches = 8
	// MaxInitialStates limits the streams that are sending their initial state, each of which keeps an old state.
	MaxInitialStates = 64
	// MaxReconnections keeps the clients of a lost member, which all arrive at once, from filling Requests and SmallWrites.
	MaxReconnections = minSmallWrites / 2
	// MaxWriteWork limits SmallWrites and LargeWrites. The unit is one op or one deleted znode, so a full pool takes
	// about an eighth of a second to apply.
	MaxWriteWork = 20_000

	// multiOpBytes is the memory that a unit of MultiOps stands for. The pool is as large as Bytes.
	multiOpBytes = 512
	// ConnectionWatches has one unit for each connectionWatchBytes of the limit of Bytes, but at least
	// minConnectionWatches.
	connectionWatchBytes = 128
	minConnectionWatches = 1_000_000
	// With their headroom, these pools stay below the limits of the event hub and of the queue of renewals, and leave
	// room there for streams with one path and for renewals of one session.
	maxStreamPaths   = 768 << 10
	maxLiveLeases    = 50_000
	maxUnknownLeases = 10_000
)

// Config configures a Table. A zero selects the default.
type Config struct {
	MaxRequests int
	MaxStreams  int
	// MaxBytes is the limit of the pool Bytes.
	MaxBytes int64
	// MaxConnections bounds all connections of clients, including the headroom and those on probation.
	MaxConnections int
	// MaxSessions and MaxWatches are the limits that the state machine enforces. The default is no limit.
	MaxSessions, MaxWatches int
	// Logger receives a warning when a client is throttled. It may be nil.
	Logger *slog.Logger
}

// Table holds the pools of a member and the usage of its clients. It is safe for concurrent use.
type Table struct {
	rejections      *Turnstile
	pacedRejections atomic.Int64 // the number of requests that wait at rejections

	log *slog.Logger

	mu        sync.Mutex // guards the fields below, and all clients, claims and tickets of the Table
	pools     [numPools]pool
	users     map[string]*client
	addresses map[netip.Addr]*client
	sweepAt   int // the number of clients at which the idle ones are next forgotten
	probation probation
	parked    parking
	warnings  warningBudget

	smallParses, largeParses parseBudget
}

// New returns a Table with nothing in use.
func New(cfg Config) (*Table, error) {
	if cfg.MaxRequests < 0 || cfg.MaxStreams < 0 {
		return nil, fmt.Errorf("limits: a limit cannot be negative: %d requests, %d streams", cfg.MaxRequests, cfg.MaxStreams)
	}
	if cfg.MaxBytes < 0 || cfg.MaxConnections < 0 || cfg.MaxSessions < 0 || cfg.MaxWatches < 0 {
		return nil, fmt.Errorf("limits: a limit cannot be negative: %d bytes, %d connections, %d sessions, %d watches",
			cfg.MaxBytes, cfg.MaxConnections, cfg.MaxSessions, cfg.MaxWatches)
	}
	t := &Table{
		log:   cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
		users: map[string]*client{}, addresses: map[netip.Addr]*client{}, sweepAt: 2 * maxIdleClients,
	}
	connections := int64(cmp.Or(cfg.MaxConnections, DefaultMaxConnections))
	t.rejections = NewTurnstile()
	t.probation.limit = int(min(max(connections/16, 1), maxProbation))
	sizes := [numPools]capacity{
		Requests:          withHeadroom(int64(cmp.Or(cfg.MaxRequests, DefaultMaxRequests)), minRequestHeadroom),
		Streams:           withHeadroom(int64(cmp.Or(cfg.MaxStreams, DefaultMaxStreams)), minRequestHeadroom),
		Pipelines:         withHeadroom(MaxPipelines, 0),
		TreeReads:         withHeadroom(MaxTreeReads, 8),
		Searches:          withHeadroom(MaxSearches, 4),
		Restores:          {limit: 1},
		Backups:           withHeadroom(MaxBackups, 4),
		Bytes:             withHeadroom(cmp.Or(cfg.MaxBytes, DefaultMaxBytes), 0),
		Connections:       within(max(connections-int64(t.probation.limit), 1)),
		Compute:           {limit: int64(max(1, runtime.GOMAXPROCS(0)/2))},
		Drains:            withHeadroom(4, 4),
		InitialStates:     withHeadroom(MaxInitialStates, 0),
		StreamPaths:       withHeadroom(maxStreamPaths, 0),
		ConnectionWatches: withHeadroom(max(cfg.MaxBytes/connectionWatchBytes, minConnectionWatches), 0),
		SmallWrites:       withHeadroom(minSmallWrites, 0),
		LargeWrites:       withHeadroom(minLargeWrites, 0),
		MultiOps:          withHeadroom(cmp.Or(cfg.MaxBytes, DefaultMaxBytes)/multiOpBytes, 0),
		LiveLeases:        withHeadroom(maxLiveLeases, 0),
		UnknownLeases:     withHeadroom(maxUnknownLeases, 0),
		RenewalLane:       withHeadroom(4096, 0),
		BulkRenewalLane:   withHeadroom(16, 8),
		OperatorLane:      withHeadroom(64, 0),
		Sessions:          within(int64(cfg.MaxSessions)),
		Watches:           within(int64(cfg.MaxWatches)),
		Reconnections:     withHeadroom(MaxReconnections, 0),
	}
	for p, size := range sizes {
		t.pools[p].capacity = size
	}
	t.smallParses.limit = maxSmallParseBytes
	t.largeParses.limit = MaxParseBytes
	return t, nil
}

// minRequestHeadroom keeps room for a few clients even if an operator sets a very low limit of requests or streams.
const minRequestHeadroom = 64

// MostStreams returns the number of streams that a Table with the given Config.MaxStreams can admit, including the
// headroom.
func MostStreams(maxStreams int) int {
	c := withHeadroom(int64(cmp.Or(maxStreams, DefaultMaxStreams)), minRequestHeadroom)
	return int(c.limit + c.headroom)
}

// InUse returns the number of units that are taken.
func (t *Table) InUse(p Pool) int64 { return t.Usage(p).InUse }

// Limit returns the number of units that one client may take if no other client needs them.
func (t *Table) Limit(p Pool) int64 { return t.Usage(p).Limit }
