package httpapi_test

import (
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// The limits are those that the cluster's version permits.
func TestReportedLimitsFollowTheClusterVersion(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.ZooKeeperSessionTimeoutMax = time.Minute })
	for rules, legacy := range map[znode.Rules]bool{znode.Version8Rules: true, znode.Version9Rules: false} {
		old := *s.state()
		old.Rules = rules
		s.Fail(apitest.Faults{Old: &old})
		l := read[wire.Limits](s.do("GET /v1/limits").is(200))
		if (l.PathBytes == 4096) != legacy || (l.TxnOps == 1024) != legacy || l.ZooKeeperSessionTimeoutMaxMs != 60_000 {
			t.Errorf("the limits are %+v, want those of version 8 = %t, and ZooKeeper sessions of up to a minute", l, legacy)
		}
	}
}
