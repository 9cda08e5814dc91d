package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"holt/httpapi/wire"
)

// DefaultPage is the number of children per page when ChildrenQuery.Limit is 0.
const DefaultPage = 1000

// ChildrenQuery selects children of a znode and the details to return for each.
type ChildrenQuery struct {
	Limit       int    // maximum number of children per page; 0 means DefaultPage
	Offset      int    // number of children to skip; cannot be combined with After or Prefix
	After       string // return only names that sort after this one
	Prefix      string // return only names with this prefix
	WithStat    bool
	WithData    bool
	WithACL     bool
	Consistency Consistency // applies to the first page; later pages are at least as recent
}

// Child is a child of a znode, with the details that the query requested.
type Child struct {
	Name string
	Stat *wire.Stat // nil unless WithStat
	Data []byte     // nil unless WithData

	ACL  []wire.ACLEntry // nil unless WithACL
	Mode Mode            // empty unless the query requested any detail
}

// Page is a range of a znode's children, sorted by name.
type Page struct {
	Path     string
	Stat     wire.Stat // the stat of the parent
	Children []Child
	Next     string // the ChildrenQuery.After value for the next page; empty on the last page
	Offset   int64  // number of children that sort before the requested range
	LeftOut  int64  // number of children omitted because details were requested and the caller may not read them
	Tag      string
	Zxid     uint64
}

// Children reads one page of a znode's children. It returns NoNode if the znode does not exist.
func (c *Client) Children(ctx context.Context, path string, want ChildrenQuery) (*Page, error) {
	q := &call{method: http.MethodGet, prefix: "/v1/children", path: path, query: want.values(), limit: MaxJSONAnswer}
	a, err := c.do(ctx, q)
	if err != nil {
		return nil, err
	}
	return want.pageOf(q, a)
}

// pageOf decodes the response to the query.
func (want ChildrenQuery) pageOf(q *call, a *response) (p *Page, err error) {
	p = &Page{Tag: tagOf(a.header), Zxid: a.zxid}
	if want.WithStat || want.WithData || want.WithACL {
		err = p.decodeFull(a.body)
	} else {
		err = p.decodeNames(a.body)
	}
	if err != nil {
		return nil, invalidResponseError(q, a.endpoint, a.header, err)
	}
	return p, nil
}

// AllChildren iterates over a znode's children, reading them page by page. It stops after the last child or the first
// error. The pages are not a consistent snapshot: a child that is created or deleted during the iteration may or may
// not appear. Every other child appears exactly once.
func (c *Client) AllChildren(ctx context.Context, path string, want ChildrenQuery) iter.Seq2[Child, error] {
	return func(yield func(Child, error) bool) {
		want := want // Every use of the sequence starts at the first page.
		for {
			p, err := c.Children(ctx, path, want)
			if err != nil {
				yield(Child{}, err)
				return
			}
			for _, child := range p.Children {
				if !yield(child, nil) {
					return
				}
			}
			if p.Next == "" {
				return
			}
			want.After, want.Offset = p.Next, 0
		}
	}
}

func (want ChildrenQuery) values() url.Values {
	v := want.Consistency.query()
	if want.Limit == 0 {
		want.Limit = DefaultPage
	}
	v.Set("limit", strconv.Itoa(want.Limit))
	if want.Offset != 0 {
		v.Set("offset", strconv.Itoa(want.Offset))
	}
	if want.After != "" {
		v.Set("after", want.After)
	}
	if want.Prefix != "" {
		v.Set("prefix", want.Prefix)
	}
	var include []string
	if want.WithStat {
		include = append(include, "stat")
	}
	if want.WithData {
		include = append(include, "data")
	}
	if want.WithACL {
		include = append(include, "acl")
	}
	if include != nil {
		v.Set("include", strings.Join(include, ","))
	}
	return v
}

func (p *Page) decodeNames(body []byte) error {
	var in wire.Children
	if err := json.Unmarshal(body, &in); err != nil {
		return err
	}
	p.Path, p.Stat, p.Next, p.Offset = in.Path, in.Stat, in.Next, in.Offset
	for _, name := range in.Children {
		p.Children = append(p.Children, Child{Name: name})
	}
	return nil
}

func (p *Page) decodeFull(body []byte) error {
	var in wire.ChildrenWith
	if err := json.Unmarshal(body, &in); err != nil {
		return err
	}
	p.Path, p.Stat, p.Next, p.Offset = in.Path, in.Stat, in.Next, in.Offset
	p.LeftOut = in.LeftOut
	for _, c := range in.Children {
		child := Child{Name: c.Name, Stat: c.Stat, Mode: Mode(c.Mode)}
		if c.Data != nil {
			data, err := Decode(*c.Data, c.Encoding)
			if err != nil {
				return fmt.Errorf("child %q: %w", c.Name, err)
			}
			child.Data = data
		}
		if c.ACL != nil {
			child.ACL = *c.ACL
		}
		p.Children = append(p.Children, child)
	}
	return nil
}

// Decode returns the bytes represented by the data and encoding fields of a JSON response.
func Decode(data, encoding string) ([]byte, error) {
	switch encoding {
	case wire.UTF8:
		return []byte(data), nil
	case wire.Base64:
		return base64.StdEncoding.DecodeString(data)
	}
	return nil, fmt.Errorf("unknown encoding %q", encoding)
}
