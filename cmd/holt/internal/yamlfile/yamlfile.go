// Package yamlfile parses a YAML or JSON file that a person wrote, in the encodings that editors and shells produce.
// It converts no values, and reports mistakes with their line.
package yamlfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"holt/raftfsm/textfile"
)

// Error reports a mistake in a file.
type Error struct {
	Line   int
	Reason string
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Reason) }

// ErrorAt returns an Error for the line of n.
func ErrorAt(n *yaml.Node, format string, args ...any) error {
	return &Error{n.Line, fmt.Sprintf(format, args...)}
}

// versionDirective matches the start of a file that declares YAML 1.2, which the library parses but does not admit.
var versionDirective = regexp.MustCompile(`^((?:\s|#.*\n)*)%YAML 1\.2`)

// Parse returns the top node of the only document in a file, or nil if the file is empty. With onlyJSON, a mistake in
// JSON is reported even if the result would be valid YAML.
func Parse(contents []byte, onlyJSON bool) (*yaml.Node, error) {
	text := strings.TrimRight(strings.TrimLeft(textfile.Decode(contents), "\ufeff"), "\x1a")
	jsonErr := json.Unmarshal([]byte(text), new(json.RawMessage))
	for i, line := range strings.Split(text, "\n") { // The library reports these without a line.
		if !utf8.ValidString(line) || jsonErr != nil && strings.ContainsFunc(line, isForbidden) {
			return nil, &Error{i + 1, "the line is not UTF-8 text, or has a control character"}
		}
	}
	var syntax *json.SyntaxError
	switch trimmed := strings.TrimSpace(text); {
	case trimmed == "" || trimmed == "null":
		return nil, nil
	case jsonErr == nil:
		parser := jsonParser{decoder: json.NewDecoder(strings.NewReader(text)), text: text, line: 1}
		parser.decoder.UseNumber()
		return parser.value()
	case onlyJSON && errors.As(jsonErr, &syntax):
		return nil, &Error{1 + strings.Count(text[:max(syntax.Offset-1, 0)], "\n"), "invalid JSON: " + syntax.Error()}
	}
	return parseYAML(versionDirective.ReplaceAllString(text, "$1"))
}

func parseYAML(text string) (top *yaml.Node, _ error) {
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return top, nil
		case err != nil:
			return nil, explainSyntax(text, err)
		case IsNull(document.Content[0]):
		case top != nil:
			return nil, ErrorAt(&document, "a second document begins here; the file must have only one")
		default:
			top = document.Content[0]
		}
	}
}

// jsonParser converts valid JSON to nodes. The YAML library cannot, because it rejects surrogate pairs and long keys.
type jsonParser struct {
	decoder *json.Decoder
	text    string
	offset  int64 // the end of the last token
	line    int   // the line at offset
}

func (p *jsonParser) value() (*yaml.Node, error) {
	token, err := p.decoder.Token()
	if err != nil {
		return nil, err
	}
	consumed := p.text[p.offset:p.decoder.InputOffset()]
	p.offset += int64(len(consumed))
	p.line += strings.Count(consumed, "\n")
	n := &yaml.Node{Kind: yaml.ScalarNode, Line: p.line}
	switch token := token.(type) {
	case nil:
		n.Value = "null"
	case string:
		n.Value = token
		n.Style = yaml.DoubleQuotedStyle
		replaced := strings.Count(token, "\ufffd") - strings.Count(consumed, "\ufffd")
		if replaced > 0 && replaced > strings.Count(strings.ToLower(consumed), `\ufffd`) {
			return nil, ErrorAt(n, "the string has half of a surrogate pair")
		}
	case json.Delim:
		n.Kind = yaml.SequenceNode
		if token == '{' {
			n.Kind = yaml.MappingNode
		}
		for p.decoder.More() {
			child, err := p.value()
			if err != nil {
				return nil, err
			}
			n.Content = append(n.Content, child)
		}
		_, err = p.decoder.Token()
	default:
		n.Value = fmt.Sprint(token)
	}
	return n, err
}

// explainSyntax adds the likely cause to an error of the library, which may blame a neighboring line and omits line 1.
func explainSyntax(text string, err error) error {
	reason := strings.TrimPrefix(err.Error(), "yaml: ")
	isJSON := strings.HasPrefix(strings.TrimSpace(text), "{")
	for i, line := range strings.Split(text, "\n") {
		code, _, _ := strings.Cut(line, "#")
		switch code = strings.TrimLeft(code, " "); {
		case strings.HasPrefix(code, "\t") && strings.TrimSpace(code) != "" && !isJSON:
			return &Error{i + 1, "the line is indented with a tab, but YAML requires spaces"}
		case strings.Contains(code, ":\u00a0") || strings.HasPrefix(code, "\u00a0"):
			return &Error{i + 1, "the line has a non-breaking space in place of a space"}
		case strings.HasPrefix(code, "```"):
			return &Error{i + 1, "the line is a Markdown fence, which is not part of the file"}
		case strings.HasPrefix(code, "// "):
			return &Error{i + 1, "a comment must begin with #"}
		}
	}
	if !strings.HasPrefix(reason, "line ") && !strings.HasPrefix(reason, "unknown anchor") {
		return &Error{1, reason}
	}
	return errors.New(reason)
}

func isForbidden(r rune) bool {
	return r < ' ' && r != '\t' && r != '\r' || r >= 0x7f && r <= 0x9f && r != 0x85
}

// IsNull reports whether n is null or a missing value.
func IsNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// Resolve returns the node that an alias stands for, or else n.
func Resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}
