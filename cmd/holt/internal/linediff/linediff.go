// Package linediff compares two texts line by line, in time that is nearly linear in their size.
//
// The result is always a correct diff, and it is minimal unless very many lines have moved or occur repeatedly. The Go libraries
// do not suffice for values of many megabytes: they give up after a hundred edits, match only lines that are unique, or take
// quadratic time.
package linediff

import (
	"fmt"
	"slices"
	"strings"
)

// contextLines is the number of unchanged lines that are shown before and after a change.
const contextLines = 3

// change replaces the lines from a to aEnd of the old text with those from b to bEnd of the new one.
type change struct{ a, aEnd, b, bEnd int }

// Unified returns the lines of a unified diff, without the names of files and without line breaks.
func Unified(before, after string) (diff []string) {
	a, b := splitLines(before), splitLines(after)
	all := changesBetween(commonLines(a, b), len(a), len(b))
	for len(all) > 0 {
		n := 1
		for n < len(all) && all[n].a-all[n-1].aEnd <= 2*contextLines {
			n++
		}
		diff = appendHunk(diff, a, b, all[:n])
		all = all[n:]
	}
	return diff
}

func splitLines(text string) []string {
	return slices.AppendSeq(make([]string, 0, strings.Count(text, "\n")+1), strings.Lines(text))
}

// changesBetween returns the gaps between the common lines of two texts with the given numbers of lines.
func changesBetween(common []pair, aLines, bLines int) (all []change) {
	var next pair
	for _, p := range append(common, pair{aLines, bLines}) {
		if p != next {
			all = append(all, change{next.a, p.a, next.b, p.b})
		}
		next = pair{p.a + 1, p.b + 1}
	}
	return all
}

func appendHunk(diff, a, b []string, changes []change) []string {
	add := func(sign string, lines []string) {
		for _, line := range lines {
			text, complete := strings.CutSuffix(line, "\n")
			diff = append(diff, sign+text)
			if !complete {
				diff = append(diff, `\ No newline at end of file`)
			}
		}
	}
	first, last := changes[0], changes[len(changes)-1]
	above := min(contextLines, first.a)
	below := min(contextLines, len(a)-last.aEnd)
	diff = append(diff, fmt.Sprintf("@@ -%s +%s @@", formatRange(first.a-above, last.aEnd+below), formatRange(first.b-above, last.bEnd+below)))
	shown := first.a - above
	for _, c := range changes {
		add(" ", a[shown:c.a])
		add("-", a[c.a:c.aEnd])
		add("+", b[c.b:c.bEnd])
		shown = c.aEnd
	}
	add(" ", a[shown:shown+below])
	return diff
}

func formatRange(start, end int) string {
	switch end - start {
	case 0:
		return fmt.Sprintf("%d,0", start)
	case 1:
		return fmt.Sprint(end)
	}
	return fmt.Sprintf("%d,%d", start+1, end-start)
}
