package setting

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// prefix starts the name of every environment variable.
const prefix = "HOLT_"

// Flag returns the name that kong gives to the flag for a field.
func Flag(f reflect.StructField) string {
	if name := f.Tag.Get("name"); name != "" {
		return name
	}
	var b strings.Builder
	for i, r := range f.Name {
		if i > 0 && 'A' <= r && r <= 'Z' {
			b.WriteByte('-')
		}
		b.WriteRune(r)
	}
	return strings.ToLower(b.String())
}

// Variable returns the name of the environment variable for a field.
func Variable(f reflect.StructField) string {
	return prefix + strings.ToUpper(strings.ReplaceAll(Flag(f), "-", "_"))
}

// CheckSpelling returns an error for a variable that looks like a misspelling of a known one, since the user expects it
// to take effect. Other HOLT_ variables are allowed, such as those that Kubernetes sets for a service named holt.
func CheckSpelling(environ, known []string) error {
	for _, kv := range environ {
		name, value, _ := strings.Cut(kv, "=")
		if value == "" || !strings.HasPrefix(name, prefix) || slices.Contains(known, name) || isServiceLink(name, value) {
			continue
		}
		if meant := nearest(name, known); meant != "" {
			return fmt.Errorf("unknown variable %s: did you mean %s?", name, meant)
		}
	}
	return nil
}

// isServiceLink reports whether a variable has a form in which Kubernetes describes a service to every pod.
func isServiceLink(name, value string) bool {
	return strings.HasSuffix(name, "_PORT") && strings.Contains(value, "://") || strings.Contains(name, "_PORT_") ||
		strings.HasSuffix(name, "_SERVICE_HOST") || strings.HasSuffix(name, "_SERVICE_PORT")
}

// nearest returns the known variable that name is a misspelling of, or "". A misspelling has at most one wrong letter
// in four, or omits at most half of the words.
func nearest(name string, known []string) string {
	word := strings.TrimPrefix(name, prefix)
	best, least := "", max(1, len(word)/4)+1
	for _, k := range known {
		if d := distance(word, strings.TrimPrefix(k, prefix)); d < least {
			best, least = k, d
		}
	}
	if best != "" {
		return best
	}
	words := strings.Split(word, "_")
	for _, k := range known {
		if all := strings.Split(strings.TrimPrefix(k, prefix), "_"); 2*len(words) >= len(all) && isSubsequence(words, all) {
			return k
		}
	}
	return ""
}

// isSubsequence reports whether all of words appear in others, in the same order.
func isSubsequence(words, others []string) bool {
	for _, o := range others {
		if len(words) > 0 && words[0] == o {
			words = words[1:]
		}
	}
	return len(words) == 0
}

// distance returns the edit distance, counting substitutions, insertions, deletions and swaps of adjacent letters.
func distance(a, b string) int {
	before, last := make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := range len(a) {
		row := make([]int, len(b)+1)
		row[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			row[j+1] = min(last[j]+cost, last[j+1]+1, row[j]+1)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], before[j-1]+1)
			}
		}
		before, last = last, row
	}
	return last[len(b)]
}
