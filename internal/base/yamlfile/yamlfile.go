// Package yamlfile parses a YAML or JSON file that a person wrote, in the encodings that editors and shells produce.
// It converts no values, and reports mistakes with their line.
package yamlfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"runtime"
	"sort"
	"strings"
	"unicode/utf8"

	"github.com/tidwall/jsonc"
	"go.yaml.in/yaml/v3"

	"holt/internal/base/textfile"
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

// ErrTooManyValues means that a file was not parsed, because it has too many keys and list items.
var ErrTooManyValues = errors.New("the file has too many values")

// SplitDocuments is the advice for a file with several documents.
const SplitDocuments = "split the file and apply each document separately, such as each Spring profile to its own path"

// versionDirective matches the start of a file that declares YAML 1.2, which the library parses but does not admit.
var versionDirective = regexp.MustCompile(`^((?:\s|#[^\r\n]*[\r\n])*)%YAML 1\.2`)

// Parse returns the top node of the only document in a file, or nil if the file is empty. With onlyJSON, a mistake in
// JSON is reported even if the result would be valid YAML. JSON may have comments and trailing commas.
func Parse(contents []byte, onlyJSON bool, maxValues int) (*yaml.Node, error) {
	text, err := textfile.Decode(contents)
	if err != nil {
		return nil, err
	}
	return parse(text, onlyJSON, maxValues, nil)
}

// The samples of ParseSampling double in size from the first number of values to the second.
const (
	minSampleValues = 100_000
	maxSampleValues = 400_000
)

// A text such as a log has few values, but very long ones. Above maxUnsampledBytes, YAML is therefore also sampled by size.
const (
	maxUnsampledBytes = 16 << 20
	sampleBytes       = 512 << 10
)

// ParseSampling is like Parse, for a format whose largest files need more memory than a wrong file should get. If the file
// is large, it first passes growing beginnings of the document to check. If check rejects two with the same error, the
// cut is not the cause, and that error is returned.
func ParseSampling(contents []byte, maxValues int, check func(top *yaml.Node) error) (*yaml.Node, error) {
	text, err := textfile.Decode(contents)
	if err != nil {
		return nil, err
	}
	if len(text) > maxUnsampledBytes {
		runtime.GC() // The next copy of the text can then reuse the memory of contents.
	}
	return parse(text, false, maxValues, check)
}

// asJSON returns text without the comments and trailing commas of JSON. If it is not JSON, it is returned with the error.
func asJSON(text string) (string, error) {
	b := []byte(text) // This is the only copy, and all offsets stay the same.
	if json.Valid(b) {
		return text, nil
	}
	b = jsonc.ToJSONInPlace(b)
	if !json.Valid(b) {
		return text, json.Unmarshal(b, new(json.RawMessage))
	}
	return string(b), nil
}

// A file may have one comment for each value that it may have, because the library takes more memory for a comment than for a value.
// minCommentLimit keeps a low limit of values, such as the remainder for an overlay, from refusing an ordinary file.
const minCommentLimit = 1_000_000

func parse(text string, onlyJSON bool, maxValues int, check func(top *yaml.Node) error) (*yaml.Node, error) {
	text, jsonErr := asJSON(strings.TrimRight(text, "\x1a"))
	for i, r := range text { // The library reports these without a line.
		if r == utf8.RuneError && !strings.HasPrefix(text[i:], "\ufffd") || jsonErr != nil && r != '\n' && isForbidden(r) {
			return nil, &Error{1 + strings.Count(text[:i], "\n"), "the line is not UTF-8 text, or has a control character"}
		}
	}
	if trimmed := strings.TrimSpace(text); trimmed == "" || trimmed == "null" {
		return nil, nil
	}
	var values, comments int
	if len(text) > maxValues || check != nil {
		values, comments = countValues(text)
	}
	maxComments := max(maxValues, minCommentLimit)
	var syntax *json.SyntaxError
	switch {
	case values > maxValues:
		return nil, ErrTooManyValues
	case comments > maxComments:
		return nil, fmt.Errorf("the file has more than the limit of %d comments; remove some, or split the file", maxComments)
	case onlyJSON && errors.As(jsonErr, &syntax):
		return nil, &Error{1 + strings.Count(text[:min(max(int(syntax.Offset)-1, 0), len(text))], "\n"), "invalid JSON: " + syntax.Error()}
	case check != nil:
		if err := checkSamples(text, jsonErr == nil, values, check); err != nil {
			return nil, err
		}
	}
	return parseText(text, jsonErr == nil)
}

func parseText(text string, isJSON bool) (*yaml.Node, error) {
	if isJSON {
		return (&JSONScanner{Rest: text}).node()
	}
	if strings.Contains(text, "%YAML") { // The expression is slow for a long text.
		text = versionDirective.ReplaceAllString(text, "$1")
	}
	return parseYAML(text)
}

func checkSamples(text string, isJSON bool, values int, check func(top *yaml.Node) error) error {
	var samples []string
	if !isJSON && len(text) > maxUnsampledBytes {
		samples = append(samples, strings.ToValidUTF8(text[:sampleBytes], ""), strings.ToValidUTF8(text[:2*sampleBytes], ""))
	}
	for n := minSampleValues; values > 2*minSampleValues && n <= min(values, maxSampleValues); n *= 2 {
		samples = append(samples, firstValues(text, n))
	}
	var previous error
	for _, sample := range samples {
		top, err := parseText(sample, isJSON)
		if top != nil && err == nil {
			err = check(top)
		} else if !errors.As(err, new(*Error)) {
			continue // The cut can cause a syntax error. If the whole text has it too, parsing that ends just as early.
		}
		if err != nil && previous != nil && err.Error() == previous.Error() {
			return err
		}
		previous = err
	}
	return nil
}

// Limits of %TAG directives. For each tagged value, the library searches all directives and copies the prefix.
const (
	MaxTagDirectives  = 32
	MaxTagPrefixBytes = 128
)

// lineBreaks are the characters at which the library ends a line.
const lineBreaks = "\n\r\u0085\u2028\u2029"

// tagDirective matches a line that looks like a %TAG directive, and captures its name and its prefix.
var tagDirective = regexp.MustCompile("(?:^|[" + lineBreaks + `])%(TAG)[ \t]+[!-~]+[ \t]+([!-~]+)`)

// CheckDirectives returns an Error if the %TAG directives in a result of textfile.Decode would make it too costly to parse as YAML.
func CheckDirectives(text string) error {
	if !strings.Contains(text, "%TAG") {
		return nil
	}
	// Such a line can also continue a string. With an unknown name, it is a syntax error only if it is a directive.
	renamed := []byte(text)
	line := 0
	for i, match := range tagDirective.FindAllStringSubmatchIndex(text, -1) {
		nameOffset := match[2]
		prefixBytes := match[5] - match[4]
		if i < MaxTagDirectives && prefixBytes <= MaxTagPrefixBytes {
			continue
		}
		renamed[nameOffset] = 'X'
		if line == 0 {
			line = 1 + strings.Count(text[:nameOffset], "\n")
		}
	}
	if line == 0 || errors.Is(readToEnd(string(renamed)), io.EOF) {
		return nil
	}
	const reason = "a file may have at most %d %%TAG directives, each with a prefix of at most %d bytes"
	return &Error{line, fmt.Sprintf(reason, MaxTagDirectives, MaxTagPrefixBytes)}
}

// maxDocuments limits the documents of a file, of which all but one must be empty.
const maxDocuments = 100_000

func parseYAML(text string) (top *yaml.Node, _ error) {
	if err := CheckDirectives(text); err != nil {
		return nil, err
	}
	decoder := yaml.NewDecoder(strings.NewReader(text))
	for count := 1; ; count++ {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return top, nil
		case err != nil:
			return nil, explainSyntax(text, err)
		case count > maxDocuments:
			return nil, ErrorAt(&document, "the file has more than the limit of %d documents, including the empty ones", maxDocuments)
		case IsNull(document.Content[0]):
		case top != nil:
			return nil, ErrorAt(&document, "a second document begins here, but the file must have only one; %s", SplitDocuments)
		default:
			top = document.Content[0]
		}
	}
}

// libraryPrefix matches the start of the library's errors. Their line is often that of the enclosing mapping.
var libraryPrefix = regexp.MustCompile(`^yaml: (line \d+: )?`)

// maxExplainedBytes limits the text in which a mistake is located, which takes one parse for each step of a bisection.
const maxExplainedBytes = 128 << 10

// WithoutValue replaces the one syntax error of the library that quotes a value, which may be a password.
func WithoutValue(err error) error {
	if strings.Contains(err.Error(), "unknown anchor") {
		return errors.New("unknown anchor; quote a value that starts with *, " +
			"or define the anchor earlier in the same file")
	}
	return err
}

// explainSyntax gives an error of the library the line of the mistake, and its likely cause.
func explainSyntax(text string, err error) error {
	err = WithoutValue(err)
	if len(text) > maxExplainedBytes {
		return err
	}
	lines := strings.SplitAfter(text, "\n")
	whole := syntaxError(lines)
	// The mistake is on the first line up to which the text has the same error.
	at := sort.Search(len(lines)-1, func(i int) bool { return syntaxError(lines[:i+1]) == whole })
	reason := libraryPrefix.ReplaceAllString(err.Error(), "")
	for i := at; i >= max(at-1, 0); i-- { // A line that is not YAML may pass as a value until the next key.
		code, _, _ := strings.Cut(lines[i], "#")
		switch code = strings.TrimLeft(code, " "); {
		case strings.HasPrefix(code, "\t") && i == at && !strings.HasPrefix(strings.TrimSpace(text), "{"):
			return &Error{i + 1, "the line is indented with a tab, but YAML requires spaces"}
		case strings.Contains(code, ":\u00a0") || strings.HasPrefix(code, "\u00a0"):
			return &Error{i + 1, "the line has a non-breaking space in place of a space"}
		case strings.HasPrefix(code, "```"):
			return &Error{i + 1, "the line is a Markdown fence, which is not part of the file"}
		case strings.HasPrefix(code, "// "):
			return &Error{i + 1, "a comment must begin with #"}
		}
	}
	if strings.Contains(reason, "cannot start any token") || strings.Contains(reason, "alphabetic or numeric") {
		reason += "; quote a value that starts with @, %, `, * or &"
	}
	return &Error{at + 1, reason}
}

// syntaxError returns the message with which the library stops reading lines.
func syntaxError(lines []string) string {
	// The library only reports where a construct began if that is after the first line.
	return readToEnd("\n" + strings.Join(lines, "")).Error()
}

// readToEnd returns the first syntax error in any document of text, or else io.EOF.
func readToEnd(text string) error {
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		if err := decoder.Decode(new(yaml.Node)); err != nil {
			return err
		}
	}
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
