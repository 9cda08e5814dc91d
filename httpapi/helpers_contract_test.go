package httpapi_test

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"

	"holt/tests/harness"
	"holt/tests/tier"
)

// specValidator is an http.RoundTripper that validates every request and response against openapi.yaml.
type specValidator struct {
	t    *testing.T
	doc  *openapi3.T
	next http.RoundTripper
}

// constant matches the keyword const, which OpenAPI 3.0 lacks.
var constant = regexp.MustCompile(`\bconst: ("[^"\n]*"|[^,}\n]+)`)

// document returns openapi.yaml, converted to OpenAPI 3.0. With 3.1, kin-openapi compiles the schema of every header and
// body again for each request, which takes longer than the tests themselves. The objects are closed, so that an undocumented
// field fails the tests.
var document = sync.OnceValues(func() (*openapi3.T, error) {
	doc, err := loadDocument()
	if err == nil {
		closeObject := func(s *openapi3.Schema) {
			if len(s.Properties) > 0 {
				s.AdditionalProperties.Has = new(false)
			}
		}
		eachResponseSchema(doc, closeObject)
		for _, s := range doc.Components.Schemas { // The lines of streams are not referred to by any response.
			eachSchema(s, closeObject)
		}
	}
	return doc, err
})

// eachSchema visits a schema and those inside it.
func eachSchema(ref *openapi3.SchemaRef, visit func(*openapi3.Schema)) {
	if ref == nil {
		return
	}
	s := ref.Value
	visit(s)
	for _, inner := range slices.Concat(s.OneOf, s.AnyOf, slices.Collect(maps.Values(s.Properties)), openapi3.SchemaRefs{s.Items}) {
		eachSchema(inner, visit)
	}
}

func eachResponseSchema(doc *openapi3.T, visit func(*openapi3.Schema)) {
	for _, item := range doc.Paths.Map() {
		for _, op := range item.Operations() {
			for _, response := range op.Responses.Map() {
				for _, media := range response.Value.Content {
					eachSchema(media.Schema, visit)
				}
			}
		}
	}
}

// loadDocument is like document, but leaves the objects open, as clients see them.
func loadDocument() (*openapi3.T, error) {
	b, err := os.ReadFile("../openapi.yaml")
	if err != nil {
		return nil, err
	}
	return parseDocument(b)
}

// releasedDocument is the openapi.yaml of the previous release.
var releasedDocument = sync.OnceValues(func() (*openapi3.T, error) {
	b, err := exec.Command("git", "show", harness.PreviousCommit+":openapi.yaml").Output()
	if err != nil {
		return nil, err
	}
	return parseDocument(b)
})

// checkReleased validates a response against releasedDocument, unless a client of that release could not have sent the request.
func checkReleased(in openapi3filter.RequestValidationInput, status int, header http.Header, body []byte) error {
	doc, err := releasedDocument()
	if err != nil {
		return err
	}
	item := doc.Paths.Find(in.Route.Path)
	if item == nil || item.GetOperation(in.Route.Method) == nil {
		return nil
	}
	in.Route = &routers.Route{Spec: doc, Path: in.Route.Path, PathItem: item, Method: in.Route.Method, Operation: item.GetOperation(in.Route.Method)}
	in.Options = &openapi3filter.Options{SkipSettingDefaults: true, AuthenticationFunc: openapi3filter.NoopAuthenticationFunc}
	if openapi3filter.ValidateRequest(in.Request.Context(), &in) != nil {
		return nil
	}
	return openapi3filter.ValidateResponse(in.Request.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: &in, Status: status, Header: header, Body: io.NopCloser(bytes.NewReader(body)), Options: in.Options,
	})
}

func parseDocument(b []byte) (*openapi3.T, error) {
	b = bytes.Replace(b, []byte("openapi: 3.1.0"), []byte("openapi: 3.0.3"), 1)
	doc, err := openapi3.NewLoader().LoadFromData(constant.ReplaceAll(b, []byte("enum: [$1]")))
	if err == nil && doc.IsOpenAPI31OrLater() {
		return nil, fmt.Errorf("openapi.yaml is of version %s", doc.OpenAPI)
	}
	return doc, err
}

func newSpecValidator(t *testing.T, next http.RoundTripper) *specValidator {
	t.Helper()
	doc, err := document()
	if err != nil {
		t.Fatal(err)
	}
	return &specValidator{t, doc, next}
}

// RoundTrip sends a request, and validates both it and the response.
func (c *specValidator) RoundTrip(r *http.Request) (*http.Response, error) {
	var sent []byte
	if r.Body != nil {
		var err error
		if sent, err = io.ReadAll(r.Body); err != nil {
			return nil, err
		}
		r.Body = io.NopCloser(bytes.NewReader(sent))
	}
	shown := r.Clone(r.Context()) // the checks may change it
	// The API accepts a byte order mark before JSON, but the validator's parser does not.
	shown.Body = io.NopCloser(bytes.NewReader(bytes.TrimPrefix(sent, []byte("\uFEFF"))))
	shown.GetBody = nil
	res, err := c.next.RoundTrip(r)
	if err != nil {
		return res, err
	}
	got, err := io.ReadAll(res.Body)
	if err != nil {
		return nil, err
	}
	_ = res.Body.Close()
	res.Body = io.NopCloser(bytes.NewReader(got))
	if err := c.check(shown, res, got); err != nil {
		c.t.Errorf("%s %s returned %s and violates the OpenAPI spec: %v\n%.500s", r.Method, r.URL, res.Status, err, got)
	}
	return res, nil
}

// check returns an error if the request or the response violates the spec.
func (c *specValidator) check(r *http.Request, res *http.Response, body []byte) error {
	if _, ok := res.Header["Holt-Zxid"]; !ok {
		return fmt.Errorf("no Holt-Zxid")
	}
	path, params := c.find(r.URL)
	item := c.doc.Paths.Find(path)
	if item == nil {
		if res.StatusCode == http.StatusNotFound || res.StatusCode == http.StatusNotImplemented {
			return nil
		}
		return fmt.Errorf("openapi.yaml has no such path")
	}
	op := item.GetOperation(r.Method)
	if op == nil && r.Method == http.MethodHead {
		op = item.Get
	}
	if op == nil {
		if res.StatusCode == http.StatusMethodNotAllowed || res.StatusCode == http.StatusNotImplemented {
			return nil
		}
		return fmt.Errorf("openapi.yaml has no such method")
	}
	in := &openapi3filter.RequestValidationInput{
		Request: r, PathParams: params, QueryParams: r.URL.Query(),
		Route:   &routers.Route{Spec: c.doc, Path: path, PathItem: item, Method: r.Method, Operation: op},
		Options: &openapi3filter.Options{IncludeResponseStatus: true, SkipSettingDefaults: true, AuthenticationFunc: openapi3filter.NoopAuthenticationFunc},
	}
	if res.StatusCode < 400 {
		if body := op.RequestBody; body != nil && body.Value.Content["application/octet-stream"] != nil {
			r.Header.Set("Content-Type", "application/octet-stream") // kin-openapi needs a known type; the API ignores it.
		}
		if strings.HasPrefix(path, "/v1/documents") && r.Header.Get("Content-Type") == "" {
			r.Header.Set("Content-Type", "application/yaml")
		}
		if err := openapi3filter.ValidateRequest(r.Context(), in); err != nil {
			return fmt.Errorf("the request succeeded, but openapi.yaml does not allow it: %w", err)
		}
		for name := range r.URL.Query() {
			if op.Parameters.GetByInAndName("query", name) == nil {
				return fmt.Errorf("openapi.yaml does not know parameter %q", name)
			}
		}
	}
	if err := c.checkHeaders(op, res); err != nil {
		return err
	}
	header := res.Header.Clone()
	if slices.Contains(header["Vary"], "Prefer") { // OpenAPI cannot express that a minimal response omits required headers.
		for name := range op.Responses.Status(res.StatusCode).Value.Headers {
			if strings.HasPrefix(name, "Znode-") {
				header.Set(name, "0")
			}
		}
	}
	if tier.LongEnabled() {
		if err := checkReleased(*in, res.StatusCode, header, body); err != nil {
			return fmt.Errorf("the previous release's openapi.yaml does not allow it: %w", err)
		}
	}
	return openapi3filter.ValidateResponse(r.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: in, Status: res.StatusCode, Header: header,
		Body: io.NopCloser(bytes.NewReader(body)), Options: in.Options,
	})
}

// unlisted holds the headers that an operation need not list: net/http's own, those that OpenAPI describes in other ways,
// and those that the spec's introduction describes for all responses.
var unlisted = []string{"X-Request-Id", "Access-Control-Allow-Origin", "Access-Control-Allow-Credentials", "Access-Control-Expose-Headers", "Vary", "Date", "Connection", "Content-Type", "Content-Length", "Content-Encoding"}

// checkHeaders returns an error if the response has a header that openapi.yaml does not list.
func (c *specValidator) checkHeaders(op *openapi3.Operation, res *http.Response) error {
	want := op.Responses.Status(res.StatusCode)
	if want == nil {
		return fmt.Errorf("openapi.yaml does not have this status")
	}
	for name := range res.Header {
		listed := slices.Contains(unlisted, name)
		for known := range want.Value.Headers {
			listed = listed || strings.EqualFold(known, name)
		}
		if !listed {
			return fmt.Errorf("openapi.yaml does not mention the header %s", name)
		}
	}
	return nil
}

// find returns the path in openapi.yaml that matches a URL. A znode's path may contain slashes, which OpenAPI routers cannot
// express.
func (c *specValidator) find(u *url.URL) (path string, params map[string]string) {
	escaped := u.EscapedPath()
	if rest, ok := strings.CutPrefix(escaped, "/v1/sessions/"); ok {
		id, rest, more := strings.Cut(rest, "/")
		if more {
			rest = "/" + rest
		}
		return "/v1/sessions/{id}" + rest, map[string]string{"id": id}
	}
	if rest, ok := strings.CutPrefix(escaped, "/v1/users/"); ok {
		parts := append(strings.SplitN(rest, "/", 3), "", "")
		return "/v1/users/{name}" + []string{"", "/tokens", "/tokens/{id}"}[len(parts)-3], map[string]string{"name": parts[0], "id": parts[2]}
	}
	if id, ok := strings.CutPrefix(escaped, "/v1/cluster/members/"); ok {
		return "/v1/cluster/members/{id}", map[string]string{"id": id}
	}
	for _, prefix := range []string{"/v1/znodes", "/v1/children", "/v1/tree", "/v1/find", "/v1/documents", "/v1/history", "/v1/revert", "/v1/locks", "/v1/queues", "/v1/claims", "/v1/acl", "/v1/policies", "/v1/quotas", "/v1/watch", "/v1/changed", "/ui"} {
		rest, ok := strings.CutPrefix(escaped, prefix)
		switch {
		case ok && (rest == "" || rest == "/"):
			return prefix, nil
		case ok && rest[0] == '/':
			return prefix + "/{path}", map[string]string{"path": rest[1:]}
		}
	}
	return escaped, nil
}

// The test helper that checks responses against openapi.yaml accepts a real response, and rejects it once a field or
// header is corrupted.
func TestSpecValidatorRejectsInvalidResponses(t *testing.T) {
	s := start(t)
	createSampleTree(s)
	c := newSpecValidator(t, nil)
	for name, corrupt := range map[string]func(h http.Header, body string) string{
		"":              func(_ http.Header, body string) string { return body },
		"extra field":   func(_ http.Header, body string) string { return strings.Replace(body, `{`, `{"more":1,`, 1) },
		"missing field": func(_ http.Header, body string) string { return strings.Replace(body, `"encoding":"utf8",`, "", 1) },
		"null":          func(_ http.Header, body string) string { return strings.Replace(body, `"utf8"`, "null", 1) },
		"another type": func(_ http.Header, body string) string {
			return strings.Replace(body, `"version":0`, `"version":"0"`, 1)
		},
		"another value":                 func(_ http.Header, body string) string { return strings.Replace(body, `"utf8"`, `"utf7"`, 1) },
		"extra header":                  func(h http.Header, body string) string { h.Set("Holt-More", "1"); return body },
		"another constant":              func(h http.Header, body string) string { h.Set("X-Content-Type-Options", "sniff"); return body },
		"header that is not an integer": func(h http.Header, body string) string { h.Set("Holt-Zxid", "x"); return body },
	} {
		r, err := http.NewRequest("GET", "http://"+s.addr+"/v1/znodes/app?format=json", nil)
		if err != nil {
			t.Fatal(err)
		}
		res, err := s.unvalidatedClient().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(res.Body)
		if err != nil {
			t.Fatal(err)
		}
		if err := res.Body.Close(); err != nil {
			t.Fatal(err)
		}
		if err := c.check(r, res, []byte(corrupt(res.Header, string(b)))); (err == nil) != (name == "") {
			t.Errorf("check() with the defect %q = %v, want an error exactly if there is a defect", name, err)
		}
	}
}
