package httpapi_test

import (
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
)

func TestOnlyTheSuperuserPreservesVersionsAndTimes(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.Login.Super = acl.DigestOf("root", "root").Name })
	const line = `{"path":"/a","mode":"persistent","data":"","null":true,"source_zxid":9000,` +
		`"stat":{"version":7,"aversion":2,"ctime":100,"mtime":200,"czxid":5,"mzxid":6}}`
	stat := func(path string) wire.Stat {
		return read[wire.Znode](s.do("GET /v1/znodes" + path + "\nAccept: application/json").is(200)).Stat
	}

	s.do(put("/plain", line)).loads("1 0 0 0 0 1")
	if got := stat("/plain"); got.Version != 0 || got.Aversion != 0 || got.Ctime == 100 || got.Czxid != 1 {
		t.Errorf("an ordinary import produced %+v", got)
	}

	before := s.bytes()
	s.do(put("/a?preserve=true", line)).fails(403, wire.NoAuth)
	s.do(put("/a?preserve=true"+basic("ann"), line)).fails(403, wire.NoAuth)
	for _, bad := range []string{
		leaf("/a", "no stat"), strings.Replace(line, `"data":""`, `"data":"x"`, 1), strings.Replace(line, `"version":7`, `"version":-1`, 1),
		strings.Replace(line, "9000", "9223372036854775807", 1),
	} {
		s.do(put("/a?preserve=true"+basic("root"), bad)).fails(400, wire.BadArguments)
	}
	if s.bytes() != before {
		t.Error("a rejected import changed the state")
	}

	s.do(put("/a?preserve=true"+basic("root"), line)).loads("1 0 0 0 0 1")
	want := wire.Stat{Version: 7, Aversion: 2, Ctime: 100, Mtime: 200, Czxid: 9002, Mzxid: 9002, Pzxid: 9002}
	if got := stat("/a"); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	s.do("GET /v1/znodes/a").is(200).says("")
	s.do(put("/a?preserve=true"+basic("root"), line)).loads("0 0 1 0 0 1")
	s.do("PUT /v1/znodes/a\nIf-Match: \"7.9002\"\n\nx").is(200).has("ETag", `"8.9002"`)
}
