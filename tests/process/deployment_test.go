package process

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/tests/harness"
)

// On SIGTERM, holt register deletes its own znode, but not a successor's, and keeps its command running for --drain. It
// still forwards SIGHUP, and a second SIGTERM ends the wait. A frozen member does not prevent the shutdown.
func TestRegisterDrainsBeforeItForwardsSIGTERM(t *testing.T) {
	t.Parallel()
	const server = `trap "echo $0 reloads" HUP; trap "echo $0 stops; exit" TERM; echo "$0 listens"; for i in $(seq 3000); do sleep 0.1; done`
	for _, mode := range []string{"--keep-running", "--session-timeout=10m"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			m := bin.NewMember(t, "a").Start().Ready()
			log := harness.NewLog(t, "register")
			await := func(what string, holds func() bool) { harness.Eventually(t, harness.SettleTime, what, holds) }
			listed := func(name string) bool {
				_, _, body := m.Get("/v1/znodes/api")
				return strings.Contains(body, name)
			}
			start := func(name, drain string) (signal func(syscall.Signal)) {
				cmd := lockCommand(t, []string{m.URL}, "register", "/api", mode, "--data", name, "--drain", drain, "--check", "true",
					"--", "sh", "-c", server, name)
				cmd.Stdout, cmd.Stderr = log, log
				if err := cmd.Start(); err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = cmd.Wait() })
				await(name+" is registered", func() bool { return log.Has(name+" listens") && listed(name) })
				return func(s syscall.Signal) { _ = cmd.Process.Signal(s) }
			}
			awaitLine := func(line string) { await(line, func() bool { return log.Has(line) }) }

			signalPredecessor := start("predecessor", "0s")
			signalSuccessor := start("successor", "1h")
			_, before, _ := m.Get("/v1/znodes/api")
			signalPredecessor(syscall.SIGTERM)
			awaitLine("predecessor stops")
			if _, after, _ := m.Get("/v1/znodes/api"); after.Get("ETag") != before.Get("ETag") {
				t.Errorf("after the predecessor stopped, the successor's znode has the ETag %q, want it unchanged at %q", after.Get("ETag"), before.Get("ETag"))
			}

			signalSuccessor(syscall.SIGTERM)
			await("the registration is withdrawn", func() bool { return !listed("successor") })
			signalSuccessor(syscall.SIGHUP)
			awaitLine("successor reloads")
			signalSuccessor(syscall.SIGTERM)
			awaitLine("successor stops")

			signalStranded := start("stranded", "100ms")
			m.Signal(syscall.SIGSTOP)
			signalStranded(syscall.SIGTERM)
			awaitLine("stranded stops")
		})
	}
}

// fleet runs instances of an application, each with its own client and connections.
type fleet struct {
	tb            testing.TB
	urls          []string
	followMembers bool
	requests      atomic.Int64 // without keepalives, probes and long polls that timed out
}

// fleetTransport counts the requests of one instance that reach a member.
type fleetTransport struct {
	*http.Transport
	requests *atomic.Int64
}

func (t fleetTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	res, err := t.Transport.RoundTrip(r)
	op, _ := errors.AsType[*net.OpError](err)
	periodic := r.URL.Path == "/readyz" || strings.HasSuffix(r.URL.Path, "/keepalive")
	timedOut := err == nil && r.URL.Query().Has("wait") && (res.StatusCode == http.StatusAccepted || res.StatusCode == http.StatusNotModified)
	if !periodic && !timedOut && (op == nil || op.Op != "dial") {
		t.requests.Add(1)
	}
	return res, err
}

type instance struct {
	config  *recipes.Value[int]
	members *recipes.Members // nil unless the fleet follows its members
	stop    func()
}

func (f *fleet) check(err error) {
	f.tb.Helper()
	if err != nil {
		f.tb.Fatal(err)
	}
}

// start starts an instance that follows a document, and registers and stands for election below it.
func (f *fleet) start(name string) *instance {
	const sessionTimeout = 30 * time.Second
	transport := fleetTransport{&http.Transport{MaxIdleConnsPerHost: 64}, &f.requests}
	c, err := client.New(client.Config{Endpoints: f.urls, Shuffle: true, Timeout: time.Minute, HTTP: &http.Client{Transport: transport}})
	f.check(err)
	ctx, cancel := context.WithCancel(f.tb.Context())
	in := &instance{}
	in.config, err = recipes.LiveDocument(ctx, c, "/app", func(d struct{ Release int }) (int, error) { return d.Release, nil })
	f.check(err)
	leave, err := recipes.Register(ctx, c, "/app/instances", recipes.Member{Name: name}, "", sessionTimeout)
	f.check(err)
	if f.followMembers {
		in.members, err = recipes.FollowMembers(ctx, c, "/app/instances")
		f.check(err)
	}
	var candidate sync.WaitGroup
	candidate.Go(func() {
		err := recipes.Lead(ctx, c, "/app/leader", client.LockOptions{}, sessionTimeout, func(ctx context.Context, _ *client.Held) error {
			<-ctx.Done()
			return nil
		})
		if ctx.Err() == nil {
			f.tb.Errorf("%s left the election: %v", name, err)
		}
	})
	in.stop = sync.OnceFunc(func() {
		cancel()
		candidate.Wait()
		leave()
		in.config.Close()
		if in.members != nil {
			in.members.Close()
		}
		transport.CloseIdleConnections()
	})
	f.tb.Cleanup(in.stop)
	return in
}

// deploy starts a fleet, restarts each member and replaces every instance. It returns the number of requests.
func deploy(tb testing.TB, size int, followMembers bool) float64 {
	cluster := bin.NewCluster(tb, 3, harness.Env{"HOLT_HEARTBEAT": "2s"}).Start()
	f := &fleet{tb: tb, urls: cluster.URLs(0), followMembers: followMembers}
	operator, release := cluster.Client(0), 0
	var instances []*instance
	total := func(metric string) (sum float64) {
		for _, m := range cluster.Members {
			sum += m.Sum(metric)
		}
		return sum
	}
	settle := func() {
		release++
		_, err := operator.PutDocument(tb.Context(), "/app", fmt.Sprintf("{release: %d, instances: {}, leader: {}}", release), client.DocumentOptions{})
		f.check(err)
		what := fmt.Sprintf("all %d instances have release %d, are registered and are candidates", len(instances), release)
		harness.EventuallyObserved(tb, 5*time.Minute, what, func() (any, bool) {
			for _, path := range []string{"/app/instances", "/app/leader"} {
				if z, err := operator.Stat(tb.Context(), path, client.Linearizable); err != nil || int(z.Stat.NumChildren) != len(instances) {
					return fmt.Sprintf("Stat(%s) = %+v, %v", path, z, err), false
				}
			}
			return "an instance has an outdated release or list of members", !slices.ContainsFunc(instances, func(in *instance) bool {
				return in.config.Get() != release || followMembers && len(in.members.List()) != size
			})
		})
		if expired := total(`holt_sessions_ended_total\{reason="expired"\}`); expired > 0 {
			tb.Errorf("the members count %v expired sessions, want none", expired)
		}
	}

	settle()
	idle := map[string]float64{}
	for _, metric := range []string{"holt_streams", "process_open_fds", "process_resident_memory_bytes"} {
		idle[metric] = total(metric)
	}
	for i := range size {
		instances = append(instances, f.start(fmt.Sprint("old-", i)))
	}
	settle()
	if b, ok := tb.(*testing.B); ok {
		for metric, before := range idle {
			b.ReportMetric((total(metric)-before)/float64(size), metric+"/instance")
		}
	}
	for _, m := range cluster.Members {
		m.Signal(syscall.SIGTERM)
		m.Exit(time.Minute)
		m.Start().Ready()
		settle()
	}
	for i, old := range instances {
		old.stop()
		instances[i] = f.start(fmt.Sprint("new-", i))
	}
	settle()
	return float64(f.requests.Load())
}

// maxRequestGrowth bounds the factor by which the requests grow for ten times the instances.
const maxRequestGrowth = 15

// Instances of an application use the Go client's recipes while each member restarts and each instance is replaced.
// Forty instances may send at most maxRequestGrowth times as many requests as four, not counting periodic requests.
func TestRequestsOfARollingDeploymentGrowLinearly(t *testing.T) {
	t.Parallel()
	var small, large float64
	t.Run("4", func(t *testing.T) { small = deploy(t, 4, false) })
	t.Run("40", func(t *testing.T) { large = deploy(t, 40, false) })
	if large > maxRequestGrowth*small {
		t.Errorf("4 instances made %v requests and 40 made %v, want at most %d times as many", small, large, maxRequestGrowth)
	}
}

func BenchmarkRollingDeployment(b *testing.B) {
	for _, followMembers := range []bool{false, true} {
		var previous float64
		for _, size := range []int{100, 1000} {
			b.Run(fmt.Sprintf("followMembers=%t/instances=%d", followMembers, size), func(b *testing.B) {
				requests := deploy(b, size, followMembers)
				b.ReportMetric(requests, "requests")
				if previous > 0 && requests > maxRequestGrowth*previous {
					b.Errorf("the requests grew from %v to %v, want a factor of at most %d", previous, requests, maxRequestGrowth)
				}
				previous = requests
			})
		}
	}
}
