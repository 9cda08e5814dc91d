package document

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holt/raftfsm/znode"
)

var (
	typedData = []string{"true", "false", "0", "-1", "5432", "0.25", "-0.0001", "999999999999999", "[]", `["a",1,null,{"b":[true]}]`}
	textData  = []string{
		"", "null", "True", "010", "1.10", "1.0", "-0", "+1", "1.", ".5", "1e3", "0.00001", "1234567890123456", " 1", "1\n", "{}",
		"[1.0]", "[1e3]", "[12345678901234567890]", `[{"a":1,"a":2}]`, `["\ud800"]`, `["\ud800\\ufffd"]`, "[1,]",
		strings.Repeat("[", MaxDepth+2) + strings.Repeat("]", MaxDepth+2),
	}
)

// For a znode without a recorded type, Encode writes canonical booleans, numbers and lists, such as true, 0.25 and [],
// as unquoted JSON. It writes other data, such as True, 010 and 1.10, as strings. With Format.Text, all values are
// strings.
func TestEncodeInfersOnlyExactTypes(t *testing.T) {
	for _, data := range slices.Concat(typedData, textData) {
		for _, text := range []bool{false, true} {
			want := data
			if text || slices.Contains(textData, data) {
				want = strconv.Quote(data)
			}
			got, err := Encode([]Entry{{Path: top}, {Path: top.Child("k"), Data: data}}, Format{Text: text}, MaxBytes)
			if want = `{"k":` + want + "}\n"; err != nil || string(got) != want {
				t.Errorf("Encode(%q) with Text %t = %q, %v, want %q", data, text, got, err, want)
			}
		}
	}
}

// wantRoundTrip checks that no encoding of the subtree at top would change it.
func wantRoundTrip(t *testing.T, m *znode.Machine) {
	t.Helper()
	for _, format := range []Format{{}, {Text: true}, {YAML: true}, {YAML: true, Text: true}} {
		text, err := Encode(entriesOf(m), format, MaxBytes)
		if errors.As(err, new(*NotTextError)) && !format.YAML {
			continue
		}
		for _, options := range map[bool][]string{false: {"", "typed "}, true: {"", "text "}}[format.Text] {
			plan := mustPlan(t, m, "prune swap "+options+string(text)) // Without a swap, JSON's false over False gets a warning.
			// YAML whose first key is like a=b always gets a warning, because it looks like a properties file.
			warnings := slices.DeleteFunc(warningsOf(plan), func(warning string) bool {
				return assignment.Match(text) && strings.HasSuffix(warning, "not at the equals sign")
			})
			if err != nil || len(plan.Steps) > 0 || options != "" && len(warnings) > 0 {
				t.Fatalf("writing back %s%q has the steps %+v and the warnings %q (%v), want none", options, text, plan.Steps, warnings, err)
			}
		}
	}
	var export Writer
	for _, e := range entriesOf(m) {
		export.AddEntry(e)
	}
	text, _ := export.YAML()
	for _, options := range []string{"", "typed "} {
		copied := newMachine()
		apply(t, copied, options+string(text))
		sameData := slices.EqualFunc(entriesOf(copied), entriesOf(m), func(a, b Entry) bool { return a.Data == b.Data })
		if !sameData || readJSON(copied) != readJSON(m) {
			t.Fatalf("importing the export %s%q gives %+v, want %+v", options, text, entriesOf(copied), entriesOf(m))
		}
	}
}

// A tree with any key, data and recorded type survives encoding and writing back.
func FuzzEncode(f *testing.F) {
	for _, data := range slices.Concat(typedData, textData, []string{"\xff", "a\n  b\n", "[1.0, 2]", "[\n 1\n]\n", `["\ud83d\ude00\/",{"<<":"~"}]`}) {
		for recorded := range znode.InferredType {
			f.Add("<<", data, uint8(recorded))
		}
	}
	f.Add("env=prod", "1", uint8(znode.NoType))
	f.Fuzz(func(t *testing.T, name, data string, recorded uint8) {
		if path, err := znode.ParsePath("/app/" + name); err == nil {
			m := newMachine()
			m.Apply(&znode.Txn{Ops: []znode.Op{znode.PutOp(top, data), {Kind: znode.Put, Path: path, Data: data, Type: znode.Type(recorded) % znode.InferredType, Parents: true}}})
			wantRoundTrip(t, m)
		}
	})
}

func TestEncodeRejectsAnEntryWithoutItsParent(t *testing.T) {
	for _, paths := range []string{"/app /app/a/b", "/app /app/a /app/b/c", "/app /app/a /app/a/b /app/c/d /app/e", "/app /other"} {
		var entries []Entry
		for path := range strings.FieldsSeq(paths) {
			entries = append(entries, Entry{Path: znode.MustPath(path), Data: "x"})
		}
		for _, format := range []Format{{}, {YAML: true}} {
			if text, err := Encode(entries, format, MaxBytes); err == nil {
				t.Errorf("Encode(%s, %+v) = %q, want an error", paths, format, text)
			}
		}
	}
}
