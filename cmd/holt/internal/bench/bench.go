// Package bench measures a cluster with a closed-loop load generator, in which each client has one connection and one
// request in flight. It compares the results with two baselines: a bare net/http server in a separate process, and a
// loop that appends records to a file and syncs each one. The cluster and the baseline are measured in alternating
// turns, so both see the same background load.
//
// The benchmark writes only below one znode of its own, which it removes even after an interrupt, and it finishes
// within a bounded time. It does not start a cluster. The baselines run on the local machine without TLS, so a ratio is
// only meaningful if the cluster runs on the same machine.
package bench

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"runtime"
	"slices"
	"strings"
	"time"
)

// Work is a workload.
type Work string

// The workloads, in the order in which they are measured.
const (
	Read   Work = "read"         // GET at local consistency
	Linear Work = "linearizable" // GET at linearizable consistency
	Write  Work = "write"        // PUT without a precondition
	Mixed  Work = "mixed"        // Config.Mix percent Read, and the rest Write
	Piped  Work = "pipeline"     // sets over one POST /v1/pipeline per client; latency is from sending a line to its response
)

// Works returns all workloads.
func Works() []Work { return []Work{Read, Linear, Write, Mixed, Piped} }

// Limits of a run.
const (
	MaxClients  = 4096
	MaxCells    = 64 // a cell is one workload with one client count
	MaxKeys     = 100_000
	MaxSize     = 1 << 20 // bytes
	MaxDuration = 10 * time.Minute

	turns       = 2                // turns that the cluster and the baseline each get per cell
	cellSlack   = 10 * time.Second // extra time per cell for connecting and for the last responses
	setupTime   = 2 * time.Minute
	removeTime  = 30 * time.Second
	callTimeout = 15 * time.Second
)

// Config configures a benchmark run.
type Config struct {
	Endpoints []string // member URLs; the clients are spread over them
	Works     []Work
	Clients   []int         // client counts; each is combined with each workload
	Duration  time.Duration // measured time per cell, for the cluster and again for the baseline
	Warmup    time.Duration // unmeasured time before each of them
	Size      int           // bytes of data per znode
	Keys      int           // number of znodes
	Mix       int           // percentage of reads in Mixed
	Keyed     bool          // whether the lines of Piped have idempotency keys
	Dir       string        // directory for the fdatasync baseline; "" means the system's temporary directory
	// Bare starts the bare HTTP server; see StartBare. It is called once.
	Bare func(ctx context.Context, size int) (*Bare, error)
	// Row, if not nil, is called with the result of each cell as it finishes.
	Row func(Row)
	Log *slog.Logger
	// TLS configures https endpoints. If it is nil, the system's CAs are trusted.
	TLS *tls.Config
	// User and Password log in to the cluster, unless User is empty.
	User, Password string
}

// Validate returns an error if the configuration is invalid.
func (cfg *Config) Validate() error {
	cells := len(cfg.Works) * len(cfg.Clients)
	switch {
	case len(cfg.Endpoints) == 0:
		return errors.New("no endpoints")
	case cells == 0 || cells > MaxCells:
		return fmt.Errorf("%d workloads times %d client counts: there must be 1 to %d combinations", len(cfg.Works), len(cfg.Clients), MaxCells)
	case cfg.Duration <= 0 || cfg.Duration > MaxDuration || cfg.Warmup < 0 || cfg.Warmup > MaxDuration:
		return fmt.Errorf("a duration must be positive and at most %v", MaxDuration)
	case cfg.Size < 0 || cfg.Size > MaxSize:
		return fmt.Errorf("size %d: it must be 0 to %d bytes", cfg.Size, MaxSize)
	case cfg.Keys < 1 || cfg.Keys > MaxKeys:
		return fmt.Errorf("%d keys: there must be 1 to %d", cfg.Keys, MaxKeys)
	case cfg.Mix < 0 || cfg.Mix > 100:
		return fmt.Errorf("mix %d: it must be 0 to 100", cfg.Mix)
	case cfg.Bare == nil || cfg.Log == nil:
		return errors.New("Bare and Log must be given")
	}
	for _, n := range cfg.Clients {
		if n < 1 || n > MaxClients {
			return fmt.Errorf("%d clients: there must be 1 to %d", n, MaxClients)
		}
	}
	for _, w := range cfg.Works {
		if !slices.Contains(Works(), w) {
			return fmt.Errorf("unknown workload %q; choose from %v", w, Works())
		}
	}
	for _, e := range cfg.Endpoints {
		if u, err := parseEndpoint(e); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
			return fmt.Errorf("endpoint %q must have the form http://host:port or https://host:port", e)
		}
	}
	return nil
}

// parseEndpoint takes an endpoint without a scheme for plaintext. The client library gets it unchanged, so that it
// checks this assumption before it sends a login. The workloads start only after it has reached every endpoint.
func parseEndpoint(endpoint string) (*url.URL, error) {
	if !strings.Contains(endpoint, "://") {
		endpoint = "http://" + endpoint
	}
	return url.Parse(endpoint)
}

// Run measures every cell. After an error, including cancellation, the report contains the cells that were completed.
func Run(ctx context.Context, cfg Config) (report *Report, err error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cells := time.Duration(len(cfg.Works) * len(cfg.Clients))
	bounded, cancel := context.WithTimeout(ctx, setupTime+cells*(2*(cfg.Duration+cfg.Warmup)+cellSlack))
	defer cancel()
	report = &Report{Endpoints: cfg.Endpoints, Size: cfg.Size, Keys: cfg.Keys, Mix: cfg.Mix,
		DurationMS: cfg.Duration.Milliseconds(), WarmupMS: cfg.Warmup.Milliseconds(), CPUs: runtime.NumCPU(), Rows: []Row{}}

	bare, err := cfg.Bare(bounded, cfg.Size)
	if err != nil {
		return report, fmt.Errorf("starting the bare server: %w", err)
	}
	defer func() { err = errors.Join(err, bare.Stop()) }()
	disk, err := openDisk(cfg.Dir, cfg.Size)
	if err != nil {
		return report, fmt.Errorf("creating the file for the fdatasync baseline: %w", err)
	}
	defer func() { err = errors.Join(err, disk.close()) }()
	area, err := newDataset(cfg)
	if err != nil {
		return report, err
	}
	defer func() { // Clean up even if ctx is done.
		rest, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTime)
		defer cancel()
		err = errors.Join(err, area.remove(rest))
	}()
	if err := area.fill(bounded); err != nil {
		return report, err
	}
	for _, work := range cfg.Works {
		for _, n := range cfg.Clients {
			row, err := measureCell(bounded, cfg, area, bare.Addr, disk, work, n)
			if err != nil {
				return report, fmt.Errorf("%s, %d clients: %w", work, n, err)
			}
			report.Rows = append(report.Rows, row)
			if cfg.Row != nil {
				cfg.Row(row)
			}
		}
	}
	return report, nil
}

// measureCell measures one workload with n clients, alternating with its baseline.
func measureCell(ctx context.Context, cfg Config, a *dataset, bareAddr string, d *disk, work Work, n int) (Row, error) {
	run := a.pipeline(n).run
	if work != Piped {
		holt := newClientPool(n, a.hosts, a.request(work, cfg.Mix))
		defer holt.close()
		run = holt.run
	}
	runBaseline := d.run
	baselineName := "fdatasync"
	if work != Write && work != Piped {
		bare := newClientPool(n, []host{{addr: bareAddr}}, bareRequest())
		defer bare.close()
		runBaseline, baselineName = bare.run, "bare http"
	}
	runBaseline(ctx, cfg.Warmup)
	run(ctx, cfg.Warmup)
	var measured, baseline sample
	for range turns {
		baseline.add(runBaseline(ctx, cfg.Duration/turns))
		measured.add(run(ctx, cfg.Duration/turns))
	}
	if err := ctx.Err(); err != nil {
		return Row{}, err
	}
	return newRow(work, n, baselineName, &measured, &baseline), nil
}
