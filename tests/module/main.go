// Command module copies the files tracked by git to a directory and renames the module to HOST/PATH. If the copy is
// published at that path, "go get" and "go install" work without a replace directive.
//
//	go run ./tests/module HOST/PATH DIR
package main

import (
	"bytes"
	"fmt"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: go run ./tests/module HOST/PATH DIR")
		os.Exit(2)
	}
	if err := write(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "module:", err)
		os.Exit(1)
	}
}

// write copies the current checkout to a directory that must be empty or not exist, and gives the module the new name.
func write(name, dir string) error {
	if entries, err := os.ReadDir(dir); err == nil && len(entries) > 0 {
		return fmt.Errorf("%s is not empty", dir)
	}
	old, err := command(".", "go", "list", "-m")
	if err != nil {
		return err
	}
	old = strings.TrimSpace(old)
	if err := copyFile("go.mod", filepath.Join(dir, "go.mod"), old, name); err != nil {
		return err
	}
	if _, err := command(dir, "go", "mod", "edit", "-module="+name); err != nil {
		return err
	}
	if _, err := command(dir, "go", "list", "-m"); err != nil {
		return err // Reject an invalid module name before copying the other files.
	}
	files, err := command(".", "git", "ls-files", "-z", "--", ":!go.mod")
	if err != nil {
		return err
	}
	for file := range strings.SplitSeq(strings.TrimSuffix(files, "\x00"), "\x00") {
		if err := copyFile(file, filepath.Join(dir, file), old, name); err != nil {
			return err
		}
	}
	return nil
}

// command runs a program in dir and returns its standard output.
func command(dir, program string, args ...string) (string, error) {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", cmd, err)
	}
	return string(out), nil
}

// copyFile copies one file or symbolic link, replacing the old module name with the new one.
func copyFile(from, to, old, name string) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	if info.Mode()&os.ModeSymlink != 0 {
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		return os.Symlink(target, to)
	}
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if text, err = renamed(from, text, old, name); err != nil {
		return err
	}
	return os.WriteFile(to, text, info.Mode().Perm())
}

// renamed returns a file's contents with the module name replaced in Go imports, in the names of nested modules, and
// in the package paths of the linter configuration.
func renamed(file string, text []byte, old, name string) ([]byte, error) {
	switch {
	case file == ".golangci.yml":
		return bytes.ReplaceAll(text, []byte(" "+old+"/"), []byte(" "+name+"/")), nil
	case filepath.Base(file) == "go.mod":
		return bytes.Replace(text, []byte("module "+old+"/"), []byte("module "+name+"/"), 1), nil
	case filepath.Ext(file) == ".go":
		return reimported(file, text, old, name)
	}
	return text, nil
}

// reimported rewrites the imports of a Go file. It works from last to first so that earlier offsets remain valid.
func reimported(file string, text []byte, old, name string) ([]byte, error) {
	set := token.NewFileSet()
	parsed, err := parser.ParseFile(set, file, text, parser.ImportsOnly)
	if err != nil {
		return nil, err
	}
	for _, spec := range slices.Backward(parsed.Imports) {
		path := spec.Path
		if !strings.HasPrefix(path.Value, `"`+old+`/`) {
			continue
		}
		at := set.Position(path.Pos()).Offset + 1
		text = append(text[:at:at], append([]byte(name), text[at+len(old):]...)...)
	}
	return text, nil
}
