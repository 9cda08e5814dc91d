package document

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// Parse returns a LimitError, after few allocations, for YAML whose nested aliases would expand exponentially.
func TestAliasBombIsRefusedBeforeItIsExpanded(t *testing.T) {
	for _, level := range []string{"[*a%[1]d, *a%[1]d]", "{x: *a%[1]d, y: *a%[1]d}", "{<<: [*a%[1]d, *a%[1]d]}"} {
		text := "a0: &a0 {k: v}\n"
		for i := range 70 { // The number of values exceeds 64 bits.
			text += fmt.Sprintf("a%[2]d: &a%[2]d "+level+"\n", i, i+1)
		}
		var err error
		allocations := testing.AllocsPerRun(1, func() { _, err = Parse([]byte(text), top, Options{MaxValues: 100_000}) })
		if !errors.As(err, new(*LimitError)) || allocations > 10_000 {
			t.Errorf("%s: Parse() = %v after %.0f allocations, want a LimitError after at most 10,000", level, err, allocations)
		}
	}
}

func TestMayHaveAliases(t *testing.T) {
	for text, want := range map[string]bool{
		"a: &x 1\nb: *x":              true,
		"[&-,*-]":                     true,
		"a: !!map &0 {}\nb: {<<: *0}": true,
		"\xff\xfe[\x00&\x00x\x00,\x00*\x00x\x00]\x00": true,
		"\xfe\xff\x00[\x00&\x00x\x00,\x00*\x00x\x00]": true,
		"":             false,
		"a: &unused 1": false,
		`{"url": "/?a=1&b=2", "team": "R & D", "cron": "*/5 * * * *", "host": "*.test"}`: false,
	} {
		if got := MayHaveAliases(text); got != want {
			t.Errorf("MayHaveAliases(%q) = %t, want %t", text, got, want)
		}
	}
}

func TestAKeyWithASlashNeedsAnOption(t *testing.T) {
	for _, tt := range []struct {
		source    string
		options   Options
		isRefused bool
	}{
		{"a: {text/html: 1}", Options{}, true},
		{`{"text/html": 1}`, Options{}, true},
		{"text/html: 1", Options{Slashes: SplitSlashes}, false},
		{"text/html: 1", Options{Slashes: EscapeSlashes}, false},
		{"a: [{text/html: 1}]", Options{}, false},
		{"text/html=1", Options{Properties: true}, false},
	} {
		_, err := Parse([]byte(tt.source), top, tt.options)
		if (err != nil) != tt.isRefused || err != nil && !strings.Contains(err.Error(), "slashes=split") {
			t.Errorf("Parse(%q, %+v) = %v, want a refusal that names slashes=split: %t", tt.source, tt.options, err, tt.isRefused)
		}
	}
}
