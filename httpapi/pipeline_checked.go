package httpapi

import (
	"bytes"
	"hash/crc32"
	"strconv"

	"holt/httpapi/wire"
)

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
