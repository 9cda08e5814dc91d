package httpapi

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"log/slog"
	"math"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/go-chi/chi/v5"
	"go.yaml.in/yaml/v3"

	"holt/httpapi/codec"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// unusedBackend is a Proposer, Reader, Sessions and Cluster whose methods must not be called.
type unusedBackend struct {
	service.Proposer
	service.Reader
	service.Sessions
	Cluster
}

// memberless is a Cluster that knows of no members.
type memberless struct{ Cluster }

func (memberless) Status() Status { return Status{} }

func testConfig() Config {
	log := slog.New(slog.DiscardHandler)
	s, err := service.New(service.Config{Proposer: unusedBackend{}, Reader: unusedBackend{}, Sessions: unusedBackend{}, Hub: &watch.Hub{}, Logger: log})
	if err != nil {
		panic(err)
	}
	return Config{Service: s, Cluster: unusedBackend{}, Logger: log}
}

// wireCodes returns the codes that package wire declares.
func wireCodes(t *testing.T) (codes []string) {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), "wire/code.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(f, func(n ast.Node) bool {
		if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
			code, err := strconv.Unquote(lit.Value)
			if err != nil {
				t.Fatal(err)
			}
			codes = append(codes, code)
		}
		return true
	})
	return codes
}

func TestEveryErrorCodeIsInProblemKindsAndTheSpec(t *testing.T) {
	codes := wireCodes(t)
	for _, code := range codes {
		if p := codec.NewProblem(wire.Code(code), ""); http.StatusText(p.Status) == "" || p.Title == "" {
			t.Errorf("NewProblem(%s) = %+v, want a valid status and a title", code, p)
		}
	}
	listed := loadSpec(t).Components.Schemas["Code"].Value.Enum
	if len(listed) != len(codes) {
		t.Errorf("openapi.yaml lists %d codes, want %d", len(listed), len(codes))
	}
	for _, code := range listed {
		if !slices.Contains(codes, code.(string)) {
			t.Errorf("openapi.yaml lists %v, which package wire does not declare", code)
		}
	}
}

// Every error code of package znode that an HTTP request can get has an entry in problemKinds, the table of HTTP
// statuses and titles.
func TestEveryZnodeErrorCodeHasAProblemKind(t *testing.T) {
	for c := znode.BadArguments; c.String() != "unknown"; c++ {
		if c == znode.StaleTerm || c == znode.SessionUsed || c == znode.SessionMoved {
			continue // HTTP requests cannot get these.
		}
		if codec.NewProblem(wire.Code(c.String()), "").Status == 0 {
			t.Errorf("problemKinds has no entry for %s", c)
		}
	}
}

func TestEmbeddedSpecEqualsTheTopLevelOne(t *testing.T) {
	b, err := fs.ReadFile(os.DirFS(".."), "openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(b, openAPI) {
		t.Error("httpapi/openapi.yaml differs from the project's: copy it")
	}
}

func loadSpec(t *testing.T) *openapi3.T {
	t.Helper()
	doc, err := openapi3.NewLoader().LoadFromData(openAPI)
	if err != nil {
		t.Fatalf("loading openapi.yaml: %v", err)
	}
	return doc
}

func TestSpecAndItsExamplesAreValid(t *testing.T) {
	tier.Slow(t)
	if err := loadSpec(t).Validate(t.Context()); err != nil {
		t.Fatalf("validating openapi.yaml and its examples: %v, want no error", err)
	}
}

// walkSpec calls visit for every mapping in a decoded part of the spec.
func walkSpec(path string, value any, visit func(path string, mapping map[string]any)) {
	switch value := value.(type) {
	case map[string]any:
		visit(path, value)
		for key, child := range value {
			walkSpec(path+"."+key, child, visit)
		}
	case []any:
		for i, child := range value {
			walkSpec(path+"."+strconv.Itoa(i), child, visit)
		}
	}
}

// Every integer in openapi.yaml has the format int64 or a 32-bit maximum and is not an alternative of a oneOf. Every
// YAML body has a schema. Generators for Java, C# and Rust give 32 bits to an integer without a format. In TypeScript,
// a body is the union of its media types, so one without a schema hides the types of the others.
func TestSpecGivesGeneratorsUsableTypes(t *testing.T) {
	var spec any
	if err := yaml.Unmarshal(openAPI, &spec); err != nil {
		t.Fatal(err)
	}
	walkSpec("", spec, func(path string, mapping map[string]any) {
		maximum, bounded := mapping["maximum"].(int)
		fits32Bits := bounded && maximum <= math.MaxInt32
		types, _ := mapping["type"].([]any)
		isInteger := mapping["type"] == "integer" || slices.Contains(types, "integer")
		if isInteger && strings.HasSuffix(strings.TrimRight(path, "0123456789"), ".oneOf.") {
			t.Errorf("%s becomes a class in Java; use a list of types instead of oneOf", path)
		}
		if isInteger && mapping["format"] != "int64" && !fits32Bits {
			t.Errorf("%s needs format: int64, or a maximum that fits in 32 bits", path)
		}
		if strings.HasSuffix(path, ".content.application/yaml") && mapping["schema"] == nil {
			t.Errorf("%s needs a schema", path)
		}
	})
}

// The router and openapi.yaml have the same operations, with the same query parameters and precondition headers. No
// optional parameter has an example, because OpenAPI viewers would send it.
func TestRoutesAndSpecListTheSameOperationsAndParameters(t *testing.T) {
	a, err := New(testConfig())
	if err != nil {
		t.Fatal(err)
	}
	spec := loadSpec(t)
	routed, documented := map[string]bool{}, map[string]bool{}
	err = chi.Walk(a.mux, func(method, route string, handler http.Handler, _ ...func(http.Handler) http.Handler) error {
		path := strings.Replace(route, "/*", "/{path}", 1)
		routed[method+" "+path] = true
		if item := spec.Paths.Value(path); item != nil && item.GetOperation(method) != nil {
			checkParameters(t, handler.(*endpoint), item.GetOperation(method))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for path, item := range spec.Paths.Map() {
		for method := range item.Operations() {
			documented[method+" "+path] = true
		}
		if item.Get != nil {
			documented["HEAD "+path] = true // The spec states that every GET route supports HEAD.
		}
	}
	for r := range routed {
		if !documented[r] {
			t.Errorf("%s is not in openapi.yaml", r)
		}
	}
	for r := range documented {
		if !routed[r] {
			t.Errorf("%s is only in openapi.yaml", r)
		}
	}
}

// checkParameters compares the query parameters and preconditions of an endpoint with those of its operation.
func checkParameters(t *testing.T, e *endpoint, op *openapi3.Operation) {
	t.Helper()
	var declared []string
	for _, ref := range op.Parameters {
		p := ref.Value
		if p.In == "query" || slices.Contains(preconditionHeaders, p.Name) {
			declared = append(declared, p.Name)
		}
		if !p.Required && (p.Example != nil || len(p.Examples) > 0 || p.Schema.Value.Example != nil) {
			t.Errorf("%s: the optional parameter %s has an example, which viewers send", op.OperationID, p.Name)
		}
	}
	if op.OperationID == "getWatch" { // It shares its endpoint with /v1/watch, and the handler rejects a second path.
		declared = append(declared, "path")
	}
	accepted := slices.Concat(e.params, e.preconditions)
	slices.Sort(accepted)
	slices.Sort(declared)
	if !e.anyQuery && !slices.Equal(accepted, declared) {
		t.Errorf("%s accepts %v, but openapi.yaml declares %v", op.OperationID, accepted, declared)
	}
}
