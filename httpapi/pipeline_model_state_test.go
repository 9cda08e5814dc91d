package httpapi_test

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf8"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// bytesOf encodes a state in the snapshot format.
func bytesOf(fatal func(...any), s *znode.State) string {
	var b bytes.Buffer
	if err := s.Encode(&b); err != nil {
		fatal(err)
	}
	return b.String()
}

// badOp reports whether the API rejects an op while parsing it.
func badOp(o *wire.Op, sessionID string) bool {
	return sessionID == "" && (strings.HasPrefix(o.Mode, "ephemeral") || o.Op == "check_session" && o.Owner == "")
}

// modelOp converts an op from its wire form.
func modelOp(o *wire.Op) znode.Op {
	var tags []znode.Tag
	if o.Version != nil && *o.Version >= 0 {
		tag := znode.Tag{Version: *o.Version, Czxid: znode.Zxid(or(o.Czxid, 0))}
		if o.Czxid != nil && *o.Czxid == 0 && o.Path != "/" {
			tag = znode.Tag{Version: 1<<63 - 1} // Only the root has czxid 0, so this must never match.
		}
		tags = append(tags, tag)
	}
	switch o.Op {
	case "create":
		mode, _ := znode.ParseMode(o.Mode)
		op := znode.Op{Kind: znode.Create, Mode: mode, Data: dataOf(o), Parents: o.Parents, TTL: or(o.TTLMs, 0)}
		if prefix, err := znode.ParsePrefix(o.Path); mode.Sequential() && err == nil {
			op.Path = znode.Path(prefix)
		} else {
			op.Path = znode.MustPath(o.Path)
		}
		return op
	case "check_session":
		owner, _ := znode.ParseOwner(o.Owner)
		return znode.CheckSessionOp(owner)
	}
	path := znode.MustPath(o.Path)
	switch {
	case o.Op == "set":
		return znode.SetOp(path, dataOf(o), tags...)
	case o.Recursive:
		return znode.DeleteTreeOp(path, tags...)
	case o.Op == "delete":
		return znode.DeleteOp(path, tags...)
	case o.Absent:
		return znode.CheckAbsentOp(path)
	case o.Op == "check":
		return znode.CheckOp(path, tags...)
	case o.Op == "get":
		return znode.GetOp(path)
	case o.Op == "children":
		return znode.ChildrenOp(path)
	}
	return znode.ExistsOp(path)
}

func dataOf(o *wire.Op) string {
	data := or(o.Data, "")
	if o.Encoding == wire.Base64 {
		b, err := base64.StdEncoding.DecodeString(data)
		if err != nil {
			panic(err)
		}
		return string(b)
	}
	return data
}

// applyToModel applies a transaction to the model and returns the expected outcome.
func (d *scenarioGenerator) applyToModel(y *modelTxn, sessionID string) txnOutcome {
	v := txnOutcome{Code: "ok", Failed: -1, Version: -1}
	txn := znode.Txn{Session: keyFor(sessionID)}
	for i := range y.ops {
		if badOp(&y.ops[i], sessionID) {
			v.Code = wire.BadArguments
			if y.many {
				v.Failed = i
			}
			return v
		}
		txn.Ops = append(txn.Ops, modelOp(&y.ops[i]))
	}
	if y.key != "" {
		txn.Once = znode.NewOnce(y.key, &txn)
		txn.Author = znode.NewAuthor("", false, netip.MustParseAddr("127.0.0.1")) // The outcome is charged to this client.
	}
	sessionEnded := sessionID != "" && d.machine.State().Sessions.ByKey(*txn.Session) == nil
	res := d.machine.Apply(&txn)
	v.Zxid, v.Replayed = uint64(res.Zxid), res.Replayed
	if y.key != "" && res.Replayed {
		sessionEnded = d.sessionEndedByKey[y.key]
	} else if y.key != "" && res.Code != znode.IdempotencyMismatch {
		d.sessionEndedByKey[y.key] = sessionEnded
	}
	if res.Gone {
		v.Code = wire.SessionExpired
		return v
	}
	if res.Code == znode.OK {
		for i := range res.Ops {
			v.Results = append(v.Results, string(marshal(resultOf(&y.ops[i], &res.Ops[i]))))
		}
		return v
	}
	v.Code = wire.Code(res.Code.String())
	failed := &res.Ops[res.Failed]
	v.Path = failed.Path.String()
	if res.Code == znode.SessionExpired {
		v.Path = "" // The error concerns no znode.
	}
	if res.Code == znode.BadVersion {
		v.Version = failed.Stat().Version
	}
	if y.many && res.Code != znode.IdempotencyMismatch && !(sessionEnded && res.Code == znode.SessionExpired) {
		v.Failed = res.Failed
		for i := range res.Ops {
			v.Results = append(v.Results, fmt.Sprintf(`{"code":%q}`, res.Ops[i].Code))
		}
	}
	return v
}

// resultOf returns the expected result of a successful op.
func resultOf(o *wire.Op, r *znode.OpResult) wire.TxnResult {
	t := wire.TxnResult{Op: o.Op, Path: o.Path}
	found, deleted := r.Found(), int64(r.Deleted)
	if found {
		t.Path = r.Where().String()
	}
	switch o.Op {
	case "check_session":
		t.Owner = &o.Owner
		return t
	case "delete":
		t.Deleted = &deleted
		return t
	case "exists":
		t.Exists = &found
	case "children":
		names := []string{}
		for name := range r.Names() {
			names = append(names, name)
		}
		t.Children = &names
	case "get":
		data := r.Data()
		t.Encoding = wire.UTF8
		if !utf8.ValidString(data) {
			t.Encoding, data = wire.Base64, base64.StdEncoding.EncodeToString([]byte(data))
		}
		mode, ttl := r.Mode()
		t.Data, t.Mode, t.TTLMs = &data, mode.String(), &ttl
	}
	if found {
		stat := statOf(r.Stat())
		t.Stat = &stat
	}
	return t
}

func statOf(s znode.Stat) wire.Stat {
	return wire.Stat{
		Version: s.Version, Cversion: s.Cversion, Aversion: s.Aversion, Czxid: uint64(s.Czxid), Mzxid: uint64(s.Mzxid), Pzxid: uint64(s.Pzxid),
		Ctime: s.Ctime, Mtime: s.Mtime, EphemeralOwner: s.EphemeralOwner, DataLength: s.DataLength, NumChildren: s.NumChildren,
	}
}

// plain returns a request that is equivalent to an op, or "" if there is none or its idempotency fingerprint would differ.
func (d *scenarioGenerator) plain(o *wire.Op, key, sessionID string) string {
	path := (&url.URL{Path: o.Path}).EscapedPath()
	match := ""
	if o.Version != nil && *o.Version >= 0 {
		match = fmt.Sprintf("\nIf-Match: \"%d\"", *o.Version)
		if o.Czxid != nil {
			match = fmt.Sprintf("\nIf-Match: \"%d.%d\"", *o.Version, *o.Czxid)
		}
	}
	switch {
	case o.Op == "create":
		query := "?mode=" + o.Mode + "&parents=" + strconv.FormatBool(o.Parents)
		if o.TTLMs != nil {
			query += fmt.Sprintf("&ttl=%dms", *o.TTLMs)
		}
		if mode, _ := znode.ParseMode(o.Mode); !mode.Sequential() && d.oneIn(2) {
			return "PUT /v1/znodes" + path + query + "\nIf-None-Match: *\n\n" + dataOf(o)
		}
		return "POST /v1/znodes" + path + query + "\n\n" + dataOf(o)
	case o.Op == "set" && key == "": // A PUT also checks the parent, so its fingerprint differs.
		if match == "" {
			match = "\nIf-Match: *"
		}
		return "PUT /v1/znodes" + strings.TrimSuffix(path, "/") + match + "\n\n" + dataOf(o)
	case o.Op == "delete":
		return "DELETE /v1/znodes" + strings.TrimSuffix(path, "/") + "?recursive=" + strconv.FormatBool(o.Recursive) + match
	case key != "" || sessionID != "": // A read with a key or a session needs a transaction.
	case o.Op == "get":
		return "GET /v1/znodes" + strings.TrimSuffix(path, "/") + "?format=json"
	case o.Op == "children":
		return "GET /v1/children" + strings.TrimSuffix(path, "/")
	case o.Op == "exists":
		return "HEAD /v1/znodes" + strings.TrimSuffix(path, "/")
	}
	return ""
}

// differsPlain describes how the response to the plain request differs from the expected outcome.
func (y *modelTxn) differsPlain(a testResponse) string {
	want, o := y.want, &y.ops[0]
	var p wire.Problem
	var got wire.TxnResult
	if a.body != "" {
		if err := json.Unmarshal([]byte(a.body), &p); err != nil {
			return fmt.Sprintf("decoding the response %q: %v", a.body, err)
		}
		if err := json.Unmarshal([]byte(a.body), &got); err != nil {
			return fmt.Sprintf("decoding the response %q: %v", a.body, err)
		}
	}
	v := txnOutcome{Code: "ok", Replayed: a.header.Get("Idempotent-Replayed") == "true", Failed: -1, Version: -1}
	v.Zxid, _ = strconv.ParseUint(a.header.Get("Holt-Zxid"), 10, 64)
	exists := a.status == http.StatusOK
	if a.status >= 400 && o.Op != "exists" {
		v.Code, v.Path, v.Version = p.Code, p.Path, or(p.CurrentVersion, -1)
		parent, _, _ := strings.Cut(want.Path, "/"+o.Path[strings.LastIndex(o.Path, "/")+1:])
		if want.Code == wire.NoNode && o.Op == "set" && v.Path == parent {
			want.Path = parent // A PUT checks the parent first.
		}
		if v.Code == wire.BadArguments && want.Zxid == 0 {
			v.Zxid = 0
		}
		want.Failed, want.Results = -1, nil
		return differ(y.plain, v, want)
	}
	got.Op = o.Op
	if o.Op == "create" {
		got.ModeApplied = nil // Every PUT reports it, but among the ops only a put does.
	}
	switch o.Op {
	case "delete":
		return differ(y.plain, v, txnOutcome{Code: want.Code, Zxid: want.Zxid, Replayed: want.Replayed, Failed: -1, Version: -1})
	case "exists":
		got.Path, got.Exists = o.Path, &exists
		if exists {
			got.Stat = headerStat(a.header)
		}
	}
	v.Results = []string{string(marshal(got))}
	return differ(y.plain, v, want)
}

// headerStat parses the stat in a response's headers.
func headerStat(h http.Header) *wire.Stat {
	num := func(name string) (n int64) {
		n, _ = strconv.ParseInt(h.Get("Znode-"+name), 10, 64)
		return n
	}
	return &wire.Stat{
		Version: num("Version"), Cversion: num("Cversion"), Aversion: num("Aversion"), Czxid: uint64(num("Czxid")), Mzxid: uint64(num("Mzxid")),
		Pzxid: uint64(num("Pzxid")), Ctime: num("Ctime"), Mtime: num("Mtime"), EphemeralOwner: h.Get("Znode-Ephemeral-Owner"),
		DataLength: num("Data-Length"), NumChildren: num("Num-Children"),
	}
}
