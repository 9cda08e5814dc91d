package web

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path"
	"strconv"
	"strings"
	"sync"
)

// contentTypes maps file extensions to media types. Package mime is not used, because it depends on the host's
// configuration.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".json": "application/json",
	".svg":  "image/svg+xml",
	".png":  "image/png",
	".txt":  "text/plain; charset=utf-8",
}

// file is one file of the UI, ready to be sent.
type file struct {
	contentType string
	hash        string // of body, in hex
	body        []byte
	// gzipped returns the compressed body. It is computed on first use, so a member whose UI is never opened does not
	// pay for it.
	gzipped func() []byte
}

func newFile(name string, body []byte) (*file, error) {
	contentType, ok := contentTypes[path.Ext(name)]
	if !ok {
		return nil, fmt.Errorf("%s: unknown content type", name)
	}
	sum := sha256.Sum256(body)
	return &file{
		contentType: contentType,
		hash:        hex.EncodeToString(sum[:8]),
		body:        body,
		gzipped:     sync.OnceValue(func() []byte { return compress(body) }),
	}, nil
}

func compress(body []byte) []byte {
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	_, _ = z.Write(body) // writing to a bytes.Buffer cannot fail
	_ = z.Close()
	return out.Bytes()
}

// acceptsGzip reports whether the values of an Accept-Encoding header list gzip with a nonzero weight.
func acceptsGzip(values []string) bool {
	for _, list := range values {
		for item := range strings.SplitSeq(strings.ToLower(list), ",") {
			coding, params, _ := strings.Cut(item, ";")
			if strings.TrimSpace(coding) != "gzip" {
				continue
			}
			weight, ok := strings.CutPrefix(strings.TrimSpace(params), "q=")
			if !ok {
				return true
			}
			q, err := strconv.ParseFloat(weight, 64)
			return err == nil && q > 0
		}
	}
	return false
}

// matchesETag reports whether the values of an If-None-Match header contain etag, using weak comparison (RFC 9110,
// 13.1.2). The UI's ETags contain no commas, so splitting other ETags at a comma cannot cause a false match.
func matchesETag(values []string, etag string) bool {
	for _, list := range values {
		for item := range strings.SplitSeq(list, ",") {
			if item = strings.TrimSpace(item); item == "*" || strings.TrimPrefix(item, "W/") == etag {
				return true
			}
		}
	}
	return false
}
