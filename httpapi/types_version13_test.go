package httpapi_test

import (
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/znode"
)

// These tests cover the prediction of types at cluster version 13. Delete them together with it.

func startBeforeDeclaredTypes(t *testing.T) *server {
	s := start(t)
	s.ResetBeforeDeclaredTypes()
	return s
}

func TestNoKeyGetsATypeBeforeTheVersionIsRaised(t *testing.T) {
	s := start(t)
	raise := s.ResetBeforeDeclaredTypes()
	s.do("PUT /v1/documents/app\n\n{limit: 5, name: 'x'}").is(200)
	if got := s.state().Tree.Get(znode.MustPath("/app/limit")).Type(); got != znode.NoType {
		t.Errorf("the document has recorded the type %q, want none, as in the previous release", got)
	}
	s.do("PUT /v1/znodes/app/limit\n\nfast").is(200)
	s.do("PUT /v1/znodes/app/limit?type=number\n\n5").fails(503, wire.Behind)

	old := s.state()
	raise()
	s.Fail(apitest.Faults{Old: old})
	s.do("PUT /v1/znodes/app/limit?type=number\n\n5").is(200)
	s.do("PUT /v1/znodes/app/limit\n\nfast").fails(422, wire.WrongType)
}

func TestALaggingMemberKeepsTheTypeOfANewKey(t *testing.T) {
	s := startBeforeDeclaredTypes(t)
	s.do("PUT /v1/documents/app\n\nversion: 1.8").is(200)
	old := s.state()
	s.do("PUT /v1/documents/app\n\n{debug: true, limit: 5}").is(200)
	s.do("PUT /v1/znodes/app/version\n\n1.9\n").is(200)
	s.Fail(apitest.Faults{Old: old})
	for key, text := range map[string]string{"debug": "off", "limit": "300\n", "version": "1.10"} {
		s.do("PUT /v1/znodes/app/" + key + "\n\n" + text).is(200)
	}
	s.Fail(apitest.Faults{})
	s.do("GET /v1/documents/app").wantBody(`{"debug":false,"limit":300,"version":"1.10"}` + "\n")
}

func TestALaggingMemberRemovesNoNewerType(t *testing.T) {
	s := startBeforeDeclaredTypes(t)
	s.do("PUT /v1/documents/app\n\n{zip: 50, ratio: 0.5}").is(200)
	s.do("PUT /v1/znodes/app/zip\n\n300\n").is(200)
	old := s.state()
	s.do("PUT /v1/documents/app?values=typed\n\n" + `{"zip":"10115","ratio":0.10}`).is(200)
	s.Fail(apitest.Faults{Old: old})
	s.do("PUT /v1/znodes/app/zip\n\n10117").is(200)
	s.do("PUT /v1/znodes/app/ratio\n\n0.20").is(200)
	s.Fail(apitest.Faults{})
	s.do("GET /v1/documents/app").wantBody(`{"ratio":0.20,"zip":"10117"}` + "\n")
}

func TestAPipelineKeepsTheTypeThatAConditionalWriteHasStated(t *testing.T) {
	s := startBeforeDeclaredTypes(t)
	s.do("PUT /v1/documents/app\n\nzip: 50").is(200)
	s.do("PUT /v1/znodes/app/zip\n\n300\n").is(200)
	s.do("POST /v1/pipeline\nContent-Type: application/x-ndjson\n\n" +
		`{"op":"set","path":"/app/zip","data":"10115","type":"string","version":1}` + "\n" +
		`{"op":"set","path":"/app/zip","data":"10117"}` + "\n").is(200)
	s.do("GET /v1/documents/app").wantBody(`{"zip":"10117"}` + "\n")
}

// The writes of a batch get their types before any of them is applied.
func TestAWriteOfABatchKeepsTheTypeThatTheEarlierOnesLeave(t *testing.T) {
	key := znode.MustPath("/app/key")
	removal := znode.DeleteOp(key.Parent())
	removal.Recursive = true
	for name, tt := range map[string]struct {
		earlier []znode.Op
		want    string
	}{
		"a failed create":      {[]znode.Op{znode.CreateOp(key, "", znode.Persistent)}, "false"},
		"a failed swap":        {[]znode.Op{znode.SetOp(key, "auto", znode.Tag{Version: 7})}, "false"},
		"a failed transaction": {[]znode.Op{znode.SetOp(key, "auto"), znode.CheckOp(key.Child("missing"))}, "false"},
		"a string":             {[]znode.Op{znode.SetOp(key, "auto")}, `"off"`},
		"a delete":             {[]znode.Op{znode.DeleteOp(key)}, `"off"`},
		"a recursive delete":   {[]znode.Op{removal}, `"off"`},
	} {
		t.Run(name, func(t *testing.T) {
			s := startBeforeDeclaredTypes(t)
			s.do("PUT /v1/documents/app\n\nkey: true").is(200)
			cfg := s.Config()
			cfg.ServiceConfig.Logger = cfg.Logger
			svc, err := service.New(cfg.ServiceConfig)
			if err != nil {
				t.Fatal(err)
			}
			put := znode.PutOp(key, "off")
			put.Parents = true
			var q service.Sequence[int]
			caller := &service.Caller{}
			if !q.Add(svc, caller, 0, 0, tt.earlier) || !q.Add(svc, caller, 0, 0, []znode.Op{put}) {
				t.Fatal("Add() = false, want one batch")
			}
			if err := q.Apply(nil).Err(); err != nil {
				t.Fatalf("Apply() = %v, want success", err)
			}
			s.do("GET /v1/documents/app").wantBody(`{"key":` + tt.want + "}\n")
		})
	}
}

func TestTheStructureOfADocumentIsEnforcedOnlyAfterTheVersionIsRaised(t *testing.T) {
	s := start(t)
	raise := s.ResetBeforeDeclaredTypes()
	s.do("PUT /v1/documents/app\n\n{a/b: 1, c/d: 1, list: [0.10000000000000001]}").is(200)
	s.do("PUT /v1/documents/app?slashes=escape\n\ne/f: 1").is(200)
	s.do("PUT /v1/documents/app\n\na: 2").is(200)
	s.do("GET /v1/documents/app").wantBody(`{"a":{".":2,"b":1},"c":{"d":1},"e%2Ff":1,"list":"[0.10000000000000001]"}` + "\n")

	raise()
	s.do("PUT /v1/documents/app\n\nc: 2").fails(400, wire.BadArguments)
	s.do("PUT /v1/documents/app\n\nc/d: 2").fails(400, wire.BadArguments)
	s.do("PUT /v1/documents/app\nIdempotency-Key: once\n\nc/d: 2").fails(400, wire.BadArguments)
	s.do("PATCH /v1/documents/app\n\n"+`{"base":{"c/d":1},"document":{"c":{"d":2}}}`).fails(400, wire.BadArguments)
}
