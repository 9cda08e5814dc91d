package httpapi

import (
	"net/textproto"
	"strconv"
	"strings"
)

// representations of a znode.
const (
	asBytes = iota
	asJSON
)

// format chooses the representation: ?format=, else what Accept likes best, else the bytes.
func (req *request) format() (int, error) {
	switch value, ok := req.query.get("format"); {
	case ok && value == "json":
		return asJSON, nil
	case ok && value == "raw":
		return asBytes, nil
	case ok:
		return 0, badArguments("format is json or raw, not " + quoted(value))
	}
	accept := req.r.Header["Accept"]
	if len(accept) == 0 || len(accept) == 1 && accept[0] == "*/*" {
		return asBytes, nil
	}
	return negotiate(strings.Join(accept, ",")), nil
}

// negotiate is Accept's choice (RFC 9110, 12.5.1). Nothing it refuses is an error: bytes are better than a 406. JSON
// has to be named: "*/*" alone means bytes.
func negotiate(accept string) int {
	var json, bytes struct {
		q     float64
		order int // its place in the list if it was named itself, else 0
	}
	order := 0
	for part := range strings.SplitSeq(accept, ",") {
		order++
		mediaType, parameters, _ := strings.Cut(part, ";")
		switch q := quality(parameters); strings.ToLower(textproto.TrimString(mediaType)) {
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

// quality is the weight among the parameters of a media range, 1 if there is none that makes sense.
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
