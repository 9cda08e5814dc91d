package mutations

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

	"holt/tests/tier"
)

// switchSource is added to each mutated package. The directory of the executable names the active mutation, because a variable of
// the environment would not reach the tests that start their own binary again.
const switchSource = `
import ("os"; "path/filepath")

var activeMutation = func() string {
	executable, _ := os.Executable()
	return filepath.Base(filepath.Dir(executable))
}()
`

var errNotCombined = errors.New("the combined build lacks the mutation")

// A combined build contains every mutation that lies within one function, each behind a switch. Compiling takes much longer
// than most tests, and this way each package is compiled only once.
type combined struct {
	root     string
	scratch  string
	overlay  []string                // the environment in which Go compiles the switches
	switches map[mutation]string     // the name of the directory that activates a mutation
	compiled map[string]func() error // compiles the tests of a package, once
	controls map[string]func() error // runs a test of a compiled package without a mutation, once
}

// combine prepares the combined build of mutations. It keeps its files in scratch.
func combine(root, scratch string, mutations []mutation) (*combined, error) {
	c := &combined{root: root, scratch: scratch, switches: map[mutation]string{}, compiled: map[string]func() error{}, controls: map[string]func() error{}}
	files := map[string]string{} // the source with its switches, by path
	inserts := map[string][]insert{}
	for i, m := range mutations {
		path, _, err := m.apply(root)
		if err != nil || m.file != "" {
			continue // It is left to mutation.verify.
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		name := "mutation-" + strconv.Itoa(i)
		branch, ok := m.branch(name, string(source), file)
		if !ok {
			continue
		}
		files[path], inserts[path] = string(source), append(inserts[path], branch)
		files[filepath.Join(filepath.Dir(path), "active_mutation.go")] = "package " + file.Name.Name + switchSource
		c.switches[m] = name
		c.compiled[m.testDir()] = sync.OnceValue(func() error { return c.compile(m.testDir()) })
		c.controls[m.testDir()+" "+m.test] = sync.OnceValue(func() error { return m.checkControl(c.runTest(m, "without-"+name)) })
	}
	for path, list := range inserts {
		slices.SortStableFunc(list, func(a, b insert) int { return b.offset - a.offset })
		for _, in := range list {
			files[path] = files[path][:in.offset] + in.text + files[path][in.offset:]
		}
	}
	var err error
	c.overlay, err = writeOverlay(scratch, files)
	return c, err
}

// An insert is a text to add to a file.
type insert struct {
	offset int
	text   string
}

// branch returns the statement that starts the function around the snippet, and runs a mutated copy of that function if the
// mutation with this name is active. It reports false if no function contains the snippet.
func (m mutation) branch(name, source string, file *ast.File) (insert, bool) {
	offset := func(pos token.Pos) int { return int(pos - file.FileStart) }
	text := func(node ast.Node) string { return source[offset(node.Pos()):offset(node.End())] }
	for _, decl := range file.Decls {
		f, ok := decl.(*ast.FuncDecl)
		// In a copy, recover would no longer be called directly by the deferred function.
		if !ok || f.Body == nil || !strings.Contains(text(f.Body), m.old) || strings.Contains(text(f.Body), "recover()") {
			continue
		}
		fields := f.Type.Params.List
		if f.Recv != nil {
			fields = slices.Concat(f.Recv.List, fields)
		}
		var params, args []string
		for _, field := range fields {
			for _, param := range field.Names {
				if param.Name != "_" {
					params = append(params, param.Name+" "+strings.Replace(text(field.Type), "...", "[]", 1))
					args = append(args, param.Name)
				}
			}
		}
		signature, statement := "func("+strings.Join(params, ", ")+") ", "%s; return"
		if f.Type.Results != nil {
			signature, statement = signature+text(f.Type.Results), "return %s"
		}
		call := signature + strings.Replace(text(f.Body), m.old, m.new, 1) + "(" + strings.Join(args, ", ") + ")"
		return insert{offset(f.Body.Lbrace) + 1, fmt.Sprintf("\nif activeMutation == %q {\n"+statement+"\n}\n", name, call)}, true
	}
	return insert{}, false
}

// verify is like mutation.verify, but a mutation that survives it may still be caught in a build of its own. The switch does
// not reach a binary that the test builds or copies.
func (c *combined) verify(m mutation) error {
	name, ok := c.switches[m]
	if !ok {
		return errNotCombined
	}
	if err := c.compiled[m.testDir()](); err != nil {
		return err
	}
	if err := c.controls[m.testDir()+" "+m.test](); err != nil {
		return err
	}
	return m.checkCaught(c.runTest(m, name))
}

// binary returns the path of the test binary of the package in dir.
func (c *combined) binary(dir string) string {
	return filepath.Join(c.scratch, dir, filepath.Base(dir)+".test")
}

func (c *combined) compile(dir string) error {
	cmd := exec.Command("go", "test", "-vet=off", "-c", "-o", c.binary(dir), "./"+dir)
	cmd.Dir, cmd.Env = c.root, testEnvironment(c.overlay...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w, or another mutation in the same build does not:\n%s", errBuild, out)
	}
	return nil
}

// runTest runs the test of m from a new directory with this name.
func (c *combined) runTest(m mutation, name string) (string, error) {
	binary := c.binary(m.testDir())
	link := filepath.Join(c.scratch, name, filepath.Base(binary))
	if err := errors.Join(os.Mkdir(filepath.Dir(link), 0o700), os.Link(binary, link)); err != nil {
		return err.Error(), err
	}
	cmd := exec.Command(link, "-test.v", "-test.timeout=10m", "-test.run=^"+m.test+"$")
	cmd.Dir, cmd.Env = filepath.Join(c.root, m.testDir()), testEnvironment()
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestACombinedBuildActivatesOneMutationAtATime(t *testing.T) {
	tier.Long(t)
	root := t.TempDir()
	if err := os.CopyFS(root, fstest.MapFS{
		"go.mod": {Data: []byte("module m")},
		"m/m.go": {Data: []byte(`package m
			const factor = 10
			type T struct{}
			func (T) sum(_ bool, terms ...int) (n int) {
				defer func() { n *= factor }()
				n, last := terms[0], terms[1]
				n += last
				return
			}
			func add(p *int) { *p += 5; _ = "untested" }`)},
		"m/m_test.go": {Data: []byte(`package m
			import "testing"
			func TestSum(t *testing.T) { var n int; if add(&n); (T{}).sum(true, n, 2) != 70 { t.Fail() } }`)},
	}); err != nil {
		t.Fatal(err)
	}
	want := map[mutation]error{
		{pkg: "m", old: "n += last", new: "n -= last", test: "TestSum"}:    nil,
		{pkg: "m", old: "n += last", new: "n = last + n", test: "TestSum"}: errSurvived,
		{pkg: "m", old: "+= 5", new: "+= 6", test: "TestSum"}:              nil,
		{pkg: "m", old: "untested", new: "changed", test: "TestSum"}:       errSurvived,
		{pkg: "m", old: "+= 5", new: "+= 7", test: "TestRenamed"}:          errControl,
		{pkg: "m", old: "= 10", new: "= 11", test: "TestSum"}:              errNotCombined,
		{pkg: "m", old: "absent", new: "x", test: "TestSum"}:               errNotCombined,
	}
	together, err := combine(root, t.TempDir(), slices.Collect(maps.Keys(want)))
	if err != nil {
		t.Fatal(err)
	}
	for m, want := range want {
		if err := together.verify(m); !errors.Is(err, want) {
			t.Errorf("verify(%+v) = %v, want %v", m, err, want)
		}
	}
}
