package source

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"holt/internal/base/textfile/textfiletest"
	"holt/internal/document"
	"holt/raftfsm/znode"
)

// describe lists the znodes of a tree as "path" or "path=data", without a root that has no data.
func describe(tree *document.Tree, err error) string {
	if err != nil {
		return err.Error()
	}
	var all []string
	for _, z := range tree.Znodes {
		if z.HasData {
			all = append(all, z.Path.String()+"="+z.Data)
		} else if !z.Path.IsRoot() {
			all = append(all, z.Path.String())
		}
	}
	return strings.Join(all, " ")
}

// Parse turns YAML and JSON documents into the expected znodes. The result is the same for UTF-8 with or without a byte
// order mark, CRLF line endings and UTF-16.
func TestParseConvertsDocumentsToZnodesInEveryEncoding(t *testing.T) {
	for _, tt := range []struct{ name, text, want string }{
		{"empty", "# nothing\n---\n", ""},
		{"typed values", "a: no\nb: 010\nc: 1.10\nd: 2024-01-02\ne: 123456789012345678901234\n010: 0x1F\nnull: <<",
			"/a=no /b=010 /c=1.10 /d=2024-01-02 /e=123456789012345678901234 /010=0x1F /null=<<"},
		{"null", "a:\nb: null\nc: ~\nd: 'null'\ne: {}", "/a= /b= /c= /d=null /e"},
		{"list", "a: [1.10, 010, no, true, null, '5', !!str 6, a<b, {z: 1, y: }, []]", `/a=[1.10,"010","no",true,null,"5","6","a<b",{"z":1,"y":null},[]]`},
		{"literals in a list", "a: [False, TRUE, ~, Null, 'False', !!str ~, fAlse, {b: False}]", `/a=[false,true,null,null,"False","~","fAlse",{"b":false}]`},
		{"JSON with comments", "// top\n{\"a\": \"http://h/*\", /* b */ \"l\": [1,],\n\"n\": 5 // per host\n}", "/a=http://h/* /l=[1] /n=5"},
		{"YAML with slashes", "{a: /*, b: x*/, c: //host\n}", "/a=/* /b=x*/ /c=//host"},
		{"binary", "a: !!binary |\n  /w\n  A=\n", "/a=\xff\x00"},
		{"own data and slashes", ".: r\ndb/host: h\ndb: {.: d, port: 1}\nx/.: y", "/=r /db=d /db/host=h /db/port=1 /x=y"},
		{"merges", "a: &a {x: 1, y: 2}\nb: {<<: [*a, {x: 0, z: 4}], y: 3}\n'<<': [*a]", `/a /a/x=1 /a/y=2 /b /b/x=1 /b/z=4 /b/y=3 /<<=[{"x":1,"y":2}]`},
		{"directive", "# c\n%YAML 1.2\n---\na: b\n...\n", "/a=b"},
		{"JSON", "{\n\t\"a\"\n: \"\\ud83d\\ude00\\/\x7f\", \"<<\": 1.10, \"n\": null, \"s\": \"null\", \"l\": [1e3, \"1\", {}]}", "/a=😀/\x7f /<<=1.10 /n= /s=null /l=[1e3,\"1\",{}]"},
		{"Spring", "spring:\n  datasource.url: jdbc:h2:${DB:mem}?a=1&b=2 # local\nlogging.level:\n  \"[org.shop]\": OFF\n",
			"/spring /spring/datasource.url=jdbc:h2:${DB:mem}?a=1&b=2 /logging.level /logging.level/[org.shop]=OFF"},
		{"Helm", "---\ntag: \"\"\nnotes:\n  shop.io/tier: web\nhosts:\n- path: /\n  port: 80\nscript: |\n  echo {{ .Name }}\n  exit\n",
			"/tag= /notes /notes/shop.io /notes/shop.io/tier=web /hosts=[{\"path\":\"/\",\"port\":80}] /script=echo {{ .Name }}\nexit\n"},
	} {
		for encoding, text := range textfiletest.Forms(tt.text) {
			if got := describe(Parse(strings.NewReader(text), "f", znode.Root, document.Options{Slashes: document.SplitSlashes})); got != tt.want {
				t.Errorf("%s, %s: got %q, want %q", tt.name, encoding, got, tt.want)
			}
		}
	}
}

// Parse rejects invalid YAML, JSON and properties files, unsupported formats, and aliases that expand beyond the
// limits. The error names the problem, and usually its line.
func TestParseReportsMistakes(t *testing.T) {
	bomb := func(first, format string) string {
		lines := []string{"a0: &a0 " + first}
		for i := range 40 {
			lines = append(lines, fmt.Sprintf("a%[1]d: &a%[1]d "+format, i+1, i))
		}
		return strings.Join(lines, "\n")
	}
	for _, tt := range []struct{ file, text, want string }{
		{"f", "a: {}\n'a': {}", "f: line 2: duplicate key"},
		{"f", "a/b: 1", "line 1: the key \"a/b\" has a slash"},
		{"f", "a:\n- x: 1\n  x: 2", "line 3: duplicate key"},
		{"f", "{\"a\": {\n},\n\"a\": 2}", "line 3: duplicate key"},
		{"f", "a: 1\n..: 2", "line 2: invalid key"},
		{"f", "holt: 1", "reserved"},
		{"f", "'': 1", "line 1: invalid key"},
		{"f", ".: {a: 1}", "cannot be a mapping"},
		{"f", "a: 1\n---\nb: 2", "line 2: a second document"},
		{"f", "# note\na: 1\nb:\n  c: 1\n d: 2\ne: 3\n", "line 5: did not find expected key"},
		{"f", "a:\n  b: 1\n  c: 2\n  - d\ne: 3", "line 4: did not find expected key"},
		{"f", "a: 1\nb: [1, 2\nc: 3\n", "line 2: did not find expected ','"},
		{"f", "a: 'x\nb: 2\nc: 3\n", "line 1: found unexpected end"},
		{"f", "a: 1\nb\nc: 3\n", "line 2: could not find expected ':'"},
		{"f", "a: 1\nb: *x", "line 2: unknown anchor; quote a value that starts with *, or define the anchor earlier in the same file"},
		{"f", "a: !reset []", "line 1: unknown tag; in place of Compose's !reset, write null"},
		{"f", "a: |\n  ```\n  \tmake\nb: c: d\n", "line 4: mapping values"},
		{"f", "// note\na: 1\n", "line 1: a comment must begin with #"},
		{"f", "a: @version@", "quote a value"},
		{"f", "a: !secret", "line 1: unknown tag"},
		{"f", "a: {{ .Name }}", "line 1: a key must be a name"},
		{"f", "a: !!binary '*'", "line 1: illegal base64"},
		{"f", "a=1\nb=2", "line 1: expected JSON"},
		{"f", `{"a": "\ud83d"}`, "surrogate"},
		{"f.json", "{\"a\": 1\n// two\n\"b\": 2}", "line 3: invalid JSON"},
		{"f.json", "{} /*", "line 1: invalid JSON"},
		{"f", "# note\n[server]\nport = 1\n", "TOML or INI: convert"},
		{"f", "export A=1\nB='x: y'\n", "env or TOML"},
		{"f", "<?xml version=\"1.0\"?>\n<a/>", "XML"},
		{"f", "a: 1\n---\na: 2", "each Spring profile"},
		{"f.properties", "a=1\n#---\nspring.config.activate.on-profile=dev\na=2", "line 3: the file has several documents"},
		{"f.properties", "a=\\\n 1\nb=C:\\users", "line 3: the key is missing, or"},
		{"f.properties", "=1", "line 1: the key is missing"},
		{"f", "a: &a {b: *a}", "128 levels"},
		{"f", "a: &a [*a]", "128 levels"},
		{"f", "a: &a {<<: *a}", "128 levels"},
		{"f", bomb("[]", "[*a%[2]d, *a%[2]d]"), "limit of 1000000 values"},
		{"f", bomb("{}", "{<<: [*a%[2]d, *a%[2]d]}"), "limit of 1000000 values"},
		{"f", bomb(strings.Repeat("x", 1<<16), "{a: *a%[2]d, b: *a0, c: *a0}"), "limit of 67108864 bytes"},
	} {
		if _, err := Parse(strings.NewReader(tt.text), tt.file, znode.Root, document.Options{}); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("Parse(%.60q) = %v, want %q", tt.text, err, tt.want)
		}
	}
}

// Parse handles the comments, separators, continuation lines and escapes of a .properties file. The result is the same
// in UTF-8, UTF-16 and Latin-1, and with CRLF line endings.
func TestParseReadsJavaPropertiesFiles(t *testing.T) {
	const text = `# a comment does not continue \
db.url = jdbc:h2:${db.url}#x
! comment
a\ b\:c:null
hosts[0] one, \
    #two
lo\
  ng=\u00e9\uD83D\uDE00\\uD83D\t"é"
dir=C:\\
flag
end=1\`
	const want = "/db.url=jdbc:h2:${db.url}#x /a b:c=null /hosts[0]=one, #two /long=é😀\\uD83D\t\"é\" /dir=C:\\ /flag= /end=1"
	files := textfiletest.Forms(text)
	files["Latin-1"] = strings.ReplaceAll(text, "é", "\xe9")
	for encoding, text := range files {
		if got := describe(Parse(strings.NewReader(text), "f.properties", znode.Root, document.Options{})); got != want {
			t.Errorf("%s: Parse() = %q, want %q", encoding, got, want)
		}
	}
}

// Parse warns about valid text that its author probably meant differently, such as an unquoted password that YAML reads
// as an anchor. A warning never contains the secret value, and similar harmless text gives none.
func TestParseWarnsOfLikelyMisreadings(t *testing.T) {
	for _, tt := range []struct{ file, text, want string }{
		{"f", "a: 1\npassword: &s3cret\nb: 2", "line 2: the value is empty, because &"},
		{"f", "a:\n- &s3cret\n", "line 2: the value is empty, because &"},
		{"f", "password: !!s3cret\n", "because !"},
		{"f", "password: #s3cret\nb: 2", "because #"},
		{"f", "{pool: 5 // s3cret\n}", "not valid JSON"},
		{"f", "MOTD=s3cret: hello", "equals sign"},
		{"f", "a: [{admin: no}]", "write false"},
		{"f.properties", "a=s3cret\na=2", "line 2: the key \"a\" is already defined on line 1"},
		{"f.properties", "export A=s3cret", "'export'"},
		{"f.properties", "A=1\nDB_PASSWORD='s3cret'", "line 2: in a properties file"},
		{"f.properties", "[db]\nhost=a", "[section]"},
		{"f.properties", "export = a=b\n[a.b]=[1]\ntitle=\"A\" or B", ""},
		{"f", "a: &used\nb: *used\nc: &unused 1\nd: # later\ne: [http://h/*, 'no']\nf: x // y\ng: #note\n  h: ''", ""},
		{"f", `{"a=b": "", "c": null, "d": ["no", " //"]}`, ""},
	} {
		tree, err := Parse(strings.NewReader(tt.text), tt.file, znode.Root, document.Options{})
		if err != nil {
			t.Fatalf("Parse(%q) = %v, want nil", tt.text, err)
		}
		got := strings.Join(tree.Warnings, "\n")
		if !strings.Contains(got, tt.want) || tt.want == "" && got != "" || strings.Contains(got, "s3cret") {
			t.Errorf("Parse(%q) warns %q, want %q and no value", tt.text, got, tt.want)
		}
	}
}

// Parse rejects a list with more than MaxValues items early: it allocates at most 20 times the size of the input.
func TestALongListIsRefusedBeforeItIsParsed(t *testing.T) {
	items := strings.Repeat("1,", 200_000)
	for _, text := range []string{"[" + items + "1]", "a: [" + items + "]", strings.Repeat("- 1\n", 100_000)} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := describe(Parse(strings.NewReader(text), "f", znode.Root, document.Options{MaxValues: 1000}))
		runtime.ReadMemStats(&after)
		if ratio := (after.TotalAlloc - before.TotalAlloc) / uint64(len(text)); !strings.Contains(got, "1000 values") || ratio > 20 {
			t.Errorf("Parse(%.10q) = %.80q after allocating %d times its size, want the limit and at most 20", text, got, ratio)
		}
	}
}

// Read follows the symbolic links of a Kubernetes ConfigMap, skips its hidden directories and keeps the contents
// unchanged. It rejects a link that leaves the directory, loops or is broken.
func TestReadMountedConfigMap(t *testing.T) {
	dir := t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.MkdirAll(filepath.Join(dir, "..2026/sub"), 0o700))
	must(os.WriteFile(filepath.Join(dir, "..2026/app.yml"), []byte("\ufeffa: 1\r\n"), 0o600))
	must(os.WriteFile(filepath.Join(dir, "..2026/sub/key"), []byte{0xff}, 0o600))
	for link, target := range map[string]string{"..data": "..2026", "app.yml": "..data/app.yml", "sub": "..data/sub"} {
		must(os.Symlink(target, filepath.Join(dir, link)))
	}
	if got, want := describe(Read(dir, znode.Root, document.Options{})), "/app.yml=\ufeffa: 1\r\n /sub /sub/key=\xff"; got != want {
		t.Errorf("Read() = %q, want %q", got, want)
	}
	for target, want := range map[string]string{t.TempDir(): "outside", ".": "loop", "missing": "broken"} {
		link := filepath.Join(dir, "link")
		must(os.Symlink(target, link))
		if _, err := Read(dir, znode.Root, document.Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Read() with a link to %s = %v, want %q", target, err, want)
		}
		must(os.Remove(link))
	}
}

func TestDamagedTextIsNotReplacedSilently(t *testing.T) {
	for _, c := range []struct{ name, contents, want string }{
		{"a.yaml", "\ufeffa: caf\xe9", "not UTF-8"},
		{"a.yaml", "\xff\xfea\x00:\x00 \x001\x002", "middle of a character"},
		{"a.properties", "\xff\xfea\x00=\x001\x002", "middle of a character"},
		{"a.properties", "\ufeffa=caf\xe9", "/a=café"},
	} {
		if got := describe(Parse(strings.NewReader(c.contents), c.name, znode.Root, document.Options{})); !strings.Contains(got, c.want) {
			t.Errorf("Parse(%q) as %s gives %q, want a result that contains %q", c.contents, c.name, got, c.want)
		}
	}
}
