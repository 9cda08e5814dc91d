package httpapi_test

import (
	"strings"
	"testing"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// newCluster is a Node that awaits data until its first write.
type newCluster struct {
	httpapi.Cluster
	earlierMembers []string
}

func (n *newCluster) configure(c *apitest.Config) {
	n.Cluster = c.Cluster
	c.Cluster = n
	c.AwaitsData = func(s *znode.State) bool { return !s.HasData() }
	c.AwaitsInit = c.AwaitsData
}

func (n *newCluster) Status() httpapi.Status {
	s := n.Cluster.Status()
	s.AwaitsData = s.Zxid == 0
	s.AwaitsInit = s.AwaitsData
	s.EarlierMembers = n.earlierMembers
	return s
}

// The zxid stays low, so that the clients of a lost cluster still reject this one. A repetition writes nothing, and does not
// need all members.
func TestInitEndsTheWaitWithOneWrite(t *testing.T) {
	s := start(t, new(newCluster).configure)
	if p := s.do("GET /v1/znodes/").fails(503, wire.Behind); !strings.Contains(p.Detail, "'holt cluster init'") {
		t.Errorf("a read of a new cluster has the detail %q, want it to name the command", p.Detail)
	}
	if !read[wire.ClusterReport](s.do("GET /v1/cluster?verbose=true")).AwaitingInit {
		t.Error("the status of a new cluster lacks awaiting_init")
	}
	for attempt := range 2 {
		got := read[wire.Cluster](s.do("POST /v1/cluster/init").is(200))
		if got.AwaitingData || got.Zxid != 1 || got.Initialized != (attempt == 0) {
			t.Errorf("attempt %d returned %+v, want a serving cluster at zxid 1, initialized only by attempt 0",
				attempt, got)
		}
		s.do("GET /v1/znodes/").is(200)
		s.Fail(apitest.Faults{Others: []httpapi.Member{{ID: "n2"}}})
	}
}

func TestInitRefusesIfTheClusterMayBeMeantToHaveData(t *testing.T) {
	for _, tt := range []struct {
		name    string
		reports map[string]httpapi.Report
		status  int
		code    wire.Code
		detail  string
	}{
		{"a silent member", nil, 409, wire.ReconfigUnsafe, "n2 may have the data"},
		{"a member that has not caught up", map[string]httpapi.Report{"n2": {}}, 409, wire.ReconfigUnsafe, "n2 may have the data"},
		{"a restore", map[string]httpapi.Report{"n2": {Ready: true, ExpectsData: true}}, 400, wire.BadArguments, "n2 has HOLT_AWAIT_DATA"},
		{"an import", map[string]httpapi.Report{"n2": {Ready: true, AwaitsImport: true}}, 400, wire.BadArguments, "HOLT_ZOOKEEPER_AWAIT_IMPORT"},
		{"a seed", map[string]httpapi.Report{"n2": {Ready: true, RequiresSeed: true}}, 503, wire.Behind, "HOLT_SEED"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := start(t, new(newCluster).configure)
			s.Fail(apitest.Faults{Others: []httpapi.Member{{ID: "n2"}}, Reports: tt.reports})
			if p := s.do("POST /v1/cluster/init").fails(tt.status, tt.code); !strings.Contains(p.Detail, tt.detail) {
				t.Errorf("the detail is %q, want it to contain %q", p.Detail, tt.detail)
			}
			s.do("GET /v1/znodes/").fails(503, wire.Behind)
		})
	}
}

// A sole founder that has lost its disk is a whole cluster, so only the calls of a survivor show that it had data.
func TestInitRefusesAfterAMemberOfAnEarlierClusterHasCalled(t *testing.T) {
	s := start(t, (&newCluster{earlierMembers: []string{"m2"}}).configure)
	if p := s.do("POST /v1/cluster/init").fails(409, wire.ReconfigUnsafe); !strings.Contains(p.Detail, "m2 of another cluster") {
		t.Errorf("the detail is %q, want it to name m2", p.Detail)
	}
	s.do("GET /v1/znodes/").fails(503, wire.Behind)
}

// A restore can complete after the member has seen that the cluster awaits data.
func TestInitKeepsTheDataOfTheRoot(t *testing.T) {
	s := start(t, (&detailedCluster{awaitsData: true}).configure)
	s.do("PUT /v1/znodes/\n\nrestored").is(200)
	s.do("POST /v1/cluster/init")
	if got := s.do("GET /v1/znodes/").is(200).body; got != "restored" {
		t.Errorf("after the request, the root has the data %q, want it unchanged", got)
	}
}
