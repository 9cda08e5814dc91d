package client_test

import (
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// exportedCalls returns the functions of the package in dir as PACKAGE.NAME, and its methods as TYPE.NAME.
func exportedCalls(t *testing.T, dir string) (calls []string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(positions, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	p, err := doc.NewFromFiles(positions, files, dir)
	if err != nil {
		t.Fatal(err)
	}
	add := func(qualifier string, functions []*doc.Func) {
		for _, f := range functions {
			calls = append(calls, qualifier+"."+f.Name)
		}
	}
	add(p.Name, p.Funcs)
	for _, kind := range p.Types {
		add(p.Name, kind.Funcs)
		add(kind.Name, kind.Methods)
	}
	return calls
}

func TestReferenceListsEveryExportedCallOnce(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/go-client.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]int{}
	for _, cell := range regexp.MustCompile("(?m)^\\| `(.+?)` \\|").FindAllStringSubmatch(string(page), -1) {
		for call := range strings.SplitSeq(cell[1], "`, `") {
			rows[call]++
		}
	}
	for _, call := range slices.Concat(exportedCalls(t, "."), exportedCalls(t, "recipes")) {
		if rows[call] != 1 {
			t.Errorf("the reference has %d rows for %s, want 1", rows[call], call)
		}
		delete(rows, call)
	}
	for call := range rows {
		t.Errorf("the reference lists %s, which is not exported", call)
	}
}
