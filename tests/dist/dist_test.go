// Package dist installs the archive and package from make dist into temporary directories and runs holt from there.
package dist

import (
	"debug/buildinfo"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

func TestMain(m *testing.M) { os.Exit(needs.Main(m)) }

const version = "v1.2.3"

// run runs a command with additional environment variables and returns its output. The command must succeed.
func run(t *testing.T, env []string, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Env = append(os.Environ(), env...)
	var printed strings.Builder
	cmd.Stderr = &printed
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s failed: %v\n%s%s", name, strings.Join(args, " "), err, out, &printed)
	}
	return string(out)
}

// repository returns the path of a file or directory of the repository.
func repository(t *testing.T, path string) string {
	t.Helper()
	root, err := harness.FindRoot()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(root, path)
}

// build builds the archive for this machine, and the packages with the given nfpm program.
func build(t *testing.T, nfpm string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	env := append(harness.GoEnv(), "NFPM="+nfpm, "VERSION="+version, "TARGETS=linux/"+runtime.GOARCH)
	run(t, env, repository(t, "cmd/holt/dist/build"), dir)
	run(t, nil, "sh", "-c", `cd "$0" && sha256sum --strict -c SHA256SUMS`, dir)
	return dir
}

// onlyMatch returns the only file that matches a pattern.
func onlyMatch(t *testing.T, pattern ...string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(pattern...))
	if err != nil || len(found) != 1 {
		t.Fatalf("Glob(%q) = %v, %v, want exactly one file", filepath.Join(pattern...), found, err)
	}
	return found[0]
}

// The release archive has a working binary, example and shell completions, all licences, and a manual without broken
// links. The client packages and the chart are built with it.
func TestInstalledFromTheArchive(t *testing.T) {
	tier.Integration(t)
	dist := build(t, "true") // The archive does not need nfpm, which takes a minute to compile.

	// tests/clients installs and uses these two.
	onlyMatch(t, dist, "holt_client-1.2.3-py3-none-any.whl")
	onlyMatch(t, dist, "holt-client-1.2.3.tgz")
	t.Run("chart", func(t *testing.T) { checkChart(t, onlyMatch(t, dist, "holt-1.2.3.tgz")) })
	to := t.TempDir()
	run(t, nil, "tar", "-C", to, "--strip-components=1", "-xzf", onlyMatch(t, dist, "*.tar.gz"))
	checkLinks(t, to)
	checkLicences(t, filepath.Join(to, "holt"), to)
	t.Run("example", func(t *testing.T) { runExample(t, to) })
	checkInstallation(t, filepath.Join(to, "holt"), filepath.Join(to, "completion", "holt.bash"), filepath.Join(to, "completion", "holt.zsh"),
		filepath.Join(to, "completion", "holt.fish"))
}

// checkLicences verifies that dir has the licence of every module that is linked into the binary.
func checkLicences(t *testing.T, binary, dir string) {
	t.Helper()
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		t.Fatal(err)
	}
	wanted := []string{"Mozilla Public License", "The Go Authors", "CodeMirror"}
	for _, module := range info.Deps {
		wanted = append(wanted, module.Path+"@"+module.Version)
	}
	text := run(t, nil, "cat", filepath.Join(dir, "THIRD_PARTY_LICENSES"))
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			t.Errorf("THIRD_PARTY_LICENSES lacks %s", want)
		}
	}
}

// runExample starts the example application of an unpacked archive, and waits until its worker has finished a job.
func runExample(t *testing.T, dir string) {
	needs.Program(t, "python3")
	needs.Program(t, "curl")
	const script = `docs/example/run &
		curl -sf --retry 60 --retry-delay 1 --retry-all-errors localhost:8080 && ./holt get --wait 1m /shop/last/report || exit 1
		kill $!; wait`
	bin := harness.Installed(filepath.Join(dir, "holt"))
	if status := bin.Shell(t, harness.NewLog(t, "example"), dir, script).Exit(3 * time.Minute); status != 0 {
		t.Errorf("the script that starts the example and awaits its first report exited with status %d, want 0", status)
	}
}

// checkChart verifies that the packaged chart has the release's version, the alert rules and the dashboard.
func checkChart(t *testing.T, chart string) {
	helm := repository(t, ".cache/bin/helm")
	needs.Program(t, helm)
	rendered := run(t, nil, helm, "template", chart, "--set", "image.repository=holt,metrics.enabled=true")
	for _, want := range []string{`image: "holt:` + version + `"`, "helm.sh/chart: holt-1.2.3", "alert: HoltNoLeader", `"panels"`} {
		if !strings.Contains(rendered, want) {
			t.Errorf("the rendered chart lacks %s", want)
		}
	}
}

// The Debian package contains the manual, the licences and the scripts, and none of its files is newer than the last
// commit. It installs a working holt with its system user and shell completions, and a purge removes its files.
func TestInstalledFromThePackage(t *testing.T) {
	tier.Long(t)
	nfpm := filepath.Join(t.TempDir(), "nfpm")
	run(t, append(harness.GoEnv(), "GOGC=400"), "go", "build", "-C", repository(t, "tests/tools"), "-o", nfpm, "github.com/goreleaser/nfpm/v2/cmd/nfpm")
	dist := build(t, nfpm)
	t.Run("manual in the package", func(t *testing.T) {
		needs.Program(t, "dpkg-deb")
		root := t.TempDir() // dpkg itself may be configured to leave out /usr/share/doc
		run(t, nil, "dpkg-deb", "--extract", onlyMatch(t, dist, "*.deb"), root)
		manual := filepath.Join(root, "usr", "share", "doc", "holt")
		checkLinks(t, manual)
		checkLicences(t, filepath.Join(root, "usr", "bin", "holt"), manual)
		run(t, nil, "test", "-x", filepath.Join(manual, "docs", "example", "run"))
		run(t, nil, "cmp", repository(t, "docs/recipes.sh"), filepath.Join(root, "usr", "share", "holt", "recipes.sh"))
		for _, name := range []string{"register.sh", "instances.sh", "config.sh", "watch.sh", "counter.sh", "master.sh", "worker.sh"} {
			script := filepath.Join(root, "usr", "share", "holt", name)
			run(t, nil, "cmp", repository(t, "docs/"+name), script)
			run(t, nil, "test", "-x", script)
		}
		committed := strings.TrimSpace(run(t, nil, "git", "log", "-1", "--format=@%ct"))
		if newer := run(t, nil, "find", root, "-type", "f", "-newermt", committed, "-print", "-quit"); newer != "" {
			t.Errorf("the package is not reproducible, because a file has the time of the build: %s", newer)
		}
	})
	t.Run("from the package", func(t *testing.T) {
		needs.Program(t, "dpkg")
		needs.Program(t, "systemd-sysusers")
		if os.Getuid() != 0 {
			needs.Missing(t, "root, to install files that root owns")
		}
		root := t.TempDir()
		for _, dir := range []string{"info", "updates"} {
			if err := os.MkdirAll(filepath.Join(root, "var", "lib", "dpkg", dir), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.WriteFile(filepath.Join(root, "var", "lib", "dpkg", "status"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		dpkg := []string{"--root=" + root, "--log=/dev/null", "--force-script-chrootless"}
		run(t, nil, "dpkg", append(dpkg, "--install", onlyMatch(t, dist, "*.deb"))...)
		run(t, nil, "grep", "^holt:", filepath.Join(root, "etc", "passwd"))
		share := filepath.Join(root, "usr", "share")
		checkInstallation(t, filepath.Join(root, "usr", "bin", "holt"), filepath.Join(share, "bash-completion", "completions", "holt"),
			filepath.Join(share, "zsh", "vendor-completions", "_holt"), filepath.Join(share, "fish", "vendor_completions.d", "holt.fish"))
		run(t, nil, "dpkg", append(dpkg, "--purge", "holt")...)
		if left := findByName(t, root, "holt"); len(left) > 0 {
			t.Errorf("dpkg --purge left %v, want no files of holt", left)
		}
	})
}

// checkLinks verifies that every relative link in the Markdown files under dir points to an installed file.
func checkLinks(t *testing.T, dir string) {
	t.Helper()
	link := regexp.MustCompile(`\]\(([^)#:]+)[)#]`)
	code := regexp.MustCompile("`[^`\n]*`") // Code may look like a link.
	checked := 0
	for _, page := range findByName(t, dir, ".md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range link.FindAllStringSubmatch(code.ReplaceAllString(string(text), ""), -1) {
			checked++
			if _, err := os.Stat(filepath.Join(filepath.Dir(page), m[1])); err != nil {
				t.Errorf("%s links to %s, which is not installed", filepath.Base(page), m[1])
			}
		}
	}
	if checked < 50 {
		t.Errorf("found only %d links under %s, want at least 50", checked, dir)
	}
}

// findByName returns the files and directories under dir whose names contain part.
func findByName(t *testing.T, dir, part string) (found []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && strings.Contains(e.Name(), part) {
			found = append(found, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// checkInstallation starts an installed holt and checks that each shell completes the path of a znode.
func checkInstallation(t *testing.T, holt, bash, zsh, fish string) {
	t.Helper()
	if printed := run(t, nil, holt, "version"); !strings.HasPrefix(printed, "holt "+version+" ") {
		t.Errorf("holt version printed %q, want version %s", printed, version)
	}
	bin := harness.Installed(holt)
	m := bin.NewMember(t, "m1").Start().Ready()
	if _, err := m.Client().Create(t.Context(), "/installed", []byte("yes"), client.Persistent); err != nil {
		t.Fatalf("a write to the installed holt failed: %v, want it to succeed", err)
	}
	endpoints := []string{"HOLT_ENDPOINTS=" + m.URL}
	if data := run(t, endpoints, holt, "get", "/installed"); data != "yes" {
		t.Errorf("holt get printed %q, want yes", data)
	}
	for _, shell := range []struct{ name, script, file string }{
		{"bash", `source "$0"; COMP_LINE="holt get /inst"; COMP_POINT=${#COMP_LINE}; _holt "$1" /inst get; echo "${COMPREPLY[*]}"`, bash},
		{"zsh", `compdef() { }; compadd() { echo $found }; source "$0"; words=("$1" get /inst); CURRENT=3; _holt`, zsh},
		{"fish", `source $argv[1]; complete -C "$argv[2] get /inst"`, fish},
	} {
		t.Run(shell.name, func(t *testing.T) {
			needs.Program(t, shell.name)
			if printed := run(t, endpoints, shell.name, "-c", shell.script, shell.file, holt); strings.TrimSpace(printed) != "/installed" {
				t.Errorf("the shell completed /inst to %q, want /installed", printed)
			}
		})
	}
	m.Kill()
	if err := bin.Close(); err != nil {
		t.Errorf("cleaning up the binary: %v", err)
	}
}
