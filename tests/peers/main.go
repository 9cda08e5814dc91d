// Command peers measures holt, an earlier build of holt, ZooKeeper and etcd side by side on one Linux machine, and
// writes the results as Markdown and JSON. "make bench-peers" builds the servers and runs it.
//
// Every server is a child process that listens on loopback and syncs its data to a temporary directory. Each suite
// starts the clusters of all services together and then alternates between them, so that changes in the machine's speed
// affect all services alike. docs/design/comparison.md describes the method.
//
// The exit status is 1 if a measurement failed, and 2 if the flags are invalid.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	"holt/tests/peers/report"
)

// The program starts copies of itself as helper processes, with one of these subcommands and one argument.
const (
	serveHTTPCommand  = "serve-http"
	delaySyncsCommand = "delay-syncs"
	runCrowdCommand   = "run-crowd"
)

// suites lists the names that -suite can select, in the order in which they run. Suites in one entry share their clusters.
var suites = []struct {
	names []string
	run   func(*benchmark)
	// onRequest leaves a long suite out unless -suite names it.
	onRequest bool
}{
	{names: []string{"sync"}, run: (*benchmark).syncSuite},
	{names: []string{"read", "write", "watch", "failover"}, run: (*benchmark).defaultClusterSuites},
	{names: []string{"programs"}, run: (*benchmark).programsSuite},
	{names: []string{"production"}, run: (*benchmark).productionSuite},
	{names: []string{"slow-write"}, run: (*benchmark).slowWriteSuite},
	{names: []string{"network"}, run: (*benchmark).networkSuite},
	{names: []string{"idle"}, run: (*benchmark).idleSuite},
	{names: []string{"sessions"}, run: (*benchmark).sessionsSuite},
	{names: []string{"tree"}, run: (*benchmark).treeSuite},
	{names: []string{"tree-write"}, run: (*benchmark).treeWriteSuite, onRequest: true},
	{names: []string{"slow-failover"}, run: (*benchmark).slowFailoverSuite, onRequest: true},
	{names: []string{"huge"}, run: (*benchmark).hugeSuite, onRequest: true},
}

func main() {
	log.SetFlags(log.Ltime)
	if len(os.Args) == 3 && os.Args[1] == serveHTTPCommand {
		log.Fatal(serveBareHTTP(os.Args[2]))
	}
	if len(os.Args) == 3 && os.Args[1] == delaySyncsCommand {
		log.Fatal(delaySyncs(os.Args[2]))
	}
	if len(os.Args) == 3 && os.Args[1] == runCrowdCommand {
		log.Fatal(runCrowd(os.Args[2]))
	}
	options, err := parseOptions(os.Args[1:], os.Stderr)
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(2)
	}
	if err := run(options); err != nil {
		log.Fatal(err)
	}
}

func run(options *options) error {
	debug.SetGCPercent(400) // The load generator has a small heap, and should leave the CPUs to the servers.
	if err := errors.Join(os.MkdirAll(options.out, 0o755), os.MkdirAll(options.dir, 0o755)); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(options.dir, "peers-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	b := &benchmark{options: options, dataDir: dir, launcher: newLauncher(contextUntilSignal(dir))}
	b.report = &report.Report{Facts: describeRun(options), Columns: append(serviceNames(), diskColumn), Ratios: ratios}
	started := time.Now()
	for _, s := range suites {
		if slices.ContainsFunc(s.names, options.hasSuite) {
			log.Printf("starting %s", strings.Join(s.names, " and "))
			suiteStarted := time.Now()
			s.run(b)
			b.stopClusters()
			log.Printf("finished after %v", time.Since(suiteStarted).Round(time.Second))
		}
	}
	b.report.Facts = append(b.report.Facts, report.Fact{Name: "Duration", Value: time.Since(started).Round(time.Second).String()})
	fmt.Print(b.report.Markdown())
	if err := b.report.Save(options.out); err != nil {
		return err
	}
	log.Printf("wrote results.md and results.json to %s", options.out)
	if b.report.Failed() {
		return errors.New("some measurements failed")
	}
	return nil
}

// contextUntilSignal returns the context of all child processes. On SIGINT or SIGTERM it is canceled, which kills them,
// and the program removes their data directory and exits.
func contextUntilSignal(dataDir string) context.Context {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, func() {
		stop()
		time.Sleep(200 * time.Millisecond) // The servers must stop creating files first.
		_ = os.RemoveAll(dataDir)
		log.Fatal("interrupted")
	})
	return ctx
}
