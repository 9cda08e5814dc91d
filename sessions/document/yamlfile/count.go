package yamlfile

import "strings"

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
}

func countValues(text string) int {
	c := valueCounter{entryColumn: -1}
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune(lineBreaks, r) }) {
		indent := len(line) - len(strings.TrimLeft(line, " "))
		c.inBlock = c.inBlock && (indent > c.entryColumn || indent == len(line))
		if !c.inBlock {
			c.addLine(strings.TrimPrefix(line, "--- "))
		}
	}
	return c.values
}

func (c *valueCounter) addLine(line string) {
	isSpace := func(i int) bool { return i < 0 || i >= len(line) || line[i] <= ' ' }
	inPlain := false // whether an unquoted scalar has begun
	start := 0       // of the last token
	for i := 0; i < len(line) && !c.inBlock; i++ {
		switch char := line[i]; {
		case c.quote == '"' && char == '\\':
			i++
		case char == c.quote:
			c.quote = 0
		case c.quote != 0 || isSpace(i):
		case char == '#' && isSpace(i-1):
			return
		case c.brackets > 0 && (char == ',' || char == ']' || char == '}'):
			inPlain = false
			c.awaitsItem = char == ','
			if char != ',' {
				c.brackets--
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
	switch char {
	case '[', '{':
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
