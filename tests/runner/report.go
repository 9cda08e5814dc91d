package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

// progressInterval is the time between two lines of progress.
const progressInterval = 20 * time.Second

// disabledTier matches the message of a test that was skipped because the command does not enable its tier.
var disabledTier = regexp.MustCompile(`: (slow|integration) test: `)

// event is a line of the output of "go test -json".
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// reporter prints one line for each package, and the output of the tests that do not pass.
type reporter struct {
	w io.Writer
	// pending holds the output of unfinished tests, by package and test. A package's own output has the test name "".
	pending  map[string]map[string][]byte
	counts   map[string]int // finished top-level tests, by action
	finished selection
	failed   []string
}

// report prints the progress of the events in input until it ends. It also returns the tests that finished.
func report(w io.Writer, input io.Reader) (finished selection, passed bool) {
	events := make(chan event)
	go readEvents(input, events)
	r := reporter{w: w, pending: map[string]map[string][]byte{}, counts: map[string]int{}, finished: selection{}}
	start, tick := time.Now(), time.Tick(progressInterval)
	for {
		select {
		case <-tick:
			activity := "compiling"
			if len(r.pending) > 0 {
				activity = "running " + strings.Join(slices.Sorted(maps.Keys(r.pending)), ", ")
			}
			fmt.Fprintf(w, "%s; %s\n", r.summary(start), activity)
		case e, ok := <-events:
			if !ok {
				fmt.Fprintln(w, strings.Join(append(r.failed, r.summary(start)), "\n"))
				return r.finished, len(r.failed) == 0
			}
			r.handle(e)
		}
	}
}

func readEvents(input io.Reader, events chan<- event) {
	defer close(events)
	lines := bufio.NewReader(input)
	for {
		line, err := lines.ReadBytes('\n')
		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Output: string(line)}
		}
		events <- e
		if err != nil {
			return
		}
	}
}

func (r *reporter) summary(start time.Time) string {
	return fmt.Sprintf("[%v] %d tests passed, %d failed, %d skipped", time.Since(start).Round(time.Second),
		r.counts["pass"], r.counts["fail"], r.counts["skip"])
}

func (r *reporter) handle(e event) {
	if e.Package == "" || strings.HasPrefix(e.Output, "LEFT OUT") { // from the compiler or from package needs
		fmt.Fprint(r.w, e.Output)
		return
	}
	if r.pending[e.Package] == nil {
		r.pending[e.Package] = map[string][]byte{}
	}
	switch e.Action {
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") {
			r.pending[e.Package][e.Test] = append(r.pending[e.Package][e.Test], e.Output...)
		}
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.finishPackage(e)
		} else {
			r.finishTest(e)
		}
	}
}

func (r *reporter) finishTest(e event) {
	output := string(r.pending[e.Package][e.Test])
	if !strings.Contains(e.Test, "/") {
		r.counts[e.Action]++
		r.finished[testID{directoryOf(e.Package), e.Test}] = e.Action != "skip" || !disabledTier.MatchString(output)
	}
	delete(r.pending[e.Package], e.Test)
	if e.Action == "fail" {
		r.failed = append(r.failed, "FAIL\t"+e.Package+"\t"+e.Test)
	}
	// A race report can be attributed to a parallel test that passes.
	if e.Action == "fail" || strings.Contains(output, "DATA RACE") {
		fmt.Fprint(r.w, output)
	}
}

// directoryOf returns the directory of a package of the runner's own module.
func directoryOf(importPath string) string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return importPath
	}
	return strings.TrimPrefix(importPath, info.Main.Path+"/")
}

func (r *reporter) finishPackage(e event) {
	outputs := r.pending[e.Package]
	delete(r.pending, e.Package)
	switch {
	case e.Action == "fail":
		// After a crash or a timeout, the reason is in the output of a test that never finished.
		for _, test := range slices.Backward(slices.Sorted(maps.Keys(outputs))) {
			fmt.Fprintf(r.w, "%s", outputs[test])
		}
		r.failed = append(r.failed, "FAIL\t"+e.Package)
	case e.Action == "pass" && !strings.Contains(string(outputs[""]), "no tests to run"):
		took := fmt.Sprintf("%.1fs", e.Elapsed)
		if strings.Contains(string(outputs[""]), "(cached)") {
			took = "(cached)"
		}
		fmt.Fprintf(r.w, "ok\t%s\t%s\n", e.Package, took)
	}
}
