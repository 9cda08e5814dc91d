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

// What a Config's zero values stand for.
const (
	// DefaultBodyTimeout is how long the body of a request may take to arrive.
	DefaultBodyTimeout = 30 * time.Second
	// DefaultHeartbeat is how long a stream may be silent.
	DefaultHeartbeat = 15 * time.Second
	// DefaultStreamLife is how long a stream lasts at most.
	DefaultStreamLife = time.Hour
	// DefaultStreamWriteTimeout is how long a client may take to accept a part of a stream.
	DefaultStreamWriteTimeout = 10 * time.Second
	// DefaultAnswerTimeout is how long an answer may take from the request's arrival until all of it is written;
	// a streamed one gets as much for each part.
	DefaultAnswerTimeout = 60 * time.Second
	// DefaultPipelineIdle is how long the client of a pipeline may send nothing.
	DefaultPipelineIdle = 5 * time.Minute
)

// Config is what an API is made of. Zero sizes and times stand for the defaults above.
type Config struct {
	Service *service.Service
	Cluster Cluster
	Logger  *slog.Logger
	// Restore is what PUT /v1/snapshot calls; nil answers 501.
	Restore Restorer

	// AllowedHosts are names the Host header may have besides localhost, loopback addresses and the address a request
	// came in at. A port in them is ignored; "*" allows every name.
	AllowedHosts []string
	// CORSOrigins lists the origins whose web pages may use the API, with credentials. AnyOrigin allows anonymous reads.
	CORSOrigins []string
	// RequirePrecondition refuses PUT and DELETE of a znode without If-Match or If-None-Match.
	RequirePrecondition bool
	// RequirePreconditionInTxns refuses set and delete in transactions and pipelines that have neither version nor czxid nor, before
	// them, a check of the same path.
	RequirePreconditionInTxns bool

	// Heartbeat is after how long without an event a stream says how far it is.
	Heartbeat time.Duration
	// StreamLife is how long a stream lasts at most. Each lasts at least half as long, by chance, so that they do not all
	// come back together.
	StreamLife time.Duration
	// StreamWriteTimeout is how long a client may take to accept a part of a stream.
	StreamWriteTimeout time.Duration

	BodyTimeout   time.Duration
	AnswerTimeout time.Duration
	// PipelineIdle is how long the client of a pipeline may send no line. One that it has begun must be there within BodyTimeout.
	PipelineIdle time.Duration

	// Core are the limits of what is behind the interfaces, to be shown by /v1/limits.
	Core CoreLimits

	// AccessLog has each request logged at level info. Otherwise it is at level debug.
	AccessLog bool
	// TrustedProxies are the proxies whose X-Forwarded-For names the client: in the log, of a session, of a failed login. Not for ACLs.
	TrustedProxies []netip.Prefix

	// Metrics counts requests; nil counts nothing. Package httpapi/metrics has the one for Prometheus.
	Metrics Metrics
	// MetricsHandler answers /metrics; nil answers 501.
	MetricsHandler http.Handler
	// UI is the web page; nil answers 501.
	UI UI
}

// CoreLimits are limits that the Proposer holds. Zero means none.
type CoreLimits struct {
	WaitingWrites     int64 // writes of one member that wait for their outcome; more are throttled
	WaitingWriteBytes int64 // of them together
	DiskReserveBytes  int64 // room on the leader's disk below which only deletes are taken
	Members           int64 // of the cluster
	Voters            int64 // of them, those that are to vote included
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
		c.Metrics = uncounted{}
	}
	return c
}
