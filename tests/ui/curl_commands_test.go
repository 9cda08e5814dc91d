package ui

import (
	"bufio"
	"context"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// curlCommands waits until the curl commands have changed and returns them. If a dialog is open, it returns those of the
// dialog.
func curlCommands(p *Page, before ...string) []string {
	p.t.Helper()
	var out []string
	p.until("new curl commands are shown", func() (bool, string) {
		text, err := evaluate[string](p, `[...(document.querySelector("dialog[open]") || document.querySelector("footer .curl")).querySelectorAll("pre")].map(e => e.textContent).filter(s => s.startsWith("curl ")).join("\n")`)
		out = strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
		return err == nil && len(out) > 0 && !slices.Equal(out, before), text
	})
	return out
}

// shell runs a command as a user who copied it would, and returns the status and the body.
func shell(t *testing.T, line string) (status, body string) {
	t.Helper()
	rest, ok := strings.CutPrefix(line, "curl ")
	if !ok {
		t.Fatalf("the command %s does not begin with curl", line)
	}
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	if strings.Contains(line, " -N ") {
		return runStream(ctx, t, rest), ""
	}
	out, err := exec.CommandContext(ctx, "bash", "-c", `curl -sS -w '\nstatus %{http_code}' `+rest).CombinedOutput()
	i := strings.LastIndex(string(out), "status ")
	if err != nil || i < 0 {
		t.Fatalf("running %s failed: %v: %s", line, err, out)
	}
	return string(out[i+len("status "):])[:3], string(out[:i])
}

// runStream runs a streaming command until its first event and returns the status.
func runStream(ctx context.Context, t *testing.T, arguments string) string {
	t.Helper()
	curl := exec.CommandContext(ctx, "bash", "-c", "exec curl -sS -i "+arguments)
	out, err := curl.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := curl.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = curl.Process.Kill() // It may have exited already.
		_ = curl.Wait()         // The status only reports the kill.
	}()
	status := ""
	for in := bufio.NewScanner(out); in.Scan(); {
		if words := strings.Fields(in.Text()); status == "" && len(words) > 1 {
			status = words[1]
		}
		if strings.HasPrefix(in.Text(), "data:") {
			return status
		}
	}
	t.Errorf("curl %s ended with status %s and without an event", arguments, status)
	return status
}

// The curl commands shown in the Tree, Sessions, Locks, Watches, Events and Cluster views return 200 in a shell.
// web/tests/curl.test.js checks that unusual names are quoted correctly.
func TestCurlCommandsOfViews(t *testing.T) {
	t.Parallel()
	m := serveSample(t, nil)
	s := holdEphemerals(t, m, "/up/one")
	const odd = "'; $(touch attacked)`id` 100% of #1 & more? a+b=c; \\ \u202eexe 😀"
	put(t, m, "/h/"+odd, "x")
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	p.See("Live")
	var shown []string
	ran := make(map[string]bool)
	for _, fragment := range []string{"#/tree/", "#/tree/app/config/motd?tab=stat", "#/tree/app?tab=watches", "#/sessions", "#/sessions/" + s.Owner,
		"#/locks", "#/watches", "#/watches?path=/app", "#/events", "#/cluster", "#/tree/h/" + url.PathEscape(odd), "#/tree/app/config/motd"} {
		p.Go(m.URL + "/ui/" + fragment)
		shown = curlCommands(p, shown...)
		for _, line := range shown {
			if ran[line] {
				continue
			}
			ran[line] = true
			if status, body := shell(t, line); status != "200" {
				t.Errorf("in the view %.60s, %s returned %s %s, want 200", fragment, line, status, body)
			}
		}
	}
	if _, body := shell(t, shown[0]); !strings.Contains(body, "Friday at noon") {
		t.Errorf("the command for /app/config/motd printed %q, want its data", body)
	}
}

// The curl commands for creating, editing, moving and deleting a znode work in a shell.
func TestCurlCommandsOfDialogs(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveSample(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/tree/app/config?open=/app/config", Options{})
	run := func(line, want string) {
		t.Helper()
		if status, body := shell(t, line); status != want {
			t.Errorf("running %s returned %s %s, want status %s", line, status, body, want)
		}
		p.Press("Escape")
	}
	p.Click("button", "Create child")
	p.Fill("Name", "it's $HOME; `id`")
	p.Choose("Mode", "persistent with ttl")
	p.Answer(true)
	run(curlCommands(p)[0], "201")
	p.Find("treeitem", "it's $HOME; `id`")

	p.Go(m.URL + "/ui/#/tree/app/config/motd")
	p.Click("button", "Edit")
	p.Focused("textbox", "Data of /app/config/motd")
	file := filepath.Join(t.TempDir(), "FILE")
	if err := os.WriteFile(file, []byte("it's\n\"new\" \\ $HOME"), 0o600); err != nil {
		t.Fatal(err)
	}
	line := strings.Replace(curlCommands(p)[0], "< FILE", "< "+file, 1)
	run(line, "200")
	if _, _, body := m.Get("/v1/znodes/app/config/motd"); body != "it's\n\"new\" \\ $HOME" {
		t.Errorf("/app/config/motd has the data %q, want %q", body, "it's\n\"new\" \\ $HOME")
	}

	p.Go("about:blank")
	p.Go(m.URL + "/ui/#/tree/app/config")
	moreAction(p, "Move")
	p.Within("dialog", "Move a znode").See("znodes with")
	p.Fill("New path", "/app/moved")
	run(curlCommands(p)[0], "200")
	harness.Eventually(t, Patience, "the subtree has moved", func() bool {
		return m.Status("/v1/znodes/app/moved/motd") == 200 && m.Status("/v1/znodes/app/config") == 404
	})

	p.Go(m.URL + "/ui/#/tree/app/moved")
	p.Click("button", "Delete")
	p.Within("dialog", "Delete a znode").See("Type moved to delete")
	run(curlCommands(p)[0], "200")
	if _, err := m.Client().Stat(context.Background(), "/app/moved", client.Local); client.CodeOf(err) != client.NoNode {
		t.Errorf("after the delete command, Stat(/app/moved) = %v, want no_node", err)
	}
}

// runPrinted runs the text of an element in a new shell in dir. It supplies the password for which curl would ask.
func runPrinted(p *Page, shell, dir, selector string) {
	p.t.Helper()
	command := Eval[string](p, `document.querySelector(`+quote(selector)+`).textContent`)
	ctx, cancel := context.WithTimeout(p.t.Context(), Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, shell, "-c", strings.ReplaceAll(command, " -u root", " -u root:secret-of-root"))
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil || strings.Contains(string(out), `"code":`) {
		p.t.Fatalf("running %s: error %v and output %s, want success", command, err, out)
	}
}

// Each of the four commands in the empty tree's tour runs in a shell and completes its step, even if the cluster
// requires a login and preconditions.
func TestTheFirstStepsWorkAsPrinted(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, shell, user string
		env               harness.Env
	}{
		{"default", "sh", "", nil},
		{"login and preconditions required", "bash", "root",
			harness.Env{"HOLT_SUPER": rootDigest(), "HOLT_REQUIRE_LOGIN": "true", "HOLT_REQUIRE_PRECONDITION": "true"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := site{Member: serve(t, c.env), t: t, user: c.user}.open("/", Options{})
			p.See("The tree is empty", "Live")
			p.Until("the stream watches the znodes of the tour", `fetch("../v1/streams", {
				headers: `+quote(c.user)+` ? { Authorization: "Basic " + btoa("root:secret-of-root") } : {},
			}).then((r) => r.text()).then((text) => text.includes("/hello-alive"))`)
			for step := 1; step <= 4; step++ {
				if step == 3 {
					checkAppearance(p, "the step with a session")
				}
				runPrinted(p, c.shell, t.TempDir(), ".tour pre")
				p.Until(fmt.Sprintf("step %d is ticked off", step),
					fmt.Sprint(`document.querySelectorAll(".tour .good").length === `, step))
			}
			p.Find("treeitem", "hello-alive ephemeral")
		})
	}
}

// The shell commands that the UI shows for creating an ephemeral znode and for saving a subtree as YAML have that
// effect.
func TestTheCommandsForAnEphemeralAndADocumentWorkAsPrinted(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := site{Member: serve(t, nil), t: t}
	s.put("/app/pool", "60")
	dir := t.TempDir()
	for name, document := range map[string]string{"OLD.yaml": "pool: 60", "NEW.yaml": "pool: 80"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(document), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p := s.open("/app", Options{})
	p.Click("button", "Create child")
	p.Choose("Mode", "ephemeral")
	p.Fill("Name", "/worker")
	runPrinted(p, "sh", dir, "dialog pre")
	p.Answer(true)
	p.Press("Escape")
	p.Find("treeitem", "worker ephemeral")

	p.Click("button", "Edit as YAML")
	p.Until("the editor's command is listed", `document.querySelector("footer pre").textContent.startsWith("jq")`)
	runPrinted(p, "sh", dir, "footer pre")
	s.wantData("/app/pool", "80")
}
