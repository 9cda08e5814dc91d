package clients

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

const rootPassword = "pässword"

// superuser returns the value of HOLT_SUPER for the user root.
func superuser() string {
	digest := sha256.Sum256([]byte("root:" + rootPassword))
	return "root:" + base64.StdEncoding.EncodeToString(digest[:])
}

// suiteEnvironment starts a plain member and one that requires TLS and a login, and describes them to a test suite.
func suiteEnvironment(t *testing.T, server *harness.Binary) []string {
	t.Helper()
	plain := server.NewMember(t, "plain").Start()
	secure, certs := server.NewMember(t, "secure"), t.TempDir()
	host, _, _ := net.SplitHostPort(secure.HTTPAddr)
	if out, err := bin.Command(t.Context(), "certs", certs, "secure="+host, "--client", "ann").CombinedOutput(); err != nil {
		t.Fatalf("holt certs: %v\n%s", err, out)
	}
	ca, err := os.ReadFile(filepath.Join(certs, "ca.crt"))
	check(t, err)
	secure.URL, secure.TLS = "https://"+secure.HTTPAddr, &tls.Config{RootCAs: x509.NewCertPool()}
	secure.TLS.RootCAs.AppendCertsFromPEM(ca)
	secure.Env["HOLT_TLS_CERT"] = filepath.Join(certs, "secure.crt")
	secure.Env["HOLT_TLS_KEY"] = filepath.Join(certs, "secure.key")
	secure.Env["HOLT_TLS_CLIENT_CA"] = filepath.Join(certs, "ca.crt")
	secure.Env["HOLT_SUPER"] = superuser()
	secure.Env["HOLT_REQUIRE_LOGIN"] = "true"
	check(t, os.WriteFile(filepath.Join(certs, "root.pw"), []byte(rootPassword), 0o600))
	secure.Start().Ready()
	plain.Ready()
	return []string{"HOLT_ENDPOINTS=" + plain.URL, "TEST_HOLT=" + server.Path, "TEST_SECURE_ENDPOINT=" + secure.URL, "TEST_CERTS=" + certs}
}

func runSuite(t *testing.T, server *harness.Binary, name string, args ...string) {
	t.Helper()
	requirePackages(t)
	env := suiteEnvironment(t, server)
	if server != bin {
		env = append(env, "TEST_PREVIOUS=1")
	}
	cmd := command(t, env, name, args...)
	log := harness.NewLog(t, args[len(args)-1])
	cmd.Stdout, cmd.Stderr = log, log
	requireSuccess(t, "the test suite "+args[len(args)-1], cmd.Run())
}

func runPythonSuite(t *testing.T, server *harness.Binary) {
	t.Helper()
	runSuite(t, server, python(), "-X", "dev", "test_client.py")
}

func runTypeScriptSuite(t *testing.T, server *harness.Binary) {
	t.Helper()
	runSuite(t, server, "node", "--test", "--test-reporter=spec", "--test-timeout=240000", "client.test.js")
}

func TestThePythonPackagePassesItsTestSuite(t *testing.T) {
	t.Parallel()
	runPythonSuite(t, bin)
}

func TestTheTypeScriptPackagePassesItsTestSuite(t *testing.T) {
	t.Parallel()
	runTypeScriptSuite(t, bin)
}

// A CommonJS program that imports the TypeScript package compiles and reads a znode, even if Node's support for
// requiring an ES module is disabled. Jest lacks that support too.
func TestTypeScriptPackageInACommonJSProject(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	check(t, shell(project, `
		echo 'import { Client } from "holt-client"; new Client().get("/").then(({ path }) => console.log(path));' >common.cts
		"$ROOT/httpapi/clients/typescript/node_modules/.bin/tsc" --strict --target es2022 --module node16 common.cts
		flag=--no-experimental-require-module
		node $flag --eval "" 2>/dev/null || flag=
		printed=$(HOLT_ENDPOINTS=`+m.URL+` node $flag common.cjs)
		[ "$printed" = / ] || { echo "the program printed '$printed', want /"; exit 1; }`))
}

// The current client libraries pass their test suites, and the scenarios for write outcomes and lost locks, against servers
// of the previous release.
func TestPackagesWorkWithThePreviousRelease(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	previous, err := harness.BuildPrevious()
	check(t, err)
	t.Cleanup(func() { check(t, previous.Close()) })
	t.Run("Python", func(t *testing.T) { runPythonSuite(t, previous) })
	t.Run("TypeScript", func(t *testing.T) { runTypeScriptSuite(t, previous) })
	t.Run("outcomes", func(t *testing.T) { testOutcomes(t, previous) })
	t.Run("loss of a lock", func(t *testing.T) { testLossOfALock(t, previous) })
}

// cloneClients returns a new repository with the clients' sources. It copies the working tree, so that a test sees
// changes that are not committed.
func cloneClients(t *testing.T) string {
	t.Helper()
	clone := t.TempDir()
	check(t, shell(clone, `
		git init --quiet
		git -C "$ROOT" ls-files --cached --others --exclude-standard package.json .gitignore LICENSE httpapi/clients |
			tar -C "$ROOT" -c --exclude node_modules --files-from - | tar -x
		git add .
		git -c user.name=test -c user.email=test@example.com commit --quiet --message copy`))
	return clone
}

// documentedInstallation returns the commands that match a pattern on a page, with the path of a new clone in them.
func documentedInstallation(t *testing.T, page, pattern string) string {
	t.Helper()
	commands := regexp.MustCompile(pattern).FindString(readPage(t, page))
	if commands == "" {
		t.Fatalf("%s has no commands that match %s", page, pattern)
	}
	return strings.ReplaceAll(commands, "/path/to/holt", cloneClients(t))
}

func TestPythonPackageInstallsFromAClone(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	install := documentedInstallation(t, "guides/python.md", `pip install "git.*`)
	check(t, shell(t.TempDir(), `
		"$PYTHON" -m `+install+` --quiet --no-index --no-build-isolation --target site
		HOLT_ENDPOINTS=`+m.URL+` PYTHONPATH=site "$PYTHON" -c 'import holt; holt.Client().put("/greeting", "hello")'`))
}

// The documented commands install the TypeScript package from a clone of the repository, and it then works with both
// import and require. A tarball is tried with npm 10 to 12, and a git URL with npm 10 and 11. The test downloads those
// versions of npm, the compiler and Node.js.
func TestTypeScriptPackageInstallsFromAClone(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	needs.Program(t, "micromamba")
	tools := t.TempDir()
	check(t, shell(tools, `
		micromamba create --quiet --yes --prefix "$PWD/node" --channel conda-forge nodejs=24
		for version in 10 11 12; do
			PATH=$PWD/node/bin:$PATH npm install --no-audit --no-fund --prefix $version npm@$version
		done`))
	m := bin.NewMember(t, "a").Start().Ready()
	const tarball = `(    npm .*\n)+`
	for _, tt := range []struct {
		name, page, pattern string
		versions            []string
	}{
		{"tarball", "guides/typescript.md", tarball, []string{"10", "11", "12"}},
		{"README", "../httpapi/clients/typescript/README.md", tarball, []string{"12"}},
		{"git URL", "reference/packages.md", `npm install git\+file:[\w/]+`, []string{"10", "11"}},
	} {
		for _, version := range tt.versions {
			t.Run(tt.name+" with npm "+version, func(t *testing.T) {
				check(t, shell(t.TempDir(), `
					PATH=`+tools+`/`+version+`/node_modules/.bin:`+tools+`/node/bin:$PATH
					export HOLT_ENDPOINTS=`+m.URL+` npm_config_audit=false npm_config_prefer_offline=true
					[[ $(npm --version) == `+version+`.* ]]
					echo '{}' >package.json
					`+documentedInstallation(t, tt.page, tt.pattern)+`
					node --input-type=module --eval 'import { Client } from "holt-client"; await new Client().get("/")'
					node --eval 'new (require("holt-client").Client)().get("/")'`))
			})
		}
	}
}

// pip install --upgrade must replace the previous release with the current sources. It would keep the installed package if
// both declared the same version.
func TestPipUpgradesThePreviousReleaseFromGit(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	requirePackages(t)
	check(t, shell(t.TempDir(), `
		sources=httpapi/clients/python
		export PYTHONPATH=$("$PYTHON" -c 'import site; print(site.getsitepackages()[0])') # for pip and setuptools
		"$PYTHON" -m venv --without-pip venv
		git init --quiet repository
		install() {
			git -C repository add .
			git -C repository -c user.name=test -c user.email=test@example.com commit --quiet --allow-empty --message copy
			venv/bin/python -m pip install --quiet --no-index --no-build-isolation --upgrade "git+file://$PWD/repository#subdirectory=$sources"
		}
		git -C "$ROOT" archive `+harness.PreviousCommit+` .gitignore $sources | tar -x -C repository
		install
		rm -r repository/$sources
		cp -r "$ROOT/$sources" repository/$sources
		install
		diff -r --exclude=__pycache__ "$ROOT/$sources/src/holt" venv/lib/python*/site-packages/holt`))
}

// npm asks its user to approve the scripts of a package.
func TestTheTypeScriptTarballHasNoScripts(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	manifest, err := os.ReadFile(filepath.Join(project, "node_modules", "holt-client", "package.json"))
	check(t, err)
	if strings.Contains(string(manifest), `"scripts"`) {
		t.Errorf("the installed package.json is %s, want no scripts", manifest)
	}
}
