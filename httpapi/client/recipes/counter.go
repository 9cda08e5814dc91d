package recipes

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"holt/httpapi/client"
)

// Counter is a number that many programs can add to. It is stored in a znode as decimal text.
type Counter struct {
	// ACL protects the znodes that the counter creates. The format is that of client.Making.ACL.
	ACL string

	client *client.Client
	path   string
}

// NewCounter returns the counter at a path. A missing znode counts as 0, and Add creates it with its parents.
func NewCounter(c *client.Client, path string) *Counter { return &Counter{client: c, path: path} }

// Value returns the current value, which includes every addition that completed before the call.
func (n *Counter) Value(ctx context.Context) (int64, error) {
	v, _, err := n.read(ctx, client.Linearizable)
	return v, err
}

// Add adds delta and returns the new value. Retries never add it twice. If the error is client.OutcomeUnknown, delta
// may or may not have been added.
func (n *Counter) Add(ctx context.Context, delta int64) (int64, error) {
	for {
		was, tag, err := n.read(ctx, client.Local)
		switch {
		case err != nil:
			return 0, err
		case delta > 0 && was > math.MaxInt64-delta, delta < 0 && was < math.MinInt64-delta:
			return 0, fmt.Errorf("%s: adding %d to %d would overflow the counter", n.path, delta, was)
		}
		text := strconv.AppendInt(nil, was+delta, 10)
		if tag == "" {
			_, err = n.client.CreateAs(ctx, n.path, text, client.Making{Parents: true, ACL: n.ACL})
		} else {
			_, err = n.client.Put(ctx, n.path, text, client.Tag(tag))
		}
		switch {
		case err == nil:
			return was + delta, nil
		case errors.Is(err, client.BadVersion), errors.Is(err, client.NodeExists), errors.Is(err, client.NoNode):
			continue // another client wrote first
		}
		return 0, err
	}
}

// read returns the value and the znode's ETag, which is empty if the znode does not exist.
func (n *Counter) read(ctx context.Context, how client.Consistency) (v int64, tag string, err error) {
	z, err := n.client.Get(ctx, n.path, how)
	if errors.Is(err, client.NoNode) {
		return 0, "", nil
	}
	if err != nil {
		return 0, "", err
	}
	v, err = strconv.ParseInt(strings.TrimSpace(string(z.Data)), 10, 64)
	if err != nil {
		return 0, "", fmt.Errorf("%s does not contain a number: %w", n.path, err)
	}
	return v, z.Tag, nil
}
