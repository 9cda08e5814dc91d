package source

import (
	"bytes"
	"encoding/base64"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"holt/raftfsm/znode"
)

// maxImplicitKeyBytes is within YAML's limit for a key that is not introduced by a question mark.
const maxImplicitKeyBytes = 1000

var (
	// plainText matches the words and small integers that need no quotes in any version of YAML, unless they are keywords.
	plainText = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([A-Za-z/]([ :]?[\w./@=+-])*|0|[1-9][0-9]{0,14})$`) })
	keyword   = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^((?i:null|y|n|yes|no|on|off)|True|TRUE|False|FALSE)$`)
	})
)

// Writer collects a subtree and formats it as YAML that Parse reads back. The zero value is ready to use.
type Writer struct{ b builder }

// Add adds the next znode, in the order of an export. It fails if the subtree exceeds the limits of a source.
func (w *Writer) Add(path znode.Path, data string) error {
	values := 1
	if n := len(w.b.znodes); n == 0 || w.b.znodes[n-1].Path == path.Parent() {
		values++ // The parent may need a key for its own data.
	}
	w.b.znodes = append(w.b.znodes, Znode{Path: path, Data: data})
	return w.b.charge(values, len(path.String())+len(data))
}

// YAML returns the document, or an error if it is too large for Parse.
func (w *Writer) YAML() ([]byte, error) {
	var out bytes.Buffer
	znodes := w.b.znodes
	for i, z := range znodes {
		level := z.Path.Depth() - znodes[0].Path.Depth()
		hasChildren := i+1 < len(znodes) && znodes[i+1].Path.Depth() > z.Path.Depth()
		if level > 0 {
			writeKey(&out, level-1, quote(z.Path.Name()))
			if !hasChildren {
				writeValue(&out, level, z.Data)
				continue
			}
			out.WriteByte('\n')
		}
		if z.Data != "" || !hasChildren {
			writeKey(&out, level, ownData)
			writeValue(&out, level+1, z.Data)
		}
	}
	return out.Bytes(), new(builder).charge(0, out.Len())
}

func indent(level int) string { return strings.Repeat("  ", level) }

func writeKey(out *bytes.Buffer, level int, key string) {
	if len(key) > maxImplicitKeyBytes {
		key = "? " + key + "\n" + indent(level)
	}
	out.WriteString(indent(level) + key + ":")
}

// writeValue completes the line of a key. level is the indentation of any further lines.
func writeValue(out *bytes.Buffer, level int, data string) {
	body, endsLine := strings.CutSuffix(data, "\n")
	fitsBlock := strings.Contains(data, "\n") && body != "" && body == strings.TrimSpace(body) && isPrintable(body, "\n\t")
	switch {
	case !utf8.ValidString(data):
		out.WriteString(" !!binary " + base64.StdEncoding.EncodeToString([]byte(data)))
	case fitsBlock:
		out.WriteString(" |")
		if !endsLine {
			out.WriteByte('-')
		}
		for line := range strings.SplitSeq(body, "\n") {
			out.WriteByte('\n')
			if line != "" {
				out.WriteString(indent(level) + line)
			}
		}
	default:
		out.WriteString(" " + quote(data))
	}
	out.WriteByte('\n')
}

// quote returns valid UTF-8 as a scalar on one line.
func quote(text string) string {
	switch {
	case plainText().MatchString(text) && !keyword().MatchString(text):
		return text
	case strings.ContainsAny(text, `"\`) && isPrintable(text, ""):
		return "'" + strings.ReplaceAll(text, "'", "''") + "'"
	}
	return strconv.Quote(text) // YAML has all of Go's escapes.
}

// isPrintable reports whether text has only printable characters and those in also.
func isPrintable(text, also string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) && !strings.ContainsRune(also, r) })
}
