package document

import (
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"holt/raftfsm/textfile"
)

const (
	// maxWarnings limits Tree.Warnings.
	maxWarnings = 10
	// maxSniffedBytes limits the text from which the format of a file is guessed.
	maxSniffedBytes = 64 << 10

	// exportAdvice is the message for a source that is in the format of holt import.
	exportAdvice = "this looks like an export in JSON lines: load it with 'holt import', or export it again with --format yaml"

	convertAdvice = "convert it to JSON or YAML, for example with yq, or store it as one value with 'holt set PATH - <FILE'"
)

// otherFormats recognizes a file by its first line that is not a comment.
var otherFormats = []struct {
	firstLine *regexp.Regexp
	advice    string
}{
	{regexp.MustCompile(`^\{\s*"path":\s*"/.*"(data|mode)":`), exportAdvice},
	{regexp.MustCompile(`^\[+[\w."' :-]+\]+\s*(#|$)`), "this looks like TOML or INI: " + convertAdvice},
	{regexp.MustCompile(`^<[?!\w]`), "this looks like XML: " + convertAdvice},
	{assignment, "this looks like a properties, env or TOML file: 'holt apply' reads plain name=value lines, without quotes, sections " +
		"or 'export', from a file whose name ends in .properties; otherwise " + convertAdvice},
}

var (
	assignment  = regexp.MustCompile(`^(export )?\w[\w.\[\]-]*\s*=`)
	jsonComment = regexp.MustCompile(`\s/[/*]|^/[/*]\s|^(true|false|null|-?[\d.]+)/[/*]`)
	hashValue   = regexp.MustCompile(`^#[^\s#]+\s*$`)
)

// adviseOnFormat adds a way forward to the error for a file that seems to be neither JSON nor YAML.
func adviseOnFormat(err error, contents []byte) error {
	for line := range strings.Lines(textfile.FromUTF16(contents[:min(len(contents), maxSniffedBytes)])) {
		line = strings.Trim(line, "\ufeff \t\r\n")
		if line == "" || strings.ContainsAny(line[:1], "#;!") {
			continue
		}
		for _, format := range otherFormats {
			if format.firstLine.MatchString(line) {
				return fmt.Errorf("%w; %s", err, format.advice)
			}
		}
		break
	}
	return err
}

// isExport reports whether the tree was parsed from the export of a single znode, which is also a valid JSON document.
func (t *Tree) isExport(contents []byte) bool {
	root := t.Znodes[0].Path
	hasFields := t.Contains(root.Child("path")) && t.Contains(root.Child("ttl_ms")) && t.Contains(root.Child("stat").Child("czxid"))
	return hasFields && strings.HasPrefix(strings.TrimLeft(textfile.Decode(contents), "\ufeff \r\n"), "{")
}

// warn adds a warning. It must not quote a value, which may be a secret.
func (b *Builder) warn(line int, format string, args ...any) {
	if len(b.Warnings) < maxWarnings {
		b.Warnings = append(b.Warnings, fmt.Sprintf("line %d: ", line)+fmt.Sprintf(format, args...))
	}
}

// warnOfMisreadings looks for valid YAML that probably means something other than its author intended.
func (b *Builder) warnOfMisreadings(top *yaml.Node) {
	aliased := make(map[*yaml.Node]bool)
	eachNode(top, func(parent *yaml.Node, i int) {
		if target := parent.Content[i].Alias; target != nil {
			aliased[target] = true
		}
	})
	eachNode(top, func(parent *yaml.Node, i int) {
		n := parent.Content[i]
		isValueOfKey := parent.Kind == yaml.MappingNode && i%2 == 1
		switch {
		case n.Kind != yaml.ScalarNode || n.Style&^yaml.TaggedStyle != 0:
		case parent.Style&yaml.FlowStyle != 0 && jsonComment.MatchString(n.Value):
			b.warn(n.Line, "the source is not valid JSON, so it is read as YAML, in which // and /* are part of the value")
		case parent == top && top.Kind == yaml.MappingNode && i == 0 && assignment.MatchString(n.Value):
			b.warn(n.Line, "the source is read as YAML, so the key ends at the colon and not at the equals sign")
		case n.Value != "":
		case n.Anchor != "" && !aliased[n]:
			b.warn(n.Line, "the value is empty, because & begins an anchor; quote a value that starts with &")
		case n.Tag != "!!null" && n.Tag != "!!str" && n.Tag != "!!binary":
			b.warn(n.Line, "the value is empty, because ! begins a tag; quote a value that starts with !")
		case isValueOfKey && hashValue.MatchString(parent.Content[i-1].LineComment+n.LineComment):
			b.warn(n.Line, "the value is empty, because # begins a comment; quote a value that starts with #")
		}
	})
}

// eachNode visits the descendants of n without following aliases. Both parsers limit the depth.
func eachNode(n *yaml.Node, visit func(parent *yaml.Node, i int)) {
	for i, child := range n.Content {
		visit(n, i)
		eachNode(child, visit)
	}
}
