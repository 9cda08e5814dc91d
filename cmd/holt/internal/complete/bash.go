package complete

import "strings"

// SplitBash splits an unfinished command line, which ends at the cursor, into words as bash does. The first word is the
// program name and the last may be empty. typed is the last word with its original quoting. Open quotes are tolerated,
// so use SplitBash only for completion and never to run a line.
func SplitBash(line string) (words []string, typed string) {
	var word strings.Builder
	start, inWord, quote := 0, false, byte(0)
	for i := 0; i < len(line); i++ {
		b := line[i]
		if quote == 0 && (b == ' ' || b == '\t') {
			if inWord {
				words = append(words, word.String())
				word.Reset()
			}
			start, inWord = i+1, false
			continue
		}
		inWord = true
		switch {
		case b == '\\' && quote != '\'' && i+1 < len(line):
			i++
			word.WriteByte(line[i])
		case b == quote:
			quote = 0
		case quote == 0 && (b == '\'' || b == '"'):
			quote = b
		default:
			word.WriteByte(b)
		}
	}
	return append(words, word.String()), line[start:]
}

// bashPlain contains the ASCII characters that need no quoting in bash.
const bashPlain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/-_.,:=@%+"

// ForBash returns the text with which bash should replace piece in order to complete typed to word. piece is a suffix
// of typed, because bash also splits words at colons and equals signs. Special characters are escaped with backslashes.
// ok is false if typed uses a different style of quoting.
func ForBash(word, typed, piece string) (rest string, ok bool) {
	var quoted strings.Builder
	for i := range len(word) {
		if b := word[i]; b < 0x80 && strings.IndexByte(bashPlain, b) < 0 {
			quoted.WriteByte('\\')
		}
		quoted.WriteByte(word[i])
	}
	before, ends := strings.CutSuffix(typed, piece)
	if !ends || !strings.HasPrefix(quoted.String(), typed) {
		return "", false
	}
	return quoted.String()[len(before):], true
}
