package main

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/znode"
	"holt/tests/needs"
	"holt/tests/tier"
)

// The commands in docs/operations/from-etcd-consul.md, run verbatim, import the exports of etcd and Consul and a JSON dump.
func TestDocumentedCommandsImportTheExportsOfOtherTools(t *testing.T) {
	tier.Integration(t)
	needs.Program(t, "jq")
	b64 := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	pair := func(key, more string) string {
		return fmt.Sprintf(`{"key":%q,"create_revision":2,"mod_revision":3,"version":2%s}`, b64(key), more)
	}
	for name, tt := range map[string]struct {
		export string
		want   []string
	}{
		"etcd": {`{"header":{"cluster_id":289318470931837780,"member_id":14947050114012957595,"revision":9,"raft_term":4},"kvs":[` +
			strings.Join([]string{pair("/app-x", `,"value":"MS41MA=="`), pair("/app/db/é", `,"value":"/w=="`), pair("/app/empty", ""),
				pair("/app/lock", `,"value":"bWU=","lease":7587862094373662977`), pair("bare", `,"value":"bWU="`)}, ",") + `],"count":5}`,
			[]string{"=", "/app=", "/app/db=", "/app/db/é=\xff", "/app/empty=", "/app-x=1.50", "/bare=me"}},
		"consul": {"[\n\t{\n\t\t\"key\": \"app/\",\n\t\t\"flags\": 0,\n\t\t\"value\": \"\"\n\t},\n\t{\n\t\t\"key\": \"app/db/é\",\n\t\t\"flags\": 42,\n" +
			"\t\t\"value\": \"/w==\"\n\t},\n\t{\n\t\t\"key\": \"app-x\",\n\t\t\"flags\": 0,\n\t\t\"value\": \"MS41MA==\"\n\t}\n]\n",
			[]string{"=", "/app=", "/app/db=", "/app/db/é=\xff", "/app-x=1.50"}},
		"dump": {`{"app": {"port": 5432, "on": false, "none": null, "list": [1, "a"], "empty": {}}, "app-x/é": "1.50"}`,
			[]string{"=", "/app=", "/app/empty=", `/app/list=[1,"a"]`, "/app/none=", "/app/on=false", "/app/port=5432", "/app-x=", "/app-x/é=1.50"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t)
			output := runDocumentedCommand(t, name, tt.export)
			if !regexp.MustCompile(fmt.Sprintf("^%[1]d created, |applied %[1]d changes", len(tt.want))).MatchString(output) {
				t.Errorf("the command printed %q, want it to report %d new znodes", output, len(tt.want))
			}
			for _, znode := range tt.want {
				if path, data, _ := strings.Cut(znode, "="); dataAt(s, "/"+name+path) != data {
					t.Errorf("%s contains %q, want %q", path, dataAt(s, "/"+name+path), data)
				}
			}
		})
	}
	t.Run("two keys that are one path", func(t *testing.T) {
		s := serve(t)
		if output := runDocumentedCommand(t, "consul", `[{"key":"a","value":"MQ=="},{"key":"/a","value":"Mg=="}]`); !strings.Contains(output, "two keys are one path") || dataAt(s, "/consul") != "(none)" {
			t.Errorf("the command printed %q and left /consul = %q, want an error about the colliding keys and no import", output, dataAt(s, "/consul"))
		}
	})
}

// holt import and its dry run reject an export of etcd or Consul, and name the guide that converts it. They suggest
// holt apply only for other JSON, and mention UTF-16 for empty input.
func TestImportAdvisesToConvertAForeignExport(t *testing.T) {
	serve(t)
	const consul = "[\r\n\t{\r\n\t\t\"key\": \"a\", \"flags\": 0, \"value\": \"MQ==\"}]"
	const convert, apply = "from-etcd-consul.md", "holt apply"
	for _, tt := range []struct{ input, want string }{
		{consul, convert},
		{"\xff\xfe" + strings.Join(strings.Split(consul, ""), "\x00") + "\x00", convert},
		{`{"header":{"cluster_id":1},"kvs":[]}`, convert},
		{"", "UTF-16"},
		{`{"key":"value","header":{"colour":"blue"}}`, apply},
	} {
		for _, dryRun := range []string{"--dry-run=false", "--dry-run"} {
			exit, _, stderr := holt(t.Context(), tt.input, "import", "/new", dryRun)
			if exit == 0 || !strings.Contains(stderr, tt.want) || tt.want != apply && strings.Contains(stderr, apply) {
				t.Errorf("import %s of %q: status %d, %s; want a failure with advice only about %s", dryRun, tt.input, exit, stderr, tt.want)
			}
		}
	}
}

// docs/operations/from-etcd-consul.md exports with an empty prefix, and the equivalent of "etcdctl watch --rev N" prints the event
// at zxid N first.
func TestTheEtcdGuideExportsAllKeysAndWatchesFromTheSameRevision(t *testing.T) {
	page, err := os.ReadFile(filepath.Join("..", "..", "docs", "operations", "from-etcd-consul.md"))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(page), "etcdctl get --prefix '' ") {
		t.Error("the page lacks an export with an empty prefix, which is needed because a key need not begin with a slash")
	}
	page, err = os.ReadFile(filepath.Join("..", "..", "docs", "reference", "etcd-consul-equivalents.md"))
	if err != nil {
		t.Fatal(err)
	}
	row := regexp.MustCompile("--rev (\\d+)` \\| `holt (watch [^`]+)`").FindStringSubmatch(string(page))
	if row == nil {
		t.Fatal("the page has no equivalent of watch --rev")
	}
	s := serve(t)
	s.Apply(znode.CreateOp(znode.MustPath("/a"), "", znode.Persistent))
	for range 30 {
		s.Apply(znode.CreateOp(znode.MustPath("/a/key-"), "", znode.PersistentSequential))
	}
	// etcd's first event is the one at the given revision.
	if exit, out, stderr := holt(t.Context(), "", strings.Fields(row[2]+" --once")...); exit != 0 || !strings.HasPrefix(out, row[1]+" ") {
		t.Errorf("holt %s: status %d, %s%s; want the event at zxid %s", row[2], exit, out, stderr, row[1])
	}
}

// runDocumentedCommand saves export as NAME.json, runs the documented command that reads that file, and returns its
// output.
func runDocumentedCommand(t *testing.T, name, export string) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join("..", "..", "docs", "operations", "from-etcd-consul.md"))
	if err != nil {
		t.Fatal(err)
	}
	commands := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	at := slices.IndexFunc(commands, func(c []string) bool { return strings.Contains(c[1], " "+name+".json ") })
	if at < 0 {
		t.Fatalf("no command of the page reads %s.json", name)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.Symlink(self, filepath.Join(dir, "holt")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, name+".json"), []byte(export), 0o600); err != nil {
		t.Fatal(err)
	}
	sh := exec.Command("sh", "-c", commands[at][1])
	sh.Dir, sh.Env = dir, append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
	output, _ := sh.CombinedOutput() // The caller detects a failure in the output.
	return string(output)
}
