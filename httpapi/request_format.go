package httpapi

import (
	"net/textproto"
	"strconv"
	"strings"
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
