package document

import (
	"bytes"
	"encoding/base64"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"holt/raftfsm/znode"
	"holt/sessions/document/yamlfile"
)

// maxImplicitKeyBytes is within YAML's limit for a key that is not introduced by a question mark.
const maxImplicitKeyBytes = 1000

// maxBlockGrowth limits the indentation of a block, as a multiple of its text.
const maxBlockGrowth = 8

var (
	// plainText matches the words and small integers that need no quotes in any version of YAML, unless they are keywords.
	plainText = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([A-Za-z/]([ :]?[\w./@=+-])*|0|[1-9][0-9]{0,14})$`) })
	keyword   = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^((?i:null|y|n|yes|no|on|off)|True|TRUE|False|FALSE)$`)
	})
)

// Writer collects a subtree and formats it as YAML from which Parse reads back exactly the same data. The zero value is ready
// to use.
type Writer struct {
	entries []Entry
	limits  *Builder // counts as Parse will
}

// Add adds the next znode, in the order of an export. It fails if the subtree exceeds the default limits of a source.
func (w *Writer) Add(path znode.Path, data string) error {
	if w.limits == nil {
		w.limits = NewBuilder(path, Options{})
	}
	values := 1 + (len(path.Name())+2*len(data))/textPerValue // Base64 makes the text longer than the data.
	if n := len(w.entries); n == 0 || w.entries[n-1].Path == path.Parent() {
		values++ // The parent may need a key for its own data.
	}
	w.entries = append(w.entries, Entry{path, data})
	return w.limits.charge(values, len(path.String())+len(data))
}

// YAML returns the document, or an error if it is too large for Parse.
func (w *Writer) YAML() ([]byte, error) { return encodeYAML(w.entries, quote, MaxBytes) }

// yamlScalar returns valid UTF-8 as a value on one line, with the type that it has in JSON.
func (f Format) yamlScalar(data string) string {
	switch {
	case f.Text && isExactScalar(data):
		return strconv.Quote(data)
	case isExactScalar(data):
		return data
	case !f.Text && isExactList(data):
		var list strings.Builder
		writeFlow(&list, &yamlfile.JSONScanner{Rest: data})
		return list.String()
	}
	return quote(data)
}

// writeFlow converts the next value of a scanner to YAML's flow style, which has other escapes than JSON.
func writeFlow(out *strings.Builder, s *yamlfile.JSONScanner) {
	requote := func(token string) string {
		text, _ := yamlfile.Unquote(token)
		return strconv.Quote(text)
	}
	token := s.Next()
	if token[0] == '"' {
		token = requote(token)
	}
	out.WriteString(token)
	kind := strings.IndexByte("[{", token[0])
	if kind < 0 {
		return
	}
	for separator := ""; s.More(); separator = ", " {
		out.WriteString(separator)
		if token == "{" {
			key := requote(s.Next())
			if len(key) > maxImplicitKeyBytes {
				out.WriteString("? ")
			}
			out.WriteString(key + ": ")
		}
		writeFlow(out, s)
	}
	out.WriteByte("]}"[kind])
}

// encodeYAML is Encode for YAML. scalar formats the values that are neither binary nor blocks of text.
func encodeYAML(znodes []Entry, scalar func(string) string, limit int) ([]byte, error) {
	var out bytes.Buffer
	for i := 0; i < len(znodes) && out.Len() <= limit; i++ {
		z := znodes[i]
		level := z.Path.Depth() - znodes[0].Path.Depth()
		hasChildren := i+1 < len(znodes) && znodes[i+1].Path.Depth() > z.Path.Depth()
		if level > 0 {
			writeKey(&out, level-1, quote(z.Path.Name()))
			if !hasChildren {
				writeValue(&out, level, z.Data, scalar)
				continue
			}
			out.WriteByte('\n')
		}
		if z.Data != "" || !hasChildren {
			writeKey(&out, level, ownData)
			writeValue(&out, level+1, z.Data, scalar)
		}
	}
	if out.Len() > limit {
		return nil, &LimitError{limit, "bytes"}
	}
	return out.Bytes(), nil
}

func indent(level int) string { return strings.Repeat("  ", level) }

func writeKey(out *bytes.Buffer, level int, key string) {
	if len(key) > maxImplicitKeyBytes {
		key = "? " + key + "\n" + indent(level)
	}
	out.WriteString(indent(level) + key + ":")
}

// writeValue completes the line of a key. level is the indentation of any further lines.
func writeValue(out *bytes.Buffer, level int, data string, scalar func(string) string) {
	body, endsLine := strings.CutSuffix(data, "\n")
	fitsBlock := strings.Contains(data, "\n") && body != "" && body == strings.TrimSpace(body) && isPrintable(body, "\n\t")
	switch {
	case !utf8.ValidString(data):
		out.WriteString(" !!binary " + base64.StdEncoding.EncodeToString([]byte(data)))
	case fitsBlock && len(indent(level))*strings.Count(data, "\n") <= maxBlockGrowth*len(data):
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
		out.WriteString(" " + scalar(data))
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
