package linediff

import (
	"strings"
	"testing"
)

func TestUnifiedFormat(t *testing.T) {
	lines := func(letters string) string { return strings.Join(strings.Split(letters, ""), "\n") + "\n" }
	for _, tt := range []struct{ before, after, want string }{
		{"a\n", "a\n", ""},
		{"", "a\n", "@@ -0,0 +1 @@|+a"},
		{"a\nb\n", "", "@@ -1,2 +0,0 @@|-a|-b"},
		{"a\n", "a", `@@ -1 +1 @@|-a|+a|\ No newline at end of file`},
		{lines("a123456b"), lines("123456B"), "@@ -1,8 +1,7 @@|-a| 1| 2| 3| 4| 5| 6|-b|+B"},
		{lines("a1234567b"), lines("1234567B"), "@@ -1,4 +1,3 @@|-a| 1| 2| 3|@@ -6,4 +5,4 @@| 5| 6| 7|-b|+B"},
	} {
		if got := strings.Join(Unified(tt.before, tt.after), "|"); got != tt.want {
			t.Errorf("Unified(%q, %q) = %s, want %s", tt.before, tt.after, got, tt.want)
		}
	}
}
