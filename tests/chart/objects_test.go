// Package chart tests the Helm chart: its rendered objects, a member that runs with them, and their installation in a real
// Kubernetes control plane.
package chart

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/oasdiff/yaml"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

var (
	bin              *harness.Binary
	chartDir         string
	productionValues string // the flag that selects values-production.yaml
)

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == postRenderer {
		if err := requireUniqueNames(os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	tier.IntegrationPackage()
	var err error
	if bin, err = harness.Build(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	chartDir = filepath.Join(bin.Root, "cmd/holt/dist/helm/holt")
	productionValues = "--values=" + filepath.Join(chartDir, "values-production.yaml")
	code := needs.Main(m)
	if err := bin.Close(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

const (
	imageValue = "--set=image.repository=registry.example/holt"
	// everyValue uses every value that the production values leave alone.
	everyValue = "--values=testdata/every-value.yaml"
)

// postRenderer is the name under which the test binary acts as Helm's post-renderer.
const postRenderer = "unique-names"

// noPostRenderer is the flag for a chart that would not pass the post-renderer.
const noPostRenderer = "--post-renderer="

// requireUniqueNames copies a release, and rejects two objects of one kind and name. So does kustomize, through which
// Flux passes every release.
func requireUniqueNames(in io.Reader, out io.Writer) error {
	release, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	seen := map[string]bool{}
	for document := range strings.SplitSeq(string(release), "\n---\n") {
		var o node
		if _, err := yaml.Unmarshal([]byte(document), &o.value, yaml.DecodeOpts{}); err != nil {
			return err
		}
		if o.value != nil && seen[o.id()] {
			return fmt.Errorf("the release has two objects %s", o.id())
		}
		seen[o.id()] = true
	}
	_, err = out.Write(release)
	return err
}

// installPostRenderer puts the post-renderer into dir, both as a program for Helm 3 and as a plugin for Helm 4.
func installPostRenderer(t *testing.T, dir string) {
	t.Helper()
	const plugin = `{apiVersion: v1, name: %s, version: 1.0.0, type: postrenderer/v1, runtime: subprocess,
		runtimeConfig: {platformCommand: [{command: %q}]}}`
	program := filepath.Join(dir, postRenderer)
	self, err := os.Executable()
	files := fstest.MapFS{"plugins/renderer/plugin.yaml": {Data: fmt.Appendf(nil, plugin, postRenderer, program)}}
	if err := errors.Join(err, os.Symlink(self, program), os.CopyFS(dir, files)); err != nil {
		t.Fatal(err)
	}
}

// helm runs helm, or the program in HOLT_TEST_HELM, without the user's configuration. Every release passes through the
// post-renderer. The error includes helm's standard error.
func helm(t *testing.T, args ...string) (string, error) {
	t.Helper()
	program := os.Getenv("HOLT_TEST_HELM")
	if program == "" {
		program = filepath.Join(bin.Root, ".cache/bin/helm")
	}
	needs.Program(t, program)
	home := t.TempDir()
	if slices.Contains([]string{"template", "install", "upgrade"}, args[0]) && !slices.Contains(args, noPostRenderer) {
		installPostRenderer(t, home)
		args = append(slices.Clip(args), "--post-renderer="+postRenderer)
	}
	cmd := exec.CommandContext(t.Context(), program, args...)
	var stderr strings.Builder
	cmd.Env = []string{"HOME=" + home, "PATH=" + home, "HELM_PLUGINS=" + filepath.Join(home, "plugins")}
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("helm %s: %w\n%s%s", strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), nil
}

// render returns the objects of a release, including its hooks.
func render(t *testing.T, release string, flags ...string) objects {
	t.Helper()
	out, err := helm(t, append([]string{"template", release, chartDir, imageValue}, flags...)...)
	if err != nil {
		t.Fatalf("rendering the chart failed, want success: %v", err)
	}
	return parseObjects(t, out)
}

func parseObjects(t *testing.T, text string) (all objects) {
	t.Helper()
	for document := range strings.SplitSeq(text, "\n---\n") {
		if o := parse(t, document); o.value != nil {
			all = append(all, o)
		}
	}
	return all
}

// parse parses YAML or JSON.
func parse(t *testing.T, text string) (n node) {
	t.Helper()
	if _, err := yaml.Unmarshal([]byte(text), &n.value, yaml.DecodeOpts{}); err != nil {
		t.Fatalf("parsing YAML failed with %v:\n%s", err, text)
	}
	return n
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// node is a Kubernetes object or a part of one. Its methods return zero values for missing parts.
type node struct{ value any }

func (n node) fields() map[string]any {
	fields, _ := n.value.(map[string]any)
	return fields
}

// at follows a path of field names that are separated by spaces. It takes the first item of any list on the way.
func (n node) at(path string) node {
	for name := range strings.FieldsSeq(path) {
		if items := n.items(); len(items) > 0 {
			n = items[0]
		}
		n = node{n.fields()[name]}
	}
	return n
}

func (n node) items() (items []node) {
	list, _ := n.value.([]any)
	for _, item := range list {
		items = append(items, node{item})
	}
	return items
}

// String returns a string as it is, and anything else as JSON.
func (n node) String() string {
	if text, ok := n.value.(string); ok || n.value == nil {
		return text
	}
	text, _ := json.Marshal(n.value)
	return string(text)
}

func (n node) text(path string) string { return n.at(path).String() }

func (n node) id() string { return n.text("kind") + "/" + n.text("metadata name") }

// pod returns the pod or the pod template of an object.
func (n node) pod() node {
	if n.text("kind") == "Pod" {
		return n
	}
	return n.at("spec template")
}

// env returns the literal variables of an object's pod.
func (n node) env() map[string]string {
	env := map[string]string{}
	for _, variable := range n.pod().at("spec containers env").items() {
		env[variable.text("name")] = variable.text("value")
	}
	return env
}

// data returns the decoded contents of a ConfigMap or a Secret.
func (n node) data() map[string]string {
	data := map[string]string{}
	for key, value := range n.at("data").fields() {
		data[key] = value.(string)
		if n.text("kind") == "Secret" {
			decoded, _ := base64.StdEncoding.DecodeString(data[key])
			data[key] = string(decoded)
		}
	}
	return data
}

// selects reports whether the labels in n are among those of an object.
func (n node) selects(object node) bool {
	labels := object.at("metadata labels").fields()
	for name, value := range n.fields() {
		if labels[name] != value {
			return false
		}
	}
	return true
}

type objects []node

// get returns the object with an ID of the form KIND/NAME.
func (all objects) get(t *testing.T, id string) node {
	t.Helper()
	i := slices.IndexFunc(all, func(o node) bool { return o.id() == id })
	if i < 0 {
		t.Fatalf("the rendered release lacks the expected object %s", id)
	}
	return all[i]
}

// withPods returns the objects that have a pod or a pod template.
func (all objects) withPods() objects {
	return slices.DeleteFunc(slices.Clone(all), func(o node) bool { return o.pod().value == nil })
}
