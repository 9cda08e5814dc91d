package shellwords

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// Split handles quotes, backslashes and comments as a shell does, but expands nothing. It rejects unfinished quoting,
// unquoted shell operators, control characters and invalid UTF-8.
func TestSplitFollowsShellQuotingAndRejectsInvalidLines(t *testing.T) {
	for line, want := range map[string][]string{
		"":                         nil,
		"  # only a comment '":     nil,
		"get\t/a  # it's a remark": {"get", "/a"},
		`a#b '#c'`:                 {"a#b", "#c"},
		`'' ""`:                    {"", ""},
		`--tag='0.1'x`:             {"--tag=0.1x"},
		`'it'\''s' a\ `:            {"it's", "a "},
		`"C:\new\\" "\"\$"`:        {`C:\new\`, `"$`},
		`'a\' \n`:                  {`a\`, "n"},
		`if x=1 { ! }`:             {"if", "x=1", "{", "!", "}"},
		`~ * {a,b} $ $5 $HOME/x`:   {"~", "*", "{a,b}", "$", "$5", "$HOME/x"},
		"\"$(date +%s)\" `id`":     {"$(date +%s)", "`id`"},
		`'a|b' "c;d" e\>f`:         {"a|b", "c;d", "e>f"},
	} {
		if got, err := Split(line); err != nil || !slices.Equal(got, want) {
			t.Errorf("Split(%q) = %q, %v; want %q", line, got, err, want)
		}
	}
	for line, want := range map[string]string{
		`rm /v --tag='0.1`: "column 13: ", `set /a "x`: "closing quote", `set /a "x\"`: "closing quote", `rm /v \`: "backslash",
		`rm /a; rm /b`: "column 6: ", `get /a | wc`: "column 8: ", `get /a >x`: "column 8: ", `get /a 2>x`: "column ", `a&b`: "column 2: ",
		`(a)`: "column 1: ", `a $(b`: "column 3: ", "a\x00b": "control character", "a \xff": "UTF-8",
	} {
		if got, err := Split(line); err == nil || got != nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Split(%q) = %q, %v; want an error with %q", line, got, err, want)
		}
	}
}

func TestALongValueMayHaveUnbalancedBracketsInAnExpansion(t *testing.T) {
	for _, expansion := range []string{"${x:-(}", "$(echo '(')"} {
		value := expansion + strings.Repeat("y", 70_000)
		if got, err := Split(`"` + value + `"`); err != nil || !slices.Equal(got, []string{value}) {
			t.Errorf("Split() of a value with %s returned %d words and %v, want the value", expansion, len(got), err)
		}
	}
}

// Arbitrary input never panics, and any text survives each of the three ways of quoting it.
func FuzzQuotingRoundTrips(f *testing.F) {
	for _, seed := range []string{"", "it's", `a\"b`, "$(x) `y` ${z:-'}'}", "#", "é\t|", "a\rb", "\r", `\`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		AltersJSON(text)
		if words, err := Split(text); err != nil && words != nil {
			t.Fatalf("Split(%q) = %q, %v; want no words together with an error", text, words, err)
		}
		if text == "" || !utf8.ValidString(text) || strings.ContainsAny(text, "\x00\n") {
			return // Split rejects these, or a backslash cannot quote them
		}
		line := "'" + strings.ReplaceAll(text, "'", `'\''`) + "' " +
			`"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`").Replace(text) + `" ` +
			`\` + strings.Join(strings.Split(text, ""), `\`)
		if got, err := Split(line); err != nil || !slices.Equal(got, []string{text, text, text}) {
			t.Fatalf("Split(%q) = %q, %v; want three times %q", line, got, err, text)
		}
	})
}

// Split agrees with /bin/sh. The alphabet has no operators or expansions, so the shell only ever runs printf.
func FuzzAgainstSh(f *testing.F) {
	alphabet := []string{"a", " ", "'", `"`, `\`, "#", "\t", "=", "n", "é", "*", "!"}
	for _, seed := range [][]byte{{0, 1, 2, 1, 2}, {3, 4, 8, 4, 3, 3}, {0, 7, 2, 0}, {0, 5, 1, 5, 2}, {4, 1, 6, 3, 3}, {0, 4}} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, letters []byte) {
		var line string
		for _, letter := range letters[:min(len(letters), 64)] {
			line += alphabet[int(letter)%len(alphabet)]
		}
		got, err := Split(line)
		if err != nil && strings.HasSuffix(line, `\`) {
			return // a shell would continue with the next line
		}
		out, shErr := exec.Command("/bin/sh", "-fc", `printf '%s\n' start `+line).Output()
		if (err != nil) != (shErr != nil) {
			t.Fatalf("%q: Split returned %v, but sh returned %v", line, err, shErr)
		}
		if want := strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")[1:]; !slices.Equal(got, want) {
			t.Fatalf("Split(%q) = %q, but sh gives %q", line, got, want)
		}
	})
}

func TestQuoteRoundTripsThroughShAndBashAndEscapesInvisibleCharacters(t *testing.T) {
	texts := []string{"", "a b", "it's", "a\u00a0b", "-\u00a0'$(echo run)'", "\x1b[0m%s\\n\")!", "\xff1", "two\nlines\n\n", "\n"}
	for _, shell := range []string{"sh", "bash"} {
		for _, text := range texts {
			word := Quote(text)
			if out, err := exec.Command(shell, "-c", "printf %s "+word).Output(); err != nil || string(out) != text {
				t.Errorf("%s reads Quote(%q) = %s as %q, with the error %v; want the original text", shell, text, word, out, err)
			}
			if strings.ContainsAny(word, "\x1b\u00a0") {
				t.Errorf("Quote(%q) = %q, want only visible characters", text, word)
			}
		}
	}
}
