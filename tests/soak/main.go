// Soak runs a three-member cluster under a mixed client workload, restarts and kills its members, and checks that their
// resource usage does not grow without bound:
//
//	go run ./tests/soak [-for 10m]
//
// The first fifth of the run is a warm-up. A line is fitted to the remaining samples of each quantity on each member,
// and the run fails if a line rises by more than its tolerance. The run also fails if an acknowledged write is lost or
// applied twice, if a client gets an unexpected response, or if the members' states differ at the end. Outside the
// disruptions, the leader must not change and no member may drop its clients or lose a peer. Soak exits with
// status 0 on success and 1 on failure, and prints a table in both cases.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"holt/tests/harness"
)

const (
	// minTime is the minimum length of a run. Resident memory rises for about two minutes after a restart, and a
	// shorter run would measure little else.
	minTime = 5 * time.Minute
	// The first 1/warmUp of the run is excluded from the results.
	warmUp = 5
	// members is the size of the cluster.
	members = 3
	// snapshotBytes makes members compact their logs every few minutes rather than every few hours.
	snapshotBytes = "8388608"
)

func main() {
	length := flag.Duration("for", 10*time.Minute, "how long to run")
	flag.Parse()
	if *length < minTime || flag.NArg() > 0 {
		fmt.Fprintf(os.Stderr, "soak: -for must be at least %v, and no other arguments are allowed\n", minTime)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	s := &standaloneTB{ctx: ctx}
	if err := s.run(func() { soak(s, *length) }); err != nil {
		fmt.Fprintln(os.Stderr, "soak:", err)
		os.Exit(1)
	}
	fmt.Println("No resource grew beyond its tolerance, and no write was lost.")
}

// soak performs a run of the given length.
func soak(s *standaloneTB, length time.Duration) {
	bin, err := harness.Build()
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { _ = bin.Close() }) // A leftover temporary directory is harmless.
	// The history is small enough to be full early, so that its growth is not taken for a leak.
	env := harness.Env{"HOLT_SNAPSHOT_BYTES": snapshotBytes, "HOLT_HISTORY_BYTES": "4MiB", "HOLT_DIGEST_EVERY": "10s", "HOLT_LOG_LEVEL": "warn"}
	c := bin.NewCluster(s, members, env).Start()

	idle := idleValues(s, c)
	began := time.Now()
	ctx, cancel := context.WithTimeout(s.ctx, length)
	defer cancel()
	l := newLoad(s, c, began.Add(length/warmUp))
	w := newWatcher(c, length)
	l.start(ctx)
	w.start(ctx)
	s.Cleanup(func() { cancel(); l.wg.Wait(); w.wg.Wait() })

	s.Logf("running for %v, including a warm-up of %v", length, length/warmUp)
	w.disruptions = disrupt(ctx, s, c, began, length)
	<-ctx.Done()
	l.wg.Wait()
	w.wg.Wait()
	if errors.Is(s.ctx.Err(), context.Canceled) {
		s.Error("interrupted")
	}
	report(s, w, length)
	fmt.Printf("\n%v with %s.\n%s\n", time.Since(began).Round(time.Second), describeDisruptions(w.disruptions), l)
	if s.ctx.Err() == nil {
		l.check()
		l.close()
		awaitQuiet(s, c, idle)
	}
}

// clientMetrics lists the metrics that must drop to zero after all clients have disconnected.
var clientMetrics = []string{"holt_sessions", "holt_event_streams", "holt_long_polls"}

// idleTolerances lists the metrics that are nonzero on an idle member, with the amount by which each may exceed its idle
// value after all clients have disconnected. Members that have been busy keep more peer connections open, up to five in
// each direction.
var idleTolerances = map[string]float64{"go_goroutines": 32, "process_open_fds": 16}

// idleValues returns the highest value of each metric in idleTolerances across the members, which must be idle.
func idleValues(s *standaloneTB, c *harness.Cluster) map[string]float64 {
	idle := map[string]float64{}
	for name := range idleTolerances {
		for _, m := range c.Members {
			idle[name] = max(idle[name], currentMetric(m, name))
		}
	}
	return idle
}

// awaitQuiet waits until the members have released all resources held for clients, and then compares their states.
func awaitQuiet(s *standaloneTB, c *harness.Cluster, idle map[string]float64) {
	for _, m := range c.Members {
		for _, name := range clientMetrics {
			harness.Eventually(s, harness.SettleTime, fmt.Sprintf("member %s reports 0 for %s", m.Name, name), func() bool { return currentMetric(m, name) == 0 })
		}
		for name, tolerance := range idleTolerances {
			nearIdle := func() bool { v := currentMetric(m, name); return v >= 0 && v <= idle[name]+tolerance }
			harness.Eventually(s, harness.SettleTime, fmt.Sprintf("%s of member %s is close to its idle value %.0f", name, m.Name, idle[name]), nearIdle)
		}
		if failing := m.Sum("holt_task_failing.*"); failing != 0 {
			s.Errorf("member %s has %v failing tasks", m.Name, failing)
		}
		if currentMetric(m, "holt_digest_index") <= 0 || currentMetric(m, "holt_digest_disputed") != 0 {
			s.Errorf("the members never compared their digests, or the comparison is disputed")
		}
	}
	fmt.Printf("The members have released all client resources, and have the same state of %d bytes.\n", c.Equal())
}
