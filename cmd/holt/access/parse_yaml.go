package access

import (
	"errors"
	"io"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"holt/cmd/holt/setting"
)

// parseDocument returns the top node of the only document in a file.
func parseDocument(text string) (*yaml.Node, error) {
	text = strings.TrimRight(strings.TrimLeft(setting.FromUTF16(text), "\ufeff"), "\x1a")
	for i, line := range strings.Split(text, "\n") { // The library reports these without a line.
		if !utf8.ValidString(line) || strings.ContainsFunc(line, isForbidden) {
			return nil, &Error{i + 1, "the line is not UTF-8 text, or has a control character"}
		}
	}
	var top *yaml.Node
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF) && top == nil:
			return nil, errors.New("the file is empty; it needs at least one of the sections users, policies and quotas")
		case errors.Is(err, io.EOF):
			return top, nil
		case err != nil:
			return nil, explainSyntax(text, err)
		case isNull(document.Content[0]):
		case top != nil:
			return nil, errorAt(&document, "a second document begins here; the file must have only one")
		default:
			top = document.Content[0]
		}
	}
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

func isForbidden(r rune) bool { return r < ' ' && r != '\t' && r != '\r' || r == 0x7f }

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// resolve returns the node that an alias stands for, or else n.
func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// eachField calls visit with each key of a mapping and its value. A missing value is an empty mapping. what names the
// mapping in errors.
func eachField(n *yaml.Node, what string, visit func(key, value *yaml.Node) error) error {
	if isNull(n) {
		return nil
	}
	if n.Kind != yaml.MappingNode {
		return errorAt(n, "%s must consist of lines of the form 'name: value'; see 'holt access export' for an example", what)
	}
	lines := make(map[string]int)
	for i := 0; i < len(n.Content); i += 2 {
		key, value := resolve(n.Content[i]), resolve(n.Content[i+1])
		if key.Kind != yaml.ScalarNode || key.ShortTag() == "!!merge" {
			return errorAt(key, "expected a name in %s", what)
		}
		if first, repeated := lines[key.Value]; repeated {
			return errorAt(key, "%.200q is already defined on line %d", key.Value, first)
		}
		lines[key.Value] = key.Line
		if err := visit(key, value); err != nil {
			return err
		}
	}
	return nil
}

// eachOfAtMost is eachField for a section with a limited number of keys.
func eachOfAtMost(section *yaml.Node, name string, limit int, visit func(key, value *yaml.Node) error) error {
	if len(section.Content) > 2*limit {
		return errorAt(section.Content[2*limit], "a cluster can have at most %d %s", limit, name)
	}
	return eachField(section, "the section "+name, visit)
}

// maxItems limits a list, so that aliases cannot make a small file expensive.
const maxItems = 10_000

// eachItem calls visit for each item of a list, or for a single value in its place. what describes one item.
func eachItem(n *yaml.Node, what string, visit func(item *yaml.Node) error) error {
	items := []*yaml.Node{n}
	switch {
	case isNull(n):
		return nil
	case n.Kind == yaml.SequenceNode && len(n.Content) > maxItems:
		return errorAt(n, "the list has more than %d items", maxItems)
	case n.Kind == yaml.SequenceNode:
		items = n.Content
	}
	for _, item := range items {
		if item = resolve(item); item.Kind != yaml.ScalarNode {
			return errorAt(item, "expected %s", what)
		}
		if err := visit(item); err != nil {
			return err
		}
	}
	return nil
}
