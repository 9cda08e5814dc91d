package clients

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
)

// documentCall is a call of a client, with the options in TypeScript's spelling.
type documentCall struct {
	// Method is "read", "write", "writeBack" to write the value of a read, or "ops" to write Body to the children created, put
	// and a with the ops create, put and set.
	Method string `json:"method"`
	Path   string `json:"path"`
	Body   string `json:"body,omitempty"`

	Values       string   `json:"values,omitempty"`
	Slashes      string   `json:"slashes,omitempty"`
	Lists        string   `json:"lists,omitempty"`
	Prune        bool     `json:"prune,omitempty"`
	DryRun       bool     `json:"dryRun,omitempty"`
	IfMatch      string   `json:"ifMatch,omitempty"`
	ACL          []string `json:"acl,omitempty"`
	Key          string   `json:"key,omitempty"`
	Type         string   `json:"type,omitempty"`
	Linearizable bool     `json:"linearizable,omitempty"`
}

type documentResult struct {
	Value             map[string]any
	ETag              string
	Changed, Warnings []string
	Transaction       uint64
	Code, Message     string // of the error
	Log               string // the messages that the client logged during the call
}

// startDocumentClient returns a function that makes calls with one client of the language.
func startDocumentClient(t *testing.T, language, url string) func(documentCall) documentResult {
	t.Helper()
	args := map[string][]string{
		"python":     {python(), "document_calls.py"},
		"asyncio":    {python(), "document_calls.py", "asyncio"},
		"typescript": {"node", "document_calls.js"},
	}[language]
	if language == "go" {
		return startGoDocumentClient(t, url)
	}
	cmd := command(t, []string{"HOLT_ENDPOINTS=" + url}, args[0], args[1:]...)
	cmd.Stderr = harness.NewLog(t, language)
	in, err := cmd.StdinPipe()
	check(t, err)
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	results := json.NewDecoder(out)
	return func(call documentCall) (result documentResult) {
		check(t, json.NewEncoder(in).Encode(call))
		requireSuccess(t, fmt.Sprintf("reading the result of the call %s %s", call.Method, call.Path), results.Decode(&result))
		return result
	}
}

func startGoDocumentClient(t *testing.T, url string) func(documentCall) documentResult {
	var log bytes.Buffer
	c, err := client.New(client.Config{Endpoints: []string{url}, Timeout: time.Minute, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	check(t, err)
	t.Cleanup(c.Close)
	return func(call documentCall) documentResult {
		log.Reset()
		result, err := call.inGo(t.Context(), c)
		if failure, ok := errors.AsType[*client.Error](err); ok {
			return documentResult{Code: string(failure.Code()), Message: err.Error()}
		}
		requireSuccess(t, fmt.Sprintf("the call %s %s", call.Method, call.Path), err)
		result.Log = log.String()
		return result
	}
}

func (call documentCall) readInGo(ctx context.Context, c *client.Client) (result documentResult, err error) {
	c = c.WithSlashes(client.Slashes(call.Slashes))
	how := client.Local
	if call.Linearizable {
		how = client.Linearizable
	}
	var read *client.Document
	if call.Values == "text" {
		read, err = c.Document(ctx, call.Path, &result.Value, how)
	} else {
		var body []byte
		body, read, err = c.DocumentJSON(ctx, call.Path, how)
		err = cmp.Or(err, json.Unmarshal(body, &result.Value))
	}
	if err == nil {
		result.ETag = read.Tag
	}
	return result, err
}

func (call documentCall) inGo(ctx context.Context, c *client.Client) (result documentResult, err error) {
	var body any = call.Body
	switch call.Method {
	case "read":
		return call.readInGo(ctx, c)
	case "ops":
		_, err := c.Commit(ctx, []wire.Op{
			{Op: "create", Path: call.Path + "/created", Data: &call.Body, Type: call.Type},
			{Op: "put", Path: call.Path + "/put", Data: &call.Body, Type: call.Type},
			{Op: "set", Path: call.Path + "/a", Data: &call.Body, Type: call.Type},
		})
		return result, err
	case "writeBack":
		read, err := call.readInGo(ctx, c)
		if err != nil {
			return result, err
		}
		body = read.Value
	}
	options := client.DocumentOptions{
		Values: client.Values(call.Values), Slashes: client.Slashes(call.Slashes), ListsAsChildren: call.Lists == "children",
		Prune: call.Prune, DryRun: call.DryRun, ACL: strings.Join(call.ACL, ","),
	}
	if call.IfMatch != "" {
		options.If = client.Tag(call.IfMatch)
	}
	if call.Key != "" {
		c = c.Keyed(call.Key)
	}
	written, err := c.PutDocument(ctx, call.Path, body, options)
	if err != nil {
		return result, err
	}
	result = documentResult{Warnings: written.Warnings, Transaction: written.Transaction}
	for _, change := range written.Changes {
		result.Changed = append(result.Changed, change.Path)
	}
	return result, nil
}

func parseDocument(t *testing.T, text string) (value map[string]any) {
	t.Helper()
	requireSuccess(t, fmt.Sprintf("parsing %.200q as a JSON object", text), json.Unmarshal([]byte(text), &value))
	return value
}

// currentETag stands for the ETag that the client has read.
const currentETag = "current"

// Each case starts with the document {"a":1}, makes a write, and reads the document.
var documentOptionCases = []struct {
	name        string
	write, read documentCall
	changes     int
	warns       bool
	want        string // the document, or the code of the first error
}{
	{name: "no options", write: documentCall{Body: "b: [2]"}, changes: 1, want: `{"a":1,"b":[2]}`},
	{name: "no change", write: documentCall{Body: "a: 1"}, want: `{"a":1}`},
	{name: "prune", write: documentCall{Body: "b: 2", Prune: true}, changes: 2, want: `{"b":2}`},
	{name: "dry run", write: documentCall{Body: "a: 2", DryRun: true}, changes: 1, want: `{"a":1}`},
	{name: "lists", write: documentCall{Body: "b: [2]", Lists: "children"}, changes: 2, want: `{"a":1,"b":{"0":2}}`},
	{name: "acl", write: documentCall{Body: "b: 2", ACL: []string{"world:anyone:cdw"}}, changes: 1, want: "no_auth"},
	{name: "current ETag", write: documentCall{Body: "a: 2", IfMatch: currentETag}, changes: 1, want: `{"a":2}`},
	{name: "other ETag", write: documentCall{Body: "a: 2", IfMatch: `"d1.1"`}, want: "bad_version"},
	{name: "new key", write: documentCall{Body: "a: 2", Key: "release"}, changes: 1, want: `{"a":2}`},
	{name: "used key", write: documentCall{Body: "a: 3", Key: "release"}, want: "idempotency_mismatch"},
	{name: "string", write: documentCall{Body: `{"a":"2"}`}, changes: 1, warns: true, want: `{"a":2}`},
	{name: "typed string", write: documentCall{Body: `{"a":"2"}`, Values: "typed"}, changes: 1, want: `{"a":"2"}`},
	{name: "text", write: documentCall{Body: `{"a":"2"}`, Values: "text"}, changes: 1, want: `{"a":2}`},
	{name: "read as text", write: documentCall{Body: "a: 1"}, read: documentCall{Values: "text"}, want: `{"a":"1"}`},
	{name: "slash", write: documentCall{Body: "b/c: 2"}, want: "bad_arguments"},
	{name: "wrong type", write: documentCall{Body: "a: fast"}, want: "wrong_type"},
	{name: "split", write: documentCall{Body: "b/c: 2", Slashes: "split"}, read: documentCall{Slashes: "split"}, changes: 2, want: `{"a":1,"b":{"c":2}}`},
	{name: "escape", write: documentCall{Body: "b/c: 2", Slashes: "escape"}, changes: 1, want: `{"a":1,"b%2Fc":2}`},
	{name: "unescape", write: documentCall{Body: "b/c: 2", Slashes: "escape"}, read: documentCall{Slashes: "escape"}, changes: 1, want: `{"a":1,"b/c":2}`},
	{name: "typed ops", write: documentCall{Method: "ops", Body: "2", Type: "string"}, want: `{"a":"2","created":"2","put":"2"}`},
}

// The Go, Python and TypeScript clients write and read a document with each option, such as prune, dry run, an ETag or
// an idempotency key. Each must report the expected changes and warnings, and get the expected document or error code.
func TestEveryDocumentOptionWorksInEveryClientLibrary(t *testing.T) {
	t.Parallel()
	forEachLanguage(t, func(t *testing.T, language string) {
		m := bin.NewMember(t, "a").Start().Ready()
		call := startDocumentClient(t, language, m.URL)
		for _, c := range documentOptionCases {
			path := "/" + c.name
			before := call(documentCall{Method: "write", Path: path, Body: "a: 1"})
			if c.write.IfMatch == currentETag {
				c.write.IfMatch = call(documentCall{Method: "read", Path: path}).ETag
			}
			c.write.Method, c.write.Path = cmp.Or(c.write.Method, "write"), path
			written := call(c.write)
			var transaction uint64
			if c.changes > 0 && !c.write.DryRun {
				transaction = before.Transaction + 1
			}
			if len(written.Changed) != c.changes || written.Transaction != transaction {
				t.Errorf("%s: the write returned %+v, want %d changes and the transaction %d", c.name, written, c.changes, transaction)
			}
			if (len(written.Warnings) > 0) != c.warns || strings.Contains(written.Log, path) != c.warns {
				t.Errorf("%s: the write returned the warnings %q and logged %q, want a warning: %t", c.name, written.Warnings, written.Log, c.warns)
			}
			c.read.Method, c.read.Path = "read", path
			read := call(c.read)
			value, err := json.Marshal(read.Value)
			check(t, err)
			if got := cmp.Or(written.Code, read.Code, string(value)); got != c.want {
				t.Errorf("%s: writing and reading the document returned %s, want %s; error message: %q", c.name, got, c.want, written.Message+read.Message)
			}
		}
	})
}

// Each client library always returns the warnings of a document write, but logs them only once for a path, and only for the
// first 100 paths.
func TestWarningsAreLoggedOnceForEachOf100Paths(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	forLanguages(t, omitLayers(languages), func(t *testing.T, language string) {
		call := startDocumentClient(t, language, m.URL)
		for i := range 101 {
			for j, body := range []string{"a: 1", "a: 010", "a: 010"} {
				got := call(documentCall{Method: "write", Path: fmt.Sprint("/", i), Body: body, DryRun: true})
				if want := i < 100 && j == 1; (got.Log != "") != want || (len(got.Warnings) > 0) != (j > 0) {
					t.Fatalf("write %d of path %d returned %+v, want a log message: %t, and warnings: %t", j, i, got, want, j > 0)
				}
			}
		}
	})
}
