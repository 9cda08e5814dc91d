package yamlfile

import "testing"

// countValues counts the mapping values and list items in YAML or JSON text, ignoring punctuation in strings and comments.
func TestCountValues(t *testing.T) {
	for text, want := range map[string]int{
		"a: 1\nb:\n- x\n- - y\n- k: v":            7,
		`{"a":"x,\"[","b":[1,[],{"c":null},-2]}`:  7,
		"--- &list !!seq [a, b, # c, d\r e,]":     3,
		"a: it's [1, 2] - x\nb: http://h#c":       2,
		"a: 'it''s: [1,\n  - 2]'\nb: [\"#\", 1]":  4,
		"- a: |\n    - [1, '\n\n    k: v\n  b: 2": 3,
		"? a\n? b ? c":     2,
		"- >\n  k: v\n- 2": 2,
	} {
		if got, _ := countValues(text); got != want {
			t.Errorf("countValues(%q) = %d, want %d", text, got, want)
		}
	}
}

func TestCountComments(t *testing.T) {
	for text, want := range map[string]int{
		"# one\r\n# block\r\na: 1 # x\r\nb: 2 # y": 3,
		"a: 1 # x\n     # y\n\n     # z\n # w":     4,
		"a: '# x'\nb: h#c\nc: |\n  # text":         0,
	} {
		if _, got := countValues(text); got != want {
			t.Errorf("countValues(%q) finds %d comments, want %d", text, got, want)
		}
	}
}

func TestFirstValuesClosesTheBrackets(t *testing.T) {
	for text, want := range map[string]string{
		"a: 1\r\nb:\r\n- x\r\n- y":    "a: 1\r\nb:\r\n",
		`{"a":["x,]",{"b":1}],"c":2}`: `{"a":["x,]",]}`,
		"--- [[], {a: 1, b: 2}]":      "--- [[], {}]",
		"a:\n  b: [\n    x, y]":       "a:\n  b: [\n    ]",
	} {
		if got := firstValues(text, 3); got != want {
			t.Errorf("firstValues(%q, 3) = %q, want %q", text, got, want)
		}
	}
}
