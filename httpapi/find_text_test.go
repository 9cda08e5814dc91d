package httpapi

import (
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"
)

// A needle, the prepared text of a search, is found at the same offset as strings.Index finds in lowercased input.
func TestNeedleAgreesWithACaseInsensitiveIndex(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	draw := func(n int) string {
		b := make([]byte, n)
		for i := range b {
			b[i] = "aAbBzZ\xc3\xa9"[r.IntN(8)]
		}
		return string(b)
	}
	found := 0
	for range 20_000 {
		text, s := draw(1+r.IntN(4)), draw(r.IntN(20))
		n := newNeedle(text)
		want := strings.Index(string(lowered(s)), string(lowered(text)))
		if got := n.in(s); got != want {
			t.Fatalf("searching for %q in %q returned %d, want %d", text, s, got, want)
		}
		if want >= 0 {
			found++
		}
	}
	if found < 1000 {
		t.Errorf("only %d searches had a match, want at least 1000 for a meaningful test", found)
	}
}

func TestSearchIgnoresCaseBeyondASCII(t *testing.T) {
	for _, tt := range []struct {
		text, s string
		want    int
	}{
		{"zürich", "in ZÜRICH", 3}, {"МОСКВА", "г. Москва", 4}, {"οδός", "ΟΔΌΣ", 0}, {"é", "e", -1}, {"é", "È", -1},
		{"É", "\u212a\xffé", 4}, // The Kelvin sign shrinks when it is folded, and the invalid byte grows.
		{"İzmir", "to izmir", 3},
	} {
		n := newNeedle(tt.text)
		if got := n.in(tt.s); got != tt.want {
			t.Errorf("searching for %q in %q returned %d, want %d", tt.text, tt.s, got, tt.want)
		}
	}
}

func TestExcerptsAreCutBetweenCharacters(t *testing.T) {
	for _, pad := range []string{"é", "x", "😀", "xé", "€😀"} {
		data := strings.Repeat(pad, 150) + "here" + strings.Repeat(pad, 150)
		got := excerpt(data, strings.Index(data, "here"), 4)
		if !utf8.ValidString(got) || strings.Contains(got, "\uFFFD") || !strings.Contains(got, "here") || len(got) < 150 || len(got) > 164 {
			t.Errorf("with the padding %s, excerpt() has %d bytes: %q, want 150 to 164 of intact characters around the match", pad, len(got), got)
		}
	}
	if got := excerpt("\xffhere\xff", 1, 4); got != "\uFFFDhere\uFFFD" {
		t.Errorf("excerpt() of invalid UTF-8 = %q, want replacement characters around the match", got)
	}
}

func BenchmarkNeedle(b *testing.B) {
	data := strings.Repeat(`{"host":"db-17.example","port":5432,"tags":["a","b"]}`, 5)[:256]
	n := newNeedle("missing.example")
	b.SetBytes(int64(len(data)))
	for b.Loop() {
		n.in(data)
	}
}
