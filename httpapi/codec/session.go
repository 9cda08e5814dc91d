package codec

import (
	"strconv"

	"holt/httpapi/wire"
)

// AppendKept appends the response to a keepalive, with a final newline.
func AppendKept(b []byte, k wire.Kept) []byte {
	b = strconv.AppendInt(append(b, `{"timeout_ms":`...), k.TimeoutMs, 10)
	b = strconv.AppendInt(append(b, `,"expires_in_ms":`...), k.ExpiresInMs, 10)
	b = strconv.AppendInt(append(b, `,"next_keepalive_ms":`...), k.NextKeepaliveMs, 10)
	return append(b, "}\n"...)
}
