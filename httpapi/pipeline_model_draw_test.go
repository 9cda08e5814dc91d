package httpapi_test

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"pgregory.net/rapid"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// pipelineScenario holds the inputs and expected results of TestPipelineMatchesSeparateRequestsAndTheModel.
type pipelineScenario []phase

// phase is a part of a scenario that has one log time and at most one session.
type phase struct {
	now       int64
	setup     []znode.Txn // proposed first, bypassing the API, to open and close sessions and delete expired znodes
	sessionID string
	protocol  string // of the pipeline, or "" for separate requests
	txns      []modelTxn
	state     string // the expected encoded state at the end
	body      string // of the pipeline
	splits    []splitPoint
}

// modelTxn is one transaction.
type modelTxn struct {
	ops       []wire.Op
	many      bool // whether its line has a list of ops
	key       string
	sessionID string // of its phase
	plain     string // the equivalent request to another route than /v1/txn, or "" if there is none
	id        string // of its line
	line      uint64
	want      txnOutcome
}

// splitPoint is an offset at which the client splits a pipeline's body, and waits until it has received await results.
type splitPoint struct{ at, await int }

// scenarioGenerator generates a scenario. It applies each transaction to its own state machine, which supplies matching versions and
// the expected results.
type scenarioGenerator struct {
	*rapid.T
	machine           *znode.Machine
	now               int64
	ids               []string
	keys              int
	past              []modelTxn // the earlier transactions that have an idempotency key
	sessionEndedByKey map[string]bool
}

func drawScenario(t *rapid.T) (c pipelineScenario) {
	d := &scenarioGenerator{T: t, machine: znode.NewMachine(), now: 1, sessionEndedByKey: make(map[string]bool)}
	d.machine.SetRules(znode.NewestRules)
	d.machine.SetLineage(apitest.Lineage)
	for range d.below(3) + 1 {
		c = append(c, d.phase())
	}
	return c
}

// below draws a number in [0, n).
func (d *scenarioGenerator) below(n int) int { return rapid.IntRange(0, n-1).Draw(d.T, "n") }

// oneIn returns true at most about once in n calls.
func (d *scenarioGenerator) oneIn(n int) bool { return d.below(n) == n-1 }

func pick[T any](d *scenarioGenerator, of ...T) T { return of[d.below(len(of))] }

func (d *scenarioGenerator) phase() (l phase) {
	d.now += int64(pick(d, 0, 1, 1, 3, 3, znode.ContainerLinger, znode.ContainerGrace, znode.OutcomeTime+1))
	l.now = d.now
	d.machine.Advance(d.now, 1)
	d.setup(&l)
	if len(d.ids) > 0 && !d.oneIn(3) {
		l.sessionID = pick(d, d.ids...)
	}
	for range d.below(pick(d, 8, 8, 8, 8, 30, 8)) + 1 {
		l.txns = append(l.txns, d.modelTxn(l.sessionID))
	}
	if !d.oneIn(5) {
		l.protocol = pick(d, protocols...)
		d.body(&l)
	}
	l.state = bytesOf(d.Fatal, d.machine.State())
	return l
}

// setup sometimes opens or closes a session, and deletes expired znodes.
func (d *scenarioGenerator) setup(l *phase) {
	var ops []znode.Op
	for n := range d.machine.State().Tree.Due(d.now) {
		if !d.oneIn(3) {
			ops = append(ops, znode.ReapOp(n.Path(), znode.Tag{Version: n.Stat().Version, Czxid: n.Stat().Czxid}))
		}
	}
	if len(d.ids) == 0 || d.oneIn(4) {
		id := fmt.Sprintf("%032x", len(d.ids)+1)
		d.ids = append(d.ids, id)
		ops = append(ops, znode.OpenSessionOp(*keyFor(id), 10_000))
	} else if d.oneIn(4) {
		ops = append(ops, znode.CloseSessionOp(*keyFor(pick(d, d.ids...))))
	}
	for _, op := range ops {
		l.setup = append(l.setup, znode.Txn{Ops: []znode.Op{op}})
		d.machine.Apply(&l.setup[len(l.setup)-1])
	}
}

// keyFor returns the key for a session ID, or nil if the ID is empty.
func keyFor(id string) *znode.SessionKey {
	if id == "" {
		return nil
	}
	raw, _ := hex.DecodeString(id)
	key := znode.SessionKey(sha256.Sum256(raw))
	return &key
}

// modelTxn draws a new transaction or repeats an earlier one, and applies it to the model.
func (d *scenarioGenerator) modelTxn(sessionID string) (y modelTxn) {
	choice := d.below(10)
	if choice < 3 && len(d.past) > 0 {
		y = d.past[d.below(len(d.past))]
		for _, p := range d.past {
			if p.sessionID == sessionID && !d.oneIn(3) {
				y = p
			}
		}
	} else {
		y.ops = d.ops(sessionID, pick(d, 1, 1, 2, 3, 5, 20))
	}
	switch {
	case choice == 3 && len(d.past) > 0:
		y.key = d.past[d.below(len(d.past))].key
	case choice > 2 && choice < 6:
		d.keys++
		y.key = fmt.Sprint("key-", d.keys)
	}
	y.sessionID = sessionID
	y.many = len(y.ops) > 1 || d.oneIn(3)
	y.plain, y.id = "", pick(d, "", "", `"é\u0001"`, fmt.Sprint(len(d.past)), "-2.50e3", "true")
	if len(y.ops) == 1 && !d.oneIn(3) {
		y.plain = d.plain(&y.ops[0], y.key, sessionID)
	}
	y.want = d.applyToModel(&y, sessionID)
	if y.key != "" {
		d.past = append(d.past, y)
	}
	return y
}

// ops draws a sequence of ops, most of which succeed after the preceding ones.
func (d *scenarioGenerator) ops(sessionID string, most int) (ops []wire.Op) {
	meant := znode.Txn{Session: keyFor(sessionID)}
	sessionEnded := sessionID != "" && d.machine.State().Sessions.ByKey(*meant.Session) == nil // If so, every op fails.
	for range d.below(most) + 1 {
		scratch := znode.FromState(d.machine.State())
		scratch.Advance(d.now, 1)
		before := meant.Ops
		if len(before) > 0 {
			scratch.Apply(&meant)
		}
		for range 3 {
			op := d.op(scratch.State(), sessionID)
			bad := badOp(&op, sessionID)
			if !bad {
				again := znode.FromState(d.machine.State())
				again.Advance(d.now, 1)
				meant.Ops = append(slices.Clip(before), modelOp(&op))
				bad = again.Apply(&meant).Code != znode.OK
			}
			meant.Ops = before
			if bad && !sessionEnded && !d.oneIn(5) {
				continue
			}
			ops = append(ops, op)
			if !badOp(&op, sessionID) {
				meant.Ops = append(slices.Clip(before), modelOp(&op))
			}
			break
		}
	}
	for n := range d.machine.State().Tree.Subtree(znode.Root) {
		get := wire.Op{Op: "get", Path: n.Path().String()}
		if len(n.Data()) == len(large) && d.oneIn(6) {
			ops = append(ops, get, get, get)
			break
		}
	}
	if len(ops) == 0 {
		ops = append(ops, wire.Op{Op: "get", Path: "/"})
	}
	return ops
}

func (d *scenarioGenerator) op(s *znode.State, sessionID string) wire.Op {
	var nodes []*znode.Znode
	for n := range s.Tree.Subtree(znode.Root) {
		nodes = append(nodes, n)
	}
	n := nodes[len(nodes)-1-d.below(len(nodes))]
	o := wire.Op{Op: pick(d, "create", "create", "create", "set", "set", "delete", "check", "get", "children", "exists", "check_session"), Path: n.Path().String()}
	if d.oneIn(6) {
		o.Path, n = pick(d, "/none", "/a", "/a/b"), nil
	}
	switch o.Op {
	case "create":
		d.create(&o, sessionID)
	case "set":
		data := d.data(&o)
		o.Data = &data
		d.version(&o, n)
	case "delete":
		o.Recursive = d.oneIn(2)
		d.version(&o, n)
	case "check":
		if o.Absent = n == nil || d.oneIn(6); !o.Absent {
			d.version(&o, n)
		}
	case "check_session":
		o.Path = ""
		if sessionID == "" || d.oneIn(2) {
			o.Owner = fmt.Sprint("s", d.below(20)+1)
			for live := range s.Sessions.All(0) {
				if !d.oneIn(3) {
					o.Owner = live.Owner.String()
				}
			}
		}
		if d.oneIn(12) {
			o.Owner = ""
		}
	}
	return o
}

func (d *scenarioGenerator) create(o *wire.Op, sessionID string) {
	m := znode.Mode(d.below(7))
	if m.Ephemeral() && sessionID == "" && !d.oneIn(6) {
		m = znode.Persistent
	}
	o.Mode = m.String()
	if !d.oneIn(10) {
		o.Path = strings.TrimSuffix(o.Path, "/") + pick(d, "/a", "/b", "/é %", "/a/b")
	}
	o.Parents = d.oneIn(3)
	if m.Sequential() {
		o.Path = strings.TrimSuffix(o.Path, pick(d, "a", "b", "-"))
	}
	if m.HasTTL() {
		ttl := pick[int64](d, 1, 5, 300_000, znode.MaxTTL)
		o.TTLMs = &ttl
	}
	if data := d.data(o); data != "" || d.oneIn(2) {
		o.Data = &data
	}
}

// large is a value of which three copies exceed the size limit of a stored outcome.
var large = strings.Repeat("large ", 5_000)

func (d *scenarioGenerator) data(o *wire.Op) string {
	data := pick(d, "", "x", "y", "<\"\\\n\x01é😀>", "\xff\x00", "\n\n", "z", "{}", "\t", large)
	if !utf8.ValidString(data) || d.oneIn(4) {
		o.Encoding = wire.Base64
		return base64.StdEncoding.EncodeToString([]byte(data))
	}
	return data
}

// version draws a precondition, which usually holds.
func (d *scenarioGenerator) version(o *wire.Op, n *znode.Znode) {
	var version int64
	var czxid uint64
	if n != nil {
		version, czxid = n.Stat().Version, uint64(n.Stat().Czxid)
	}
	switch d.below(12) {
	case 0:
		version++
	case 1:
		czxid++
	case 2:
		czxid = 0
	case 3:
		version = -1
	case 4, 5, 6, 7:
		return
	}
	o.Version = &version
	if version >= 0 && d.oneIn(2) {
		o.Czxid = &czxid
	}
}

// body draws the text of a phase's pipeline and the points at which it is split.
func (d *scenarioGenerator) body(l *phase) {
	var text strings.Builder
	number, ends := uint64(1), make([]int, len(l.txns))
	for i := range l.txns {
		if d.oneIn(8) {
			text.WriteString(pick(d, "\n", " \t\r\n"))
			number++
		}
		l.txns[i].line = number
		text.WriteString(d.line(&l.txns[i]))
		if last := i == len(l.txns)-1; !last || !d.oneIn(3) {
			text.WriteString(pick(d, "\n", "\n", "\r\n"))
		}
		ends[i] = text.Len()
		number++
	}
	l.body = text.String()
	for range d.below(6) {
		c := splitPoint{at: d.below(len(l.body))}
		if d.oneIn(2) {
			c.at = ends[d.below(len(ends))]
		}
		for c.await < len(ends) && ends[c.await] <= c.at && strings.HasSuffix(l.body[:ends[c.await]], "\n") {
			c.await++
		}
		if d.oneIn(2) {
			c.await = 0
		}
		l.splits = append(l.splits, c)
	}
	slices.SortFunc(l.splits, func(a, b splitPoint) int { return a.at - b.at })
}

// line draws how a transaction is written in a pipeline.
func (d *scenarioGenerator) line(y *modelTxn) string {
	fields, plain := make(map[string]json.RawMessage), !d.oneIn(3)
	if y.many {
		ops := make([]string, len(y.ops))
		for i := range ops {
			ops[i] = d.encodeObject(fieldsOf(&y.ops[i]), plain)
		}
		fields["txn"] = json.RawMessage("[" + strings.Join(ops, ",") + "]")
	} else {
		fields = fieldsOf(&y.ops[0])
	}
	if y.id != "" {
		fields["id"] = json.RawMessage(y.id)
	}
	if y.key != "" {
		fields["idempotency_key"] = json.RawMessage(pick(d, `"`+y.key+`"`, `"\"`+y.key+`\""`, `" `+y.key+`"`))
	}
	return d.encodeObject(fields, plain)
}

func fieldsOf(o *wire.Op) (fields map[string]json.RawMessage) {
	if err := json.Unmarshal(marshal(o), &fields); err != nil {
		panic(err)
	}
	return fields
}

// encodeObject encodes fields as a JSON object. Unless plain is set, it varies their order and spacing, and may add a redundant
// field.
func (d *scenarioGenerator) encodeObject(fields map[string]json.RawMessage, plain bool) string {
	names, colon, comma := slices.Sorted(maps.Keys(fields)), ":", ","
	if !plain {
		if _, ok := fields["op"]; ok && fields["absent"] == nil && d.oneIn(3) {
			fields["absent"] = json.RawMessage("false")
			names = append(names, "absent")
		}
		names = rapid.Permutation(names).Draw(d.T, "order")
		colon, comma = pick(d, ":", " :\t"), pick(d, ",", " , ")
	}
	for i, name := range names {
		names[i] = `"` + name + `"` + colon + string(fields[name])
	}
	return "{" + strings.Join(names, comma) + "}"
}
