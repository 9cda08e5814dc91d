package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
)

// testID identifies a top-level test by the directory of its package and its name.
type testID struct{ dir, name string }

// selection is a set of tests.
type selection map[testID]bool

// arguments returns the arguments with which "go test" runs the selection.
func (s selection) arguments() []string {
	packages, names := map[string]bool{}, map[string]bool{}
	for test := range s {
		packages["./"+test.dir] = true
		names[test.name] = true
	}
	pattern := "-run=^(" + strings.Join(slices.Sorted(maps.Keys(names)), "|") + ")$"
	return append([]string{pattern}, slices.Sorted(maps.Keys(packages))...)
}

// checkRan returns an error that names the selected tests which are not among the finished ones.
func (s selection) checkRan(finished selection) error {
	var missing []string
	for test := range s {
		if !finished[test] {
			missing = append(missing, "NOT RUN\t"+test.dir+"\t"+test.name)
		}
	}
	if missing == nil {
		return nil
	}
	slices.Sort(missing)
	return errors.New(strings.Join(missing, "\n"))
}

// selectTests returns the tests that call the given function of package tier, or whose TestMain calls its variant for
// packages. A call in a helper is an error, because no tier would run its callers.
func selectTests(root fs.FS, mark string) (selection, error) {
	all, err := testFunctions(root)
	if err != nil {
		return nil, err
	}
	tests := selection{}
	for dir, functions := range all {
		whole := slices.ContainsFunc(functions, func(f *ast.FuncDecl) bool { return calls(f, "tier."+mark+"Package") })
		for _, f := range functions {
			switch marked := calls(f, "tier."+mark); {
			case isTest(f) && (marked || whole):
				tests[testID{dir, f.Name.Name}] = true
			case marked:
				return nil, fmt.Errorf("%s: %s calls tier.%s, which belongs in the first line of a test", dir, f.Name, mark)
			}
		}
	}
	if len(tests) == 0 {
		return nil, fmt.Errorf("no test calls tier.%s", mark)
	}
	return tests, nil
}

// testFunctions returns the functions of the test files that this system builds, by directory.
func testFunctions(root fs.FS) (map[string][]*ast.FuncDecl, error) {
	functions := map[string][]*ast.FuncDecl{}
	system := build.Default
	system.OpenFile = func(name string) (io.ReadCloser, error) { return root.Open(name) }
	return functions, fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if base := entry.Name(); entry.IsDir() && (base[0] == '.' || base == "node_modules" || base == "testdata") {
			return fs.SkipDir
		}
		if !strings.HasSuffix(name, "_test.go") {
			return nil
		}
		if built, err := system.MatchFile(path.Dir(name), entry.Name()); !built {
			return err
		}
		source, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, declaration := range file.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok {
				functions[path.Dir(name)] = append(functions[path.Dir(name)], f)
			}
		}
		return nil
	})
}

func isTest(f *ast.FuncDecl) bool {
	name := f.Name.Name
	return name != "TestMain" && (strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz") || strings.HasPrefix(name, "Example"))
}

func calls(f *ast.FuncDecl, callee string) bool {
	for node := range ast.Preorder(f) {
		if call, ok := node.(*ast.CallExpr); ok && types.ExprString(call.Fun) == callee {
			return true
		}
	}
	return false
}
