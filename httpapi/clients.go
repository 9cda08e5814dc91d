package httpapi

import (
	"cmp"
	"math"
	"net/http"
	"slices"

	"holt/httpapi/wire"
	"holt/internal/service/limits"
)

// defaultClientRows is the number of clients that are listed without the parameter limit.
const defaultClientRows = 100

// getClients handles GET /v1/clients. It lists the clients of this member, the heaviest first.
func (a *API) getClients(req *request) error {
	limit, err := req.limit(defaultClientRows, maxRows)
	if err != nil {
		return err
	}
	order, given := req.query.get("sort")
	weight := clientOrders[order]
	if given && order != "load" && weight == nil {
		return badArguments("sort must be load, requests, bytes, connections, streams, sessions, watches or rejections, not " + quoted(order))
	}
	if err := req.requireAlive(); err != nil {
		return err
	}
	out := wire.Clients{Member: a.cfg.Cluster.Status().Name}
	for p := range limits.Pools() {
		u := a.service.PoolUsage(p)
		out.Pools = append(out.Pools, wire.Pool{Name: p.String(), InUse: u.InUse, Limit: u.Limit, Waiting: u.Waiting, Rejections: u.Rejections})
	}
	usage, err := a.service.Clients(&req.caller)
	if err != nil {
		return err
	}
	rows := make([]wire.Client, len(usage))
	for i := range usage {
		rows[i] = clientRow(&usage[i], out.Pools)
	}
	if weight == nil {
		weight = suspicion(rows)
	}
	slices.SortFunc(rows, func(a, b wire.Client) int {
		return cmp.Or(cmp.Compare(weight(&b), weight(&a)), cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Client, b.Client))
	})
	out.Count, out.Clients = len(rows), rows[:min(len(rows), limit)]
	req.setOwnZxid()
	return req.writeValue(http.StatusOK, &out)
}

// clientOrders maps the values of the parameter sort, except load, to the weight of a client.
var clientOrders = map[string]func(*wire.Client) float64{
	"requests":    func(c *wire.Client) float64 { return c.RequestRate + float64(c.RequestsInFlight) },
	"bytes":       func(c *wire.Client) float64 { return c.ByteRate + float64(c.BytesInFlight) },
	"connections": func(c *wire.Client) float64 { return float64(c.Connections) },
	"streams":     func(c *wire.Client) float64 { return float64(c.Streams) },
	"sessions":    func(c *wire.Client) float64 { return float64(c.Sessions) },
	"watches":     func(c *wire.Client) float64 { return float64(c.Watches) },
	"rejections":  func(c *wire.Client) float64 { return c.RejectionRate },
}

// suspicion returns the weight for the default order, which puts the most likely cause of an overload first. It adds a
// client's load to its shares of the recent rejections and, with less weight, of the recent traffic.
func suspicion(all []wire.Client) func(*wire.Client) float64 {
	// The totals start above zero, so that having all of a trickle counts for little.
	rejections, requests, bytes := 0.1, 100.0, float64(1<<20)
	for i := range all {
		rejections, requests, bytes = rejections+all[i].RejectionRate, requests+all[i].RequestRate, bytes+all[i].ByteRate
	}
	return func(c *wire.Client) float64 {
		return c.Load + c.RejectionRate/rejections + (c.RequestRate/requests+c.ByteRate/bytes)/4
	}
}

// clientRow describes a client. pools is indexed by limits.Pool.
func clientRow(u *limits.ClientUsage, pools []wire.Pool) wire.Client {
	round := func(x float64) float64 { return math.Round(x*1000) / 1000 }
	row := wire.Client{
		Client: u.ID.String(), User: u.ID.User,
		Requests: u.Requests.Total, Bytes: u.Bytes.Total, Rejections: u.Rejections.Total,
		RequestRate: round(u.Requests.Rate), ByteRate: round(u.Bytes.Rate), RejectionRate: round(u.Rejections.Rate),
		RequestsInFlight: u.Held[limits.Requests], BytesInFlight: u.Held[limits.Bytes], Connections: u.Held[limits.Connections],
		Streams: u.Held[limits.Streams], Pipelines: u.Held[limits.Pipelines],
		Sessions: u.Held[limits.Sessions], Watches: u.Held[limits.Watches] + u.Held[limits.ConnectionWatches],
	}
	if u.ID.Address.IsValid() {
		row.Address = u.ID.Address.String()
	}
	for p := range limits.Pools() {
		// Compute, Drains and Restores have so few units that ordinary use fills them.
		if load := float64(u.Held[p]) / float64(pools[p].Limit); load > row.Load && p != limits.Compute && p != limits.Drains && p != limits.Restores {
			row.Load, row.Pool = load, p.String()
		}
	}
	row.Load = round(row.Load)
	return row
}
