package httpapi_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
)

// No response schema in openapi.yaml forbids additional properties. Real responses still validate against these open
// schemas, including those that must match exactly one alternative of a oneOf.
func TestResponseSchemasAllowNewFields(t *testing.T) {
	doc, err := loadDocument()
	if err != nil {
		t.Fatal(err)
	}
	eachResponseSchema(doc, func(s *openapi3.Schema) {
		if allowed := s.AdditionalProperties.Has; allowed != nil && !*allowed {
			t.Fatalf("the schema that requires %v forbids new fields", s.Required)
		}
	})
	// Open objects must still match only one alternative of a oneOf.
	s := start(t)
	s.client.Transport.(*specValidator).doc = doc
	s.do("PUT /v1/znodes/a").is(201)
	for _, target := range []string{"cluster", "cluster?verbose=true", "children", "children?include=stat", "quotas?all=true", "policies?all=true"} {
		s.do("GET /v1/" + target).is(200)
	}
}

// In openapi.yaml, no HEAD response has a body, every raw body is declared as binary, and no parameter is a union.
func TestTheSpecAvoidsShapesThatMisleadGenerators(t *testing.T) {
	for route, item := range newSpecValidator(t, nil).doc.Paths.Map() {
		for method, op := range item.Operations() {
			var bodies []openapi3.Content
			if op.RequestBody != nil {
				bodies = append(bodies, op.RequestBody.Value.Content)
			}
			for status, response := range op.Responses.Map() {
				bodies = append(bodies, response.Value.Content)
				if method == "HEAD" && len(response.Value.Content) > 0 {
					t.Errorf("HEAD %s declares a body for the status %s", route, status)
				}
			}
			for _, content := range bodies {
				raw := content["application/octet-stream"]
				if content["*/*"] != nil || raw != nil && raw.Schema.Value.Format != "binary" {
					t.Errorf("%s %s has a raw body that is not declared as binary, so generators encode it as JSON or text", method, route)
				}
			}
			for _, ref := range slices.Concat(item.Parameters, op.Parameters) {
				if schema := ref.Value.Schema.Value; len(schema.AnyOf)+len(schema.OneOf) > 0 {
					t.Errorf("the parameter %s of %s %s is a union, want a single type", ref.Value.Name, method, route)
				}
			}
		}
	}
}

// viewerRequest returns the request that Swagger UI sends if the user changes nothing. It contains every example and default.
func viewerRequest(t *testing.T, doc *openapi3.T, method, route string) string {
	item := doc.Paths.Find(route)
	op := item.GetOperation(method)
	query, rest := url.Values{}, ""
	for _, ref := range slices.Concat(item.Parameters, op.Parameters) {
		p := ref.Value
		switch value := cmp.Or(p.Example, p.Schema.Value.Example, p.Schema.Value.Default); {
		case value == nil:
		case p.In == "path":
			route = strings.Replace(route, "{"+p.Name+"}", url.PathEscape(fmt.Sprint(value)), 1)
		case p.In == "query":
			query.Set(p.Name, fmt.Sprint(value))
		default:
			rest += fmt.Sprintf("\n%s: %v", p.Name, value)
		}
	}
	if op.RequestBody != nil {
		content := op.RequestBody.Value.Content
		media := slices.Min(slices.Collect(maps.Keys(content)))
		body, isText := content[media].Example.(string)
		if !isText {
			encoded, err := json.Marshal(content[media].Example)
			if err != nil {
				t.Fatal(err)
			}
			body = string(encoded)
		}
		rest += "\nContent-Type: " + media + "\n\n" + body
	}
	return method + " " + route + "?" + query.Encode() + rest
}

func TestBasicOperationsSucceedWithTheValuesThatAnOpenAPIViewerPrefills(t *testing.T) {
	doc := newSpecValidator(t, nil).doc
	s := start(t)
	for _, operation := range []string{
		"POST znodes/{path}", "DELETE znodes/{path}", "PUT znodes/{path}", "GET znodes/{path}", "HEAD znodes/{path}", "GET children",
		"GET children/{path}", "PUT tree/{path}", "GET tree/{path}", "GET find/{path}", "PUT acl/{path}", "GET acl/{path}",
		"POST txn", "POST sessions", "GET sessions", "GET locks", "GET whoami", "GET cluster", "POST sync",
	} {
		method, route, _ := strings.Cut(operation, " ")
		request := viewerRequest(t, doc, method, "/v1/"+route)
		if got := s.do(request); got.status >= 300 {
			t.Errorf("%s\ngot %d %s, want success", request, got.status, got.body)
		}
	}
}
