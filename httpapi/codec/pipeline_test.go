package codec

import (
	"encoding/json"
	"reflect"
	"testing"

	"holt/httpapi/wire"
)

// The output of AppendPipelineEnd decodes to the original wire.PipelineEnd, and has the same field order as
// encoding/json produces.
func TestPipelineEndMatchesTheWireType(t *testing.T) {
	for _, reason := range []string{"", wire.Cut} {
		end := wire.PipelineEnd{Ended: true, Answered: 7, Code: wire.BadArguments, Status: 400, Detail: "a \"line\"\n", Reason: reason}
		checkEncoding(t, AppendPipelineEnd(nil, &end), &end)
	}
}

// The line that AppendRefusal writes for a failed pipeline operation decodes to a wire.PipelineResult with the values
// of the wire.Problem, both for a minimal problem and for one with many optional fields.
func TestPipelineRefusalMatchesTheWireType(t *testing.T) {
	number, failed := int64(5), 1
	for _, p := range []wire.Problem{
		{Code: wire.NoNode, Status: 404},
		{Code: wire.BadVersion, Status: 412, Zxid: 9, Detail: "a \"detail\"", Path: "/a", Retryable: true, Reason: "expired", Done: true, CurrentVersion: &number,
			Limit: &number, Size: &number, Failed: &failed, Results: []wire.TxnError{{Code: "ok"}, {Code: "bad_version"}}},
	} {
		want := wire.PipelineResult{Line: 3, Zxid: p.Zxid, Code: p.Code, Replayed: p.Done, Status: p.Status, Detail: p.Detail, Path: p.Path, Retryable: p.Retryable,
			CurrentVersion: p.CurrentVersion, Reason: p.Reason, Done: p.Done, Limit: p.Limit, Size: p.Size, Failed: p.Failed}
		if p.Results != nil {
			want.Results = json.RawMessage(`[{"code":"ok"},{"code":"bad_version"}]`)
		}
		b := append(AppendRefusal([]byte(`{"line":3`), &p, p.Done), '}')
		var got wire.PipelineResult
		if err := wire.Decode(string(b), &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s\ndecodes to %+v (%v)\nwant %+v", b, got, err, want)
		}
	}
}
