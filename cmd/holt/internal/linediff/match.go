package linediff

import (
	"math"
	"slices"
	"sort"
)

const (
	// One search considers at most searchBudget edits divided by the number of lines, within these bounds. The time of all
	// searches is proportional to the product of the two numbers.
	searchBudget = 1 << 25
	minEdits     = 8
	maxEdits     = 2048
	// longAnchor is the number of lines of an anchor in a text whose single lines are not unique.
	longAnchor = 32
	// longAnchorShare is the fraction of those runs that is considered, which saves memory. Their hashes select them.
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
	common := match(sharedX, sharedY)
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

// match returns a long common subsequence. A limited search loses its way at a large block that was moved or deleted, whereas
// anchors mislead if they have moved themselves, so it tries both.
func match(a, b []int32) []pair {
	s := searcher{a: a, b: b, edits: min(max(searchBudget/(len(a)+len(b)+1), minEdits), maxEdits)}
	end := pair{len(a), len(b)}
	best := s.appendMatches(make([]pair, 0, min(len(a), len(b))+1), pair{}, end)
	if len(a)+len(b)-2*len(best) <= s.edits { // One search has sufficed, so the result is optimal.
		return best
	}
	for _, width := range []int{1, longAnchor} {
		anchors := findAnchors(a, b, width)
		if len(anchors) == 0 {
			continue
		}
		common := make([]pair, 0, cap(best))
		var from pair
		for _, anchor := range anchors {
			common = append(s.appendMatches(common, from, anchor), anchor)
			from = pair{anchor.a + 1, anchor.b + 1}
		}
		if common = s.appendMatches(common, from, end); len(common) > len(best) {
			best = common
		}
	}
	return best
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

// searcher runs Myers' algorithm with a limit on the edits.
type searcher struct {
	a, b  []int32
	edits int
	// furthest holds a row for each number of edits d, which begins at d(d+1)/2. Its element i is the number of lines of a
	// that a path with i deletions and d-i insertions can cover, or unreachable.
	furthest []int
}

const unreachable = -1

// appendMatches appends the common lines between two positions.
func (s *searcher) appendMatches(common []pair, from, to pair) []pair {
	suffix := 0
	for from.a < to.a && from.b < to.b && s.a[to.a-1] == s.b[to.b-1] {
		to = pair{to.a - 1, to.b - 1}
		suffix++
	}
	for from.a < to.a && from.b < to.b {
		common, from = s.advance(common, from, to)
	}
	for i := range suffix {
		common = append(common, pair{to.a + i, to.b + i})
	}
	return common
}

// advance appends the common lines on the path that gets furthest within the limit, and returns the end of that path.
func (s *searcher) advance(common []pair, from, to pair) ([]pair, pair) {
	a, b := s.a[from.a:to.a], s.b[from.b:to.b]
	s.furthest = s.furthest[:0]
	var end pair
	var edits, deletions int // of the path to end
	for d := 0; d <= s.edits && end != (pair{len(a), len(b)}); d++ {
		for i := range d + 1 {
			x, _ := s.lastEdit(d, i, len(a), len(b))
			if x != unreachable {
				y := x + d - 2*i
				for x < len(a) && y < len(b) && a[x] == b[y] {
					x++
					y++
				}
				if x+y > end.a+end.b {
					end = pair{x, y}
					edits = d
					deletions = i
				}
			}
			s.furthest = append(s.furthest, x)
		}
	}
	first := len(common)
	for d, i := edits, deletions; d >= 0; d-- {
		start, deleted := s.lastEdit(d, i, len(a), len(b))
		for x := s.furthest[d*(d+1)/2+i] - 1; x >= start; x-- {
			common = append(common, pair{from.a + x, from.b + x + d - 2*i})
		}
		if deleted {
			i--
		}
	}
	slices.Reverse(common[first:])
	return common, pair{from.a + end.a, from.b + end.b}
}

// lastEdit returns the position in a after the last edit of the best path with d edits, of which i are deletions, and whether
// that edit is a deletion. The texts have the given numbers of lines.
func (s *searcher) lastEdit(d, i, aLines, bLines int) (x int, deleted bool) {
	if d == 0 {
		return 0, false
	}
	row := s.furthest[d*(d-1)/2:]
	x = unreachable
	if i < d && row[i] != unreachable && row[i]+d-2*i <= bLines {
		x = row[i]
	}
	if i > 0 && row[i-1] != unreachable && row[i-1] < aLines && row[i-1] >= x {
		return row[i-1] + 1, true
	}
	return x, false
}
