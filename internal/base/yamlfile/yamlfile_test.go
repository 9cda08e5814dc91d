package yamlfile

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestEveryLineEndingEndsACommentInJSON(t *testing.T) {
	for _, end := range []string{"\n", "\r\n", "\r"} {
		top, err := Parse([]byte("{ // the first"+end+`"a": 1,`+"\n"+`"b": 2}`), true, 10)
		if err != nil || len(top.Content) != 4 {
			t.Errorf("with the line ending %q, Parse() = %+v, %v, want two keys", end, top, err)
		}
	}
}

func TestTagDirectivesAreLimited(t *testing.T) {
	longest := "%TAG ! " + strings.Repeat("x", 128)
	tooLong := longest + "x"
	var most strings.Builder
	for i := range 32 {
		fmt.Fprintf(&most, "%%TAG !h%d! x\n", i)
	}
	const document = "\n---\nk: v\n"
	for wantRefusal, texts := range map[bool][]string{
		true: {
			tooLong + document,
			"\ufeff" + tooLong + document,
			"\xff\xfe" + strings.Join(strings.Split(tooLong+document, ""), "\x00") + "\x00",
			strings.ReplaceAll(tooLong, " ", "\t ") + document,
			"%YAML 1.2\n" + tooLong + document,
			"---\n...\n" + tooLong + document,
			"#\r" + tooLong + document,
			"#\u0085" + tooLong + document,
			"#\u2028" + tooLong + document,
			"#\u2029" + tooLong + document,
			most.String() + longest + document,
		},
		false: {
			longest + document,
			most.String() + document,
			"# " + tooLong + document,
			"k: |\n  " + tooLong,
			"k: '" + tooLong + "'",
			"k: 'first\n" + tooLong + "'",
		},
	} {
		for _, text := range texts {
			_, err := Parse([]byte(text), false, 10)
			if (err != nil) != wantRefusal || err != nil && !strings.Contains(err.Error(), "%TAG directives") {
				t.Errorf("Parse(%.40q) = %v, want a refusal of its directives: %t", text, err, wantRefusal)
			}
		}
	}
}

func TestValuesAreCountedAfterEveryLineBreak(t *testing.T) {
	for _, end := range []string{"\n", "\r", "\u0085", "\u2028", "\u2029"} {
		if _, err := Parse([]byte("#"+end+"k: [1, 2, 3]"), false, 2); !errors.Is(err, ErrTooManyValues) {
			t.Errorf("with the line break %q, Parse() = %v, want ErrTooManyValues", end, err)
		}
	}
}

func TestCommentsAreLimited(t *testing.T) {
	_, err := Parse([]byte(strings.Repeat("#\n- 1 #\n", 500_001)), false, 1_000_000)
	if err == nil || !strings.Contains(err.Error(), "limit of 1000000 comments") {
		t.Errorf("Parse() = %v, want a refusal of the comments", err)
	}
	if _, err := Parse([]byte(strings.Repeat("# about\n- 1 # one\n", 10)), false, 10); err != nil {
		t.Errorf("with a low limit of values, Parse() = %v, want nil", err)
	}
}
