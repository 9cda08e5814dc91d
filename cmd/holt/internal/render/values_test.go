package render

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"holt/httpapi/client"
)

const settingsJSON = `/app={"off":false,"zero":0,"empty":"","none":null,"port":8080,"ratio":0.25,"tenth":0.10,"weight":0.00,` +
	`"whole":2.0,"big":12345678901234567891,"odd":9007199254740993,"hosts":["a",1.50],"text":"100%!d(x)"}`

func withSettings(source string) string { return `{{with get "/app" | json}}` + source + `{{end}}` }

// Defaults, comparisons, printf, arithmetic and string functions give the expected text, also for null, false, zero, missing
// keys and numbers that a float64 cannot represent.
func TestTemplatesWriteTheRightValue(t *testing.T) {
	t.Setenv("RENDER_TEST_SET", "x")
	_, c := newServer(t, settingsJSON)
	for _, test := range [][2]string{
		{`{{index . "off" | default true}} {{index . "zero" | default 3}} [{{.empty | default "x"}}]`, "false 0 []"},
		{`{{index . "absent" | default true}} {{.none | default 3}} {{.weight | default 1}}`, "true 3 0.00"},
		{`{{or (index . "absent") 80}} {{or (index . "port") 80}} {{or (index . "none") 80}}`, "80 8080 80"},
		{`{{or (index . "off") true}} {{or (index . "zero") 3}} {{or (index . "weight") 1}}`, "false 0 0.00"},
		{`{{or .zero 2}} {{or (index . "off") "no"}} {{or (index . "empty") "x"}} {{or (index . "off") 1}}`, "2 no x 1"},
		{`{{or .off true}} {{$v := index . "off"}}{{or $v true}} {{or (index . "off") "true"}} {{or .none true}} {{or (index . "absent") "true"}}`,
			"true false false true true"},
		{`{{printf "%.2f" .ratio.Float64}} {{gt .ratio.Float64 0.1}} {{.weight.Float64}} {{trim .tenth.String}} {{.weight.String}} {{.none.String}}`,
			"0.25 true 0 0.10 0.00 null"},
		{`{{len .weight}} {{.weight | len}} {{slice .weight 0 3}} {{len .hosts}} {{slice .hosts 1}} {{len (slice "abc" 1)}}`, "4 4 0.0 2 [1.50] 2"},
		{`{{index . "absent" | default 1 | printf "%.2f"}} {{printf "*:%s 5%%* %.1f" .port .port}} {{printf "%.*f" 1 .ratio}}`,
			"1.00 *:8080 5%* 8080.0 0.2"},
		{`{{$v := env "RENDER_TEST_UNSET"}}{{eq $v ""}} {{ne "" $v}} {{eq $v "x"}} {{or $v "y"}} {{eq .hosts nil}}`, "true false false y false"},
		{`{{with json "{\"\xe9\": \"caf\xe9 \ufffd\", \"n\": 1}"}}{{.n}} {{index . "\xe9"}}{{end}}`, "1 caf\xe9 \ufffd"},
		{`{{if .weight}}on{{else}}off{{end}} {{not .weight}} {{with .ratio}}{{.}}{{end}} {{not (json "-0e5")}}`, "off true 0.25 true"},
		{`{{printf "%.2f %.1f %.1f %d %05d %x" .ratio .port .weight .whole .port .port}}`, "0.25 8080.0 0.0 2 08080 1f90"},
		{`{{printf "%d %.0f %.0f %v %s %q" .big .big .odd .tenth .tenth .port}}`,
			`12345678901234567891 12345678901234567891 9007199254740993 0.10 0.10 "8080"`},
		{`{{printf "%s %v %*d 5%%!" .text .none 3 .zero}}`, "100%!d(x) null   0 5%!"},
		{`{{gt .ratio 0.1}} {{gt .ratio 0}} {{lt .port 8080.5}} {{eq .tenth 0.1}} {{eq .whole 1 2}} {{le .weight .zero}}`, "true true true true true true"},
		{`{{gt .big .odd}} {{lt (json "9.5") (json "10.5")}} {{eq .tenth "0.10"}} {{gt .big "9"}} {{ne .odd 9007199254740992}}`, "true true true true true"},
		{`{{eq (index . "absent") "x"}} {{eq .none nil}} {{eq .off false}} {{lt "a" "b"}}`, "false true true true"},
		{`{{toJSON .weight}} {{toJSON .hosts}} {{toJSON .big}} {{toJSON "\\ufffd"}}`, `0.00 ["a",1.50] 12345678901234567891 "\\ufffd"`},
		{`{{$x := index . "absent"}}{{if $x}}set{{end}}{{range $x}}item{{end}}`, ""},
		{`{{env "RENDER_TEST_SET"}} {{env "RENDER_TEST_UNSET" | default "y"}}`, "x y"},
		{`{{"a,b" | split "," | join "+" | toUpper}} {{join "," .hosts}} {{len (split "," "")}}`, "A+B a,1.50 0"},
		{`{{contains "a" .hosts}} {{contains "b" "abc"}} {{"a.c" | trimSuffix ".c"}} {{hasPrefix "a" "ab"}}`, "true true a true"},
		{`{{base "/a/b"}} {{dir "/a/b"}} {{replaceAll "." "-" "a.b"}} {{regexReplaceAll "(a)+" "$1" "aab"}}`, "b /a a-b ab"},
		{`{{base64Encode "é?"}} {{base64Decode "w6k/"}} {{base64URLEncode "é?"}} {{indent (add 1 1) "a\n\nb"}}`, "w6k/ é? w6k_   a\n\n  b"},
		{`{{toJSON "\ufffd"}}`, "\"\ufffd\""},
		{`{{parseInt "010\n"}} {{parseBool "false"}} {{add .tenth 0.2}} {{sub .port 1}} {{mul .big (parseFloat "2")}}`, "10 false 0.3 8079 24691357802469135782"},
	} {
		if got := textOf(t, c, mustParse(t, withSettings(test[0]))); got != test[1] {
			t.Errorf("%s gives %q, want %q", test[0], got, test[1])
		}
	}
}

// Render fails, with the position in the template, if it would print a missing value, use a printf verb that does not
// fit, compare incompatible types, convert invalid UTF-8 to JSON, or call a function with an invalid argument.
func TestTemplatesFailInsteadOfWritingAWrongValue(t *testing.T) {
	_, c := newServer(t, settingsJSON, "/binary=\"\xff\"")
	for want, sources := range map[string][]string{
		"the value is missing": {
			`{{index . "absent"}}`, `{{$x := index . "absent"}}{{$x}}`, `{{if .off}}{{else}}{{range 1}}{{$}}{{end}}{{end}}`,
			`{{index . "absent" | print}}`, `{{index . "absent" | printf "%v"}}`, `{{index . "absent" | urlquery}}`,
			`{{block "b" .}}{{index . "absent"}}{{end}}`, `{{env "RENDER_TEST_UNSET"}}`, `{{env "RENDER_TEST_UNSET" | toJSON}}`,
		},
		"does not fit": {
			`{{printf "%d" .ratio}}`, `{{printf "%x" .ratio}}`, `{{printf "%d" "1"}}`, `{{printf "%d" .none}}`, `{{printf "%s %s" "a"}}`,
			`{{printf "a" 1}}`, `{{printf "%s" .off}}`, `{{printf "%s %d" .text "1"}}`,
		},
		"incompatible types": {`{{gt "10" 9}}`, `{{eq .off "false"}}`, `{{lt (index . "absent") 1}}`},
		"not UTF-8": {
			`{{get "/binary" | toJSON}}`, `{{ls "/" | toJSON}}`, `{{get "/binary" | json | toJSON}}`,
			`{{json "{\"\xff\":1}" | toJSON}}`, `{{json "{\"a\":[null,\"\xff\"]}" | toJSON}}`, `{{json "\"\xff\U0010fe80\""}}`,
		},
		"error calling": {`{{parseInt "1x"}}`, `{{parseFloat "[]"}}`, `{{base64Decode "!"}}`, `{{join "," .weight}}`, `{{add "1" 1}}`},
	} {
		for _, source := range sources {
			if got := textOf(t, c, mustParse(t, withSettings(source))); !strings.Contains(got, "template: t:1:") || !strings.Contains(got, want) {
				t.Errorf("%s gives %q, want an error with its position and %q", source, got, want)
			}
		}
	}
}

// Each function gets a secret as each of its arguments, and so does each action that can reject a value.
func TestATemplatesErrorShowsNoValue(t *testing.T) {
	const secret = "7391846205"
	_, c := newServer(t, "/text=x"+secret+"(%d", "/number="+secret, "/huge="+secret+"e999", `/escape="\u`+secret[:3]+`x"`)
	values := []string{`get "/text"`, `get "/number" | parseInt`, `get "/huge" | json`, `get "/escape"`, `ls "/"`}
	forms := []string{
		`{{range $v}}{{break}}{{end}}`, `{{range $i, $x := $v}}{{break}}{{end}}`, `{{$v.Float64}}`,
		`{{$v.field}}`, `{{call $v}}`, `{{index (split "," "a") $v}}`, `{{slice "a" $v}}`, `{{len $v}}`,
	}
	functions := slices.Collect(maps.Keys(textFunctions()))
	functions = append(functions, "get", "ls", "tree", "document", "printf", "eq", "lt")
	for _, name := range functions {
		for _, arguments := range []string{`$v`, `$v $v`, `$v $v $v`} {
			forms = append(forms, "{{"+name+" "+arguments+"}}")
		}
	}
	failures := 0
	for _, form := range forms {
		for _, value := range values {
			source := "{{$v := " + value + "}}" + form
			if _, err := mustParse(t, source).Render(t.Context(), c, client.Local); err != nil {
				failures++
				if strings.Contains(err.Error(), secret[:3]) {
					t.Errorf("%s failed with %q, want an error without the value", source, err)
				}
			}
		}
	}
	if failures < len(forms) {
		t.Errorf("only %d templates failed, want at least %d", failures, len(forms))
	}
}

// Parse rejects functions and argument orders of confd and consul-template, and its error advises what to use in holt
// instead.
func TestTemplatesOfOtherToolsGetAdvice(t *testing.T) {
	for source, want := range map[string]string{
		`{{getv "/a"}}`:                         "use get PATH",
		`{{range service "web"}}{{end}}`:        "holt register",
		`{{range split (get "/a") ","}}{{end}}`: `write get "/a" | split ","`,
	} {
		if _, err := Parse("t", strings.NewReader(source)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%s) = %v, want an error with %q", source, err, want)
		}
	}
	for _, e := range equivalents {
		for name := range strings.FieldsSeq(e.names) {
			if _, err := Parse("t", strings.NewReader("{{"+name+"}}")); err == nil || !strings.HasSuffix(err.Error(), e.advice) {
				t.Errorf("Parse({{%s}}) = %v, want the advice %q", name, err, e.advice)
			}
		}
	}
}

func TestListsAndMapsCountTowardsTheLimitOfAText(t *testing.T) {
	mebibyte := strings.Repeat("a", 1<<20)
	long := slices.Repeat([]string{mebibyte}, 33)
	var deep any = slices.Repeat([]any{true}, 10_000)
	for range 4000 {
		deep = map[string]any{"k": deep}
	}
	printValues := rejectingMissing(fmt.Sprint)
	for name, build := range map[string]func() (string, error){
		"print":        func() (string, error) { return printValues(long, long) },
		"width":        func() (string, error) { return printf("%1000000s", make([]string, 100)) },
		"star width":   func() (string, error) { return printf("%*s", 1_000_000, make([]string, 100)) },
		"toJSON":       func() (string, error) { return formatJSON([]any{strings.Repeat("\x01", 11<<20)}, "") },
		"toJSONPretty": func() (string, error) { return formatJSON(deep, "  ") },
	} {
		if text, err := build(); !errors.Is(err, errLongText) {
			t.Errorf("%s gives %d bytes and %v, want %v", name, len(text), err, errLongText)
		}
	}
	if _, err := formatJSON(deep, ""); err != nil {
		t.Errorf("formatJSON() without an indent = %v, want nil", err)
	}
}

func TestJSONValuesAreLimited(t *testing.T) {
	commas := strings.Repeat("0,", maxJSONValues)
	for _, test := range []struct {
		text string
		want error
	}{
		{"[" + commas + "0]", errManyValues},
		{"[" + strings.Repeat("{},", maxJSONValues/valuesPerObject) + "0]", errManyValues},
		{`"\"` + commas + `"`, nil},
	} {
		if _, err := parseJSON(test.text); !errors.Is(err, test.want) {
			t.Errorf("parseJSON(%.10q) = %v, want %v", test.text, err, test.want)
		}
	}
}
