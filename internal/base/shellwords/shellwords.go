// Package shellwords splits a line into words by the quoting rules of the POSIX shell. It never expands or runs anything.
package shellwords

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"

	"mvdan.cc/sh/v3/syntax"
)

// Split returns the words of a single line, with quotes and escapes removed and without any trailing comment.
//
// Expansions such as $HOME, $(date), ~ and * are kept exactly as typed. An unclosed quote, a trailing backslash and an
// unquoted operator such as | or > are errors, because ignoring them would run a different command than the user meant.
func Split(line string) ([]string, error) {
	// The parser would drop these characters silently.
	if i := strings.IndexAny(line, "\x00\n"); i >= 0 {
		return nil, fmt.Errorf("column %d: unexpected control character %q", i+1, line[i])
	}
	if err := checkCost(line); err != nil {
		return nil, err
	}
	var words []string
	for word, err := range parseWords(line) {
		if parseErr, ok := errors.AsType[syntax.ParseError](err); ok {
			return nil, fmt.Errorf("column %d: %s", parseErr.Pos.Offset()+1, parseErr.Text)
		}
		if err != nil {
			return nil, err
		}
		var text strings.Builder
		if err := unquote(&text, line, word.Parts, false); err != nil {
			return nil, err
		}
		words = append(words, text.String())
	}
	return words, nil
}

// maxPieces limits a line, because the parser needs about 200 bytes for each piece of a word.
const maxPieces = 1 << 20

// checkCost estimates, without parsing a line, whether it exceeds maxPieces. Quoted text costs nothing. Within an expansion,
// whose end is only a guess, each space or punctuation mark counts.
func checkCost(line string) error {
	var quote byte // the open quotation mark, or 0
	var depth int  // the open brackets of an expansion
	pieces := 0
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '\\' && quote != '\'':
			i++
		case c >= utf8.RuneSelf || unicode.IsLetter(rune(c)) || unicode.IsDigit(rune(c)):
		case depth > 0:
			pieces++
			depth += strings.Count("({", string(c)) - strings.Count(")}", string(c))
		case c == quote:
			quote = 0
		case quote == '\'':
		case c == '#' && quote == 0 && (i == 0 || line[i-1] == ' '):
			return nil
		case c == '$' && i+1 < len(line) && (line[i+1] == '(' || line[i+1] == '{'):
			pieces++
			depth = 1
			i++
		case quote == 0 && (c == '"' || c == '\''):
			pieces++
			quote = c
		case c == '$' || c == '`' || quote == 0 && c <= ' ':
			pieces++
		}
		if pieces > maxPieces {
			return fmt.Errorf("the line has more than the limit of %d words, quotes and expansions", maxPieces)
		}
	}
	return nil
}

func parseWords(line string) iter.Seq2[*syntax.Word, error] {
	return syntax.NewParser(syntax.Variant(syntax.LangPOSIX)).WordsSeq(strings.NewReader(line))
}

// AltersJSON reports whether a word of the line has a JSON object or array that is valid as typed, and from which Split
// removes quotes.
func AltersJSON(line string) bool {
	for word, err := range parseWords(line) {
		var text strings.Builder
		if err != nil || unquote(&text, line, word.Parts, false) != nil {
			return false
		}
		typed := line[word.Pos().Offset():word.End().Offset()]
		start := strings.IndexAny(typed, "{[")
		end := strings.LastIndexAny(typed, "}]")
		if start < 0 || end < start {
			continue
		}
		if value := typed[start : end+1]; json.Valid([]byte(value)) && !strings.Contains(text.String(), value) {
			return true
		}
	}
	return false
}

// unquote appends the value of parts, which were parsed from line, to text.
func unquote(text *strings.Builder, line string, parts []syntax.WordPart, inDoubleQuotes bool) (err error) {
	for _, part := range parts {
		switch part := part.(type) {
		case *syntax.SglQuoted:
			text.WriteString(part.Value)
		case *syntax.DblQuoted:
			err = unquote(text, line, part.Parts, true)
		case *syntax.Lit:
			err = unescape(text, part.Value, inDoubleQuotes)
		default:
			text.WriteString(line[part.Pos().Offset():part.End().Offset()])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// unescape appends literal to text without the backslashes that act as escapes. Inside double quotes, a backslash escapes
// only four characters and is otherwise kept.
func unescape(text *strings.Builder, literal string, inDoubleQuotes bool) error {
	for i := 0; i < len(literal); i++ {
		if literal[i] == '\\' {
			if i+1 == len(literal) {
				return errors.New("the line ends with a backslash, but a command cannot continue on the next line")
			}
			if !inDoubleQuotes || strings.IndexByte("$`\"\\", literal[i+1]) >= 0 {
				i++
			}
		}
		text.WriteByte(literal[i])
	}
	return nil
}

// Quote returns text as one word of a command line for any POSIX shell.
//
// Unprintable characters are written as a call of printf. The $'…' of bash would be shorter, but dash reads it as ordinary
// quotes, and would run a part of the text.
func Quote(text string) string {
	if word, err := syntax.Quote(text, syntax.LangPOSIX); err == nil {
		return word
	}
	inner := strings.TrimRight(text, "\n") // A command substitution drops final newlines.
	var format strings.Builder
	for _, b := range []byte(inner) {
		if b < ' ' || b > '~' || strings.IndexByte(`'\%-!`, b) >= 0 {
			fmt.Fprintf(&format, `\%03o`, b)
		} else {
			format.WriteByte(b)
		}
	}
	word := `"$(printf '` + format.String() + `')"`
	if inner != text {
		word += "'" + text[len(inner):] + "'"
	}
	return word
}
