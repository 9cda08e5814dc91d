package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"hash/crc32"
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
		l.options = putOptionsOf(line.Op)
		if _, err := req.api.checkConditional(w.ops); err != nil {
			return err
		}
	case !reflect.ValueOf(line.Op).IsZero():
		return badArguments("a line must have either one op or a list of ops in txn, but not both")
	default:
		if w.ops, err = req.parseTxn(line.Txn); err != nil {
			return err
		}
		l.options = putOptionsOf(line.Txn...)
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

// A proxy may drop the middle of a request body. Go's net/http, and with it httputil.ReverseProxy and Caddy, discards
// up to 256 KB of the body once the response has begun. The remainder still looks like lines, one of which joins two
// halves. There are two defences: a short body of known length is read in full before the response begins, and each
// line of the type wire.CheckedLines carries its number and a checksum.

// MaxPipelineWholeBytes is the largest Content-Length for which the whole body is read before the first line is
// applied.
const MaxPipelineWholeBytes = 1 << 20

// isWhole reports whether the body of a pipeline is read before the response begins.
func (req *request) isWhole() bool {
	return req.r.ContentLength > 0 && req.r.ContentLength <= MaxPipelineWholeBytes
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// verifyCheckedLine returns the JSON of a line of the form "NUMBER SUM JSON", and reports whether the number and the checksum are
// correct.
func verifyCheckedLine(line []byte, number uint64) (text []byte, ok bool) {
	said, rest, _ := bytes.Cut(line, []byte(" "))
	sum, text, ok := bytes.Cut(rest, []byte(" "))
	if !ok || len(sum) != 8 || string(said) != strconv.FormatUint(number, 10) {
		return nil, false
	}
	n, err := strconv.ParseUint(string(sum), 16, 32)
	return text, err == nil && uint32(n) == crc32.Checksum(text, castagnoli)
}

// gapProblem returns the problem that ends a pipeline at a line whose number or checksum is wrong.
func gapProblem(number uint64) *problem {
	p := badArguments("line " + strconv.FormatUint(number, 10) + " does not match its number or checksum: a proxy between the client" +
		" and this server dropped part of the request")
	p.Reason = wire.Gap
	return p
}
