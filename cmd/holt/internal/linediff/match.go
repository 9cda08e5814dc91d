package linediff

import (
	"math"
	"math/bits"
	"slices"
	"sort"
)

const (
	// Texts are compared exactly if the product of their numbers of lines is at most exactBudget, which is about 90,000 lines
	// each. Longer ones are cut into pieces that share this budget, but each line may be compared with minReach others.
	exactBudget = 1 << 33
	minReach    = 256
	// longAnchorShare is the fraction of the anchors of several lines that is considered, which saves memory. Their hashes
	// select them.
	longAnchorShare = 16
)

// pair holds a position in each text.
type pair struct{ a, b int }

// commonLines returns the positions of the lines that are unchanged, in order.
func commonLines(a, b []string) []pair {
	// A line that only one text has is certainly changed. Leaving those out usually leaves little to search.
	numbers := make(map[string]int32)
	numbered := func(lines []string) []int32 {
		all := make([]int32, len(lines))
		for i, line := range lines {
			if numbers[line] == 0 {
				numbers[line] = int32(len(numbers) + 1)
			}
			all[i] = numbers[line]
		}
		return all
	}
	x, y := numbered(a), numbered(b)
	sharedX, positionsX := shared(x, y, len(numbers))
	sharedY, positionsY := shared(y, x, len(numbers))
	common := match(sharedX, sharedY, len(numbers))
	for i, p := range common {
		common[i] = pair{int(positionsX[p.a]), int(positionsY[p.b])}
	}
	return common
}

// shared returns the lines of text that other has too, and their positions. No line has a number above highest.
func shared(text, other []int32, highest int) (lines, positions []int32) {
	inOther := make([]bool, highest+1)
	for _, line := range other {
		inOther[line] = true
	}
	lines = make([]int32, 0, len(text))
	positions = make([]int32, 0, len(text))
	for i, line := range text {
		if inOther[line] {
			lines = append(lines, line)
			positions = append(positions, int32(i))
		}
	}
	return lines, positions
}

// match returns a long common subsequence, which is a longest one within exactBudget. Beyond that, even cuts miss a large
// block that was moved or deleted, whereas anchors mislead if they have moved themselves, so it tries both.
func match(a, b []int32, highest int) []pair {
	m := matcher{a: a, b: b, reach: max(exactBudget/int64(len(a)+len(b)+1), minReach), masks: make([]uint64, highest+1)}
	end := pair{len(a), len(b)}
	even := m.appendMatches(nil, pair{}, end)
	if m.isAffordable(a, b) || len(even) == min(len(a), len(b)) {
		return even
	}
	var anchors []pair
	for _, width := range []int{1, 4, 8, 16, 32} { // A short run may not be unique, and a long one may not be unchanged.
		if found := findAnchors(a, b, width); len(found) > len(anchors) {
			anchors = found
		}
	}
	if len(anchors) == 0 {
		return even
	}
	anchored := make([]pair, 0, len(even))
	var from pair
	for _, to := range append(anchors, end) {
		anchored = m.appendMatches(anchored, from, to)
		from = to
	}
	if len(anchored) > len(even) {
		return anchored
	}
	return even
}

// findAnchors returns the beginnings of the runs of width lines that occur exactly once in each text. It keeps as many as
// have the same order in both.
func findAnchors(a, b []int32, width int) []pair {
	const repeated = -1
	positions := func(text []int32) map[uint64]int {
		found := make(map[uint64]int)
		for i := range len(text) - width + 1 {
			key := hash(text[i : i+width])
			if width > 1 && key > math.MaxUint64/longAnchorShare {
				continue
			}
			if _, seen := found[key]; seen {
				found[key] = repeated
			} else {
				found[key] = i
			}
		}
		return found
	}
	inA, inB := positions(a), positions(b)
	var unique []pair
	for key, i := range inA {
		if j, ok := inB[key]; ok && i != repeated && j != repeated && a[i] == b[j] {
			unique = append(unique, pair{i, j})
		}
	}
	slices.SortFunc(unique, func(p, q pair) int { return p.a - q.a })
	return longestIncreasing(unique)
}

func hash(lines []int32) (sum uint64) {
	const multiplier = 0x9e3779b97f4a7c15
	for _, line := range lines {
		sum = (sum + uint64(line)) * multiplier
	}
	return sum
}

// longestIncreasing returns a longest subsequence of pairs in which b increases.
func longestIncreasing(pairs []pair) []pair {
	var ends []int // ends[n] is the index of the lowest pair that ends a subsequence of n+1
	previous := make([]int, len(pairs))
	for i, p := range pairs {
		n := sort.Search(len(ends), func(n int) bool { return pairs[ends[n]].b > p.b })
		if n > 0 {
			previous[i] = ends[n-1]
		}
		if n == len(ends) {
			ends = append(ends, i)
		}
		ends[n] = i
	}
	longest := make([]pair, len(ends))
	for n := len(ends) - 1; n >= 0; n-- {
		longest[n] = pairs[ends[n]]
		if n > 0 {
			ends[n-1] = previous[ends[n]]
		}
	}
	return longest
}

// matcher runs Hirschberg's algorithm, whose time does not depend on the number of changes.
type matcher struct {
	a, b  []int32
	reach int64    // the comparisons that one line may cost
	masks []uint64 // for each line, its positions in a block of commonLengths; otherwise 0
}

func (m *matcher) isAffordable(a, b []int32) bool {
	return int64(len(a))*int64(len(b)) <= m.reach*int64(len(a)+len(b))
}

// appendMatches appends the common lines between two positions.
func (m *matcher) appendMatches(common []pair, from, to pair) []pair {
	for from.a < to.a && from.b < to.b && m.a[from.a] == m.b[from.b] {
		common = append(common, from)
		from = pair{from.a + 1, from.b + 1}
	}
	suffix := 0
	for from.a < to.a && from.b < to.b && m.a[to.a-1] == m.b[to.b-1] {
		to = pair{to.a - 1, to.b - 1}
		suffix++
	}
	switch a, b := m.a[from.a:to.a], m.b[from.b:to.b]; {
	case len(a) == 1:
		if i := slices.Index(b, a[0]); i >= 0 {
			common = append(common, pair{from.a, from.b + i})
		}
	case len(a) > 1 && len(b) > 0:
		middle := pair{from.a + len(a)/2, from.b + m.cut(a, b)}
		common = m.appendMatches(common, from, middle)
		common = m.appendMatches(common, middle, to)
	}
	for i := range suffix {
		common = append(common, pair{to.a + i, to.b + i})
	}
	return common
}

// cut returns the position in b that corresponds to the middle of a. If the texts are too long, it guesses.
func (m *matcher) cut(a, b []int32) int {
	if !m.isAffordable(a, b) {
		return len(b) / 2
	}
	before := m.commonLengths(a[:len(a)/2], b)
	after := m.commonLengths(reversed(a[len(a)/2:]), reversed(b))
	best := 0
	for i := range before {
		if before[i]+after[len(b)-i] > before[best]+after[len(b)-best] {
			best = i
		}
	}
	return best
}

func reversed(lines []int32) []int32 {
	lines = slices.Clone(lines)
	slices.Reverse(lines)
	return lines
}

// commonLengths returns, for each i, the length of a longest common subsequence of a and b[:i]. It computes 64 columns of the
// usual table at once, as a word in which a bit is 0 where the length grows.
func (m *matcher) commonLengths(a, b []int32) []int32 {
	lengths := make([]int32, 1, len(b)+1)
	carries := make([]uint64, len(a))
	for block := range slices.Chunk(b, 64) {
		for i, line := range block {
			m.masks[line] |= 1 << i
		}
		row := uint64(math.MaxUint64)
		for i, line := range a {
			var sum uint64
			sum, carries[i] = bits.Add64(row, row&m.masks[line], carries[i])
			row = sum | row&^m.masks[line]
		}
		for i, line := range block {
			m.masks[line] = 0
			lengths = append(lengths, lengths[len(lengths)-1]+int32(^row>>i&1))
		}
	}
	return lengths
}
