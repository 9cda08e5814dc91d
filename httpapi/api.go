package httpapi

import (
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/go-chi/chi/v5"

	"holt/sessions/limits"
	"holt/sessions/service"
)

// API serves HTTP requests and is safe for concurrent use. It starts no background goroutines. Call EndStreams before
// shutting down its server.
type API struct {
	cfg           Config
	service       *service.Service
	settings      service.Settings
	limits        *limits.Table
	log           *slog.Logger
	meter         StreamMetrics
	origins       *http.CrossOriginProtection
	corsOrigins   map[string]bool // Config.CORSOrigins, normalized
	hosts         hostList
	requests      sync.Pool // of *request
	streamBudgets streamBudgets
	locks         lockTable
	pipelineLines atomic.Uint64

	mux               chi.Router
	readEndpoint      *endpoint // see shortcut
	keepaliveEndpoint *endpoint

	ending   chan struct{} // closed when streams and long polls must end
	endsOnce sync.Once     // closes ending

	accessLevel slog.Level // the level of the access log
}

// New returns an API, or an error if cfg is invalid.
func New(cfg Config) (*API, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	a := &API{cfg: cfg.withDefaults(), log: cfg.Logger, origins: http.NewCrossOriginProtection(),
		service: cfg.Service, settings: cfg.Service.Settings(), limits: cfg.Service.Limits(), ending: make(chan struct{})}
	a.corsOrigins = make(map[string]bool)
	for _, text := range cfg.CORSOrigins {
		origin, err := ParseOrigin(text)
		if err != nil {
			return nil, fmt.Errorf("httpapi: %w", err)
		}
		a.corsOrigins[origin] = true
	}
	a.hosts.fill(cfg.AllowedHosts, cfg.Cluster)
	a.requests.New = func() any { return new(request) }
	a.meter = a.cfg.Metrics.Streams()
	a.accessLevel = a.cfg.accessLevel()
	a.route()
	return a, nil
}

// Handler returns the API as an http.Handler.
func (a *API) Handler() http.Handler { return handler{a} }

// handler is a type of its own so that NewServer can recognize it.
type handler struct{ api *API }

func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if e := h.api.shortcut(r); e != nil {
		e.ServeHTTP(w, r)
		return
	}
	h.api.mux.ServeHTTP(w, r)
}

// EndStreams ends all streams, long polls and pipelines, which would otherwise keep the server from shutting down.
// Streams that are requested later end at once. It may be called more than once.
func (a *API) EndStreams() { a.endsOnce.Do(func() { close(a.ending) }) }
