package httpapi

import (
	"encoding/json"
	"errors"
	"io"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"

	"holt/httpapi/codec"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// lineWrite is the transaction that a line requests, with its idempotency key.
type lineWrite struct {
	ops []znode.Op
	key string
}

// parseLine fills in l and returns the line's transaction. For an invalid line, it sets l.refused instead.
func (req *request) parseLine(l *inputLine, text string) (w lineWrite) {
	var line wire.PipelineLine
	if !codec.ScanPipelineLine(text, &line) {
		line = wire.PipelineLine{}
		if err := wire.Decode(text, &line); err != nil {
			l.id, l.cut = findID(text), endsInside(text)
			l.refused = badArguments("the line is not valid JSON for an op: " + err.Error())
			return w
		}
	}
	l.many = line.Txn != nil
	if err := req.parseLineTxn(l, &line, &w); err != nil {
		l.refused = problemOf(err)
		return lineWrite{}
	}
	return w
}

// endsInside reports whether an invalid line ends in the middle of a JSON value. After a syntax error, it counts
// brackets.
func endsInside(text string) bool {
	text = wire.WithoutMark(text)
	d := json.NewDecoder(strings.NewReader(text))
	var first json.RawMessage
	if err := d.Decode(&first); errors.Is(err, io.ErrUnexpectedEOF) {
		return true
	}
	rest := text[d.InputOffset():]
	return strings.Count(rest, "{")+strings.Count(rest, "[") > strings.Count(rest, "}")+strings.Count(rest, "]")
}

func (req *request) parseLineTxn(l *inputLine, line *wire.PipelineLine, w *lineWrite) (err error) {
	if len(line.ID) > 0 {
		if why := checkID(line.ID); why != "" {
			return badArguments(why)
		}
		l.id = string(line.ID)
	}
	switch {
	case !l.many:
		op, err := req.parseOp(&line.Op)
		if err == nil {
			err = req.api.checkOpSize(&op, new(znode.TxnSize))
		}
		if err != nil {
			return err
		}
		w.ops = []znode.Op{op}
		if _, err := req.api.checkConditional(w.ops); err != nil {
			return err
		}
	case !reflect.ValueOf(line.Op).IsZero():
		return badArguments("a line must have either one op or a list of ops in txn, but not both")
	default:
		if w.ops, err = req.parseTxn(line.Txn); err != nil {
			return err
		}
	}
	if line.Key != nil {
		w.key, err = parseKey(*line.Key)
	}
	return err
}

// checkID returns the reason why an id is invalid, or "".
func checkID(id []byte) string {
	switch {
	case id[0] == '{' || id[0] == '[':
		return "id must be a string, a number or a boolean"
	case len(id) > MaxPipelineIDBytes:
		return "id has more than " + strconv.Itoa(MaxPipelineIDBytes) + " bytes"
	}
	return ""
}

// findID extracts the id from an invalid line. It returns "" if there is no intact id.
func findID(text string) string {
	d := json.NewDecoder(strings.NewReader(text))
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return ""
	}
	const maxFields = 64 // far more than a valid line has
	for fields := 0; d.More() && fields < maxFields; fields++ {
		name, err := d.Token()
		if err != nil {
			return ""
		}
		var value json.RawMessage
		if err := d.Decode(&value); err != nil {
			return ""
		}
		if name != "id" {
			continue
		}
		next := strings.TrimLeft(text[d.InputOffset():], " \t\r\n")
		if next == "" || next[0] != ',' && next[0] != '}' {
			return "" // The value may be truncated.
		}
		if checkID(value) != "" || string(value) == "null" || !utf8.Valid(value) || wire.CheckSurrogates(string(value)) != nil {
			return ""
		}
		return string(value)
	}
	return ""
}
