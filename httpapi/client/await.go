package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"
)

// Await waits until the znode's ETag differs from tag, which comes from an earlier response, and then reads the znode.
// If tag is empty, it waits until the znode exists. It returns NotModified if nothing has changed after wait, and
// NoNode if the znode was deleted or has not been created. Await misses no change, but reports only the latest of
// several.
//
// Once the client has reached a member, Await survives outages for the whole wait, or until its Session is lost. It can
// then overrun wait by the client's timeout plus the session timeout.
func (c *Client) Await(ctx context.Context, path, tag string, wait time.Duration) (*Znode, error) {
	q := &call{method: http.MethodGet, prefix: znodesPrefix, path: path, limit: MaxDataAnswer,
		header: map[string]string{"Accept": rawData}}
	a, err := c.await(ctx, q, tag, wait)
	if err != nil {
		return nil, err
	}
	return znodeOf(q, a)
}

// AwaitChildren is like Await for a znode's list of children. The tag comes from an earlier Page. A change to a child's
// data does not change the list.
func (c *Client) AwaitChildren(ctx context.Context, path string, want ChildrenQuery, tag string, wait time.Duration) (*Page, error) {
	q := &call{method: http.MethodGet, prefix: "/v1/children", path: path, query: want.values(), limit: MaxJSONAnswer}
	a, err := c.await(ctx, q, tag, wait)
	if err != nil {
		return nil, err
	}
	return want.pageOf(q, a)
}

// await sends one long poll after another until one has a result or the wait is over.
func (c *Client) await(ctx context.Context, q *call, tag string, wait time.Duration) (*response, error) {
	q.poll = &poll{until: time.Now().Add(wait)}
	if q.query == nil {
		q.query = url.Values{}
	}
	if tag != "" {
		if q.header == nil {
			q.header = map[string]string{}
		}
		q.header["If-None-Match"] = Tag(tag).value
	}
	for {
		q.poll.rejected = time.Time{}
		a, err := c.do(ctx, q)
		switch {
		case err == nil:
			return a, nil
		case q.poll.final:
			return nil, err
		case tag == "" && errors.Is(err, NoNode), tag != "" && errors.Is(err, NotModified):
		default:
			return nil, err
		}
	}
}
