package spelling

import (
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
)

// naiveIsList uses the standard library's decoder.
func naiveIsList(text string, isNumber func(string) bool) bool {
	d := jsontext.NewDecoder(strings.NewReader(text))
	if d.PeekKind() != '[' {
		return false
	}
	for {
		depth := d.StackDepth()
		token, err := d.ReadToken()
		switch {
		case err != nil, depth > MaxListDepth && d.StackDepth() >= depth, token.Kind() == '0' && !isNumber(token.String()):
			return false
		case d.StackDepth() == 0:
			_, err = d.ReadToken()
			return errors.Is(err, io.EOF)
		}
	}
}

func nested(depth int, value string) string {
	return strings.Repeat("[", depth) + value + strings.Repeat("]", depth)
}

const manyKeys = `"a":1,"b":1,"c":1,"d":1,"e":1,"f":1,"g":1,"h":1,"i":1,"j":1,"k":1,"l":1,"m":1,"n":1,"o":1,"p":1,"q":1`

var listCases = map[bool][]string{
	true: {
		"[]", " [ ]\r\n", `[1, -0.50, 1e3, true, false, null, "é\n\ud83d\ude00\"\\", [], {}]`, `[{"a": {"a": 1, "b": 2}, "b" : [{"a": 1}]}]`,
		"[{" + manyKeys + "}]", nested(MaxListDepth, "1"), nested(MaxListDepth, "[]"), "[0.10000000000000001]",
	},
	false: {
		"", "1", "{}", "[", "[1,]", "[,1]", "[1 2]", "[1]]", "[1]\x00", "[tru]", "[01]", "[9007199254740993]", "[1e309]", `["a]`, `["\x"]`, `["\ud83d"]`, "[\"\n\"]",
		"[\"\xff\"]", `[{"a"}]`, `[{"a":}]`, `[{"a":1,}]`, `[{1:1}]`, `[{"a":1,"a":2}]`, `[{"a":1,"\u0061":2}]`, "[{" + manyKeys + `,"c":1}]`,
		nested(MaxListDepth+1, "1"),
	},
}

func TestIsList(t *testing.T) {
	for want, texts := range listCases {
		for _, text := range texts {
			if got := IsList(text); got != want {
				t.Errorf("IsList(%q) = %t, want %t", text, got, want)
			}
		}
	}
}

func checkList(t *testing.T, text string) {
	t.Helper()
	if got, want := IsList(text), naiveIsList(text, naiveIsUsable); got != want {
		t.Fatalf("IsList(%q) = %t, want %t", text, got, want)
	}
	if got, want := IsListOf(text, IsExactNumber), naiveIsList(text, IsExactNumber); got != want {
		t.Fatalf("IsListOf(%q, IsExactNumber) = %t, want %t", text, got, want)
	}
}

func TestDamagedListsAgreeWithANaiveModel(t *testing.T) {
	const replacements = "[]{},:\"\\ \n\x00\xc3019.e-abun"
	rng := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		text := listCases[true][rng.IntN(len(listCases[true]))]
		for range rng.IntN(3) {
			at, c := rng.IntN(len(text)+1), rng.IntN(len(replacements))
			text = text[:at] + replacements[c:c+rng.IntN(2)] + text[min(at+rng.IntN(2), len(text)):]
		}
		checkList(t, text)
	}
}

// BenchmarkIsList measures lists of 1 MiB with the items that cost the most for each byte.
func BenchmarkIsList(b *testing.B) {
	repeat := func(open, end string, item func(i int) string) string {
		text := []byte(open)
		for i := 0; len(text) < 1<<20; i++ {
			text = append(append(text, item(i)...), ',')
		}
		return string(text[:len(text)-1]) + end
	}
	run := func(name, text string) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if !IsList(text) {
					b.Fatal("IsList() = false, want true")
				}
			}
		})
	}
	for _, item := range []string{"1", "1e1", "1e308", "5e-324", "1.5e308", "0.30000000000000004", "9007199254740992", `"\n"`, "[]", `{"":1}`, "{" + manyKeys + "}"} {
		run(item[:min(len(item), 20)], repeat("[", "]", func(int) string { return item }))
	}
	digits := repeat("[", "]", func(int) string { return "1e1" })
	b.Run("jsontext", func(b *testing.B) {
		for b.Loop() {
			naiveIsList(digits, IsSafeNumber)
		}
	})
	run("keys", repeat("[{", "}]", func(i int) string { return fmt.Sprintf(`"%x":1`, i) }))
	run("escaped keys", repeat("[{", "}]", func(i int) string { return fmt.Sprintf(`"\n%x":1`, i) }))
}
