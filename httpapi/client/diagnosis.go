package client

import (
	"context"
	"io"
	"net/http"

	"holt/httpapi/wire"
)

// Diagnose returns what is wrong with the cluster, the worst first. It needs no quorum. If the cluster has a superuser, the
// caller must be one or belong to the monitor group.
func (c *Client) Diagnose(ctx context.Context) (*wire.Diagnosis, error) {
	return doJSON[wire.Diagnosis](ctx, c, &call{method: http.MethodGet, prefix: "/v1/diagnosis", allowStale: true, limit: MaxJSONAnswer})
}

// Bundle writes a gzipped tar archive for a bug report to w. It describes every member that the responding member can reach,
// and contains neither znode data nor secrets.
func (c *Client) Bundle(ctx context.Context, w io.Writer) error {
	_, _, err := c.download(ctx, &call{method: http.MethodGet, prefix: "/v1/diagnosis/bundle", allowStale: true, stream: true}, "bundle", w)
	return err
}
