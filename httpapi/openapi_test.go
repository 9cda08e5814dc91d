package httpapi

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/go-chi/chi/v5"

	"holt/httpapi/wire"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// nothing is a Proposer, Reader, Sessions and Cluster that is never asked.
type nothing struct {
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
	s, err := service.New(service.Config{Proposer: nothing{}, Reader: nothing{}, Sessions: nothing{}, Hub: &watch.Hub{}, Logger: log})
	if err != nil {
		panic(err)
	}
	return Config{Service: s, Cluster: nothing{}, Logger: log}
}

// wireCodes are the codes that package wire declares.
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

func TestEveryCodeHasItsRowAndItsPlaceInTheContract(t *testing.T) {
	codes := wireCodes(t)
	if len(codes) != len(problemKinds) {
		t.Errorf("%d codes, %d rows", len(codes), len(problemKinds))
	}
	for _, code := range codes {
		k, ok := problemKinds[wire.Code(code)]
		if !ok || http.StatusText(k.status) == "" || k.title == "" {
			t.Errorf("%s: row %+v", code, k)
		}
	}
	listed := loadSpec(t).Components.Schemas["Code"].Value.Enum
	if len(listed) != len(codes) {
		t.Errorf("openapi.yaml lists %d codes, there are %d", len(listed), len(codes))
	}
	for _, code := range listed {
		if !slices.Contains(codes, code.(string)) {
			t.Errorf("openapi.yaml lists %v, which there is not", code)
		}
	}
}

func TestEveryRefusalOfTheDomainHasACode(t *testing.T) {
	for c := znode.BadArguments; c.String() != "unknown"; c++ {
		if c == znode.StaleTerm || c == znode.SessionUsed || c == znode.SessionMoved {
			continue // only a leader's own proposals can have them
		}
		if _, ok := problemKinds[wire.Code(c.String())]; !ok {
			t.Errorf("%s is no code of wire's", c)
		}
	}
}

func TestTheEmbeddedContractIsTheProjects(t *testing.T) {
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
		t.Fatal(err)
	}
	if err := doc.Validate(t.Context()); err != nil {
		t.Fatal(err)
	}
	return doc
}

func TestEveryRouteIsInTheContractAndTheReverse(t *testing.T) {
	a, err := New(testConfig())
	if err != nil {
		t.Fatal(err)
	}
	routed, documented := map[string]bool{}, map[string]bool{}
	err = chi.Walk(a.mux, func(method, route string, _ http.Handler, _ ...func(http.Handler) http.Handler) error {
		routed[method+" "+strings.Replace(route, "/*", "/{path}", 1)] = true
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for path, item := range loadSpec(t).Paths.Map() {
		for method := range item.Operations() {
			documented[method+" "+path] = true
		}
		if item.Get != nil {
			documented["HEAD "+path] = true // the contract says so for all of them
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
