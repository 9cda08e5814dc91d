package httpapi_test

import (
	"strings"
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/raftfsm/znode"
)

func TestInvalidConfigsAreRejected(t *testing.T) {
	n := apitest.NewNode()
	defer n.Close()
	for i, tt := range []struct {
		want   string
		change func(*apitest.Config)
	}{
		{"Proposer", func(c *apitest.Config) { c.Proposer = nil }},
		{"Reader", func(c *apitest.Config) { c.Reader = nil }},
		{"Cluster", func(c *apitest.Config) { c.Cluster = nil }},
		{"Sessions", func(c *apitest.Config) { c.Sessions = nil }},
		{"Hub", func(c *apitest.Config) { c.Hub = nil }},
		{"Logger", func(c *apitest.Config) { c.Logger = nil }},
		{"16777217", func(c *apitest.Config) { c.MaxDataBytes = znode.MaxDataBytes + 1 }},
		{"-1", func(c *apitest.Config) { c.MaxDataBytes = -1 }},
		{"-7 requests", func(c *apitest.Config) { c.Limits.MaxRequests = -7 }},
		{"-3 streams", func(c *apitest.Config) { c.Limits.MaxStreams = -3 }},
		{"negative", func(c *apitest.Config) { c.ZxidWait = -1 }},
		{"negative", func(c *apitest.Config) { c.Heartbeat = -1 }},
		{"100ms", func(c *apitest.Config) { c.MinSessionTimeout = 99 * time.Millisecond }},
		{"24h", func(c *apitest.Config) { c.MaxSessionTimeout = 25 * time.Hour }},
		{"above the maximum", func(c *apitest.Config) { c.MinSessionTimeout = 2 * time.Hour }},
		{"superuser", func(c *apitest.Config) { c.Login.Super = "root:secret" }},
		{`":7070"`, func(c *apitest.Config) { c.AllowedHosts = []string{"ok", ":7070"} }},
	} {
		cfg := n.Config()
		tt.change(&cfg)
		if _, err := cfg.NewAPI(); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("case %d: NewAPI() returned the error %v, want one with %q", i, err, tt.want)
		}
	}
}
