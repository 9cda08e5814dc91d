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

// postTxn answers POST /v1/txn: several ops, all or nothing.
func (a *API) postTxn(req *request) error {
	var body wire.Txn
	if err := req.decode(&body, MaxTxnBodyBytes, `{"ops":[{"op":"set","path":"/a","data":"x"}]}`); err != nil {
		return err
	}
	ops, err := req.parseTxn(body.Ops)
	if err != nil {
		return err
	}
	res, err := req.write(ops...)
	if err != nil {
		return err
	}
	if res.Code != znode.OK {
		return req.txnRefused(ops, req.key != "", res)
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
		w.b = codec.AppendOpResult(w.b, &ops[i], &res.Ops[i])
	}
	w.b = append(w.b, ']', '}', '\n')
	return w.end()
}

// txnRefused is the problem of a refused transaction of several ops.
func (req *request) txnRefused(ops []znode.Op, hasKey bool, res *znode.Result) *problem {
	p := req.refused(ops, hasKey, res)
	if res.Code == znode.IdempotencyMismatch {
		return p // no op was looked at
	}
	p.Failed = &res.Failed
	p.Results = make([]wire.TxnError, len(res.Ops))
	for i := range res.Ops {
		p.Results[i].Code = res.Ops[i].Code.String()
	}
	return p
}

// decode reads a JSON body into v and refuses what v does not know. form is an example for whoever sent something else.
func (req *request) decode(v any, limit int, form string) error {
	if t := req.r.Header.Get("Content-Type"); t != "" {
		media, _, err := mime.ParseMediaType(t)
		if err != nil || media != "application/json" && !strings.HasSuffix(media, "+json") {
			return badArguments("the body is application/json (curl --json), not " + quoted(t))
		}
	}
	body, err := req.body(limit)
	if err != nil {
		return err
	}
	if err := wire.Decode(body, v); err != nil {
		return badArguments("the body is not the JSON that belongs here: " + err.Error() + "; it has the form " + form)
	}
	return nil
}

// writeValue answers with v as JSON.
func (req *request) writeValue(status int, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return req.writeJSON(status, append(b, '\n'))
}

// parseTxn is the transaction of some ops.
func (req *request) parseTxn(ops []wire.Op) ([]znode.Op, error) {
	switch n := len(ops); {
	case n == 0:
		return nil, badArguments("a transaction has at least one op")
	case n > znode.MaxTxnOps:
		return nil, tooMany("a transaction has at most "+strconv.Itoa(znode.MaxTxnOps)+" ops", znode.MaxTxnOps, int64(n))
	}
	parsed := make([]znode.Op, len(ops))
	bytes := 0
	for i := range ops {
		op, err := req.parseOp(&ops[i])
		if err == nil {
			err = req.api.checkOpSize(&op, &bytes)
		}
		if err != nil {
			return nil, ofOp(i, err)
		}
		parsed[i] = op
	}
	if i, err := req.api.checkConditional(parsed); err != nil {
		return nil, ofOp(i, err)
	}
	return parsed, nil
}

// ofOp is what is wrong with an op of a transaction, and with which.
func ofOp(i int, err error) *problem {
	p := problemOf(err)
	p.Detail = "op " + strconv.Itoa(i) + ": " + p.Detail
	p.Failed = &i
	return p
}

// checkOpSize holds an op to the limits on data; sum is that of the transaction.
func (a *API) checkOpSize(op *znode.Op, sum *int) error {
	if n := len(op.Data); n > a.settings.MaxDataBytes {
		return tooMany("the data has more than "+strconv.Itoa(a.settings.MaxDataBytes)+" bytes", a.settings.MaxDataBytes, int64(n))
	}
	if *sum += op.Bytes(); *sum > znode.MaxTxnBytes {
		return tooMany("the data of the transaction has more than "+strconv.Itoa(znode.MaxTxnBytes)+" bytes",
			znode.MaxTxnBytes, -1)
	}
	return nil
}
