package httpapi

import (
	"fmt"
	"log/slog"
	"net/http"
	"sync"

	"github.com/go-chi/chi/v5"

	"holt/sessions/limits"
	"holt/sessions/service"
)

// API answers HTTP requests. It starts no goroutines of its own and needs no closing, but EndStreams before its server is
// shut down; it may be used by any number of goroutines.
type API struct {
	cfg         Config
	service     *service.Service
	settings    service.Settings
	limits      *limits.Table
	log         *slog.Logger
	meter       StreamMetrics
	mux         *chi.Mux
	endpoints   map[target]*endpoint
	unrouted    RouteMetrics
	origins     *http.CrossOriginProtection
	corsOrigins map[string]bool // Config.CORSOrigins, normalized
	hosts       hostList
	requests    sync.Pool // of *request
	streaming   streaming // what streams share
	locks       lockTable

	ending   chan struct{} // closed when streams and long polls must end
	endsOnce sync.Once     // closes ending

	accessLevel slog.Level // of the line that each request is
}

// New makes an API; the error says what is wrong with the Config.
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
	a.requests.New = func() any { return &request{api: a, found: chi.NewRouteContext()} }
	a.unrouted, a.meter = a.cfg.Metrics.Route("", ""), a.cfg.Metrics.Streams()
	a.accessLevel = a.cfg.accessLevel()
	a.route()
	return a, nil
}

// Handler is the API as an http.Handler.
func (a *API) Handler() http.Handler { return http.HandlerFunc(a.serve) }

// EndStreams ends what would not end by itself: streams, which their clients take up again elsewhere, and long polls. It
// is for a server about to be shut down, and may be called more than once; streams that are asked for later end at once.
func (a *API) EndStreams() { a.endsOnce.Do(func() { close(a.ending) }) }
