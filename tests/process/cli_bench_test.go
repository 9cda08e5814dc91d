package process

import (
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/needs"
)

// BenchmarkCommandLine compares the median time of a holt command, from its start to its exit, with that of etcdctl. Each
// has a cluster of three members. etcd and etcdctl must be in PATH. If HOLT_TEST_PREVIOUS names an earlier holt, that is
// measured too. The programs alternate, so that all see the same load, and they use each member in turn.
//
//	go test -run '^$' -bench CommandLine -benchtime 300x ./tests/process
func BenchmarkCommandLine(b *testing.B) {
	const members = 3
	type program struct {
		name, path string
		urls       []string
	}
	programs := []program{
		{"etcdctl", "etcdctl", startEtcd(b, members)},
		{"holt", bin.Path, bin.NewCluster(b, members, nil).Start().URLs(0)},
	}
	if path := os.Getenv("HOLT_TEST_PREVIOUS"); path != "" {
		cluster := bin.NewCluster(b, members, nil)
		for _, m := range cluster.Members {
			m.StartAs(nil, path, "serve")
		}
		cluster.Leader()
		programs = append(programs, program{"released", path, cluster.URLs(0)})
	}
	run := func(b *testing.B, p program, url, line string) time.Duration {
		cmd := exec.CommandContext(b.Context(), p.path, strings.Fields(line)...)
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOLT_ENDPOINTS=" + url, "ETCDCTL_ENDPOINTS=" + url}
		began := time.Now()
		if out, err := cmd.CombinedOutput(); err != nil {
			b.Fatalf("%s %s: %v\n%s", p.name, line, err, out)
		}
		return time.Since(began)
	}
	for _, c := range []struct{ holt, etcdctl string }{
		{"version", "version"},
		{"set /k v", "put /k v"},
		{"get /", "get /"},
		{"lock /l -- true", "lock /l -- true"},
	} {
		b.Run(strings.Fields(c.holt)[0], func(b *testing.B) {
			times := map[string][]time.Duration{}
			for round := 0; b.Loop(); round++ {
				for _, p := range programs {
					line := c.holt
					if p.name == "etcdctl" {
						line = c.etcdctl
					}
					times[p.name] = append(times[p.name], run(b, p, p.urls[round%members], line))
				}
			}
			b.ReportMetric(0, "ns/op")
			for name, all := range times {
				slices.Sort(all)
				b.ReportMetric(all[len(all)/2].Seconds()*1000, name+"-ms")
			}
		})
	}
}

// BenchmarkCommandBesideABadMember measures new commands whose first endpoint is a bad follower, with the default
// settings. It reports the median and the longest time from the start of a command to its exit.
//
//	HOLT_TEST_INTEGRATION=1 go test -run '^$' -bench BadMember -benchtime 20x ./tests/process
func BenchmarkCommandBesideABadMember(b *testing.B) {
	for _, fault := range []struct {
		name  string
		cause func(*harness.Split, *harness.Member)
	}{
		{"healthy", func(*harness.Split, *harness.Member) {}},
		{"dead", func(_ *harness.Split, m *harness.Member) { m.Kill() }},
		{"frozen", func(_ *harness.Split, m *harness.Member) { m.Signal(syscall.SIGSTOP) }},
		{"cut-off", (*harness.Split).Isolate},
	} {
		b.Run(fault.name, func(b *testing.B) {
			cluster := bin.NewSplit(b, 3, nil).Start()
			bad := cluster.Followers()[0]
			endpoints := strings.Join(cluster.URLs(slices.Index(cluster.Members, bad)), ",")
			session, err := cluster.Leader().Client().OpenSession(b.Context(), time.Hour)
			if err != nil {
				b.Fatal(err)
			}
			session.Leave()
			fault.cause(cluster, bad)
			for _, line := range []string{"set /k v", "get /", "session keepalive " + string(session.ID)} {
				args := append(strings.Fields(line), "--endpoints", endpoints)
				b.Run(args[0], func(b *testing.B) {
					var times []time.Duration
					for b.Loop() {
						began := time.Now()
						if out, err := bin.Command(b.Context(), args...).CombinedOutput(); err != nil {
							b.Fatalf("holt %s: %v\n%s", args[0], err, out)
						}
						times = append(times, time.Since(began))
					}
					slices.Sort(times)
					b.ReportMetric(0, "ns/op")
					b.ReportMetric(times[len(times)/2].Seconds()*1000, "median-ms")
					b.ReportMetric(slices.Max(times).Seconds()*1000, "max-ms")
				})
			}
		})
	}
}

// startEtcd starts an etcd cluster of n members and returns their client URLs.
func startEtcd(b *testing.B, n int) (urls []string) {
	b.Helper()
	for _, name := range []string{"etcd", "etcdctl"} {
		if _, err := exec.LookPath(name); err != nil {
			needs.Missing(b, name+" (add it to PATH)")
		}
	}
	cluster := bin.NewCluster(b, n, nil) // provides the addresses and directories
	var peers []string
	for _, m := range cluster.Members {
		peers = append(peers, m.Name+"=http://"+m.RaftAddr)
	}
	for _, m := range cluster.Members {
		m.StartAs(nil, "etcd", "--name", m.Name, "--data-dir", m.Dir, "--initial-cluster", strings.Join(peers, ","),
			"--listen-peer-urls", "http://"+m.RaftAddr, "--initial-advertise-peer-urls", "http://"+m.RaftAddr,
			"--listen-client-urls", m.URL, "--advertise-client-urls", m.URL)
	}
	for _, m := range cluster.Members {
		harness.Eventually(b, harness.SettleTime, "etcd is healthy", func() bool { return m.Status("/health") == http.StatusOK })
	}
	return cluster.URLs(0)
}
