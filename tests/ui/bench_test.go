package ui

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/heapprofiler"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
)

// quantile returns a quantile of the durations.
func quantile(times []float64, q float64) float64 {
	return slices.Sorted(slices.Values(times))[int(q*float64(len(times)-1))]
}

// serveMillionZnodes starts a member with 1,000 directories of 1,000 znodes, each with about 100 bytes of JSON.
func serveMillionZnodes(b *testing.B, binary *harness.Binary) *harness.Member {
	m := binary.NewMember(b, "a").Start().Ready()
	c := m.Client()
	for dir := range 1000 {
		ops := make([]wire.Op, 1000)
		for i := range ops {
			data := fmt.Sprintf(`{"host":"node%03d%03d.internal","port":8080,"zone":"eu-west-1a","weight":100,"tags":["blue","stable"]}`, dir, i)
			ops[i] = wire.Op{Op: "create", Path: fmt.Sprintf("/d%03d/item-%03d%03d", dir, dir, i), Data: &data, Parents: i == 0}
		}
		if _, err := c.Txn(b.Context(), ops); err != nil {
			b.Fatal(err)
		}
	}
	return m
}

// timedSearch returns the ms from the last keystroke to the first match, and to the end of the search.
const timedSearch = `(text) => new Promise((done) => {
	const dialog = document.querySelector("dialog"), input = dialog.querySelector("input"), began = performance.now()
	let first = 0
	new MutationObserver((changes, observer) => {
		if (changes.some((c) => c.addedNodes[0]?.role === "option")) first ||= performance.now() - began
		if (first && dialog.querySelector("[role=status]").textContent.includes("found.")) observer.disconnect(), done([first, performance.now() - began])
	}).observe(dialog, { subtree: true, childList: true })
	input.value = text
	input.dispatchEvent(new InputEvent("input", { inputType: "insertText" }))
})`

// Measures a search of a million znodes in the UI, and its effect on concurrent writes.
func BenchmarkSearch(b *testing.B) {
	m := serveMillionZnodes(b, bin)
	p := chromium.Open(b, m.URL+"/ui/", Options{})
	awaitPreload(p)
	search(p, "")
	p.Find("option", "d000")
	timeSearch := func(text string) [2]float64 { return Eval[[2]float64](p, "("+timedSearch+")("+quote(text)+")") }
	for _, c := range [][2]string{{"many names", "item-"}, {"much data", "stable"}, {"the last name", "item-999999"}, {"the last data", "node999999"}} {
		b.Run(c[0], func(b *testing.B) {
			var first, all []float64
			for b.Loop() {
				ms := timeSearch(c[1])
				first, all = append(first, ms[0]), append(all, ms[1])
			}
			do(p, heapprofiler.CollectGarbage, cdp.Empty{})
			b.ReportMetric(quantile(first, .5), "first-ms")
			b.ReportMetric(quantile(all, .5), "all-ms")
			b.ReportMetric(p.Metric("JSHeapUsedSize")/1e6, "page-MB")
			b.ReportMetric(m.Metric("process_resident_memory_bytes")/1e6, "member-MB")
		})
	}
	b.Run("writes", func(b *testing.B) {
		var alone, beside []float64
		c := m.Client()
		for b.Loop() {
			alone = append(alone, writesWhile(b, c, func() { <-time.After(300 * time.Millisecond) })...)
			beside = append(beside, writesWhile(b, c, func() { timeSearch("node999999") })...)
		}
		b.ReportMetric(quantile(alone, .99), "p99-alone-ms")
		b.ReportMetric(quantile(beside, .99), "p99-beside-ms")
	})
}

// writesWhile returns the latency in ms of each write made while f ran.
func writesWhile(b *testing.B, c *client.Client, f func()) (times []float64) {
	done := make(chan struct{})
	go func() { defer close(done); f() }()
	for {
		select {
		case <-done:
			return times
		default:
		}
		began := time.Now()
		if _, err := c.Put(b.Context(), "/d000/item-000000", nil, client.Any()); err != nil {
			b.Errorf("a write failed: %v", err)
		}
		times = append(times, time.Since(began).Seconds()*1000)
	}
}

// Measures the main thread's work per keystroke in the editor, for 1 kB and 900 kB of JSON.
func BenchmarkKeystroke(b *testing.B) {
	m := bin.NewMember(b, "a").Start().Ready()
	const line = `  {"host": "node.internal", "port": 8080, "n": 1},` + "\n"
	for _, kB := range []int{1, 900} {
		b.Run(fmt.Sprint(kB, "kB"), func(b *testing.B) {
			if _, err := m.Client().Put(b.Context(), "/big", []byte("[\n"+strings.Repeat(line, kB*1000/len(line))+"1]"), client.Any()); err != nil {
				b.Fatal(err)
			}
			p := chromium.Open(b, m.URL+"/ui/#/tree/big", Options{})
			awaitPreload(p)
			p.Click("button", "Edit")
			p.Focused("textbox", "Data of /big")
			before := p.Metric("TaskDuration")
			for b.Loop() {
				p.Type(" ")
				Eval[bool](p, "new Promise(drawn => requestAnimationFrame(() => drawn(true)))")
			}
			b.ReportMetric((p.Metric("TaskDuration")-before)*1000/float64(b.N), "busy-ms/key")
		})
	}
}

// timedDirectory opens a directory. It returns the ms until its first rows are painted, and until all of them are.
const timedDirectory = `async (path, rows) => {
	const painted = () => new Promise((done) => requestAnimationFrame(() => scheduler.postTask(done, { priority: "user-blocking" })))
	const shown = () => document.querySelectorAll(".children tbody tr").length
	location.hash = "#/tree/d000/item-000000"
	await new Promise((done) => setTimeout(done, 700))
	const began = performance.now()
	const timeUntil = (n) => new Promise((done) => new MutationObserver((_, observer) => {
		if (shown() < n) return
		observer.disconnect()
		painted().then(() => done(performance.now() - began))
	}).observe(document.body, { subtree: true, childList: true }))
	location.hash = "#/tree" + path
	return Promise.all([timeUntil(1), timeUntil(rows)])
}`

// Compares the time to show a directory with the time to show a table of 50 children. HOLT_TEST_BASELINE may name
// another binary that shows the table.
func BenchmarkOutline(b *testing.B) {
	binaries := []*harness.Binary{bin}
	if path := os.Getenv("HOLT_TEST_BASELINE"); path != "" {
		binaries = append(binaries, harness.Installed(path))
	}
	var pages []*Page
	for _, binary := range binaries {
		m := serveMillionZnodes(b, binary)
		for path, n := range map[string]int{"/small": 500, "/large": 1001} {
			if err := Children(b.Context(), m.Client(), path, n); err != nil {
				b.Fatal(err)
			}
		}
		p := chromium.Open(b, m.URL+"/ui/", Options{})
		awaitPreload(p)
		pages = append(pages, p)
	}
	for _, c := range []struct {
		name, table, path string
		rows              int
	}{{"500 values", "/large", "/small", 500}, {"a million znodes", "/", "/", 50}} {
		b.Run(c.name, func(b *testing.B) {
			open := func(p *Page, path string, rows int) [2]float64 {
				return Eval[[2]float64](p, fmt.Sprintf("(%s)(%q, %d)", timedDirectory, path, rows))
			}
			var before, first, all []float64
			for b.Loop() {
				before = append(before, open(pages[len(pages)-1], c.table, 50)[1])
				ms := open(pages[0], c.path, c.rows)
				first = append(first, ms[0])
				all = append(all, ms[1])
			}
			b.ReportMetric(quantile(before, .5), "baseline-ms")
			b.ReportMetric(quantile(first, .5)/quantile(before, .5), "first/baseline")
			b.ReportMetric(quantile(all, .5)/quantile(before, .5), "all/baseline")
		})
	}
}
