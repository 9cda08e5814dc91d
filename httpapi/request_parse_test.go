package httpapi

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// negotiate selects JSON if the Accept header names application/json and prefers no type that raw bytes would satisfy.
// Otherwise, including for wildcards and an empty header, it selects raw bytes.
func TestAcceptHeaderSelectsJSONOrBytes(t *testing.T) {
	for accept, want := range map[string]int{
		"application/json":                                asJSON,
		"Application/JSON ; charset=utf-8":                asJSON,
		"application/json, text/plain, */*":               asJSON,
		"application/json, */*;q=0.5":                     asJSON,
		"application/json;q=0.5, */*":                     asBytes,
		"application/json;v=0":                            asJSON,
		"application/json;q=0":                            asBytes,
		"application/json, application/octet-stream":      asJSON,
		"application/octet-stream, application/json":      asBytes,
		"application/octet-stream;q=.2, application/json": asJSON,
		"text/html,application/xhtml+xml,*/*;q=0.8":       asBytes,
		"application/*":                                   asBytes,
		"*/*":                                             asBytes,
		"":                                                asBytes,
		",;q=,":                                           asBytes,
		"application/json;q=nonsense":                     asJSON,
	} {
		if got := negotiate(accept); got != want {
			t.Errorf("negotiate(%q) = %d, want %d (asJSON is %d, asBytes is %d)", accept, got, want, asJSON, asBytes)
		}
	}
}

// A name sorts after justBefore(prefix) exactly if it does not sort before the prefix.
func TestNoNameSortsBetweenJustBeforeAndItsPrefix(t *testing.T) {
	names := []string{"", "\x01", "a", "a\x01", "a\U0010FFFF", "ab", "aÿ", "az\U0010FFFF\U0010FFFF", "b", "b\x00", "é", "\U0010FFFF"}
	slices.Sort(names)
	for _, prefix := range names[1:] {
		before := justBefore(prefix)
		for _, name := range names {
			if (name > before) != (name >= prefix) {
				t.Errorf("justBefore(%q) = %q, want the name %q to sort after it exactly if it does not sort before the prefix", prefix, before, name)
			}
		}
	}
}

// FuzzPath checks that the path of a URL is either rejected with bad_arguments or parsed into a valid znode path that
// survives a round trip through a URL.
func FuzzPath(f *testing.F) {
	for _, s := range []string{"", "/", "/a", "/a%2Fb", "/a//b", "/%2e%2e/x", "/%zz", "/%C3%A4%20", "/a/", "/%00", "/\xff", "a"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, escaped string) {
		req := &request{path: escaped}
		p, err := req.znodePath()
		if err != nil {
			if pr := problemOf(err); pr.Code != wire.BadArguments || !utf8.ValidString(pr.Path) {
				t.Fatalf("znodePath() for %q failed with %+v, want bad_arguments with a path in valid UTF-8", escaped, pr)
			}
			return
		}
		// An accepted path must survive a round trip through a URL.
		u, err := url.Parse("http://h/v1/znodes" + escapePath(p.String()))
		if err != nil {
			t.Fatalf("parsing the URL of %q failed: %v, want escapePath to produce a valid URL", p, err)
		}
		req.path = strings.TrimPrefix(u.EscapedPath(), "/v1/znodes")
		if again, err := req.znodePath(); err != nil || again.String() != p.String() {
			t.Fatalf("the URL of %q was parsed as %q, %v; want the same path", p, again, err)
		}
		if strings.Contains(p.String(), "//") || !utf8.ValidString(p.String()) {
			t.Fatalf("znodePath() for %q = %q, want valid UTF-8 without an empty component", escaped, p)
		}
	})
}

// FuzzPrecondition checks that If-Match and If-None-Match never match a version that the header does not contain.
func FuzzPrecondition(f *testing.F) {
	for _, s := range []string{`*`, `"3.17"`, `3`, `W/"3.17", "4"`, `"a,b" , 7.7`, `"`, `,,`, `W/`, `0.0`, `-1`, `"c1.1"`, `1 2`} {
		f.Add(s)
	}
	path := znode.MustPath("/a")
	f.Fuzz(func(t *testing.T, header string) {
		tags, err := matchTags([]string{header}, path)
		if err != nil {
			if pr := problemOf(err); pr.Code != wire.BadArguments {
				t.Fatalf("matchTags(%q) failed with %+v, want bad_arguments", header, pr)
			}
			return
		}
		if strings.TrimSpace(header) == "*" {
			return
		}
		// No other header may accept every version, and each tag that can match must appear in it in its canonical form.
		if len(tags) == 0 || len(tags) > znode.MaxTags {
			t.Fatalf("matchTags(%q) returned %d tags, want 1 to %d", header, len(tags), znode.MaxTags)
		}
		for _, tag := range tags {
			text := fmt.Sprint(tag.Version)
			if tag.Czxid != 0 {
				text += fmt.Sprint(".", tag.Czxid)
			}
			if tag != unmatchableTag && !strings.Contains(header, text) {
				t.Fatalf("matchTags(%q) = %v, want only tags that appear in the header", header, tags)
			}
			op := znode.SetOp(path, "", tag)
			if err := op.Validate(); err != nil {
				t.Fatalf("matchTags(%q) returned the tag %v, for which Validate() = %v, want nil", header, tag, err)
			}
		}
		req := &request{r: &http.Request{Header: http.Header{"If-None-Match": {header}}}}
		named, err := req.isUnchanged(dataAspect, &znode.Stat{Version: 3, Czxid: 17})
		if err != nil || named && !strings.Contains(header, "3") {
			t.Fatalf("with If-None-Match %q, isUnchanged(3.17) = %v, %v; want no error, and true only if the header contains a 3", header, named, err)
		}
	})
}
