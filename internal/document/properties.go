package document

import (
	"iter"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/magiconair/properties"
	"go.yaml.in/yaml/v3"

	"holt/internal/base/textfile"
	"holt/internal/base/yamlfile"
	"holt/raftfsm/znode"
)

var (
	// surrogatePair also matches an escaped backslash, so that the text after one is not taken for an escape.
	surrogatePair = regexp.MustCompile(`\\\\|\\u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}`)
	// springSeparator divides a properties file into documents. To Java, it is a comment.
	springSeparator = regexp.MustCompile(`(?m)^[#!]---\s*$`)
	// foreignEntry matches the lines of env, INI and TOML files to which Java gives another meaning.
	foreignEntry = regexp.MustCompile(`^(export\s+\w+=|[A-Z][A-Z\d_]*=["']|\[[^=]+\]\s*$)`)
)

// maxEntryBytes keeps a wrong file from the library, which needs much memory for a long entry.
const maxEntryBytes = znode.MaxPathBytes + znode.MaxDataBytes

// property is a key with its last value and its first line.
type property struct {
	name, data string
	line       int
}

// addProperties adds the keys of a properties file one at a time, because a mapping of them all would need far more memory.
func (b *Builder) addProperties(root znode.Path, contents []byte) error {
	all, err := b.parseProperties(contents)
	if err != nil {
		return err
	}
	b.IsCollection = true
	b.isProperties = true
	b.Znodes = slices.Grow(b.Znodes, len(all))
	top := &yaml.Node{Kind: yaml.MappingNode, Line: 1}
	if err := b.addValue(root, top, top, false); err != nil {
		return err
	}
	for _, p := range all {
		top.Content = []*yaml.Node{
			{Kind: yaml.ScalarNode, Value: p.name, Line: p.line},
			{Kind: yaml.ScalarNode, Tag: "!!str", Value: p.data, Line: p.line},
		}
		if err := b.addMapping(root, top); err != nil {
			return err
		}
	}
	return nil
}

// parseProperties reads a Java properties file in UTF-8, UTF-16 or Latin-1. It gives the library one
// entry at a time, because the library reports neither lines nor repeated keys.
func (b *Builder) parseProperties(contents []byte) ([]property, error) {
	text, err := textfile.Decode(contents)
	if err != nil {
		return nil, err
	}
	if !utf8.ValidString(text) {
		var decoded strings.Builder
		for _, latin1 := range []byte(text) {
			decoded.WriteRune(rune(latin1))
		}
		text = decoded.String()
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.Trim(text, textfile.ByteOrderMark+"\x1a"))
	hasDocuments := springSeparator.MatchString(text)
	var all []property
	positions := make(map[string]int) // in all
	for line, entry := range propertyEntries(text) {
		value := &yaml.Node{Line: line}
		if len(entry)-len(`u0000`)*strings.Count(entry, `\`) > maxEntryBytes { // A backslash begins an escape of at most 6 bytes.
			return nil, yamlfile.ErrorAt(value, "the entry is longer than the limit of %d bytes", maxEntryBytes)
		}
		name, data, ok := parseProperty(entry)
		switch i, repeated := positions[name]; {
		case !ok:
			return nil, yamlfile.ErrorAt(value, `the key is missing, or \u is not followed by four hexadecimal digits; write a backslash as \\`)
		case hasDocuments && strings.HasPrefix(name, "spring.config.activate."):
			return nil, yamlfile.ErrorAt(value, "the file has several documents, separated by #---; %s", yamlfile.SplitDocuments)
		case repeated:
			b.warn(line, "the key %.200q is already defined on line %d; the last value is used", name, all[i].line)
			all[i].data = data
		case len(all)+1 == b.options.MaxValues: // The mapping is a value too.
			return nil, adviseOnFormat(&LimitError{b.options.MaxValues, "values"}, contents)
		default:
			positions[name] = len(all)
			all = append(all, property{name, data, line})
		}
		if foreignEntry.MatchString(entry) {
			b.warn(line, "in a properties file, 'export' and a [section] are keys, and quotes are part of the value")
		}
	}
	return all, nil
}

// propertyEntries yields each entry, joined with its continuation lines, and the number of its first line.
func propertyEntries(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		var entry strings.Builder
		var number, first int
		for line := range strings.SplitSeq(text+"\n", "\n") {
			number++
			line = strings.TrimLeft(line, " \t\f")
			if entry.Len() == 0 {
				if line == "" || line[0] == '#' || line[0] == '!' {
					continue
				}
				first = number
			}
			if backslashes := len(line) - len(strings.TrimRight(line, `\`)); backslashes%2 == 1 {
				entry.WriteString(line[:len(line)-1])
				continue
			}
			if !yield(first, entry.String()+line) {
				return
			}
			entry.Reset()
		}
	}
}

func parseProperty(entry string) (name, value string, ok bool) {
	if entry[0] == '=' || entry[0] == ':' { // The library would leak a goroutine.
		return "", "", false
	}
	if !strings.Contains(entry, `\`) { // The library is too slow for a large file, and only escapes need it.
		end := strings.IndexAny(entry, " \t\f:=")
		if end < 0 {
			return entry, "", true
		}
		value = strings.TrimLeft(entry[end:], " \t\f")
		if strings.HasPrefix(value, ":") || strings.HasPrefix(value, "=") {
			value = strings.TrimLeft(value[1:], " \t\f")
		}
		return entry[:end], value, true
	}
	entry = surrogatePair.ReplaceAllStringFunc(entry, func(escape string) string { // The library would replace both halves.
		if escape != `\\` {
			escape, _ = yamlfile.Unquote(`"` + escape + `"`)
		}
		return escape
	})
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	parsed, err := loader.LoadBytes([]byte(entry))
	if err != nil || parsed.Len() != 1 {
		return "", "", false
	}
	name = parsed.Keys()[0]
	value, ok = parsed.Get(name)
	return name, value, ok
}
