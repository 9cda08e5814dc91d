// Package source reads a file or a directory as a subtree, with the mapping of package document.
package source

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"holt/internal/base/filename"
	"holt/internal/base/textfile"
	"holt/internal/document"
	"holt/raftfsm/znode"
)

// Read reads a file or a directory as the subtree at root. Errors name the file, and the line if there is one.
func Read(name string, root znode.Path, options document.Options) (*document.Tree, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.IsDir() {
		return Parse(f, name, root, options)
	}
	top, err := filename.Abs(name)
	if err == nil {
		top, err = filepath.EvalSymlinks(top)
	}
	if err != nil {
		return nil, err
	}
	b := builder{document.NewBuilder(root, options)}
	b.FromDirectory = true
	if err := b.addDirectory(root, []string{top}); err != nil {
		return nil, err
	}
	return &b.Tree, nil
}

// Parse is like Read for an open document. The endings .json and .properties of the name select those formats.
func Parse(r io.Reader, name string, root znode.Path, options document.Options) (*document.Tree, error) {
	contents, err := textfile.ReadAll(r, name, document.MaxBytes)
	if err != nil {
		return nil, err
	}
	options.OnlyJSON = strings.EqualFold(filepath.Ext(name), ".json")
	options.Properties = strings.EqualFold(filepath.Ext(name), ".properties")
	tree, err := document.Parse(contents, root, options)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return tree, nil
}

// builder adds the entries of directories to a tree.
type builder struct{ *document.Builder }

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
		name := filename.Join(dir, entry.Name())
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
	path, err := b.AddEntry(parent, filepath.Base(name))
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
	data, err := textfile.ReadRegular(name, document.MaxBytes)
	if err != nil {
		return "", err
	}
	return "", b.SetData(path, string(data), 0)
}
