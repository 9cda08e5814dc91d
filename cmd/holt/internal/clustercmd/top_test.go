package clustercmd

import (
	"strings"
	"testing"

	"holt/httpapi/wire"
)

// holt top sums each client's rates and connections over the members, takes its highest load, and counts its sessions
// and a repeated report once. It sorts by the chosen column, and names busy pools and members without a report.
func TestTopAddsUpTheMembersReports(t *testing.T) {
	a := &wire.Clients{Member: "a", Pools: []wire.Pool{{Name: "streams", InUse: 90, Limit: 100}, {Name: "requests", InUse: 1, Limit: 100}}, Clients: []wire.Client{
		{Client: "10.0.0.1", Load: 0.5, Pool: "bytes", Connections: 3, Sessions: 7, RequestRate: 1},
		{Client: "10.0.0.2", Load: 0.6, Pool: "bytes", Connections: 9},
	}}
	b := &wire.Clients{Member: "b", Clients: []wire.Client{
		{Client: "10.0.0.1", Load: 0.9, Pool: "streams", Connections: 4, Sessions: 7, RequestRate: 2},
		{Client: "evil\x1b[2J", User: "evil\x1b[2J", Address: "10.0.0.3"},
	}}
	names, reports := []string{"a", "b", "c"}, []*wire.Clients{a, nil, b, a}
	var out strings.Builder
	if err := mergeClients(names, reports, "load").write(&out); err != nil {
		t.Fatalf("writing the merged reports failed: %v, want it to succeed", err)
	}
	want := `CLIENT         ADDRESS   LOAD  POOL     REQUESTS/S  DATA/S  REJECTED/S  IN FLIGHT  CONNECTIONS  STREAMS  SESSIONS  WATCHES
10.0.0.1       -         90%   streams  3.0         0 B     0.0         0          7            0        7         0
10.0.0.2       -         60%   bytes    0.0         0 B     0.0         0          9            0        0         0
"evil\x1b[2J"  10.0.0.3  0%    -        0.0         0 B     0.0         0          0            0        0         0
busy pool on member a: streams, 90 of 100 in use, 0 waiting
no report from c: the members are down, or are not in --endpoints (--discover asks all)
`
	if out.String() != want {
		t.Errorf("top printed\n%swant\n%s", &out, want)
	}
	if first := mergeClients(names, reports, "connections").Clients[0]; first.Client != "10.0.0.2" {
		t.Errorf("the client with the most connections is %+v, want 10.0.0.2", first)
	}
}
