package httpapi

import (
	"strconv"
	"strings"
	"sync"

	"holt/raftfsm/znode"
)

// statHeaders lists the headers that setStat sets.
var statHeaders = [...]string{
	"Znode-Version", "Znode-Cversion", "Znode-Aversion", "Znode-Czxid", "Znode-Mzxid", "Znode-Pzxid", "Znode-Ctime",
	"Znode-Mtime", "Znode-Data-Length", "Znode-Num-Children", "Znode-Ephemeral-Owner", "Holt-Zxid", "ETag",
}

// Header lines that keep caches from storing a response, and browsers from running it.
const (
	wholeResponseHeaders = "Cache-Control: no-store, no-transform\r\nX-Content-Type-Options: nosniff\r\n"
	rawDataHeaders       = wholeResponseHeaders + "Content-Security-Policy: sandbox\r\n"
)

// addHeaderLines appends text in the format of HTTP/1 to the response's headers. The header map must not contain the
// same headers.
func (req *request) addHeaderLines(lines string) {
	if req.headerLines == nil {
		req.headerLines = buffers.Get().(*[]byte)
	}
	*req.headerLines = append(*req.headerLines, lines...)
}

// setStat sets the headers for a znode with stat s, read at zxid z. It omits the Znode-* headers if the client prefers
// a minimal response.
//
// The headers are written to req.headerLines and not to the header map. net/http grows, copies, sorts and validates
// that map for every response, which with this many headers would take a fifth of the CPU time of a read.
func (req *request) setStat(s *znode.Stat, z znode.Zxid) {
	req.zxid = z
	req.addHeaderLines("ETag: ")
	b := appendTag(*req.headerLines, s)
	b = strconv.AppendUint(append(b, "\r\nHolt-Zxid: "...), uint64(z), 10)
	if value, _ := preference(req.r.Header["Prefer"], "return"); value == "minimal" {
		b = append(b, "\r\nVary: Prefer"...)
	} else {
		b = strconv.AppendInt(append(b, "\r\nZnode-Aversion: "...), s.Aversion, 10)
		b = strconv.AppendInt(append(b, "\r\nZnode-Ctime: "...), s.Ctime, 10)
		b = strconv.AppendInt(append(b, "\r\nZnode-Cversion: "...), s.Cversion, 10)
		b = strconv.AppendInt(append(b, "\r\nZnode-Czxid: "...), int64(s.Czxid), 10)
		b = strconv.AppendInt(append(b, "\r\nZnode-Data-Length: "...), s.DataLength, 10)
		b = append(append(b, "\r\nZnode-Ephemeral-Owner: "...), s.EphemeralOwner...)
		b = strconv.AppendInt(append(b, "\r\nZnode-Mtime: "...), s.Mtime, 10)
		b = strconv.AppendInt(append(b, "\r\nZnode-Mzxid: "...), int64(s.Mzxid), 10)
		b = strconv.AppendInt(append(b, "\r\nZnode-Num-Children: "...), s.NumChildren, 10)
		b = strconv.AppendInt(append(b, "\r\nZnode-Pzxid: "...), int64(s.Pzxid), 10)
		b = strconv.AppendInt(append(b, "\r\nZnode-Version: "...), s.Version, 10)
	}
	*req.headerLines = append(b, "\r\n"...)
}

// sendHeader begins the response, with the headers of both the header map and req.headerLines.
func (req *request) sendHeader(status int) {
	lines := req.headerLines
	req.headerLines = nil
	switch {
	case lines == nil:
		req.ResponseWriter.WriteHeader(status)
	case req.connection.http1 != nil && req.r.ProtoMajor == 1:
		// WriteHeader comes first, because net/http sends no "100 Continue" after it, and sends nothing during it.
		req.ResponseWriter.WriteHeader(status)
		req.connection.http1.headerLines = lines
	default:
		h, text := req.Header(), string(*lines)
		releaseBuffer(lines)
		values := make([]string, 0, strings.Count(text, "\n"))
		for line := range strings.Lines(text) {
			name, value, _ := strings.Cut(strings.TrimSuffix(line, "\r\n"), ": ")
			values = append(values, value)
			n := len(values)
			if h[name] == nil {
				h[name] = values[n-1 : n : n]
			} else {
				h[name] = append(h[name], value)
			}
		}
		req.ResponseWriter.WriteHeader(status)
	}
}

// appendTag appends the ETag of a znode's data. A pair of version and czxid is never reused.
func appendTag(b []byte, s *znode.Stat) []byte {
	b = append(b, '"')
	b = strconv.AppendInt(b, s.Version, 10)
	b = append(b, '.')
	b = strconv.AppendUint(b, uint64(s.Czxid), 10)
	return append(b, '"')
}

// buffers is a pool of response buffers. A buffer that has grown beyond maxPooledBytes is not returned to it.
var buffers = sync.Pool{New: func() any { b := make([]byte, 0, 1024); return &b }}

const maxPooledBytes = 64 << 10

func releaseBuffer(b *[]byte) {
	if cap(*b) <= maxPooledBytes {
		*b = (*b)[:0]
		buffers.Put(b)
	}
}
