package apitest

import (
	"log/slog"

	"holt/httpapi"
	"holt/internal/service"
)

// Aliases that let Config embed two types of the same name.
type (
	HTTPConfig    = httpapi.Config
	ServiceConfig = service.Config
)

// Config holds the settings of an API and of the service below it, so that a test can change either.
type Config struct {
	HTTPConfig
	ServiceConfig
	// Logger is used by both.
	Logger *slog.Logger
}

// Config returns the default configuration of an API on top of n. It discards the log.
func (n *Node) Config() Config {
	return Config{
		HTTPConfig: HTTPConfig{
			Cluster: n, Restore: n.Restore, RestoreWithAccess: n.RestoreWithAccess, RestoreGuardingAccess: n.RestoreGuardingAccess,
			RestoreReturningPolicies: n.RestoreReturningPolicies, Import: n.Import,
		},
		ServiceConfig: ServiceConfig{Proposer: n, Reader: n, Sessions: n, Monitor: n, Hub: n.Hub},
		Logger:        slog.New(slog.DiscardHandler),
	}
}

// NewAPI creates the service and the API.
func (c Config) NewAPI() (api *httpapi.API, err error) {
	c.HTTPConfig.Logger, c.ServiceConfig.Logger = c.Logger, c.Logger
	if c.Service, err = service.New(c.ServiceConfig); err != nil {
		return nil, err
	}
	return httpapi.New(c.HTTPConfig)
}
