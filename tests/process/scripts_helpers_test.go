package process

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/needs"
)

// scriptTools selects the programs that run the shell scripts of the manual.
type scriptTools struct {
	curl  string // the name or the path of a curl
	shell string
	tls   bool
}

// install puts the scripts into a new directory, and the tools into its subdirectory bin, where the shell is named shell.
func (tools scriptTools) install(t *testing.T) (dir string) {
	t.Helper()
	for _, program := range []string{tools.curl, tools.shell, "jq"} {
		needs.Program(t, program)
	}
	const script = `
		cp "$1"/docs/*.sh .
		mkdir bin
		ln -s "$(command -v "$2")" bin/curl
		shell=$3
		if [ "$shell" = busybox ]; then
			shell='busybox sh'
			for tool in awk base64 cat date dirname expr grep mkfifo mktemp mv od rm sed sleep tr uname wc; do
				ln -s "$(command -v busybox)" "bin/$tool"
			done
		fi
		printf '#!/bin/sh\nexec %s "$@"\n' "$shell" >bin/shell
		chmod +x bin/shell`
	cmd := exec.Command("sh", "-ec", script, "sh", bin.Root, tools.curl, tools.shell)
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("installing the scripts: %v\n%s", err, out)
	}
	return cmd.Dir
}

// scriptRig is a cluster of three members, and a directory in which scripts run against it.
type scriptRig struct {
	t         *testing.T
	dir       string
	tools     scriptTools
	cluster   *harness.Split
	members   []*harness.Member // the initial leader comes first; the test's own requests go to the last one
	endpoints []string          // the value of HOLT_ENDPOINTS for the next script
	started   int               // the number of scripts so far
}

const scriptRootPassword = "the password of the superuser"

func newScriptRig(t *testing.T, tools scriptTools, env harness.Env) *scriptRig {
	r := &scriptRig{t: t, dir: tools.install(t), tools: tools, cluster: bin.NewSplit(t, 3, env)}
	r.write("root.pw", scriptRootPassword)
	var names []string
	for _, m := range r.cluster.Members {
		m.Env["HOLT_SUPER"] = "root"
		m.Env["HOLT_SUPER_PASSWORD_FILE"] = filepath.Join(r.dir, "root.pw")
		if tools.tls {
			host, _, _ := net.SplitHostPort(m.HTTPAddr)
			names = append(names, m.Name+"="+host)
			m.Env["HOLT_TLS_CERT"] = filepath.Join(r.dir, m.Name+".crt")
			m.Env["HOLT_TLS_KEY"] = filepath.Join(r.dir, m.Name+".key")
			m.Env["HOLT_TLS_OPTIONAL"] = "true" // The test's own requests and its proxies use plaintext.
		}
	}
	if tools.tls {
		certificates(t, r.dir, names...)
		r.write("logins", "")
		settings := manualText(t, "guides/shell-scripts.md", "(cacert = [^`]*)")
		r.write(".curlrc", strings.ReplaceAll(settings, "/etc/billing", r.dir))
	}
	r.members = r.cluster.Start().Members
	var report struct{ Leader string }
	r.await("the cluster has a leader", func() bool {
		return json.Unmarshal([]byte(r.send(http.MethodGet, "/cluster", "")), &report) == nil && report.Leader != ""
	})
	first := slices.IndexFunc(r.members, func(m *harness.Member) bool { return m.Name == report.Leader })
	r.members = slices.Concat(r.members[first:], r.members[:first])
	for _, m := range r.members {
		r.endpoints = append(r.endpoints, r.url(m))
	}
	return r
}

// url returns the URL at which the scripts reach a member.
func (r *scriptRig) url(m *harness.Member) string {
	if r.tools.tls {
		return "https://" + m.HTTPAddr
	}
	return m.URL
}

// proxy returns the URL of a server whose handler can pass a request on to the member.
func (r *scriptRig) proxy(m *harness.Member, handle func(w http.ResponseWriter, req *http.Request, member http.Handler)) string {
	member := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: m.HTTPAddr})
	member.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) { handle(w, req, member) }))
	r.t.Cleanup(server.Close)
	return server.URL
}

func (r *scriptRig) write(file, text string) {
	r.t.Helper()
	if err := os.WriteFile(filepath.Join(r.dir, file), []byte(text), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

// read returns the contents of a file, or "" if it does not exist.
func (r *scriptRig) read(file string) string {
	text, _ := os.ReadFile(filepath.Join(r.dir, file))
	return string(text)
}

func (r *scriptRig) await(description string, condition func() bool) {
	r.t.Helper()
	harness.Eventually(r.t, harness.SettleTime, description, condition)
}

// send repeats a request of the superuser until it has a result, and returns the body. It tolerates only a missing znode or session.
func (r *scriptRig) send(method, route, body string) string {
	r.t.Helper()
	key := rand.Text()
	client := http.Client{Timeout: harness.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	var status int
	var text []byte
	harness.EventuallyObserved(r.t, harness.SettleTime, method+" "+route+" returns a status below 500", func() (any, bool) {
		req, err := http.NewRequest(method, r.members[2].URL+"/v1"+route, strings.NewReader(body))
		if err != nil {
			r.t.Fatal(err)
		}
		req.SetBasicAuth("root", scriptRootPassword)
		req.Header.Set("Idempotency-Key", key)
		res, err := client.Do(req)
		if err != nil {
			return err, false
		}
		defer res.Body.Close()
		status = res.StatusCode
		text, err = io.ReadAll(res.Body)
		return fmt.Sprintf("%d %.300s (read error: %v)", status, text, err), err == nil && status < http.StatusInternalServerError
	})
	if status >= http.StatusBadRequest && status != http.StatusNotFound && status != http.StatusGone {
		r.t.Fatalf("%s %s = %d %s, want success", method, route, status, text)
	}
	return string(text)
}

func escapeZnode(path string) string { return (&url.URL{Path: path}).EscapedPath() }

func (r *scriptRig) put(path, data string) {
	r.t.Helper()
	r.send(http.MethodPut, "/znodes"+escapeZnode(path)+"?parents=true", data)
}

func (r *scriptRig) wantData(path, want string) {
	r.t.Helper()
	if got := r.send(http.MethodGet, "/znodes"+escapeZnode(path)+"?consistency=linearizable", ""); got != want {
		r.t.Errorf("%s contains %q, want %q", path, got, want)
	}
}

type listedChild struct {
	Name, Data string
	Stat       struct {
		Version int
		Owner   string `json:"ephemeral_owner"`
	}
}

// children lists the children of a znode, which need not exist.
func (r *scriptRig) children(path string) []listedChild {
	r.t.Helper()
	var listing struct{ Children []listedChild }
	text := r.send(http.MethodGet, "/children"+escapeZnode(path)+"?include=data,stat&consistency=linearizable", "")
	if err := json.Unmarshal([]byte(text), &listing); err != nil {
		r.t.Fatalf("listing the children of %s returned %q, want JSON: %v", path, text, err)
	}
	return listing.Children
}

func (r *scriptRig) awaitChildren(path string, count int) (children []listedChild) {
	r.t.Helper()
	harness.EventuallyObserved(r.t, harness.SettleTime, fmt.Sprintf("%s has %d children", path, count), func() (any, bool) {
		children = r.children(path)
		return children, len(children) == count
	})
	return children
}

// expire ends the session that owns an ephemeral.
func (r *scriptRig) expire(ephemeral listedChild) {
	r.t.Helper()
	r.send(http.MethodDelete, "/sessions/"+ephemeral.Stat.Owner+"?expire=true", "")
}

// runningScript is a script that the rig has started. Its children can outlive it until the test ends.
type runningScript struct {
	r       *scriptRig
	name    string // the prefix of its files
	args    []string
	errors  *harness.Log
	signals io.Writer
}

// start starts the shell with the arguments.
func (r *scriptRig) start(args ...string) *runningScript {
	r.t.Helper()
	signalsIn, signalsOut, err := os.Pipe()
	if err != nil {
		r.t.Fatal(err)
	}
	defer signalsIn.Close()
	r.t.Cleanup(func() { signalsOut.Close() })
	r.started++
	s := &runningScript{r: r, name: fmt.Sprint("script", r.started), args: args, signals: signalsOut}
	s.errors = harness.NewLog(r.t, strings.Join(args, " "))

	// The script has its own PID namespace, so its parent sends the signals.
	const parent = `
		exec 3<&0 </dev/null
		while read -r signal <&3; do kill -s "$signal" "$(cat "$0.pid")"; done &
		sh -c 'echo $$ >"$0.pid"; exec shell "$@" >"$0.out" 3<&-' "$0" "$@"
		echo "[exit status $?]" >&2
		wait`
	cmd := exec.Command("sh", append([]string{"-c", parent, s.name}, args...)...)
	cmd.Dir = r.dir
	cmd.Env = []string{
		"PATH=" + r.dir + "/bin:" + os.Getenv("PATH"),
		"CURL_HOME=" + r.dir,
		"TMPDIR=" + r.dir,
		"HOLT_ENDPOINTS=" + strings.Join(r.endpoints, ","),
	}
	cmd.Stdin = signalsIn
	cmd.Stderr = s.errors
	bin.Contained(r.t, s.errors, cmd)
	return s
}

// call starts shell code that uses the functions of recipes.sh under "set -eu".
func (r *scriptRig) call(code string, args ...string) *runningScript {
	r.t.Helper()
	return r.start(append([]string{"-euc", ". ./recipes.sh; " + code, "sh"}, args...)...)
}

func (s *runningScript) output() string { return s.r.read(s.name + ".out") }

func (s *runningScript) awaitOutput(text string) {
	s.r.t.Helper()
	harness.EventuallyObserved(s.r.t, harness.SettleTime, fmt.Sprintf("%q has printed %q", s.args, text), func() (any, bool) {
		exited := s.hasExited()
		output := s.output()
		found := strings.Contains(output, text)
		if exited && !found {
			s.r.t.Fatalf("%q has exited after the output %q, want %q", s.args, output, text)
		}
		return fmt.Sprintf("%q", output), found
	})
}

func (s *runningScript) hasExited() bool { return s.errors.Has("[exit status") }

// wantExit waits until the script has exited, and checks its status and that its errors include the message.
func (s *runningScript) wantExit(status int, message string) *runningScript {
	s.r.t.Helper()
	s.r.await(fmt.Sprintf("%q has exited", s.args), s.hasExited)
	if !s.errors.Has(fmt.Sprintf("[exit status %d]", status)) || !s.errors.Has(message) {
		s.r.t.Errorf("%q ended with %q, want status %d and the message %q", s.args, s.errors, status, message)
	}
	return s
}

// wantOutput waits until the script has succeeded, and checks its output, apart from the final newline.
func (s *runningScript) wantOutput(want string) *runningScript {
	s.r.t.Helper()
	if got := s.wantExit(0, "").output(); got != want+"\n" {
		s.r.t.Errorf("%q printed %q, want %q", s.args, got, want)
	}
	return s
}

// stop sends a signal such as TERM to the script alone, and waits until it has exited.
func (s *runningScript) stop(signal string) *runningScript {
	s.r.t.Helper()
	if s.hasExited() {
		s.r.t.Fatalf("%q has exited by itself with %q, want it to run until SIG%s", s.args, s.errors, signal)
	}
	fmt.Fprintln(s.signals, signal)
	s.r.await(fmt.Sprintf("%q has exited after SIG%s", s.args, signal), s.hasExited)
	return s
}
