package sasl

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"holt/internal/base/textfile"
)

// A JAAS file is a list of sections, each of which lists login modules and their options:
//
//	Server {
//	    org.apache.zookeeper.server.auth.DigestLoginModule required
//	        user_kafka="secret";
//	};
//
// The parser reads quotes, escapes and comments as Java does. It also accepts a few unambiguous forms that Java rejects:
// comments that begin with #, single quotes, any unquoted value, and a missing semicolon next to a closing brace. Its errors
// name a line and never quote the file, because any word may be part of a password.

// jaasModule is one login module of a section.
type jaasModule struct {
	class   string
	line    int
	options map[string]jaasOption // As in Java, the last of two options with the same name applies.
}

type jaasOption struct {
	value string
	line  int
}

// javaProperty matches a reference to a system property, which Java replaces in the value of an option.
var javaProperty = regexp.MustCompile(`\$\{[^{}]*\}`)

// text returns the value of the option, or an error if Java would not take it literally.
func (o jaasOption) text() (string, error) {
	switch {
	case javaProperty.MatchString(o.value):
		return "", lineError(o.line, "a value refers to a Java system property as ${...}; write the value itself")
	case !utf8.ValidString(o.value):
		return "", lineError(o.line, "a value is not valid UTF-8; save the file as UTF-8")
	}
	return o.value, nil
}

func lineError(line int, format string, args ...any) error {
	return fmt.Errorf("line %d: %s", line, fmt.Sprintf(format, args...))
}

// parseJAAS returns the modules of each section.
func parseJAAS(file []byte) (map[string][]jaasModule, error) {
	text, err := textfile.Decode(file)
	if err != nil {
		return nil, err
	}
	p := jaasParser{rest: lineEnds.Replace(text), line: 1}
	if strings.ContainsRune(p.rest, 0) {
		return nil, errors.New("the file is not text, or is UTF-16 without a byte-order mark; save it as UTF-8")
	}
	sections := map[string][]jaasModule{}
	for p.skipSpace(); p.rest != "" && p.err == nil; p.skipSpace() {
		line := p.line
		name := p.word("the name of a section, such as Server", nameDelimiters)
		if _, repeated := sections[name]; repeated {
			p.fail(line, "the file has two sections with this name")
		}
		sections[name] = p.section()
	}
	return sections, p.err
}

// lineEnds converts all line ends to LF.
var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

const (
	// These characters end a word that is not quoted. So does a space.
	nameDelimiters  = `{};="'/#,`
	valueDelimiters = `{};"'`
)

// jaasParser consumes the text of a JAAS file. After the first error, no text is left.
type jaasParser struct {
	rest string
	line int // the line on which rest begins
	err  error
}

func (p *jaasParser) fail(line int, format string, args ...any) {
	if p.err == nil {
		p.rest, p.err = "", lineError(line, format, args...)
	}
}

// section parses a section after its name.
func (p *jaasParser) section() (modules []jaasModule) {
	opened := p.line
	if !p.accept("{") {
		p.fail(opened, "expected { after the name of a section")
	}
	for !p.accept("}") {
		if p.rest == "" {
			p.fail(opened, "the section that begins here has no closing }")
			break
		}
		if !p.accept(";") {
			modules = append(modules, p.module())
		}
	}
	p.accept(";")
	return modules
}

// module parses a login module up to the semicolon or brace that follows it.
func (p *jaasParser) module() jaasModule {
	m := jaasModule{line: p.line, options: map[string]jaasOption{}}
	m.class = p.word("the class of a login module", nameDelimiters)
	switch {
	case p.accept("="):
		p.fail(m.line, "this option belongs to no login module; a semicolon may only follow the last option of a module")
	case p.accept("{"):
		p.fail(m.line, "a section begins here, but the previous section has no closing }")
	}
	switch strings.ToLower(p.word("required after the class of a login module", nameDelimiters)) {
	case "required", "requisite", "sufficient", "optional":
	default:
		p.fail(m.line, "expected required, requisite, sufficient or optional after the class of a login module")
	}
	for p.skipSpace(); p.rest != "" && p.rest[0] != ';' && p.rest[0] != '}'; p.skipSpace() {
		line := p.line
		name := p.word("the name of an option, or a semicolon", nameDelimiters)
		if !p.accept("=") {
			p.fail(line, `expected an option of the form name="value"; check the quotes, and the semicolon at the end of each module`)
		}
		onSameLine := p.line == line
		if !onSameLine && !strings.HasPrefix(p.rest, `"`) { // The next option must not be taken for the value.
			p.fail(line, "the option has no value")
		}
		m.options[name] = jaasOption{p.word("the value of an option", valueDelimiters), line}
	}
	return m
}

// accept consumes a symbol if it is next, and the space around it.
func (p *jaasParser) accept(symbol string) (found bool) {
	p.skipSpace()
	if p.rest, found = strings.CutPrefix(p.rest, symbol); found {
		p.skipSpace()
	}
	return found
}

// word consumes a quoted string, or the text up to a space or a delimiter. expected describes it for an error.
func (p *jaasParser) word(expected, delimiters string) string {
	p.skipSpace()
	if strings.HasPrefix(p.rest, `"`) || strings.HasPrefix(p.rest, "'") {
		return p.quoted()
	}
	end := strings.IndexFunc(p.rest, func(r rune) bool { return isSpace(r) || strings.ContainsRune(delimiters, r) })
	if end < 0 {
		end = len(p.rest)
	}
	word := p.rest[:end]
	p.rest = p.rest[end:]
	switch {
	case word == "":
		p.fail(p.line, "expected %s", expected)
	case strings.ContainsAny(word, "“”„‘’«»"):
		p.fail(p.line, `the line has typographic quotation marks; replace them with "`)
	case strings.Contains(word, "//"), strings.Contains(word, "/*"):
		p.fail(p.line, "a value is followed by a comment without a space between them; put the value in quotes")
	}
	return word
}

// quoted consumes a string in single or double quotes, which must end on the same line.
func (p *jaasParser) quoted() string {
	quote, text := p.rest[0], p.rest[1:]
	var value []byte
	for text != "" && text[0] != '\n' {
		switch c := text[0]; {
		case c == quote:
			p.rest = text[1:]
			return string(value)
		case c == '\\' && len(text) > 1 && text[1] != '\n':
			value, text = appendEscaped(value, text[1:])
		default:
			value, text = append(value, c), text[1:]
		}
	}
	p.fail(p.line, "a quoted string has no closing quote")
	return ""
}

// octalEscape matches the digits of an escape such as \351.
var octalEscape = regexp.MustCompile(`^(?:[0-3][0-7]{2}|[0-7]{1,2})`)

// appendEscaped appends the character that text stands for after a backslash, and returns the remaining text.
func appendEscaped(value []byte, text string) (_ []byte, rest string) {
	if digits := octalEscape.FindString(text); digits != "" {
		code, _ := strconv.ParseUint(digits, 8, 8) // The pattern admits only numbers that fit.
		return utf8.AppendRune(value, rune(code)), text[len(digits):]
	}
	if i := strings.IndexByte("abfnrtv", text[0]); i >= 0 {
		return append(value, "\a\b\f\n\r\t\v"[i]), text[1:]
	}
	return append(value, text[0]), text[1:]
}

// skipSpace consumes spaces and comments.
func (p *jaasParser) skipSpace() {
	for {
		rest := strings.TrimLeftFunc(p.rest, isSpace)
		switch {
		case strings.HasPrefix(rest, "//"), strings.HasPrefix(rest, "#"):
			_, rest, _ = strings.Cut(rest, "\n")
		case len(rest) < len(p.rest):
		case strings.HasPrefix(rest, "/*"):
			var closed bool
			if _, rest, closed = strings.Cut(rest[2:], "*/"); !closed {
				p.fail(p.line, "the comment that begins here has no closing */")
				return
			}
		default:
			return
		}
		p.line += strings.Count(p.rest[:len(p.rest)-len(rest)], "\n")
		p.rest = rest
	}
}

// isSpace reports whether r separates words. It includes the invisible characters that editors and web pages add.
func isSpace(r rune) bool {
	return r <= ' ' || unicode.IsSpace(r) || string(r) == textfile.ByteOrderMark || r == '\u200b'
}
