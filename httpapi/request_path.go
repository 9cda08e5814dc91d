package httpapi

import (
	"net/url"
	"strings"

	"holt/httpapi/codec"
	"holt/raftfsm/znode"
)

// znodePath returns the znode path in the URL. It parses the escaped path, so that no router cleans it first: "%2F"
// means "/", and "//", "." and ".." are rejected instead of resolved.
func (req *request) znodePath() (znode.Path, error) {
	s, err := unescapePath(req.path)
	if err != nil {
		return znode.Path{}, err
	}
	p, perr := znode.ParsePath(s)
	if perr != nil {
		return znode.Path{}, badPath(s, perr)
	}
	return p, nil
}

// znodePrefix is znodePath for a sequential create, whose path may end with "/".
func (req *request) znodePrefix() (znode.Prefix, error) {
	s, err := unescapePath(req.path)
	if err != nil {
		return znode.Prefix{}, err
	}
	p, perr := znode.ParsePrefix(s)
	if perr != nil {
		return znode.Prefix{}, badPath(s, perr)
	}
	return p, nil
}

// unescapePath decodes the part of a URL path that follows the route's prefix. An empty part means the root.
func unescapePath(escaped string) (string, error) {
	if escaped == "" {
		return "/", nil
	}
	if strings.IndexByte(escaped, '%') < 0 {
		return escaped, nil
	}
	s, err := url.PathUnescape(escaped)
	if err != nil {
		return "", badArguments("the path has an invalid escape: " + err.Error())
	}
	return s, nil
}

func badPath(s string, err error) *problem { return problemOf(codec.BadPath(s, err)) }

// escapePath encodes a znode path for use in a URL.
func escapePath(path string) string {
	plain := 0
	for plain < len(path) && inPath(path[plain]) {
		plain++
	}
	if plain == len(path) {
		return path
	}
	const hex = "0123456789ABCDEF"
	b := append(make([]byte, 0, len(path)+16), path[:plain]...)
	for i := plain; i < len(path); i++ {
		if c := path[i]; inPath(c) {
			b = append(b, c)
		} else {
			b = append(b, '%', hex[c>>4], hex[c&15])
		}
	}
	return string(b)
}

// inPath reports whether c needs no escaping in a URL path: it is "/" or an unreserved character of RFC 3986.
func inPath(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.IndexByte("/-._~", c) >= 0
}
