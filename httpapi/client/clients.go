package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"holt/httpapi/wire"
)

// ClientsOptions selects the clients that Clients returns.
type ClientsOptions struct {
	// Sort is load, requests, bytes, connections, streams, sessions, watches or rejections. The default is load.
	Sort string
	// Limit is the maximum number of clients. The default is 100.
	Limit int
}

// Clients returns the heaviest clients of the responding member, and the usage of its pools. It needs the same
// permission as membership changes, and works while the member is overloaded.
func (c *Client) Clients(ctx context.Context, o ClientsOptions) (*wire.Clients, error) {
	query := url.Values{}
	if o.Sort != "" {
		query.Set("sort", o.Sort)
	}
	if o.Limit != 0 {
		query.Set("limit", strconv.Itoa(o.Limit))
	}
	return doJSON[wire.Clients](ctx, c, &call{method: http.MethodGet, prefix: "/v1/clients", query: query, allowStale: true, limit: MaxJSONAnswer})
}
