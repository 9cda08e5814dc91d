package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"time"

	"holt/sessions/service"
)

// Defaults for the zero values in Config.
const (
	// DefaultBodyTimeout bounds the time for the body of a request to arrive.
	DefaultBodyTimeout = 30 * time.Second
	// DefaultHeartbeat is the interval of bookmarks on an idle stream.
	DefaultHeartbeat = 15 * time.Second
	// DefaultStreamLife is the maximum lifetime of a stream.
	DefaultStreamLife = time.Hour
	// DefaultStreamWriteTimeout bounds the time for a client to accept one write to a stream.
	DefaultStreamWriteTimeout = 10 * time.Second
	// DefaultAnswerTimeout bounds the time from the arrival of a request to the end of its response. A streamed
	// response gets this much time for each part.
	DefaultAnswerTimeout = 60 * time.Second
	// DefaultPipelineIdle bounds the time for which the client of a pipeline may send nothing.
	DefaultPipelineIdle = 5 * time.Minute
)

// Config configures an API. Service, Cluster and Logger are required. A zero duration selects the default.
type Config struct {
	Service *service.Service
	Cluster Cluster
	Logger  *slog.Logger
	// Restore serves PUT /v1/snapshot. If it is nil, the route responds with 501.
	Restore Restorer
	// RestoreWithAccess replaces Restore if the request has with_access=true.
	RestoreWithAccess Restorer
	// RestoreGuardingAccess replaces Restore for another cluster's backup with access rules, unless the request has
	// keep_access=true. It fails with command.ErrDropsAccess. If it is nil, Restore is used.
	RestoreGuardingAccess Restorer
	// Import replaces Restore if the request has exact_import=true.
	Import Restorer
	// Connections adds the connections of another protocol to the descriptions of sessions. It may be nil.
	Connections ConnectionFinder

	// AllowedHosts lists the names accepted in the Host header, in addition to localhost, loopback addresses, the
	// address on which the request arrived and the hosts of members. Ports are ignored, and "*" allows every name.
	AllowedHosts []string
	// CORSOrigins lists the origins whose web pages may use the API, with credentials. AnyOrigin allows anonymous reads.
	CORSOrigins []string
	// RequirePrecondition rejects a PUT or DELETE of a znode that has neither If-Match nor If-None-Match.
	RequirePrecondition bool
	// RequirePreconditionInTxns rejects a set or delete op in a transaction or pipeline unless it has a version or a
	// czxid, or follows a check of the same path.
	RequirePreconditionInTxns bool

	// Heartbeat is the interval at which an idle stream sends a bookmark.
	Heartbeat time.Duration
	// StreamLife is the maximum lifetime of a stream. Each stream lasts a random time between half of it and all of it,
	// so that clients do not all reconnect at once.
	StreamLife time.Duration
	// StreamWriteTimeout bounds the time for a client to accept one write to a stream.
	StreamWriteTimeout time.Duration

	BodyTimeout   time.Duration
	AnswerTimeout time.Duration
	// PipelineIdle bounds the time between two lines of a pipeline. A line that has begun must be complete within
	// BodyTimeout.
	PipelineIdle time.Duration

	// ZooKeeperSessionTimeoutMax is reported by GET /v1/limits. It is 0 if the member has no ZooKeeper port.
	ZooKeeperSessionTimeoutMax time.Duration
	// Core holds the limits of the Raft layer, which GET /v1/limits reports.
	Core CoreLimits

	// AccessLog logs each request at level info instead of debug.
	AccessLog bool
	// TrustedProxies lists the proxies whose X-Forwarded-For header supplies service.Caller.Address. ACLs never use it.
	TrustedProxies []netip.Prefix

	// Metrics counts requests, and may be nil. Package httpapi/metrics implements it for Prometheus.
	Metrics Metrics
	// MetricsHandler serves /metrics. If it is nil, the route responds with 501.
	MetricsHandler http.Handler
	// IsManaged reports whether only a superuser may add the named member. A member's own credentials can then update its
	// record, but not create it. If IsManaged is nil, every member may add itself.
	IsManaged func(name string) bool
	// Diagnoser serves /v1/diagnosis. If it is nil, those routes respond with 501.
	Diagnoser Diagnoser
	// Activity serves the timeline and the samples. If it is nil, those routes respond with 501.
	Activity Activity
	// UI serves the web UI. If it is nil, its routes respond with 501.
	UI UI
}

// CoreLimits holds limits that the Raft layer enforces. Zero means no limit.
type CoreLimits struct {
	WaitingWrites     int64 // writes on one member that wait for their outcome; more are throttled
	WaitingWriteBytes int64 // total size of those writes
	DiskReserveBytes  int64 // free space on the leader's disk below which only deletes are accepted
	Members           int64 // members of the cluster
	Voters            int64 // voters, including members that are about to become voters
}

// Validate returns an error if the Config is invalid.
func (c *Config) Validate() error {
	switch {
	case c.Service == nil || c.Cluster == nil || c.Logger == nil:
		return errors.New("httpapi: Service, Cluster and Logger are required")
	case min(c.Heartbeat, c.StreamLife, c.StreamWriteTimeout, c.BodyTimeout, c.AnswerTimeout, c.PipelineIdle) < 0:
		return errors.New("httpapi: a timeout is negative")
	}
	for _, host := range c.AllowedHosts {
		if hostName(host) == "" {
			return fmt.Errorf("httpapi: allowed host %q has no name", host)
		}
	}
	return nil
}

func (c Config) withDefaults() Config {
	c.BodyTimeout = cmp.Or(c.BodyTimeout, DefaultBodyTimeout)
	c.AnswerTimeout = cmp.Or(c.AnswerTimeout, DefaultAnswerTimeout)
	c.PipelineIdle = cmp.Or(c.PipelineIdle, DefaultPipelineIdle)
	c.Heartbeat = cmp.Or(c.Heartbeat, DefaultHeartbeat)
	c.StreamLife = cmp.Or(c.StreamLife, DefaultStreamLife)
	c.StreamWriteTimeout = cmp.Or(c.StreamWriteTimeout, DefaultStreamWriteTimeout)
	if c.Metrics == nil {
		c.Metrics = noMetrics{}
	}
	return c
}
