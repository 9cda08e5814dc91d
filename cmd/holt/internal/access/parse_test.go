package access

import (
	"bytes"
	"io"
	"maps"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"holt/internal/base/textfile/textfiletest"
	"holt/tests/tier"
)

const cleanFile = `users:
  ann:
    groups: [pay, superusers]
  search:
    groups: []
policies:
  /teams/pay:
    - group:pay:cdrwa
    - user:search:r
quotas:
  /teams/pay:
    count: 10000
    bytes: 1048576
    hard: true
`

func mustParse(t *testing.T, text string) *Rules {
	t.Helper()
	rules, err := Parse(strings.NewReader(text))
	if err != nil {
		t.Fatalf("Parse(%q) = %v, want no error", text, err)
	}
	return rules
}

func yamlOf(t *testing.T, r *Rules) string {
	t.Helper()
	var b strings.Builder
	if err := r.WriteYAML(&b); err != nil {
		t.Fatalf("WriteYAML() = %v for the rules %+v, want nil", err, r)
	}
	return b.String()
}

func TestParseAcceptsCommonEncodingsAndStyles(t *testing.T) {
	var inJSON strings.Builder
	if err := mustParse(t, cleanFile).WriteJSON(&inJSON); err != nil {
		t.Fatal(err)
	}
	files := textfiletest.Forms(cleanFile)
	maps.Copy(files, map[string]string{
		"Windows":          "\ufeff" + strings.ReplaceAll(cleanFile, "\n", "\r\n") + "\x1a",
		"document markers": "# Access rules\n---\n" + cleanFile + "---\n",
		"JSON with tabs":   strings.ReplaceAll(inJSON.String(), "  ", "\t"),
		"handwritten": `
quotas: {/teams/pay: {hard: yes, bytes: 1 MiB, count: 10_000.0}}
policies:
    /teams/pay: [group:pay:awrdc, "user:search:r"]  # the team
users:
    search:
    ann: {groups: [superusers, pay]}`,
	})
	for name, text := range files {
		if got := yamlOf(t, mustParse(t, text)); got != cleanFile {
			t.Errorf("%s: the file is read as\n%s\nwant\n%s", name, got, cleanFile)
		}
	}
}

// Parse rejects each mistake in an access file with an error that starts with its line number. An empty file is
// reported as empty.
func TestErrorsNameTheLine(t *testing.T) {
	for _, tt := range []struct{ old, replacement, want string }{
		{"policies:", "polices:", `line 6: unknown section "polices"`},
		{"  search:", "  ann:", `line 4: "ann" is already defined on line 2`},
		{"  search:", "  'a:b':", "line 4: "},
		{"groups: []", "password: secret", `line 5: unknown field "password"`},
		{"groups: []", "groups: pay, ops", "line 5: "},
		{"groups: []", "groups: [{a: b}]", "line 5: expected a group"},
		{"    groups: []", "\tgroups: []", "line 5: the line is indented with a tab"},
		{"count: ", "count:\u00a0", "line 12: the line has a non-breaking space"},
		{"users:", "@users:", "line 1: "},
		{"groups: []", "groups: [caf\xe9]", "line 5: the line is not UTF-8"},
		{"  /teams/pay:\n    -", "  teams/pay:\n    -", "line 7: "},
		{"  /teams/pay:\n    -", "  /teams/pay\u00a0:\n    -", "line 7: the path"},
		{"    - group:pay:cdrwa\n    - user:search:r\n", "", "line 7: the policy of /teams/pay has no entries"},
		{"user:search:r", "user:search", "line 9: an ACL entry must have the form"},
		{"user:search:r", "user: search", "line 9: expected an entry"},
		{"user:search:r", "user:search:x", "line 9: "},
		{"user:search:r", "auth::r", "line 9: the scheme auth"},
		{"    count: 10000\n    bytes: 1048576\n", "", "line 11: a quota needs a limit"},
		{"10000", "-1", "line 12: count must be"},
		{"10000", "10,000", "line 12: count must be"},
		{"1048576", "much", "line 13: bytes"},
		{"true", "", "line 14: hard must be"},
		{"quotas:", "---\nquotas:", "line 10: a second document"},
		{cleanFile, "# nothing\n", "the file is empty"},
	} {
		_, err := Parse(strings.NewReader(strings.Replace(cleanFile, tt.old, tt.replacement, 1)))
		if err == nil || !strings.HasPrefix(err.Error(), tt.want) {
			t.Errorf("with %q in place of %q: Parse() = %v, want %s", tt.replacement, tt.old, err, tt.want)
		}
	}
}

// Every accepted file can be exported as YAML and as JSON, and both exports parse to the same rules.
func FuzzParse(f *testing.F) {
	f.Add(cleanFile)
	f.Add("users: {'007': {groups: ['no', '~']}, 'null': , '<<': }\npolicies: {\"/a\\u00a0: #b\": ['user:a:', 'x509:CN=a,O=b c:r']}")
	f.Add("users: {a: &team {groups: [x]}, b: *team}")
	f.Fuzz(func(t *testing.T, text string) {
		rules, err := Parse(strings.NewReader(text))
		if err != nil {
			return
		}
		var inJSON bytes.Buffer
		if err := rules.WriteJSON(&inJSON); err != nil {
			t.Fatalf("WriteJSON() = %v for the rules of %q, want nil", err, text)
		}
		want := yamlOf(t, rules)
		for _, exported := range []string{want, inJSON.String()} {
			if got := yamlOf(t, mustParse(t, exported)); got != want {
				t.Errorf("the export\n%s\nis read as\n%s\nwant\n%s", exported, got, want)
			}
		}
	})
}

func TestAPolicyStringWithSeveralACLEntriesIsSplit(t *testing.T) {
	for _, policy := range []string{"[group:pay:cdrwa user:search:r]", "group:pay:cdrwa, user:search:r", "\n    - group:pay:cdrwa\n      user:search:r"} {
		if entries := mustParse(t, "policies:\n  /pay: "+policy).Policies["/pay"].Entries; len(entries) != 2 {
			t.Errorf("the policy %q has the entries %v, want two", policy, entries)
		}
	}
}

// A group name with commas, spaces, colons or quotes stays one unchanged ACL entry when its policy is written as YAML
// and parsed again.
func TestAnExportKeepsNamesThatLookLikeLists(t *testing.T) {
	for _, name := range []string{"sso:a,b", "sso:x:r user:eve", "sso:Sales, user", `sso:x":r,user:"eve`, `sso:"a":b`, `sso:a,b:\`} {
		rules := mustParse(t, "policies:\n  /pay: 'user:ann:r,group:"+strconv.Quote(name)+":r,user:bob:r'")
		var file strings.Builder
		if err := rules.WriteYAML(&file); err != nil {
			t.Fatalf("WriteYAML() = %v with the group %q, want nil", err, name)
		}
		if entries := mustParse(t, file.String()).Policies["/pay"].Entries; len(entries) != 3 || entries[1].Name != name {
			t.Errorf("the group %q was exported as:\n%s\nwant it unchanged as the second of three entries", name, &file)
		}
	}
}

// allocatedBy returns the number of bytes that f allocates.
func allocatedBy(f func()) int64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc)
}

func TestAWrongFileIsRejectedBeforeItIsParsedCompletely(t *testing.T) {
	tier.Slow(t)
	const values = 2_000_000
	for _, text := range []string{
		`{"users":[` + strings.Repeat("{},", values) + "{}]}",
		strings.Repeat("- a\n", values),
		"kind: Namespace\n---\n" + strings.Repeat("- a\n", values),
		strings.Repeat("10:00:00 a line of a log\n", values),
	} {
		// Reading does not count, because io.ReadAll allocates twice as much under the race detector.
		reading := allocatedBy(func() { _, _ = io.ReadAll(strings.NewReader(text)) })
		var err error
		total := allocatedBy(func() { _, err = Parse(strings.NewReader(text)) })
		// A node of the YAML library alone has 152 bytes.
		if perValue := (total - reading) / values; err == nil || perValue > 100 {
			t.Errorf("Parse(%.20q) = %v and allocated %d bytes for each value, want an error and at most 100", text, err, perValue)
		}
	}
}

// A policy has 100 values, and the first is shorter, so that each sample ends between a path and its first entry.
func TestAValidFileIsAcceptedWhereverItsSamplesEnd(t *testing.T) {
	tier.Slow(t)
	var text strings.Builder
	text.WriteString("policies:\n")
	for i := range 2001 {
		entries := 99
		if i == 0 {
			entries = 96
		}
		text.WriteString("  /p" + strconv.Itoa(i) + ":\n" + strings.Repeat("    - world:anyone:r\n", entries))
	}
	if rules, err := Parse(strings.NewReader(text.String())); err != nil || len(rules.Policies) != 2001 {
		t.Errorf("Parse() = %v, want 2001 policies", err)
	}
}
