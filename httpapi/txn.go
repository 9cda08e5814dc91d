package httpapi

import (
	"encoding/json"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"holt/httpapi/codec"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// postTxn handles POST /v1/txn, which applies several ops atomically.
func (a *API) postTxn(req *request) error {
	var body wire.Txn
	if err := req.decode(&body, a.txnBodyLimit(), `{"ops":[{"op":"set","path":"/a","data":"x"}]}`); err != nil {
		return err
	}
	var ops []znode.Op
	var err error
	req.computeIfLarge(req.bodyBytes, func() { ops, err = req.parseTxn(body.Ops) })
	if err == nil {
		err = req.reserveForReads(ops)
	}
	if err != nil {
		return err
	}
	res, err := req.write(ops...)
	if err != nil {
		return err
	}
	if res.Code != znode.OK {
		return req.txnRejection(ops, req.key != "", res)
	}
	req.setZxid(res.Zxid)
	w := req.begin(http.StatusOK)
	defer w.free()
	w.b = strconv.AppendUint(append(w.b, `{"zxid":`...), uint64(res.Zxid), 10)
	w.b = append(w.b, `,"results":[`...)
	for i := range res.Ops {
		if !w.comma(i) {
			break
		}
		if ops[i].Reads() && req.responseMemory.Reserved() > computeBytes {
			w.beginCompute()
		}
		w.b = codec.AppendOpResult(w.b, &ops[i], &res.Ops[i])
	}
	w.b = append(w.b, ']', '}', '\n')
	return w.end()
}

// txnRejection returns the problem for a rejected transaction, with the result of each op.
func (req *request) txnRejection(ops []znode.Op, hasKey bool, res *znode.Result) *problem {
	p := req.detailedRejection(ops, hasKey, res)
	if res.Code == znode.IdempotencyMismatch {
		return p // No op was evaluated.
	}
	p.Failed = &res.Failed
	p.Results = make([]wire.TxnError, len(res.Ops))
	for i := range res.Ops {
		p.Results[i].Code = res.Ops[i].Code.String()
	}
	return p
}

// decode parses a JSON body into v and rejects unknown fields. form is an example of a valid body for the error
// message.
func (req *request) decode(v any, limit int, form string) error {
	if t := req.r.Header.Get("Content-Type"); t != "" {
		media, _, err := mime.ParseMediaType(t)
		if err != nil || media != "application/json" && !strings.HasSuffix(media, "+json") {
			return badArguments("Content-Type must be application/json (curl --json), not " + quoted(t))
		}
	}
	body, err := req.body(limit)
	if err != nil {
		return err
	}
	var decoded int
	req.computeIfLarge(len(body), func() { decoded, err = checkJSONCounts(body) })
	if err == nil {
		err = req.reserveBody(len(body) + decoded/2) // reserveBody doubles its argument.
	}
	if err != nil {
		return err
	}
	req.computeIfLarge(len(body), func() {
		if err = wire.Decode(body, v); err != nil {
			err = badArguments("the body is not valid JSON for this route: " + err.Error() + "; expected JSON such as " + form)
		}
	})
	return err
}

// writeValue responds with v as JSON.
func (req *request) writeValue(status int, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return req.writeJSON(status, append(b, '\n'))
}

// parseTxn converts and validates the ops of a transaction.
func (req *request) parseTxn(ops []wire.Op) ([]znode.Op, error) {
	switch n := len(ops); {
	case n == 0:
		return nil, badArguments("a transaction must have at least one op")
	case n > MaxTxnOps:
		return nil, tooManyOps(n)
	}
	parsed := make([]znode.Op, len(ops))
	var size znode.TxnSize
	for i := range ops {
		op, err := req.parseOp(&ops[i])
		if err == nil {
			err = req.api.checkOpSize(&op, &size)
		}
		if err != nil {
			return nil, opProblem(i, err)
		}
		parsed[i] = op
	}
	if i, err := req.api.checkConditional(parsed); err != nil {
		return nil, opProblem(i, err)
	}
	return parsed, nil
}

// opProblem returns the problem for an error in op i of a transaction.
func opProblem(i int, err error) *problem {
	p := problemOf(err)
	p.Detail = "op " + strconv.Itoa(i) + ": " + p.Detail
	p.Failed = &i
	return p
}

// checkOpSize enforces the limits of an op and of its transaction, whose running total is *size.
func (a *API) checkOpSize(op *znode.Op, size *znode.TxnSize) error {
	if err := a.service.CheckOpData(op); err != nil {
		return err
	}
	size.Add(op)
	return a.service.CheckTxnSize(size, true) // Over HTTP, any transaction may have an idempotency key.
}
