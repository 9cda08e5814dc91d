package httpapi

import (
	"net/textproto"
	"strconv"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"github.com/cespare/xxhash/v2"

	"holt/raftfsm/znode"
)

// Representations of a znode.
const (
	asBytes = iota
	asJSON
)

// format selects the representation by the format parameter, or else by the Accept header. The default is raw bytes.
func (req *request) format() (int, error) {
	switch value, ok := req.query.get("format"); {
	case ok && value == "json":
		return asJSON, nil
	case ok && value == "raw":
		return asBytes, nil
	case ok:
		return 0, badArguments("format must be json or raw, not " + quoted(value))
	}
	req.addHeaderLines("Vary: Accept\r\n")
	accept := req.r.Header["Accept"]
	if len(accept) == 0 || len(accept) == 1 && accept[0] == "*/*" {
		return asBytes, nil
	}
	return negotiate(strings.Join(accept, ",")), nil
}

// negotiate applies an Accept header (RFC 9110, 12.5.1). It falls back to raw bytes instead of responding with 406.
// JSON must be named explicitly: "*/*" selects bytes.
func negotiate(accept string) int {
	var json, bytes struct {
		q     float64
		order int // the position in the header, counted from 1, or 0 if the type is not named
	}
	order := 0
	for part := range strings.SplitSeq(accept, ",") {
		order++
		mediaType, parameters, _ := strings.Cut(part, ";")
		q := quality(parameters)
		switch strings.ToLower(textproto.TrimString(mediaType)) {
		case "application/json":
			json.q, json.order = q, order
		case "application/octet-stream":
			bytes.q, bytes.order = q, order
		case "application/*", "*/*":
			if bytes.order == 0 {
				bytes.q = max(bytes.q, q)
			}
		}
	}
	switch {
	case json.order == 0 || json.q == 0 || json.q < bytes.q:
		return asBytes
	case json.q > bytes.q || bytes.order == 0 || json.order < bytes.order:
		return asJSON
	default:
		return asBytes
	}
}

// quality returns the q parameter of a media range, or 1 if it has no valid one.
func quality(parameters string) float64 {
	for p := range strings.SplitSeq(parameters, ";") {
		name, value, _ := strings.Cut(p, "=")
		if !strings.EqualFold(textproto.TrimString(name), "q") {
			continue
		}
		if q, err := strconv.ParseFloat(textproto.TrimString(value), 64); err == nil && q >= 0 && q <= 1 {
			return q
		}
	}
	return 1
}

// minRememberedBytes is the size from which the media type of a value is remembered. Checking text that is not ASCII takes
// longer than sending it.
const minRememberedBytes = 1 << 10

// rawTypes remembers the media types of recently read values. A value replaces the one that has the same slot. It is safe
// for concurrent use.
type rawTypes struct {
	slots [1024]atomic.Pointer[rawType]
}

// rawType is the media type of one version of a znode.
type rawType struct {
	version valueVersion
	media   []string
}

// valueVersion identifies a value. It includes the time, because a zxid can recur after an import of another cluster's tree.
type valueVersion struct {
	pathHash uint64
	mzxid    znode.Zxid
	mtime    int64
	length   int64
}

// of returns the Content-Type for the data of n, whose stat is s.
func (r *rawTypes) of(n *znode.Znode, s *znode.Stat) []string {
	if s.DataLength < minRememberedBytes {
		return typeOfData(n.Data())
	}
	version := valueVersion{xxhash.Sum64String(n.Path().String()), s.Mzxid, s.Mtime, s.DataLength}
	slot := &r.slots[version.pathHash%uint64(len(r.slots))]
	known := slot.Load()
	if known == nil || known.version != version {
		known = &rawType{version, typeOfData(n.Data())}
		slot.Store(known)
	}
	return known.media
}

// typeOfData names the charset of valid UTF-8, because HTTP libraries otherwise guess one or assume Latin-1.
func typeOfData(data string) []string {
	if strings.HasPrefix(data, "\uFEFF") {
		return typeBytes // Python's requests removes a byte order mark only if the response names no charset.
	}
	if utf8.ValidString(data) {
		return typeText
	}
	return typeBytes
}

// preference returns the value of the first preference with the given name.
func preference(values []string, name string) (value string, ok bool) {
	for _, list := range values {
		for part := range strings.SplitSeq(list, ",") {
			part, _, _ = strings.Cut(part, ";")
			key, value, _ := strings.Cut(part, "=")
			if strings.EqualFold(textproto.TrimString(key), name) {
				return strings.Trim(textproto.TrimString(value), `"`), true
			}
		}
	}
	return "", false
}
