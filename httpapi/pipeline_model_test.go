package httpapi_test

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"holt/httpapi/wire"
	"holt/tests/tier"
)

// Random transactions must give the same results and the same state in a pipeline, as separate requests, and on a bare state
// machine.
func TestPipelineMatchesSeparateRequestsAndTheModel(t *testing.T) {
	tier.Slow(t)
	rapid.Check(t, func(rt *rapid.T) {
		c := drawScenario(rt)
		difference := ""
		if ok := t.Run("", func(t *testing.T) { difference = c.run(t) }); !ok || difference != "" {
			rt.Fatal(difference)
		}
	})
}

// txnOutcome is the outcome of a transaction, as a response reports it.
type txnOutcome struct {
	Code     wire.Code
	Zxid     uint64 // 0 where the transaction was refused before it was proposed
	Replayed bool
	Path     string // set only for a rejection, like the next two fields
	Failed   int    // -1 if absent
	Version  int64  // current_version, or -1 if absent
	Results  []string
	Rest     string // the fields that the model does not predict: detail, status, reason, limit and size
}

// run executes the scenario and returns the first difference.
func (c pipelineScenario) run(t *testing.T) string {
	one, piped := start(t), start(t)
	for _, s := range []*server{one, piped} {
		s.client.Transport = s.client.Transport.(*specValidator).next // Validation is slow, and other tests cover it.
	}
	for i := range c {
		l := &c[i]
		for _, s := range []*server{one, piped} {
			s.SetTime(l.now)
			for _, txn := range l.setup {
				if _, err := s.Propose(t.Context(), &txn); err != nil {
					t.Fatal(err)
				}
			}
		}
		for j, difference := range l.run(one, piped) {
			if difference != "" {
				return fmt.Sprintf("phase %d, transaction %d, %s%s (%q), session %q, pipeline %q:\n%s",
					i, j, marshal(l.txns[j].ops), l.txns[j].key, l.txns[j].plain, l.sessionID, l.body, difference)
			}
		}
		for _, s := range []*server{one, piped} {
			if s.bytes() != l.state {
				return fmt.Sprintf("phase %d: the state differs from the model's; separate requests match the model: %v", i, one.bytes() == l.state)
			}
		}
	}
	return ""
}

// run executes a phase. It returns a difference for each transaction, or "" if there is none.
func (l *phase) run(one, piped *server) []string {
	differences := make([]string, len(l.txns))
	var lines []line
	if l.protocol != "" {
		lines = l.pipe(piped)
		if len(lines) != len(l.txns) {
			differences[0] = fmt.Sprintf("the pipeline returned %d lines, want one for each of the %d transactions", len(lines), len(l.txns))
			return differences
		}
	}
	for i := range l.txns {
		y := &l.txns[i]
		want := y.want
		if y.plain != "" {
			differences[i] = y.differsPlain(one.do(request(y.plain, y.key, l.sessionID)))
		} else {
			got := y.post(one, l.sessionID)
			differences[i] = differ("POST /v1/txn", got, want)
			want.Rest, want.Results = got.Rest, got.Results // The two servers must agree byte for byte.
		}
		if differences[i] != "" {
			return differences
		}
		if l.protocol == "" {
			differences[i] = differ("the second server", y.post(piped, l.sessionID), want)
			continue
		}
		if lines[i].Line != y.line || string(lines[i].ID) != y.id {
			differences[i] = fmt.Sprintf("the pipeline returned %s, want line %d with the ID %q", lines[i].raw, y.line, y.id)
			return differences
		}
		differences[i] = differ("the line", y.outcomeOf(&lines[i]), want)
	}
	return differences
}

// differ describes how got differs from want. If want.Rest is empty, it ignores the formatting of the results.
func differ(source string, got, want txnOutcome) string {
	if want.Rest == "" {
		got.Rest = ""
		got.Results = slices.Clone(got.Results)
		for i, r := range got.Results {
			got.Results[i] = normalizeResult(r)
		}
	}
	if g, w := string(marshal(got)), string(marshal(want)); g != w {
		return fmt.Sprintf("%s returned\n%s, want\n%s", source, g, w)
	}
	return ""
}

// normalizeResult encodes a result again with encoding/json.
func normalizeResult(raw string) string {
	var r wire.TxnResult
	if strings.HasPrefix(raw, `{"op"`) {
		if err := json.Unmarshal([]byte(raw), &r); err != nil {
			return raw + err.Error()
		}
		return string(marshal(r))
	}
	return raw
}

func marshal(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return b
}

// pipe sends the phase's body in pieces, and returns the results.
func (l *phase) pipe(s *server) (lines []line) {
	p := s.pipeline(l.protocol, slices.DeleteFunc([]string{"Holt-Session: " + l.sessionID}, func(string) bool { return l.sessionID == "" })...)
	answers := make(chan struct{}, len(l.txns)+1)
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		defer p.in.Close()
		at, got := 0, 0
		for _, c := range append(slices.Clone(l.splits), splitPoint{at: len(l.body)}) {
			if _, err := io.WriteString(p.in, l.body[at:c.at]); err != nil {
				return // The failure shows up as missing results.
			}
			for at = c.at; got < c.await; got++ {
				<-answers
			}
		}
	}()
	for {
		text, err := p.out.ReadString('\n')
		if err == io.EOF && text == "" {
			break
		}
		l := line{raw: strings.TrimSuffix(text, "\n")}
		if err == nil {
			err = json.Unmarshal([]byte(text), &l)
		}
		if err != nil {
			s.t.Errorf("reading the response failed after %q: %v", text, err)
			break
		}
		lines = append(lines, l)
		if len(answers) < cap(answers) {
			answers <- struct{}{}
		}
	}
	close(answers)
	p.drop()
	<-sent
	return lines
}

// request adds headers to a request.
func request(plain, key, sessionID string) string {
	head, body, _ := strings.Cut(plain, "\n\n")
	if sessionID != "" {
		head += "\nHolt-Session: " + sessionID
	}
	if key != "" {
		head += "\nIdempotency-Key: " + key
	}
	return head + "\n\n" + body
}

// post sends the transaction to POST /v1/txn.
func (y *modelTxn) post(s *server, sessionID string) txnOutcome {
	a := s.do(request("POST /v1/txn\nContent-Type: application/json\n\n"+string(marshal(wire.Txn{Ops: y.ops})), y.key, sessionID))
	var body struct {
		wire.Problem
		Results []json.RawMessage `json:"results"`
	}
	if err := json.Unmarshal([]byte(a.body), &body); err != nil {
		s.t.Fatalf("%s: decoding the response: %v: %s", a.request, err, a.body)
	}
	p := &body.Problem
	v := txnOutcome{Code: p.Code, Zxid: p.Zxid, Replayed: a.header.Get("Idempotent-Replayed") == "true", Path: p.Path, Failed: or(p.Failed, -1), Version: or(p.CurrentVersion, -1)}
	for _, r := range body.Results {
		v.Results = append(v.Results, string(r))
	}
	if z := strconv.FormatUint(v.Zxid, 10); a.header.Get("Holt-Zxid") != z {
		s.t.Errorf("the zxid is %s in the header and %s in the body, want them equal", a.header.Get("Holt-Zxid"), z)
	}
	if a.status == 200 {
		v.Code, v.Rest = "ok", "0"
		return v
	}
	if !y.many { // A line with a single op reports neither a list of results nor an index.
		v.Failed, v.Results, p.Detail = -1, nil, strings.TrimPrefix(p.Detail, "op 0: ")
	}
	return v.refused(p.Status, p.Detail, p.Reason, p.Retryable, p.Limit, p.Size)
}

// refused adds the fields that the model does not predict.
func (v txnOutcome) refused(status int, detail, reason string, retryable bool, limit, size *int64) txnOutcome {
	v.Rest = fmt.Sprintf("%d %q %q %v %d %d", status, detail, reason, retryable, or(limit, -1), or(size, -1))
	if v.Code == wire.BadArguments && v.Path == "" {
		v.Zxid = 0 // A parse error carries the member's current zxid, which depends on timing.
	}
	return v
}

func or[T any](p *T, none T) T {
	if p == nil {
		return none
	}
	return *p
}

// outcomeOf returns the outcome that a line of a pipeline's response reports.
func (y *modelTxn) outcomeOf(l *line) txnOutcome {
	v := txnOutcome{Code: l.Code, Zxid: l.Zxid, Replayed: l.Replayed, Path: l.Path, Failed: or(l.Failed, -1), Version: or(l.CurrentVersion, -1)}
	var raw struct {
		Result  json.RawMessage
		Results []json.RawMessage
	}
	if err := json.Unmarshal([]byte(l.raw), &raw); err != nil {
		panic(err)
	}
	if raw.Result != nil {
		raw.Results = append(raw.Results, raw.Result)
	}
	if (raw.Result != nil) != (l.Code == "ok" && !y.many) {
		v.Results = append(v.Results, "in the wrong form: "+l.raw)
	}
	for _, r := range raw.Results {
		v.Results = append(v.Results, string(r))
	}
	if l.Code == "ok" {
		v.Rest = "0"
		return v
	}
	return v.refused(l.Status, l.Detail, l.Reason, l.Retryable, l.Limit, l.Size)
}
