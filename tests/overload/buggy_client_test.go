package overload

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/zookeeper/zktest"
)

const (
	// bugVariable names the bug in the environment of the buggy client's process.
	bugVariable = "HOLT_TEST_BUG"
	// buggyAddress is the source address of the buggy client.
	buggyAddress = "127.0.0.2"
	// retryPause is how long a worker of the buggy client waits after a failure. It ignores Retry-After.
	retryPause = 100 * time.Millisecond
)

// startBuggyClient runs a bug with the given number of workers against a member, until stop is called.
func startBuggyClient(t *testing.T, b bug, workers int, m *harness.Member) (stop func()) {
	cmd := exec.Command(os.Args[0], m.HTTPAddr, strconv.Itoa(workers), zktest.Addr(m))
	cmd.Env, cmd.Stderr = append(os.Environ(), bugVariable+"="+b.name), os.Stderr
	if _, err := cmd.StdinPipe(); err != nil { // The pipe closes if the test process dies.
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // Wait reports a process that has already exited.
		_ = cmd.Wait()
		if cmd.ProcessState.Exited() {
			t.Errorf("the buggy client exited early with status %d", cmd.ProcessState.ExitCode())
		}
	})
	t.Cleanup(stop)
	return stop
}

// runBuggyClient is the main function of the buggy client's process. It returns when standard input is closed.
func runBuggyClient(name string) {
	workers, _ := strconv.Atoi(os.Args[2])
	c := &buggyClient{addr: os.Args[1], zooKeeperAddr: os.Args[3], dialer: dialerFrom(buggyAddress)}
	c.http1 = &http.Transport{DialContext: c.dialer.DialContext, MaxIdleConnsPerHost: workers, DisableCompression: true}
	c.http2 = &http.Transport{DialContext: c.dialer.DialContext, Protocols: new(http.Protocols), DisableCompression: true}
	c.http2.Protocols.SetUnencryptedHTTP2(true)
	for _, b := range bugs {
		if b.name != name {
			continue
		}
		step := b.start(c)
		for range workers {
			go func() {
				for {
					if !step() {
						time.Sleep(retryPause)
					}
				}
			}()
		}
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// bindAddressNoPort is Linux's socket option IP_BIND_ADDRESS_NO_PORT.
const bindAddressNoPort = 24

// dialerFrom returns a dialer whose connections come from the given address. Their ports are chosen when they connect. A
// port that was chosen earlier would be unavailable to other processes, and the buggy client would use up all of them.
func dialerFrom(address string) *net.Dialer {
	return &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}, Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_IP, bindAddressNoPort, 1) // Other systems work without it.
		})
	}}
}

// buggyClient sends requests without any of the Go client's care.
type buggyClient struct {
	addr          string
	zooKeeperAddr string
	dialer        *net.Dialer
	http1, http2  *http.Transport
	serial        atomic.Int64
}

// unique returns a new name on each call.
func (c *buggyClient) unique() string { return strconv.FormatInt(c.serial.Add(1), 36) }

// open sends a request and returns the response, or nil unless it succeeds. header holds pairs of a name and a value.
func (c *buggyClient) open(via http.RoundTripper, method, target string, body []byte, header ...string) *http.Response {
	r, err := http.NewRequest(method, "http://"+c.addr+target, bytes.NewReader(body))
	if err != nil {
		panic(err)
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	res, err := via.RoundTrip(r)
	if err != nil {
		return nil
	}
	if res.StatusCode >= http.StatusTooManyRequests {
		discard(res)
		return nil
	}
	return res
}

func discard(res *http.Response) {
	_, _ = io.Copy(io.Discard, res.Body)
	res.Body.Close()
}

// do sends a request and reads the whole response. It reports whether the member had the capacity to handle it.
func (c *buggyClient) do(via http.RoundTripper, method, target string, body []byte, header ...string) bool {
	res := c.open(via, method, target, body, header...)
	if res != nil {
		discard(res)
	}
	return res != nil
}

func (c *buggyClient) postJSON(target string, body []byte, header ...string) bool {
	return c.do(c.http1, "POST", target, body, append(header, "Content-Type", "application/json")...)
}

// session opens a session that outlives the test, and returns its ID, or "" if it is rejected.
func (c *buggyClient) session() string {
	var opened wire.SessionOpened
	if res := c.open(c.http1, "POST", "/v1/sessions?timeout=10m&name=leak", nil); res != nil {
		_ = json.NewDecoder(res.Body).Decode(&opened) // The ID stays empty after an error.
		discard(res)
	}
	return opened.ID
}

// stall sends first over a new connection, and then again in a loop, until the member closes the connection. It never
// reads. pause is the time between the writes.
func (c *buggyClient) stall(first string, again []byte, pause time.Duration) bool {
	conn, err := c.dialer.Dial("tcp", c.addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.(*net.TCPConn).SetReadBuffer(4 << 10) // The kernel then absorbs little of the response.
	for _, err = io.WriteString(conn, first); err == nil; _, err = conn.Write(again) {
		time.Sleep(pause)
	}
	return false
}

// head returns the head of an HTTP/1.1 request.
func (c *buggyClient) head(method, target string, headers ...string) string {
	return fmt.Sprintf("%s %s HTTP/1.1\r\n%s\r\n\r\n", method, target, strings.Join(append(headers, "Host: "+c.addr), "\r\n"))
}

// neverRead returns a step that requests target repeatedly and reads none of the responses.
func (c *buggyClient) neverRead(target string) func() bool {
	request := c.head("GET", target)
	return func() bool { return c.stall(strings.Repeat(request, 8), []byte(request), time.Second) }
}
