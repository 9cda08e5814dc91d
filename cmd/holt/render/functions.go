package render

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"text/template"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// errNotInSnapshot aborts an execution that needs a larger snapshot.
var errNotInSnapshot = errors.New("the path is not in the snapshot")

// errOutdatedSnapshot aborts an execution that needs a newer snapshot.
var errOutdatedSnapshot = errors.New("the document keeps changing, and the history does not have its earlier state")

// znodeError is a missing or unreadable znode.
type znodeError struct{ problem wire.Problem }

func (e znodeError) Error() string { return e.problem.Detail }

func missing(p string) error {
	return znodeError{wire.Problem{Code: wire.NoNode, Title: "No such znode", Path: p, Detail: "the znode " + p + " does not exist"}}
}

func denied(p, what string) error {
	return znodeError{wire.Problem{Code: wire.NoAuth, Title: "Permission denied", Path: p, Detail: "no read permission on " + what}}
}

// Entry is a znode in the result of ls or tree.
type Entry struct {
	Name string // the path relative to the listed znode
	Path string
	Data string
}

// String returns the name, so that an Entry can be printed directly.
func (e Entry) String() string { return e.Name }

// execution is one run of a template against one snapshot.
type execution struct {
	ctx    context.Context
	client *client.Client
	snap   *snapshot
	used   dependencies

	documents map[documentKey]any // saves a request for each repeated call
}

type documentKey struct {
	path    string
	slashes client.Slashes
}

func (e *execution) functions() template.FuncMap {
	return template.FuncMap{
		"get":    e.get,
		"exists": func(p string) (bool, error) { return e.lookUp(p, znodeOnly) },
		"ls":     func(p string) ([]Entry, error) { return e.list(p, withChildren) },
		"tree":   func(p string) ([]Entry, error) { return e.list(p, withDescendants) },

		"document": e.document,
	}
}

// readableSubtrees returns the outermost listed paths, except for those that have an unreadable descendant.
func (e *execution) readableSubtrees() []string {
	return slices.DeleteFunc(e.used.watchOptions().Paths, func(p string) bool {
		return e.used[p] < withChildren || !e.snap.hasSubtree(p)
	})
}

// lookUp records a dependency on p and reports whether the znode exists. An unreadable znode is an error, so that it is
// never mistaken for a missing one.
func (e *execution) lookUp(p string, at depth) (exists bool, err error) {
	if _, err := znode.ParsePath(p); err != nil {
		return false, fmt.Errorf("invalid path %q: %w", p, err)
	}
	e.used.add(p, at)
	if !e.snap.scope.covers(p, at) {
		return false, errNotInSnapshot
	}
	if _, exists = e.snap.znodes[p]; exists || e.snap.hasAllChildren(path.Dir(p)) {
		return exists, nil
	}
	// A watch omits unreadable znodes silently, so only a direct read can tell the two cases apart.
	z, err := e.client.Stat(e.ctx, p, client.Local)
	switch {
	case errors.Is(err, client.NoNode):
		return false, nil
	case errors.Is(err, client.NoAuth):
		return false, denied(p, p)
	case err != nil:
		return false, err
	case z.Stat.Czxid <= e.snap.zxid:
		return false, denied(p, "an ancestor of "+p)
	}
	return false, nil // created after the snapshot
}

// get returns the data of a znode. If the znode does not exist, it returns the fallback, or an error if there is none.
func (e *execution) get(p string, fallback ...string) (string, error) {
	if len(fallback) > 1 {
		return "", errors.New("expected a path and at most one default")
	}
	switch exists, err := e.lookUp(p, znodeOnly); {
	case err != nil:
		return "", err
	case exists:
		return e.snap.znodes[p].data, nil
	case len(fallback) == 1:
		return fallback[0], nil
	}
	return "", missing(p)
}

// list returns the children or the descendants of root, sorted by name with parents first. It fails rather than leave out
// an unreadable one, because an incomplete list would look valid.
func (e *execution) list(root string, at depth) ([]Entry, error) {
	if exists, err := e.lookUp(root, at); err != nil {
		return nil, err
	} else if !exists {
		return nil, missing(root)
	}
	entries, prefix := []Entry{}, strings.TrimSuffix(root, "/")+"/"
	var visit func(parent string) error
	visit = func(parent string) error {
		if !e.snap.hasAllChildren(parent) {
			return denied(parent, "some children of "+parent)
		}
		for _, p := range e.snap.children[parent] {
			entries = append(entries, Entry{Name: p[len(prefix):], Path: p, Data: e.snap.znodes[p].data})
			if at == withDescendants {
				if err := visit(p); err != nil {
					return err
				}
			}
		}
		return nil
	}
	err := visit(root)
	return entries, err
}

// document returns the subtree at p as typed values.
func (e *execution) document(p string, options ...string) (any, error) {
	key := documentKey{path: p}
	for _, option := range options {
		if option != "slashes=escape" {
			return nil, errors.New(`the only option is "slashes=escape"`)
		}
		key.slashes = client.EscapeSlashes
	}
	if exists, err := e.lookUp(p, withDescendants); err != nil {
		return nil, err
	} else if !exists {
		return nil, missing(p)
	}
	if value, ok := e.documents[key]; ok {
		return value, nil
	}
	body, err := e.readDocument(e.client.WithSlashes(key.slashes), p)
	if err != nil {
		return nil, err
	}
	e.documents[key], err = parseJSON(string(body))
	return e.documents[key], err
}

// readDocument returns a document as it was in the snapshot, which itself lacks the types. It needs the history only if
// the document has changed since.
func (e *execution) readDocument(c *client.Client, p string) ([]byte, error) {
	var tag znode.DocumentTag
	e.snap.addToTag(&tag, p)
	body, read, err := c.DocumentJSON(e.ctx, p, client.Local)
	if err != nil || read.Tag == tag.String() {
		return body, err
	}
	body, read, err = c.At(client.AtZxid(e.snap.zxid)).DocumentJSON(e.ctx, p, client.Local)
	if err != nil || read.Tag != tag.String() {
		return nil, errOutdatedSnapshot
	}
	return body, nil
}
