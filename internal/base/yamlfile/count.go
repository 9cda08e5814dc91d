package yamlfile

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// valueCounter counts the keys and list items of YAML or JSON in constant memory. The library has no such limit, and
// takes about 200 bytes for each value before it returns any. The counter knows just enough syntax to skip comments and
// the text of scalars, so it can be wrong about an unquoted scalar that spans several lines.
type valueCounter struct {
	values      int
	brackets    int  // the number of open brackets
	awaitsItem  bool // whether the next token within brackets begins an item
	quote       byte // the open quotation mark, or 0
	entryColumn int  // where the last key or dash began
	inBlock     bool // whether the lines to the right of entryColumn are a block scalar

	comments      int // the number of comments, of which consecutive lines with the same indentation are one
	commentColumn int // 1 + the indentation of the previous line if that is only a comment, or else 0

	// These fields serve firstValues.
	stopAt  int    // the count at which to stop, or 0
	closers []byte // the closing bracket for each open one
	unread  int    // the bytes of the last line from the token that reached stopAt
}

func countValues(text string) (values, comments int) {
	c := valueCounter{entryColumn: -1}
	c.addText(text)
	return c.values, c.comments
}

// firstValues returns the part of a text before its nth value, with all brackets closed. The text must have that many values.
func firstValues(text string, n int) string {
	c := valueCounter{entryColumn: -1, stopAt: n}
	lineStart, lineEnd := c.addText(text)
	if c.brackets == 0 {
		return text[:lineStart]
	}
	slices.Reverse(c.closers)
	return text[:lineEnd-c.unread] + string(c.closers)
}

// addText counts the values of a text, and returns the offsets of the last line that it has read.
func (c *valueCounter) addText(text string) (start, end int) {
	for line := range strings.FieldsFuncSeq(text, isLineBreak) {
		start = len(text) - len(strings.TrimLeftFunc(text[end:], isLineBreak))
		if strings.Count(text[end:start], "\n") > 1 {
			c.commentColumn = 0
		}
		end = start + len(line)
		indent := len(line) - len(strings.TrimLeft(line, " "))
		c.inBlock = c.inBlock && (indent > c.entryColumn || indent == len(line))
		if !c.inBlock {
			c.addLine(strings.TrimPrefix(line, "--- "))
		}
		if c.stopped() {
			break
		}
	}
	return start, end
}

// isLineBreak reports whether r is one of lineBreaks, faster than a search would.
func isLineBreak(r rune) bool {
	return r == '\n' || r == '\r' || r >= utf8.RuneSelf && strings.ContainsRune(lineBreaks, r)
}

func (c *valueCounter) stopped() bool { return c.stopAt > 0 && c.values >= c.stopAt }

func (c *valueCounter) addLine(line string) {
	isSpace := func(i int) bool { return i < 0 || i >= len(line) || line[i] <= ' ' }
	inPlain := false // whether an unquoted scalar has begun
	start := 0       // of the last token
	previousComment := c.commentColumn
	c.commentColumn = 0
	for i := 0; i < len(line) && !c.inBlock && !c.stopped(); i++ {
		c.unread = len(line) - i
		switch char := line[i]; {
		case c.quote == '"' && char == '\\':
			i++
		case char == c.quote:
			c.quote = 0
		case c.quote != 0 || isSpace(i):
		case char == '#' && isSpace(i-1):
			if strings.TrimSpace(line[:i]) == "" {
				c.commentColumn = i + 1
			}
			if c.commentColumn == 0 || c.commentColumn != previousComment {
				c.comments++
			}
			return
		case c.brackets > 0 && (char == ',' || char == ']' || char == '}'):
			inPlain = false
			c.awaitsItem = char == ','
			if char != ',' {
				c.brackets--
				c.closers = c.closers[:min(len(c.closers), c.brackets)]
			}
		case char == ':' && (isSpace(i+1) || c.brackets > 0 && !inPlain):
			inPlain = false
			c.addEntry(start)
		case inPlain:
		case (char == '-' || char == '?') && isSpace(i+1):
			c.addEntry(i)
		case char == '&' || char == '!': // An anchor or a tag precedes its value.
			for !isSpace(i+1) && line[i+1] != ',' {
				i++
			}
		default:
			start = i
			inPlain = c.beginToken(char)
		}
	}
}

// addEntry counts a key or a dash, unless it is within brackets.
func (c *valueCounter) addEntry(column int) {
	if c.brackets == 0 {
		c.values++
		c.entryColumn = column
	}
}

// beginToken handles the first character of a key or a value, and reports whether it begins an unquoted scalar.
func (c *valueCounter) beginToken(char byte) (isPlain bool) {
	if c.awaitsItem {
		c.values++
		c.awaitsItem = false
	}
	if c.stopped() {
		return false
	}
	switch char {
	case '[', '{':
		if c.stopAt > 0 {
			c.closers = append(c.closers, char+(']'-'[')) // Braces are as far apart as brackets.
		}
		c.brackets++
		c.awaitsItem = true
	case '"', '\'':
		c.quote = char
	case '|', '>':
		c.inBlock = true
	default:
		return true
	}
	return false
}
