package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"testing"
)

// The version is the module's tag, or else the release constant. It is followed by the commit if the build information
// has one, and by .dirty for a modified checkout.
func TestVersionNamesTheReleaseAndTheKnownCommit(t *testing.T) {
	const commit = "0123456789abcdef0123456789abcdef01234567"
	for _, tt := range []struct {
		name, module, revision, modified, want string
	}{
		{"a source archive", "(devel)", "", "", "v" + release},
		{"no module", "", "", "", "v" + release},
		{"a checkout", "v0.0.0-20260102030405-0123456789ab", commit, "false", "v" + release + "+g0123456789ab"},
		{"a modified checkout", "v0.0.0-20260102030405-0123456789ab+dirty", commit, "true", "v" + release + "+g0123456789ab.dirty"},
		{"a tagged checkout", "v1.2.3", commit, "false", "v1.2.3+g0123456789ab"},
		{"a modified tagged checkout", "v1.2.3+dirty", commit, "true", "v1.2.3+g0123456789ab.dirty"},
		{"an installed tag", "v1.2.3", "", "", "v1.2.3"},
		{"an installed commit", "v1.2.4-0.20260102030405-0123456789ab", "", "", "v" + release + "+g0123456789ab"},
	} {
		info := &debug.BuildInfo{
			Main:     debug.Module{Version: tt.module},
			Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: tt.revision}, {Key: "vcs.modified", Value: tt.modified}},
		}
		if got := versionOf(info); got != tt.want {
			t.Errorf("%s: versionOf() = %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestTheBinaryClientsChartAndDocsDeclareTheVersionOfPackageJSON(t *testing.T) {
	read := func(name string) []byte {
		b, err := os.ReadFile(filepath.Join("../..", name))
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	var source struct{ Version string }
	if err := json.Unmarshal(read("package.json"), &source); err != nil {
		t.Fatal(err)
	}
	if release != source.Version {
		t.Errorf("release = %q, want %q as in package.json", release, source.Version)
	}
	const client = `"holt-client",?\s+"?version"? ?[:=] "([^"]+)"`
	for name, declaration := range map[string]string{
		"httpapi/clients/typescript/package.json":      client,
		"httpapi/clients/typescript/package-lock.json": client,
		"httpapi/clients/python/pyproject.toml":        client,
		"cmd/holt/dist/helm/holt/Chart.yaml":           `(?m)^(?:version: |appVersion: v)(\S+)$`,
		"docs/reference/releases.md":                   `\| (\S+) \(this release\)`,
	} {
		matches := regexp.MustCompile(declaration).FindAllSubmatch(read(name), -1)
		if len(matches) == 0 {
			t.Errorf("%s has no match for %#q, want a declaration of the version", name, declaration)
		}
		for _, match := range matches {
			if got := string(match[1]); got != source.Version {
				t.Errorf("%s declares %s, want %s as in package.json", name, got, source.Version)
			}
		}
	}
}
