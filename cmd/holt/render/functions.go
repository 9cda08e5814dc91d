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

// maxGuesses limits the values that one execution guesses, because a wrong guess may keep a loop from ending.
const maxGuesses = MaxPaths

// execution is one run of a template against the data that a reader has so far.
type execution struct {
	*reader
	ctx context.Context

	// These fields describe the run up to its first guess, after which it may be in the wrong branch.
	used           dependencies
	announced      dependencies      // the constant subtrees of the blocks that were entered
	assumedMissing map[string]uint64 // the absent znodes that may be unreadable, with the zxids of their snapshots
	usedPreview    bool
	lacksSubtree   bool

	guessed []string // the znodes that had not been read, in the order of the calls
}

func newExecution(ctx context.Context, r *reader) *execution {
	return &execution{reader: r, ctx: ctx, used: dependencies{}, announced: dependencies{}, assumedMissing: map[string]uint64{}}
}

// isGuessing reports whether the execution continues only to find further paths for a preview.
func (e *execution) isGuessing() bool { return len(e.guessed) > 0 }

// cachedDocument saves a request for each repeated call, also in later executions.
type cachedDocument struct {
	value any
	tag   znode.DocumentTag
	zxid  uint64 // of the latest snapshot that the value is known to match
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

		announceFunction: e.announce,
	}
}

// announce records subtrees that the template is about to read. It prints nothing.
func (e *execution) announce(paths ...string) string {
	for _, p := range paths {
		if !e.isGuessing() && isPath(p) {
			e.announced.add(p, withChildren)
		}
	}
	return ""
}

// readableSubtrees returns the outermost listed paths, except for those that have an unreadable descendant.
func (e *execution) readableSubtrees() []string {
	return slices.DeleteFunc(e.used.watchOptions().Paths, func(p string) bool {
		return e.used[p] < withChildren || !e.snap.hasSubtree(p)
	})
}

// lookUp records a dependency on p and reports whether the znode exists. A znode that is known to be unreadable is an error.
// Any other absent znode is assumed to be missing, which reader.supply verifies before a result is used.
func (e *execution) lookUp(p string, at depth) (exists bool, err error) {
	if _, err := znode.ParsePath(p); err != nil {
		return false, fmt.Errorf("invalid path %q: %w", p, err)
	}
	source := e.source(p, at)
	if !e.isGuessing() {
		e.used.add(p, at)
		e.usedPreview = e.usedPreview || source != nil && source != e.snap
		e.lacksSubtree = source == nil && at != znodeOnly
	}
	if source == nil {
		if at != znodeOnly || len(e.guessed) == maxGuesses {
			return false, errNotInSnapshot
		}
		e.guessed = append(e.guessed, p)
		return false, nil
	}
	if _, exists = source.znodes[p]; exists || source.hasAllChildren(path.Dir(p)) || e.isGuessing() {
		return exists, nil
	}
	if check, ok := e.checks[p]; ok && check.zxid == source.zxid {
		return false, check.denial
	}
	e.assumedMissing[p] = source.zxid
	return false, nil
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
		return e.source(p, znodeOnly).znodes[p].data, nil
	case len(fallback) == 1:
		return fallback[0], nil
	case e.isGuessing():
		return "", nil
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
	cached, ok := e.documents[key]
	if ok && cached.zxid == e.snap.zxid {
		return cached.value, nil
	}
	var tag znode.DocumentTag
	e.snap.addToTag(&tag, p)
	unchanged := ok && cached.tag == tag && e.snap.hasSubtree(p) // The tag does not reflect unreadable keys.
	if !unchanged {
		if e.isGuessing() {
			return nil, errNotInSnapshot
		}
		body, err := e.readDocument(e.client.WithSlashes(key.slashes), p, tag)
		if err != nil {
			return nil, err
		}
		if cached.value, err = parseJSON(string(body)); err != nil {
			return nil, err
		}
	}
	e.documents[key] = cachedDocument{value: cached.value, tag: tag, zxid: e.snap.zxid}
	return cached.value, nil
}

// readDocument returns a document as it was in the snapshot, which itself lacks the types. It needs the history only if
// the document has changed since.
func (e *execution) readDocument(c *client.Client, p string, tag znode.DocumentTag) ([]byte, error) {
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
