package codec

import (
	"encoding/json"
	"unicode/utf8"

	"holt/httpapi/wire"
)

// ScanPipelineLine parses a typical pipeline line: an object with known fields, no duplicates and no \u escapes. It
// returns false for any other line, which the caller must pass to wire.Decode. It is about twenty times as fast as
// wire.Decode. The strings in the result may share memory with text.
func ScanPipelineLine(text string, line *wire.PipelineLine) bool {
	s := scanner{s: text}
	if !utf8.ValidString(text) || !s.line(line) {
		return false
	}
	s.skipSpace()
	return s.i == len(s.s)
}

func (s *scanner) line(line *wire.PipelineLine) bool {
	var seen, opSeen fieldSet
	return s.object(func(name string) bool {
		switch name {
		case "id":
			s.skipSpace()
			start := s.i
			ok := seen.add(0) && s.scalar()
			line.ID = json.RawMessage(s.s[start:s.i])
			return ok
		case "idempotency_key":
			key, ok := s.str()
			line.Key = &key
			return ok && seen.add(1)
		case "txn":
			return seen.add(2) && s.txn(line)
		}
		return s.opField(name, &line.Op, &opSeen)
	})
}

func (s *scanner) txn(line *wire.PipelineLine) bool {
	line.Txn = []wire.Op{}
	if !s.char('[') {
		return false
	}
	if s.char(']') {
		return true
	}
	for {
		var op wire.Op
		var seen fieldSet
		if !s.object(func(name string) bool { return s.opField(name, &op, &seen) }) {
			return false
		}
		line.Txn = append(line.Txn, op)
		if s.char(']') {
			return true
		}
		if !s.char(',') {
			return false
		}
	}
}

func (s *scanner) opField(name string, op *wire.Op, seen *fieldSet) (ok bool) {
	number := 0
	switch name {
	case "op":
		number = 0
		op.Op, ok = s.str()
	case "path":
		number = 1
		op.Path, ok = s.str()
	case "data":
		number = 2
		var data string
		data, ok = s.str()
		op.Data = &data
	case "encoding":
		number = 3
		op.Encoding, ok = s.str()
	case "mode":
		number = 4
		op.Mode, ok = s.str()
	case "ttl_ms":
		number = 5
		op.TTLMs, ok = s.integer()
	case "parents":
		number = 6
		op.Parents, ok = s.boolean()
	case "version":
		number = 7
		op.Version, ok = s.integer()
	case "czxid":
		number = 8
		var n uint64
		n, ok = s.unsigned()
		op.Czxid = &n
	case "absent":
		number = 9
		op.Absent, ok = s.boolean()
	case "recursive":
		number = 10
		op.Recursive, ok = s.boolean()
	case "owner":
		number = 11
		op.Owner, ok = s.str()
	case "type":
		number = 12
		op.Type, ok = s.str()
	default:
		return false
	}
	return seen.add(number) && ok
}
