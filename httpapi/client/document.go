package client

import (
	"context"
	"fmt"
	"net/http"

	"holt/httpapi/wire"
)

const documentsPrefix = "/v1/documents"

// Document describes the subtree that a read has decoded.
type Document struct {
	Tag  string // the quoted ETag of all its keys and values, for the Tag precondition and for CheckDocumentOp
	Zxid uint64 // the zxid of the state that served the read
}

// Document reads the subtree at path, without its ephemerals, into the value that v points to. It returns NoNode if the
// znode does not exist.
//
// Keys are matched with fields as by encoding/json. Each value is read as text and converted by the type of its field, so
// 1234 suits both a string and an int, and stays a string in an interface. A time.Duration is written as in "1m30s". A
// slice takes a JSON list or numbered children. An empty value counts as null, except in a string.
func (c *Client) Document(ctx context.Context, path string, v any, how Consistency) (*Document, error) {
	return c.DocumentIfChanged(ctx, path, "", v, how)
}

// DocumentIfChanged is like Document, but returns NotModified if the document still has the given ETag.
func (c *Client) DocumentIfChanged(ctx context.Context, path, tag string, v any, how Consistency) (*Document, error) {
	q := &call{method: http.MethodGet, prefix: documentsPrefix, path: path, query: how.queryWith("values", "text"), limit: MaxJSONAnswer}
	if tag != "" {
		q.header = map[string]string{"If-None-Match": tag}
	}
	a, err := c.do(ctx, q)
	if err != nil {
		return nil, err
	}
	if err := unmarshalDocument(a.body, v); err != nil {
		return nil, fmt.Errorf("the document at %s: %w", path, err)
	}
	return &Document{Tag: tagOf(a.header), Zxid: a.zxid}, nil
}

// DocumentOptions holds the options of PutDocument.
type DocumentOptions struct {
	// If is the precondition. With the Tag of a read, the write fails with BadVersion if any key has been added, changed or
	// removed since.
	If Precondition
	// Prune deletes the znodes that the document lacks, except for ephemerals and their ancestors.
	Prune bool
	// DryRun reports the changes without making them.
	DryRun bool
	// ListsAsChildren stores the items of a list as the children 0, 1 and so on, instead of as JSON.
	ListsAsChildren bool
	// ACL is the ACL of the new znodes, as in Making.
	ACL string
}

// PutDocument makes the subtree at path match v, in one transaction. A string or a []byte is the text of a JSON or YAML file.
// Any other value is encoded as by encoding/json, except that a time.Duration is written as in "1m30s".
func (c *Client) PutDocument(ctx context.Context, path string, v any, how DocumentOptions) (*wire.DocumentWritten, error) {
	body, err := marshalDocument(v)
	if err != nil {
		return nil, err
	}
	q := &call{method: http.MethodPut, prefix: documentsPrefix, path: path, body: body, write: !how.DryRun, limit: MaxJSONAnswer,
		query: Making{ACL: how.ACL}.query(), header: how.If.addHeader(map[string]string{"Content-Type": "application/yaml"})}
	setFlags(q.query, map[string]bool{"prune": how.Prune, "dry_run": how.DryRun})
	if how.ListsAsChildren {
		q.query.Set("lists", "children")
	}
	return doJSON[wire.DocumentWritten](ctx, c, q)
}
