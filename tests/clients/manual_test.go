package clients

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/ui"
)

// maxRecipeLines is the length that no everyday recipe may exceed.
const maxRecipeLines = 5

func readPage(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(bin.Root, "docs", name))
	check(t, err)
	return string(text)
}

// codeBlocks returns the code blocks of a language in Markdown text.
func codeBlocks(text, language string) (blocks []string) {
	for _, match := range regexp.MustCompile("(?s)\n```"+language+"\n(.*?\n)```").FindAllStringSubmatch(text, -1) {
		blocks = append(blocks, match[1])
	}
	return blocks
}

// writeExamples joins the examples of a page into one program in project, after the functions that they leave to the reader.
func writeExamples(t *testing.T, page, language, file, functions string) {
	t.Helper()
	requirePackages(t)
	text := readPage(t, page)
	_, recipes, _ := strings.Cut(text, "\n## Recipes\n")
	recipes, _, _ = strings.Cut(recipes, "\n## ")
	blocks := codeBlocks(recipes, language)
	if len(blocks) != 4 {
		t.Errorf("%s has %d recipes, want 4", page, len(blocks))
	}
	for _, block := range blocks {
		if strings.Count(block, "\n") > maxRecipeLines {
			t.Errorf("this recipe has more than %d lines:\n%s", maxRecipeLines, block)
		}
	}
	check(t, os.WriteFile(filepath.Join(project, file), []byte(functions+strings.Join(codeBlocks(text, language), "")), 0o644))
}

// runExamples runs the program from writeExamples. Both languages have the same examples, which print the same.
func runExamples(t *testing.T, name string, args ...string) {
	t.Helper()
	m := bin.NewMember(t, "a").Start().Ready()
	out, err := command(t, []string{"HOLT_ENDPOINTS=" + m.URL}, name, args...).CombinedOutput()
	const want = `colour blue
leader 10.0.0.1:80
printing true
registered 10.0.0.1:80
changed /app/counter
changed /app/counter
created /app/job-0000000001
deleted /app/counter
`
	if err != nil || string(out) != want {
		t.Errorf("the examples ended with %v and printed:\n%s\nwant:\n%s", err, out, want)
	}
	_, err = m.Client().Get(t.Context(), "/app/printed", client.Linearizable)
	requireSuccess(t, "reading /app/printed, which the examples create,", err)
}

// The Python examples in docs/guides/python.md run as one program and print the expected output. The section Recipes must
// have four examples of at most five lines each.
func TestTheManualsPythonExamplesRun(t *testing.T) {
	t.Parallel()
	writeExamples(t, "guides/python.md", "python", "examples.py", `
def print_page(fencing_token): print("printing", str(fencing_token > 0).lower())
def run_next_job(): print("leader", client.leader("/scheduler").value.data.decode())
def serve(): print("registered", client.members("/services/api").value["host-1"].decode())
`)
	runExamples(t, python(), "examples.py")
}

// The Python example in docs/guides/locks.md prints each page with the lock's fencing token.
func TestTheLocksPageExampleRuns(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	program := `import holt
client, pages = holt.Client(), ["a", "b"]
def print_page(page, fencing_token): print(page, fencing_token > 0)
` + codeBlocks(readPage(t, "guides/locks.md"), "python")[0]
	m := bin.NewMember(t, "a").Start().Ready()
	const want = "a True\nb True\n"
	if out, err := command(t, []string{"HOLT_ENDPOINTS=" + m.URL}, python(), "-c", program).CombinedOutput(); err != nil || string(out) != want {
		t.Errorf("the example ended with %v and printed %q, want %q", err, out, want)
	}
}

// The TypeScript examples in docs/guides/typescript.md compile without Node's type declarations, run as one program and print the
// expected output. The section Recipes must have four examples of at most five lines each.
func TestTheManualsTypeScriptExamplesRun(t *testing.T) {
	t.Parallel()
	writeExamples(t, "guides/typescript.md", "ts", "examples.ts", `
async function printPage(job: { fencingToken: number; signal: AbortSignal }) { console.log("printing", job.fencingToken > 0); }
async function runJobs(_: AbortSignal) { console.log("leader", (await holt.leader("/scheduler")).value?.text); }
async function serve() { console.log("registered", (await holt.members("/services/api")).value.get("host-1")); }
`)
	check(t, shell(project, `"$ROOT/httpapi/clients/typescript/node_modules/.bin/tsc" --strict --target es2022 --module nodenext examples.ts`))
	runExamples(t, "node", "examples.js")
}

// In Chromium, the example with the client in docs/guides/browsers.md shows changes of a value from another origin, even after a member
// is killed. Locks, transactions and registrations of the TypeScript client also work in the browser.
func TestTypeScriptClientInABrowser(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	if ui.Program() == nil {
		needs.Program(t, "chromium")
	}
	site := httptest.NewServer(http.FileServer(http.Dir(project)))
	t.Cleanup(site.Close)
	cluster := bin.NewCluster(t, 3, map[string]string{"HOLT_CORS_ORIGINS": site.URL}).Start()
	endpoints := strings.Join(cluster.URLs(0), ",")
	html := strings.ReplaceAll(codeBlocks(readPage(t, "guides/browsers.md"), "html")[1], "http://127.0.0.1:7070", endpoints)
	check(t, os.WriteFile(filepath.Join(project, "page.html"), []byte(html), 0o644))
	setColour := func(colour string) {
		t.Helper()
		_, err := cluster.Client(1).PutDocument(t.Context(), "/config", "colour: "+colour, client.DocumentOptions{})
		check(t, err)
	}
	setColour("blue")

	browser, err := ui.Start()
	check(t, err)
	t.Cleanup(browser.Close)
	page := browser.Open(t, site.URL+"/page.html", ui.Options{})
	page.See("blue")
	ui.Eval[bool](page, `(async () => {
		const { Client } = await import("./node_modules/holt-client/dist/index.js");
		window.holt = new Client({ endpoints: "`+endpoints+`" });
		window.lock = await holt.lock("/lock");
		return true;
	})()`)
	cluster.Members[0].Kill()
	setColour("green")
	page.See("green")
	got := ui.Eval[string](page, `(async () => {
		await holt.register("/services/tab", "größe");
		await lock.transaction().create("/bytes", new Uint8Array([255, 0])).commit();
		const busy = await holt.lock("/lock", { timeout: 0 }).catch((error) => error.code);
		await lock.release();
		return [busy, (await holt.get("/bytes")).data, (await holt.members("/services")).value.get("tab")].join(" ");
	})()`)
	if want := "locked 255,0 größe"; got != want {
		t.Errorf("the script returned %q, want %q", got, want)
	}
}

// The HTML examples of docs/guides/browsers.md and of the reference close their streams when they enter the browser's back/forward
// cache. When they return, they show the changes that they have missed.
func TestBrowserExamplesSurviveTheBackForwardCache(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	if ui.Program() == nil {
		needs.Program(t, "chromium")
	}
	site := httptest.NewServer(http.FileServer(http.Dir(project)))
	t.Cleanup(site.Close)
	m := bin.NewMember(t, "a")
	m.Env["HOLT_CORS_ORIGINS"] = site.URL
	create(t, m.Start().Ready().Client(), "/config")
	browser, err := ui.Start(chromedp.Flag("enable-bfcache", true))
	check(t, err)
	t.Cleanup(browser.Close)
	check(t, os.WriteFile(filepath.Join(project, "elsewhere.html"), []byte("<!doctype html>Elsewhere"), 0o644))

	for i, html := range codeBlocks(readPage(t, "guides/browsers.md")+readPage(t, "reference/client-libraries.md"), "html") {
		var streams atomic.Int64
		p := newProxy(t, m)
		proxies{p}.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			streams.Add(1)
			defer streams.Add(-1)
			next.ServeHTTP(w, r)
		})
		name := fmt.Sprintf("cached-%d.html", i)
		html = strings.ReplaceAll(html, "http://127.0.0.1:7070", p.url)
		check(t, os.WriteFile(filepath.Join(project, name), []byte(html), 0o644))
		put(t, m.Client(), "/config/colour", "blue")
		page := browser.Open(t, site.URL+"/"+name, ui.Options{})
		page.See("blue")
		for round := range 2 {
			live := fmt.Sprint("live-", round)
			put(t, m.Client(), "/config/colour", live)
			page.See(live)
			ui.Eval[bool](page, `window.wasLeft = true`)
			page.Go(site.URL + "/elsewhere.html")
			harness.Eventually(t, time.Minute, name+" has closed its streams", func() bool { return streams.Load() == 0 })
			missed := fmt.Sprint("missed-", round)
			put(t, m.Client(), "/config/colour", missed)
			ui.Eval[bool](page, `setTimeout(() => history.back()) > 0`)
			page.See(missed)
			if !ui.Eval[bool](page, `window.wasLeft === true`) {
				t.Fatalf("%s was loaded again, want it to return from the cache", name)
			}
		}
	}
}

// If the connection breaks between a reset event and the state that should follow it, the EventSource example of
// docs/reference/client-libraries.md opens a new stream and shows the state. A resumed stream would not repeat the reset.
func TestEventSourceExampleOutlastsAnInterruptedReset(t *testing.T) {
	t.Parallel()
	if ui.Program() == nil {
		needs.Program(t, "chromium")
	}
	html := strings.ReplaceAll(codeBlocks(readPage(t, "reference/client-libraries.md"), "html")[0], "http://127.0.0.1:7070", "")
	const open = "retry: 10\nid: 1\nevent: open\ndata: {}\n\n"
	var interrupted atomic.Bool
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/v1/watch") {
			fmt.Fprint(w, html)
			return
		}
		w.Header().Set("Content-Type", "text/event-stream")
		switch {
		case !interrupted.Swap(true):
			fmt.Fprint(w, open+"event: reset\ndata: {}\n\n")
		case r.Header.Get("Last-Event-ID") != "":
			fmt.Fprint(w, open)
		default:
			fmt.Fprint(w, "event: state\ndata: {\"path\":\"/config\",\"data\":\"blue\"}\n\n"+open)
		}
	}))
	t.Cleanup(site.Close)
	browser, err := ui.Start()
	check(t, err)
	t.Cleanup(browser.Close)
	browser.Open(t, site.URL, ui.Options{}).See("blue")
}

func TestTheClientReadmeExamplesRun(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	example := func(directory, language string) string {
		code := codeBlocks(readPage(t, "../httpapi/clients/"+directory+"/README.md"), language)[0]
		return strings.ReplaceAll(code, "http://127.0.0.1:7070", m.URL)
	}
	for _, args := range [][]string{{python(), "-c", example("python", "python")}, {"node", "--input-type=module", "-e", example("typescript", "ts")}} {
		if out, err := command(t, nil, args[0], args[1:]...).CombinedOutput(); err != nil || !strings.HasPrefix(string(out), "blue ") {
			t.Errorf("%s ended with %v and printed:\n%s\nwant success and output that starts with blue", args[0], err, out)
		}
	}
}
