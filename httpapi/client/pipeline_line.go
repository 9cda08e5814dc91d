package client

import (
	"bytes"
	"encoding/json"
	"hash/crc32"
	"strconv"
	"unicode/utf8"
)

// bufferedRequestSize is the size in bytes of a request in buffered mode. Members read that much before they respond,
// and common proxies accept it.
const bufferedRequestSize = 512 << 10

// castagnoli is the CRC-32C table.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// append appends the line to b, with its number on the current connection and its checksum unless plain is set.
func (l *pendingLine) append(b []byte, number uint64, plain bool) []byte {
	l.id, l.callerID = nil, false
	if plain {
		return l.appendPlain(b, number)
	}
	b = append(strconv.AppendUint(b, number, 10), ' ')
	const digits = "0123456789abcdef"
	for shift := 28; shift >= 0; shift -= 4 {
		b = append(b, digits[l.sum>>shift&15])
	}
	return append(append(b, ' '), l.text...)
}

// appendPlain appends the line for members that do not support line numbers and checksums. Those members echo a line's
// id, so a line without an id gets its number as one. The id is the last field, so that a line spliced together from
// two halves has the id of the second.
func (l *pendingLine) appendPlain(b []byte, number uint64) []byte {
	if bytes.Contains(l.text, []byte(`"id"`)) {
		var line struct {
			ID json.RawMessage `json:"id"`
		}
		if json.Unmarshal(l.text, &line) != nil {
			return append(b, l.text...) // The member will reject it.
		}
		if line.ID != nil {
			l.id, l.callerID = line.ID, true
			return append(b, l.text...)
		}
	}
	open, ok := bytes.CutSuffix(bytes.TrimRight(l.text, " \t\r\n"), []byte("}"))
	if !ok || !bytes.Contains(open, []byte(":")) {
		return append(b, l.text...)
	}
	l.id = strconv.AppendUint(nil, number, 10)
	return append(append(append(append(b, open...), `,"id":`...), l.id...), '}', '\n')
}

// isEchoedID reports whether a member echoes the id. It rejects other values as invalid ids.
func isEchoedID(id []byte) bool {
	const longest = 128
	return len(id) <= longest && !bytes.ContainsAny(id[:1], "{[n") && !bytes.Contains(id, []byte(`\u`)) && utf8.Valid(id)
}

// matchResult reports whether a result belongs to the oldest pending line. rest is the text of the result after its
// line number. It is returned without the id if the client added that id. A result has no id if the member could not
// parse the line's id, which is plausible only if the line was already malformed when it was sent.
func (p *Pipeline) matchResult(rest []byte, code Code) ([]byte, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) == 0 || p.queue[0].id == nil {
		return rest, true
	}
	line := &p.queue[0]
	after, ok := bytes.CutPrefix(rest, append([]byte(`,"id":`), line.id...))
	if !ok || len(after) == 0 || after[0] != ',' {
		return rest, code != "ok" && !bytes.HasPrefix(rest, []byte(`,"id":`)) && !(isEchoedID(line.id) && json.Valid(line.text))
	}
	if line.callerID {
		return rest, true
	}
	return after, true
}
