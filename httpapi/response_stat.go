package httpapi

import (
	"strconv"
	"sync"

	"holt/raftfsm/znode"
)

// statHeaders lists the headers of a response about a znode, in the order in which setStat formats their values.
var statHeaders = [...]string{
	"Znode-Version", "Znode-Cversion", "Znode-Aversion", "Znode-Czxid", "Znode-Mzxid", "Znode-Pzxid", "Znode-Ctime",
	"Znode-Mtime", "Znode-Data-Length", "Znode-Num-Children", "Znode-Ephemeral-Owner", "Holt-Zxid", "ETag",
}

// Indexes into statHeaders.
const (
	versionAt = 0
	etagAt    = len(statHeaders) - 1
)

// setStat sets the headers for a znode with stat s, read at zxid z. It returns the ETag and the version as they appear
// in the headers. All values share one string and one array, which saves about thirty allocations.
func (req *request) setStat(s *znode.Stat, z znode.Zxid) (tag, version string) {
	req.zxid = z
	var room [320]byte
	var ends [len(statHeaders)]int
	b := room[:0]
	for i, n := range [...]int64{
		s.Version, s.Cversion, s.Aversion, int64(s.Czxid), int64(s.Mzxid), int64(s.Pzxid), s.Ctime, s.Mtime,
		s.DataLength, s.NumChildren,
	} {
		b = strconv.AppendInt(b, n, 10)
		ends[i] = len(b)
	}
	b = append(b, s.EphemeralOwner...)
	ends[etagAt-2] = len(b)
	b = strconv.AppendUint(b, uint64(z), 10)
	ends[etagAt-1] = len(b)
	b = appendTag(b, s)
	ends[etagAt] = len(b)

	text, values := string(b), make([]string, len(statHeaders))
	h, start := req.Header(), 0
	for i, end := range ends {
		values[i] = text[start:end]
		h[statHeaders[i]] = values[i : i+1 : i+1]
		start = end
	}
	return values[etagAt], values[versionAt]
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
