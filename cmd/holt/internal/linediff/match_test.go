package linediff

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holt/tests/tier"
)

// randomLines returns n lines that are drawn from the given number of different ones.
func randomLines(r *rand.Rand, n, different int) []string {
	lines := make([]string, n)
	for i := range lines {
		lines[i] = fmt.Sprintln(r.IntN(different))
	}
	return lines
}

// countCommon returns the number of common lines, after checking that they are equal and in order.
func countCommon(t *testing.T, a, b []string) int {
	t.Helper()
	common := commonLines(a, b)
	for i, p := range common {
		if a[p.a] != b[p.b] || i > 0 && (p.a <= common[i-1].a || p.b <= common[i-1].b) {
			t.Fatalf("commonLines() pairs line %d with %d, which differ or are out of order", p.a, p.b)
		}
	}
	return len(common)
}

func TestCommonLinesOfSmallTextsAreOptimal(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		a, b := randomLines(r, r.IntN(150), 4), randomLines(r, r.IntN(150), 5)
		var longest [150][150]int
		for i := range a {
			for j := range b {
				longest[i+1][j+1] = max(longest[i][j+1], longest[i+1][j])
				if a[i] == b[j] {
					longest[i+1][j+1] = longest[i][j] + 1
				}
			}
		}
		if got, want := countCommon(t, a, b), longest[len(a)][len(b)]; got != want {
			t.Fatalf("commonLines(%q, %q) found %d lines, want %d", a, b, got, want)
		}
	}
}

func TestUnchangedLinesAreFoundAmongManyChanges(t *testing.T) {
	tier.Slow(t)
	const n = 20_000
	r := rand.New(rand.NewPCG(1, 2))
	for _, different := range []int{2, 50, n, 1 << 40} {
		a := randomLines(r, n, different)
		scattered := slices.Clone(a)
		for i := 5; i < n; i += 10 {
			scattered[i] = a[r.IntN(n)]
		}
		for name, tt := range map[string]struct {
			b         []string
			unchanged int
		}{
			"scattered changes": {scattered, n - n/10},
			"a moved block":     {slices.Concat(a[n/8:], a[:n/8]), n - n/8},
			"deleted blocks":    {slices.Concat(a[:n/8], a[n/4:n/2], a[3*n/4:n-100]), 5*n/8 - 100},
		} {
			if got := countCommon(t, a, tt.b); got < tt.unchanged-tt.unchanged/500 {
				t.Errorf("with %d different lines and %s, %d lines are common, want %d", different, name, got, tt.unchanged)
			}
		}
	}
}

// No line is unique, and the unchanged runs are short. The longer list is too long for an exact comparison.
func TestUnchangedLinesAreFoundAmongSimilarRecords(t *testing.T) {
	tier.Slow(t)
	r := rand.New(rand.NewPCG(1, 2))
	for _, tt := range []struct{ records, editEvery int }{{5000, 2}, {40_000, 5}} {
		var a, b []string
		unchanged := 0
		for i := range tt.records {
			record := []string{"- host:", fmt.Sprint("zone: ", i%7), fmt.Sprint("weight: ", r.IntN(5)), fmt.Sprint("rack: ", r.IntN(20))}
			a = append(a, record...)
			if i >= 100 && i < tt.records/5 {
				continue
			}
			unchanged += len(record)
			if i%tt.editEvery == 0 {
				record[2] = fmt.Sprint("weight: ", r.IntN(5))
				unchanged--
			}
			b = append(b, record...)
		}
		if got := countCommon(t, a, b); got < unchanged {
			t.Errorf("of %d records, %d lines are common, want at least %d", tt.records, got, unchanged)
		}
	}
}

// The texts are unrelated but consist of the same lines, which is the worst case.
func BenchmarkUnified(b *testing.B) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, different := range []int{10, 100_000} {
		for _, mebibytes := range []int{1, 16} {
			lines := mebibytes << 20 / len(fmt.Sprintln(different-1))
			before := strings.Join(randomLines(r, lines, different), "")
			after := strings.Join(randomLines(r, lines, different), "")
			b.Run(fmt.Sprintf("different=%d/MiB=%d", different, mebibytes), func(b *testing.B) {
				for b.Loop() {
					Unified(before, after)
				}
			})
		}
	}
}
