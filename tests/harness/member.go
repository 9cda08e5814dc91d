package harness

import (
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
)

// ReadyTime limits how long a member may take to become ready after it starts. It is generous to allow for slow
// machines.
const ReadyTime = 60 * time.Second

// Env holds the environment variables of a process.
type Env map[string]string

func (e Env) list() []string {
	var out []string
	for _, k := range slices.Sorted(maps.Keys(e)) {
		out = append(out, k+"="+e[k])
	}
	return out
}

// Member is a cluster member with a data directory, addresses and, while it is running, a process. It can be started
// and killed repeatedly.
type Member struct {
	Name     string
	Dir      string // data directory
	HTTPAddr string
	RaftAddr string
	URL      string
	Later    []string    // past or future URLs of the member, which cluster clients also try
	TLS      *tls.Config // TLS configuration for clients, or nil for plaintext HTTP
	Env      Env         // environment used by Start; a test may modify it first
	Log      *Log
	*Process // most recently started process

	t       testing.TB
	bin     *Binary
	cluster *Cluster // cluster that the member was created with, or nil
}

// takeHost allocates an address in 127.0.0.0/8. Each member has its own address, so that no other process takes its
// ports while it is down.
func (b *Binary) takeHost() string {
	n, pid := b.hosts.Add(1), os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d", 64+(pid>>8)%128, pid%256, 1+n%254)
}

// freeAddrs returns two unused addresses for a member, one for HTTP and one for Raft.
func freeAddrs(t testing.TB, host string) (httpAddr, raftAddr string) {
	t.Helper()
	addrs := FreeAddrs(t, host, 2)
	return addrs[0], addrs[1]
}

// FreeAddrs returns n unused addresses on a loopback host. It keeps each listener open while it creates the next,
// because the kernel could otherwise assign the same port twice.
func FreeAddrs(t testing.TB, host string, n int) []string {
	t.Helper()
	addrs := make([]string, n)
	for i := range addrs {
		l, err := listenOnFreePort(host)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		addrs[i] = l.Addr().String()
	}
	return addrs
}

// portsTried counts the ports of 127.0.0.1 that listenOnFreePort has tried.
var portsTried atomic.Int32

// listenOnFreePort listens on host, except on systems that have only 127.0.0.1. There it chooses a port below the range
// that the kernel assigns, so that no connection takes the port while its member is down.
func listenOnFreePort(host string) (l net.Listener, err error) {
	if runtime.GOOS == "linux" {
		return net.Listen("tcp", net.JoinHostPort(host, "0"))
	}
	const firstPort, portCount, portsPerProcess = 10_000, 20_000, 499
	for range portsPerProcess {
		port := firstPort + (os.Getpid()*portsPerProcess+int(portsTried.Add(1)))%portCount
		if l, err = net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
			break
		}
	}
	return l, err
}

// NewMember returns an unstarted member that is configured as a single-member cluster.
func (b *Binary) NewMember(t testing.TB, name string) *Member {
	t.Helper()
	m := &Member{Name: name, Dir: filepath.Join(t.TempDir(), name), Log: NewLog(t, name), t: t, bin: b}
	m.HTTPAddr, m.RaftAddr = freeAddrs(t, b.takeHost())
	m.URL = "http://" + m.HTTPAddr
	m.Env = Env{"HOLT_NAME": name, "HOLT_HTTP_ADDR": m.HTTPAddr, "HOLT_RAFT_ADDR": m.RaftAddr, "HOLT_DATA_DIR": m.Dir,
		"HOLT_DISK_RESERVE": "1"}
	return m
}

// Start starts the member's process without waiting for it to become ready.
func (m *Member) Start() *Member {
	m.t.Helper()
	return m.StartAs(nil, m.bin.Path, "serve")
}

// StartAs starts the member by running the given command with the given process attributes.
func (m *Member) StartAs(attr *syscall.SysProcAttr, name string, args ...string) *Member {
	m.t.Helper()
	if m.running() {
		m.t.Fatalf("member %s is already running", m.Name)
	}
	m.Process = m.bin.run(m.t, m.Log, filepath.Dir(m.Dir), m.Env.list(), attr, name, args...)
	return m
}

// Ready waits until the member is serving requests and knows a leader. The first time that it finds all founders of the
// member's cluster running, it also initializes that cluster, unless it awaits other data or Cluster.SkipInit was called.
func (m *Member) Ready() *Member {
	m.t.Helper()
	Eventually(m.t, ReadyTime, "member "+m.Name+" is ready", func() bool {
		if m.Ended() {
			m.t.Fatalf("member %s exited with status %d before it was ready", m.Name, m.cmd.ProcessState.ExitCode())
		}
		return m.Status("/readyz") == http.StatusOK
	})
	if m.cluster != nil {
		m.cluster.initAtFirstStart()
	}
	return m
}

// Listening waits until the member responds to HTTP requests, which does not require a leader.
func (m *Member) Listening() *Member {
	m.t.Helper()
	Eventually(m.t, ReadyTime, "member "+m.Name+" listens", func() bool { return m.Status("/livez") != 0 })
	return m
}

// AwaitLog waits until a line of the member's log contains all of parts. A running member writes its log in the
// background, so a line may arrive after the response to the request that caused it.
func (m *Member) AwaitLog(parts ...string) {
	m.t.Helper()
	Eventually(m.t, SettleTime, fmt.Sprintf("member %s has logged %q", m.Name, parts), func() bool { return m.Log.Has(parts...) })
}

// Restart kills the member and starts it again.
func (m *Member) Restart() *Member {
	m.t.Helper()
	m.Kill()
	return m.Start()
}

// Client returns a client that connects only to this member.
func (m *Member) Client() *client.Client { return newClient(m.t, m.TLS, m.URL) }

// NewClient returns a client that tries the given URLs in order.
func NewClient(t testing.TB, urls ...string) *client.Client {
	t.Helper()
	return newClient(t, nil, urls...)
}

// Patience limits a test client's call, including all retries. The client's default timeout can be too short on a busy
// machine.
const Patience = time.Minute

func newClient(t testing.TB, secure *tls.Config, urls ...string) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Endpoints: urls, TLS: secure, Timeout: Patience})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// requestTimeout is the timeout for the harness's own requests.
const requestTimeout = 10 * time.Second

// Get sends a GET request to the member and returns the status, header and body. The status is 0 if there is no
// complete response.
func (m *Member) Get(path string) (int, http.Header, string) {
	httpClient := http.Client{Timeout: requestTimeout, Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true, TLSClientConfig: m.TLS}}
	res, err := httpClient.Get(m.URL + path)
	if err != nil {
		return 0, nil, ""
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, nil, ""
	}
	return res.StatusCode, res.Header, string(body)
}

// Status returns the status of a GET request, or 0 if there is no response.
func (m *Member) Status(path string) int {
	status, _, _ := m.Get(path)
	return status
}

// Metric returns the value of an unlabeled metric, or -1 if the metric is unavailable.
func (m *Member) Metric(name string) float64 {
	_, _, body := m.Get("/metrics")
	for line := range strings.Lines(body) {
		if rest, ok := strings.CutPrefix(line, name+" "); ok {
			v, err := strconv.ParseFloat(strings.TrimSpace(rest), 64)
			if err == nil {
				return v
			}
		}
	}
	return -1
}

// Sum returns the sum of all metrics whose name, including labels, matches the regular expression pattern.
func (m *Member) Sum(pattern string) (sum float64) {
	_, _, body := m.Get("/metrics")
	for _, found := range regexp.MustCompile("(?m)^"+pattern+" (.*)$").FindAllStringSubmatch(body, -1) {
		v, err := strconv.ParseFloat(found[1], 64)
		if err != nil {
			m.t.Fatal(err)
		}
		sum += v
	}
	return sum
}
