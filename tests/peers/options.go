package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// options holds the command line. parseOptions describes the fields.
type options struct {
	suites   []string
	programs []string
	services []*service
	only     string
	dir, out string

	holt, baseline, etcd, zooKeeperJar string
	holtEnv                            []string
	command                            string
	holtRevision, baselineRevision     string

	rounds, repeats     int
	programWarmUp       time.Duration
	slice, jvmWarmUp    time.Duration
	syncDelay, cellTime time.Duration
	watchers, sessions  int
	znodes, treeWriters int

	hugeZnodes, hugeConnections int
}

// parseOptions parses and validates the arguments. It prints the help text to usage.
func parseOptions(args []string, usage io.Writer) (*options, error) {
	var suiteNames, defaultSuites []string
	for _, s := range suites {
		suiteNames = append(suiteNames, s.names...)
		if !s.onRequest {
			defaultSuites = append(defaultSuites, s.names...)
		}
	}
	o := &options{}
	flags := flag.NewFlagSet("peers", flag.ContinueOnError)
	flags.SetOutput(usage)
	suiteList := flags.String("suite", "default", "comma-separated `list` of the suites to run, from "+
		strings.Join(suiteNames, ",")+"; default stands for "+strings.Join(defaultSuites, ","))
	programList := flags.String("programs", strings.Join(programNames(), ","), "comma-separated `list` of the workloads of the suite programs")
	serviceList := flags.String("peers", "", "comma-separated `list` of the services to measure, from "+
		strings.Join(serviceNames(), ",")+" (default: all whose programs are given)")
	flags.StringVar(&o.only, "only", "", "measure only the workloads whose names contain this `text`, such as \"64 clients\"")
	flags.StringVar(&o.dir, "dir", os.TempDir(), "`directory` for the servers' temporary data, on the disk to be measured")
	flags.StringVar(&o.out, "out", ".", "`directory` for results.md and results.json")

	flags.Func("holt", "`path` of the holt executable", setFile(&o.holt))
	flags.Func("baseline", "`path` of another holt executable to compare with", setFile(&o.baseline))
	flags.Func("etcd", "`path` of the etcd executable", setFile(&o.etcd))
	flags.Func("zookeeper", "`path` of a ZooKeeper jar whose manifest lists its dependencies", setFile(&o.zooKeeperJar))
	flags.Func("holt-env", "`NAME=value` to set for the members of holt, but not of the baseline; may be repeated", func(s string) error {
		o.holtEnv = append(o.holtEnv, s)
		return nil
	})
	flags.StringVar(&o.command, "command", strings.Join(append([]string{"peers"}, args...), " "), "`command` to show in the report")
	flags.Lookup("command").DefValue = ""
	flags.StringVar(&o.holtRevision, "holt-revision", "", "git `revision` of holt to show in the report")
	flags.StringVar(&o.baselineRevision, "baseline-revision", "", "git `revision` of the baseline to show in the report")

	flags.IntVar(&o.rounds, "rounds", 9, "number of slices for each workload of reads or writes; slow-write, network and programs use half as many, large writes a third")
	flags.DurationVar(&o.slice, "slice", 200*time.Millisecond, "measured time of one slice; network uses twice and programs three times as much")
	flags.IntVar(&o.repeats, "repeats", 5, "maximum number of repetitions for watchers, sessions, restarts and failovers")
	flags.DurationVar(&o.cellTime, "cell-time", 8*time.Second, "time after which a workload is not repeated again on the same service")
	flags.DurationVar(&o.jvmWarmUp, "jvm-warm-up", 25*time.Second, "warm-up of a ZooKeeper cluster; slow-write and sessions use half as much")
	flags.DurationVar(&o.programWarmUp, "program-warm-up", 15*time.Second, "warm-up of ZooKeeper for each group of similar workloads in the suite programs")
	flags.DurationVar(&o.syncDelay, "sync-delay", 5*time.Millisecond, "time that the suite slow-write adds to each sync")
	flags.IntVar(&o.watchers, "watchers", 5000, "number of watchers")
	flags.IntVar(&o.sessions, "sessions", 5000, "number of idle sessions")
	flags.IntVar(&o.znodes, "znodes", 1_000_000, "number of znodes in the large tree")
	flags.IntVar(&o.treeWriters, "tree-writers", 256, "number of clients in the suite tree-write")
	flags.IntVar(&o.hugeZnodes, "huge-znodes", 10_000_000, "number of znodes in the suite huge")
	flags.IntVar(&o.hugeConnections, "huge-connections", largestCrowd(), "number of connections in the suite huge; two members must have files for them")
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	if flags.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	if min(o.rounds, o.repeats, o.watchers, o.sessions, o.znodes, o.treeWriters, o.hugeZnodes, o.hugeConnections) <= 0 ||
		min(o.slice, o.syncDelay, o.cellTime) <= 0 {
		return nil, errors.New("all counts, and -slice, -cell-time and -sync-delay, must be positive")
	}
	var err error
	if o.suites, err = splitNames("suite", *suiteList, append(suiteNames, "default")); err != nil {
		return nil, err
	}
	if o.hasSuite("default") {
		o.suites = append(o.suites, defaultSuites...)
	}
	if o.programs, err = splitNames("program", *programList, programNames()); err != nil {
		return nil, err
	}
	if o.dir, err = filepath.Abs(o.dir); err != nil {
		return nil, err
	}
	return o, o.selectServices(*serviceList)
}

func (o *options) hasSuite(name string) bool { return slices.Contains(o.suites, name) }

// setFile returns the parser of a flag that names an existing file.
func setFile(path *string) func(string) error {
	return func(value string) (err error) {
		if _, err = os.Stat(value); err == nil {
			*path, err = filepath.Abs(value)
		}
		return err
	}
}

// selectServices selects the services in a comma-separated list, or all available ones if the list is empty.
func (o *options) selectServices(list string) (err error) {
	names := serviceNames()
	if list != "" {
		if names, err = splitNames("service", list, names); err != nil {
			return err
		}
	}
	for _, s := range services {
		switch {
		case !slices.Contains(names, s.name):
		case s.server.program(o) != "":
			o.services = append(o.services, s)
		case list != "":
			return fmt.Errorf("the service %s needs the flag -%s", s.name, s.server.name)
		}
	}
	return nil
}

func splitNames(kind, list string, known []string) ([]string, error) {
	names := strings.Split(list, ",")
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("unknown %s %q; the choices are %s", kind, name, strings.Join(known, ", "))
		}
	}
	return names, nil
}
