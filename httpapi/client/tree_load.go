package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"holt/httpapi/wire"
)

// LoadOptions holds the options for LoadTree.
type LoadOptions struct {
	// Replace overwrites the data of existing znodes. By default they are left unchanged.
	Replace bool
	// Parents creates the missing parents of the target path.
	Parents bool
	// Preserve keeps the versions and times in each line's stat, and null data. It also lifts the cluster's zxid above
	// those in the lines. It requires the superuser.
	Preserve bool
}

// Loaded is the result of LoadTree.
type Loaded struct {
	wire.TreeLoaded
	// Replayed reports that the whole load had already been applied under the same idempotency key.
	Replayed bool
}

// LoadTree loads a subtree in the format that Tree produces with data. The znode in the first line is placed at path
// and the others below it.
//
// The tree is applied in batches. An interrupted load is resent from the start to the next member with the same
// idempotency key, so no batch is applied twice. LoadTree calls open again for that. If open fails, LoadTree returns
// the error that interrupted the load.
//
// The client's timeout bounds the time without progress, not the whole load. After an error, Problem.Line and
// Problem.Loaded say how far the load got. LoadTree closes every reader that open returns, possibly while a Read is in
// progress.
func (c *Client) LoadTree(ctx context.Context, path string, open func() (io.ReadCloser, error), how LoadOptions) (*Loaded, error) {
	q := &call{method: http.MethodPut, prefix: treePrefix, path: path, query: url.Values{}, write: true, limit: maxProblem,
		header: map[string]string{"Content-Type": ndjson}}
	setFlags(q.query, map[string]bool{"replace": how.Replace, "parents": how.Parents, "preserve": how.Preserve})
	input, err := open()
	if err != nil {
		return nil, err
	}
	u := &upload{input: input, reopen: open}
	a, err := c.doUpload(ctx, q, u)
	if errors.Is(u.inputErr, context.Canceled) && errors.Is(err, OutcomeUnknown) && u.body.progress().bytes > 0 {
		return nil, err // A cancellation has the same outcome whether the input or the request notices it first.
	}
	if u.inputErr != nil {
		return nil, fmt.Errorf("reading the tree: %w (earlier lines may have been loaded)", u.inputErr)
	}
	if err != nil {
		return nil, err
	}
	done := &Loaded{Replayed: a.replayed}
	if err := a.decode(q, &done.TreeLoaded); err != nil {
		return nil, err
	}
	return done, nil
}
