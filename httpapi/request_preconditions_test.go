package httpapi_test

import (
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

func TestListsAndWildcardsInPreconditions(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/app").is(201)
	tag := s.documentTag()
	for request, status := range map[string]int{
		"GET /v1/znodes/app\nIf-Match: \"0.1\", \"5.1\"":             200,
		"GET /v1/znodes/app\nIf-None-Match: \"0.x\"":                 200,
		"GET /v1/znodes/app\nIf-None-Match: \"+0.1\"":                200,
		"GET /v1/znodes/app\nIf-None-Match: W/":                      400,
		"GET /v1/znodes/app\nIf-None-Match: 0.1\"":                   400,
		"GET /v1/znodes/app\nIf-Match: *\nIf-Match: \"5\"":           400,
		"PUT /v1/znodes/app\nIf-Match: *\nIf-Match: \"5\"":           400,
		"PUT /v1/znodes/app\nIf-Match: *\nHolt-Zxid: x":              400,
		"PUT /v1/znodes/new\nIf-None-Match: *\nIf-None-Match: \"5\"": 400,
		"PUT /v1/znodes/\nIf-Match: \"0.x\"":                         412,
		"HEAD /v1/limits\nIf-Match: *":                               200,
		"GET /v1/documents/app\nIf-None-Match: *":                    304,
		"GET /v1/documents/none\nIf-None-Match: *":                   404,
	} {
		s.do(request).is(status)
	}
	update := func(tags string) testResponse { return s.do("PUT /v1/documents/app\nIf-Match: " + tags + "\n\na: 1") }
	update(tag+`, "`).fails(400, wire.BadArguments)
	update(strings.Repeat(tag+",", znode.MaxTags)+tag).fails(400, wire.BadArguments)
	update(strings.Repeat(tag+",", znode.MaxTags-1) + tag).is(200)
}

// With HOLT_REQUIRE_PRECONDITION=all, the check of a document is a condition for the writes within it, and for no others.
func TestTheCheckOfADocumentIsAPreconditionForItsSubtree(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.RequirePreconditionInTxns = true })
	s.do("POST /v1/znodes/app").is(201)
	for path, status := range map[string]int{"/app": 200, "/app/key": 200, "/other": 428} {
		s.do(txn(`{"op":"check","path":"/app","document":`+s.documentTag()+`}`, `{"op":"put","path":"`+path+`","data":""}`)).is(status)
	}
}
