package tour

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"mvdan.cc/sh/v3/syntax"
)

// A static check of the commands in the documentation finds no syntax that an interactive zsh would misread, and no
// curl feature newer than 7.61 unless the section names the required version. It also finds no curl command that
// combines --fail with --retry.
func TestPrintedCommandsArePortable(t *testing.T) {
	for _, pattern := range []string{
		"*.md", "*/*.md", "docs/*/*.md", "openapi.yaml", "httpapi/clients/*/README.md",
		"cmd/holt/dist/helm/holt/README.md", "cmd/holt/dist/helm/holt/templates/NOTES.txt",
	} {
		files, err := filepath.Glob(filepath.Join("..", "..", pattern))
		if err != nil || len(files) == 0 {
			t.Fatalf("Glob(%q) = %q, %v, want at least one file", pattern, files, err)
		}
		for _, file := range files {
			for _, fault := range portabilityFaults(readAsMarkdown(t, file)) {
				t.Errorf("%s: %s", file, fault)
			}
		}
	}
}

// portabilityFaults reports Markdown commands that do not parse, that an interactive zsh would misread, or that use
// new, unknown or unreliable curl options. It accepts properly quoted commands, and a new option whose curl version the
// section names.
func TestPortabilityFaultsFindsUnportableShellCommands(t *testing.T) {
	for page, want := range map[string]string{
		"```sh\n$ curl -sI $H | grep ^ETag\n```":          "pattern",
		"```sh\n$ curl -sI $H | grep '^ETag'\n[a]?\n```":  "",
		"```console\n$ holt ls /a[1]\n```":                "pattern",
		"```sh\necho 'a\n```":                             "closing quote",
		"Run `curl $H/znodes/a?parents=true`.":            "pattern",
		"    pip install holt-*.whl":                      "",
		"    [ a == b ]":                                  "pattern",
		"    holt ls / # the root":                        "comment",
		"```sh\n#!/bin/sh\npath=/a # the root\n```":       "",
		`    holt set /a "hello!world"`:                   "history",
		"    holt set /a 'hello!world' & pid=$!":          "",
		"    path=/a":                                     "reserves",
		"    for status in 1; do :; done":                 "reserves",
		"    read -r path":                                "reserves",
		`    echo "$user:r"`:                              "braces",
		`    echo "${user}:r" "$host:7070"`:               "",
		`    echo 'a\nb'`:                                 "printf",
		"    for s in $SERVERS; do :; done":               "split",
		"    F='-r --batch'\n\n## Next\n\n    holt rm $F": "split",
		"    curl --json {} $H":                           "curl 7.82",
		"With curl 7.82:\n\n    curl --json {} $H":        "",
		"curl 7.82\n\n## Next\n\n    curl --json {} $H":   "curl 7.82",
		"    a=$(curl -w '%header{etag}' $H)":             "curl 7.84",
		"    curl -w '%{exitcode}' $H":                    "add %{exitcode}",
		"    holt lock /a -- curl --variable a=b $H":      "add --variable",
		"    curl -sf --retry 3 $H":                       "with --retry",
		"```sh\n#!/bin/sh\ncurl --fail --retry 3 $H\n```": "with --retry",
	} {
		got := strings.Join(portabilityFaults("\n\n"+page+"\n"), "\n")
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("portabilityFaults(%q) = %q, want a fault that contains %q, or none if that is empty", page, got, want)
		}
	}
}

// readAsMarkdown returns a file in a form in which only commands and other code are indented.
func readAsMarkdown(t *testing.T, file string) string {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	text := string(data)
	switch filepath.Ext(file) {
	case ".yaml":
		return regexp.MustCompile(`(?m)^ +`).ReplaceAllString(text, "")
	case ".txt": // The chart's notes are a template.
		text = regexp.MustCompile(`\{\{.*?\}\}`).ReplaceAllString(text, "value")
		return strings.ReplaceAll(text, "\n  ", "\n    ")
	}
	return text
}

var (
	fencedBlock   = regexp.MustCompile("(?ms)^ *```([^\n]*)\n(.*?)^ *```")
	indentedBlock = regexp.MustCompile(`\n\n((?:    .*\n)+)`)
	indentation   = regexp.MustCompile(`(?m)^ +`)
	codeSpan      = regexp.MustCompile("`([^`]+)`")
	// inlineCommand distinguishes commands from the other code in a sentence.
	inlineCommand = regexp.MustCompile(`^(\w+=\S* )*(\./)?(curl|holt|request|jq|docker|kubectl|helm|go|make|git|npm|pip|sudo|systemctl) `)
)

// printedCode returns the shell blocks of a section, and the other code that may be a command.
func printedCode(section string) (shell, other []string) {
	for _, block := range fencedBlock.FindAllStringSubmatch(section, -1) {
		if block[1] == "sh" || block[1] == "console" {
			shell = append(shell, withoutOutput(block[2])...)
		}
	}
	section = fencedBlock.ReplaceAllString(section, "")
	for _, block := range indentedBlock.FindAllStringSubmatch(section, -1) {
		other = append(other, withoutOutput(indentation.ReplaceAllString(block[1], ""))...)
	}
	for _, span := range codeSpan.FindAllStringSubmatch(section, -1) {
		if inlineCommand.MatchString(span[1]) {
			other = append(other, strings.ReplaceAll(span[1], `\|`, "|"))
		}
	}
	return shell, other
}

// withoutOutput returns the commands of an example, or the whole block if it has no prompts.
func withoutOutput(block string) []string {
	if !strings.HasPrefix(block, "$ ") {
		return []string{block}
	}
	var commands []string
	for _, step := range Steps("```sh\n" + block + "```") {
		commands = append(commands, step.Command)
	}
	return commands
}

// portabilityChecker collects the faults of the commands on one page.
type portabilityChecker struct {
	section string
	command string
	lists   map[string]bool // the variables whose values have several words
	faults  []string
}

func portabilityFaults(page string) []string {
	c := &portabilityChecker{lists: map[string]bool{}}
	for c.section = range strings.SplitSeq(page, "\n##") {
		shell, other := printedCode(c.section)
		for _, c.command = range shell {
			if err := c.check(); err != nil {
				c.reportf("%v", err)
			}
		}
		for _, c.command = range other {
			_ = c.check() // Code that does not parse is in another language.
		}
	}
	return c.faults
}

func (c *portabilityChecker) reportf(format string, args ...any) {
	c.faults = append(c.faults, fmt.Sprintf(format, args...)+":\n"+c.command)
}

func (c *portabilityChecker) source(node syntax.Node) string {
	return c.command[node.Pos().Offset():node.End().Offset()]
}

// check applies all rules to the current command. It returns an error if the command does not parse.
func (c *portabilityChecker) check() error {
	file, err := syntax.NewParser(syntax.KeepComments(true)).Parse(strings.NewReader(c.command), "")
	if err != nil {
		return err
	}
	pasted := !strings.HasPrefix(c.command, "#!") // A script names its own shell.
	syntax.Walk(file, func(node syntax.Node) bool {
		if call, ok := node.(*syntax.CallExpr); ok {
			c.checkCurl(call.Args)
		}
		if pasted {
			c.checkZsh(node)
		}
		return true
	})
	return nil
}

var (
	// oldCurlFeatures are the options and output variables of curl 7.61 that pages may use.
	oldCurlFeatures = strings.Fields(`-D -G -H -I -K -N -S -T -X -d -f -i -m -o -s -u -w --cacert --cert --config
		--connect-timeout --data --data-binary --data-raw --data-urlencode --dump-header --fail --get --head --header --key
		--max-time --netrc --netrc-file --no-buffer --output --retry --show-error --silent --write-out %{http_code}`)
	// newCurlFeatures maps the later ones to the versions that introduced them.
	newCurlFeatures = map[string]string{
		"--retry-all-errors": "7.71",
		"--fail-with-body":   "7.76",
		"--json":             "7.82",
		"%header":            "7.84",
	}
	shortOptions = regexp.MustCompile(`^-[a-zA-Z]+$`)
	longFeature  = regexp.MustCompile(`^--[\w.-]+|%header|%\{\w+\}`)
)

// checkCurl checks the arguments that follow the word curl, if there is one.
func (c *portabilityChecker) checkCurl(args []*syntax.Word) {
	start := slices.IndexFunc(args, func(word *syntax.Word) bool { return word.Lit() == "curl" })
	if start < 0 {
		return
	}
	var features []string
	for _, arg := range args[start+1:] {
		features = append(features, longFeature.FindAllString(c.source(arg), -1)...)
		if shortOptions.MatchString(arg.Lit()) {
			for _, letter := range arg.Lit()[1:] {
				features = append(features, "-"+string(letter))
			}
		}
	}
	for _, feature := range features {
		version, isNew := newCurlFeatures[feature]
		switch {
		case isNew && !strings.Contains(c.section, "curl "+version):
			c.reportf("the section does not say that %s needs curl %s", feature, version)
		case !isNew && !slices.Contains(oldCurlFeatures, feature):
			c.reportf("add %s to oldCurlFeatures or newCurlFeatures", feature)
		}
		fails := feature == "-f" || strings.HasPrefix(feature, "--fail")
		if fails && slices.Contains(features, "--retry") {
			c.reportf("%s is unreliable together with --retry", feature)
		}
	}
}

var (
	zshVariables = strings.Fields(`aliases argv cdpath commands fignore fpath functions history mailpath manpath
		modules options parameters path pipestatus prompt psvar signals status watch EGID EUID GID UID USERNAME`)
	zshPattern       = regexp.MustCompile(`[*?^#]|\[.|^=.`)
	filePattern      = regexp.MustCompile(`^[\w./-]*[*?]\.\w+$`) // is meant to match files
	historyReference = regexp.MustCompile(`^![^\s=(]`)
	zshModifier      = regexp.MustCompile(`^(:[a-zA-Z&]|\[)`)
	echoEscape       = regexp.MustCompile(`\\[abcefnrtuvxU0\\]`)
)

// checkZsh reports the constructs that an interactive zsh with extendedglob reads differently from bash.
func (c *portabilityChecker) checkZsh(node syntax.Node) {
	switch node := node.(type) {
	case *syntax.Comment:
		c.reportf("zsh takes a comment for arguments")
	case *syntax.Lit:
		for i := node.Pos().Offset(); i < node.End().Offset(); i++ {
			if historyReference.MatchString(c.command[i:]) {
				c.reportf("zsh expands ! from its history")
			}
		}
	case *syntax.ParamExp:
		if node.Short && zshModifier.MatchString(c.command[node.End().Offset():]) {
			c.reportf("%s needs braces, or zsh applies the text after it to the variable", c.source(node))
		}
	case *syntax.Assign:
		if node.Name != nil {
			c.checkVariable(node.Name.Value)
			c.lists[node.Name.Value] = node.Value != nil && isList(c.source(node.Value))
		}
	case *syntax.WordIter:
		c.checkVariable(node.Name.Value)
		for _, item := range node.Items {
			c.checkWord(item)
			if _, ok := item.Parts[0].(*syntax.ParamExp); ok && len(item.Parts) == 1 {
				c.reportf("zsh does not split %s into words", c.source(item))
			}
		}
	case *syntax.CallExpr:
		for _, arg := range node.Args {
			c.checkWord(arg)
			switch program := node.Args[0].Lit(); {
			case program == "read":
				c.checkVariable(arg.Lit())
			case program == "echo" && echoEscape.MatchString(c.source(arg)):
				c.reportf("zsh's echo interprets backslashes, so use printf")
			}
		}
	}
}

// isList reports whether the source of a value has several words. The output of a command is unknown.
func isList(value string) bool {
	return strings.Contains(value, " ") && !strings.Contains(value, "$(")
}

func (c *portabilityChecker) checkVariable(name string) {
	if slices.Contains(zshVariables, name) {
		c.reportf("zsh reserves the variable %s", name)
	}
}

// checkWord checks the unquoted parts of a word.
func (c *portabilityChecker) checkWord(word *syntax.Word) {
	for _, part := range word.Parts {
		switch part := part.(type) {
		case *syntax.Lit:
			if zshPattern.MatchString(part.Value) && !filePattern.MatchString(part.Value) {
				c.reportf("zsh takes %s for a pattern, so quote it", c.source(word))
			}
		case *syntax.ParamExp:
			if c.lists[part.Param.Value] {
				c.reportf("zsh does not split %s into words", c.source(part))
			}
		}
	}
}
