// Package source converts between znodes and plain files: a YAML or JSON document, or a directory. Values keep the text
// that was typed. The package checks names and its own limits, and leaves the limits of a cluster to the caller.
package source

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"holt/raftfsm/textfile"
	"holt/raftfsm/znode"
)

const (
	// MaxBytes limits a file, and also the paths and data of a source after its aliases and links have been expanded.
	MaxBytes = 64 << 20
	// MaxValues limits the keys, list items and directory entries of a source after the same expansion.
	MaxValues = 1_000_000
	// MaxDepth limits the nesting of lists and merges. The limit on a path does the same for mappings and directories.
	MaxDepth = znode.MaxPathDepth
)

// Znode is a znode that a source describes.
type Znode struct {
	Path znode.Path
	Data string
	// HasData is false for a directory, and for a mapping without the key ".". An existing znode then keeps its data.
	HasData bool
	// Line is the line of a document that gave the data, or 0.
	Line int
}

// Tree is the contents of a source.
type Tree struct {
	// Znodes starts with the root and lists parents before their children.
	Znodes []Znode
	// FromDirectory means that the names which start with a dot were skipped.
	FromDirectory bool
	// HasKeys is false if the source is empty, or is only a scalar or a list.
	HasKeys bool
}

// IsEmpty reports whether the source has no keys, entries or data.
func (t *Tree) IsEmpty() bool { return len(t.Znodes) == 1 && !t.Znodes[0].HasData }

// Read reads a file or a directory as the subtree at root. Errors name the file, and the line if there is one.
func Read(name string, root znode.Path) (*Tree, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.IsDir() {
		return Parse(f, name, root)
	}
	top, err := filepath.Abs(name)
	if err == nil {
		top, err = filepath.EvalSymlinks(top)
	}
	if err != nil {
		return nil, err
	}
	b := newBuilder(root)
	if err := b.addDirectory(root, []string{top}); err != nil {
		return nil, err
	}
	return &Tree{Znodes: b.znodes, FromDirectory: true, HasKeys: len(b.znodes) > 1}, nil
}

// Parse is like Read for an open document. If name ends in .json, the document must be JSON.
func Parse(r io.Reader, name string, root znode.Path) (*Tree, error) {
	contents, err := textfile.ReadAll(r, name, MaxBytes)
	if err != nil {
		return nil, err
	}
	b := newBuilder(root)
	if err := b.addDocument(root, contents, strings.EqualFold(filepath.Ext(name), ".json")); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return &Tree{Znodes: b.znodes, HasKeys: b.hasKeys}, nil
}

// builder collects the znodes of a source within the limits.
type builder struct {
	znodes  []Znode
	index   map[znode.Path]int // into znodes
	values  int
	bytes   int
	hasKeys bool // whether a mapping of the document has had a key
}

func newBuilder(root znode.Path) *builder {
	return &builder{znodes: []Znode{{Path: root}}, index: map[znode.Path]int{root: 0}}
}

// charge counts values and bytes against the limits.
func (b *builder) charge(values, bytes int) error {
	b.values += values
	b.bytes += bytes
	switch {
	case b.values > MaxValues:
		return fmt.Errorf("the source expands to more than the limit of %d values", MaxValues)
	case b.bytes > MaxBytes:
		return fmt.Errorf("the source expands to more than the limit of %d bytes", MaxBytes)
	}
	return nil
}

// child returns the path of a child of parent, and adds its znode if it is new.
func (b *builder) child(parent znode.Path, name string) (znode.Path, error) {
	path, err := znode.ParsePath(parent.Child(name).String())
	if err != nil {
		return path, fmt.Errorf("invalid %w", err)
	}
	if _, exists := b.index[path]; !exists {
		b.index[path] = len(b.znodes)
		b.znodes = append(b.znodes, Znode{Path: path})
	}
	return path, b.charge(0, len(path.String()))
}

// setData gives data to a znode that has been added.
func (b *builder) setData(path znode.Path, data string, line int) error {
	z := &b.znodes[b.index[path]]
	if z.HasData {
		return fmt.Errorf("duplicate key: %.200q is already defined on line %d", path, z.Line)
	}
	*z = Znode{Path: path, Data: data, HasData: true, Line: line}
	return b.charge(0, len(data))
}

// addDirectory adds the entries of the last of dirs, which holds the real paths of the directories that led to it.
func (b *builder) addDirectory(at znode.Path, dirs []string) error {
	dir := dirs[len(dirs)-1]
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), ".") {
			continue
		}
		name := filepath.Join(dir, entry.Name())
		subdirectory, err := b.addEntry(at, name, entry.Type(), dirs)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if subdirectory != "" {
			if err := b.addDirectory(at.Child(entry.Name()), append(dirs, subdirectory)); err != nil {
				return err
			}
		}
	}
	return nil
}

// addEntry adds the znode of a directory entry. If the entry is a directory, it returns its real path.
func (b *builder) addEntry(parent znode.Path, name string, kind fs.FileMode, dirs []string) (subdirectory string, _ error) {
	b.values++
	path, err := b.child(parent, filepath.Base(name))
	if err != nil {
		return "", err
	}
	if kind&fs.ModeSymlink != 0 {
		if name, err = filepath.EvalSymlinks(name); err != nil {
			return "", fmt.Errorf("the link is broken: %w", err)
		}
		if relative, err := filepath.Rel(dirs[0], name); err != nil || !filepath.IsLocal(relative) {
			return "", fmt.Errorf("the link leads outside %s", dirs[0])
		}
	}
	if slices.Contains(dirs, name) {
		return "", fmt.Errorf("the link leads back to %s, which forms a loop", name)
	}
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		return name, nil
	}
	data, err := textfile.ReadRegular(name, MaxBytes)
	if err != nil {
		return "", err
	}
	return "", b.setData(path, string(data), 0)
}
