package clients

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// requireListed compares names with the first column of a page's tables of names. It ignores the arguments of calls.
func requireListed(t *testing.T, page string, names []string) {
	t.Helper()
	var listed []string
	for _, table := range regexp.MustCompile(`(?m)^\| name \|.*\n(\|.*\n)+`).FindAllString(readPage(t, page), -1) {
		for row := range strings.Lines(table) {
			for _, match := range regexp.MustCompile("`([\\w.]+)[^`]*`").FindAllStringSubmatch(strings.Split(row, "|")[1], -1) {
				listed = append(listed, match[1])
			}
		}
	}
	for _, name := range names {
		if !slices.Contains(listed, name) {
			t.Errorf("%s does not list the public name %s", page, name)
		}
	}
	for _, name := range listed {
		if !slices.Contains(names, name) {
			t.Errorf("%s lists %s, which is not a public name", page, name)
		}
	}
}

// The suite of AsyncClient compares its names with those of the blocking client.
func TestThePythonReferenceListsThePublicNames(t *testing.T) {
	t.Parallel()
	out, err := command(t, []string{pathWithHolt()}, python(), "public_names.py").CombinedOutput()
	requireSuccess(t, "listing the names, which printed "+string(out), err)
	requireListed(t, "reference/python-client.md", strings.Fields(string(out)))
}

// The names come from the declarations in the installed package, because types do not exist at run time.
func TestTheTypeScriptReferenceListsThePublicNames(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	declarations := func(pattern string) string {
		files, err := filepath.Glob(filepath.Join(project, "node_modules", "holt-client", "dist", pattern+".d.ts"))
		check(t, err)
		var all []byte
		for _, file := range files {
			text, err := os.ReadFile(file)
			check(t, err)
			all = append(all, text...)
		}
		return string(all)
	}
	var names []string
	collect := func(prefix, pattern, text string) {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			if match[1] != "constructor" {
				names = append(names, prefix+match[1])
			}
		}
	}
	collect("", `(\w+)(?:,| \})`, declarations("index"))
	collect("", `(?m)^export (?:declare )?\w+ (\w+)`, declarations("errors")+declarations("node")+declarations("testing"))

	// The page lists these types by their members. Those of Znodes, which Session inherits too, appear only for Client.
	bases := map[string]string{"Client": "|Znodes", "Job": "|Enqueued"}
	for owner := range strings.FieldsSeq("Client Transaction Session Lock Job Registration Live Watch Server") {
		if owner != "Client" {
			names = slices.DeleteFunc(names, func(name string) bool { return name == owner })
		}
		declaration := regexp.MustCompile(`(?ms)^export (?:declare class|interface) (?:` + owner + bases[owner] + `)\b.*?^\}`)
		for _, body := range declaration.FindAllString(declarations("*"), -1) {
			collect(owner+".", `(?m)^    (?:static |readonly |get )?(\w+)[?:(<]`, body)
		}
	}
	requireListed(t, "reference/typescript-client.md", names)
}
