package render

import (
	"strings"
	"testing"
)

func TestParseRejectsCallsOfTheInternalLookaheadFunctions(t *testing.T) {
	for _, function := range []string{announceFunction, readyFunction} {
		source := `{{` + function + ` "get" "/a"}}`
		if _, err := Parse("test", strings.NewReader(source)); err == nil || !strings.Contains(err.Error(), "not defined") {
			t.Errorf("Parse(%q) = %v, want an error for an undefined function", source, err)
		}
	}
}
