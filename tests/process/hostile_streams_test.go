package process

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

const (
	// stalledClients is the number of clients that never read their streams.
	stalledClients = 40
	// stalledMemory limits the extra memory for all stalled clients: the data that streams may buffer, as much again for
	// garbage, and a margin.
	stalledMemory = 320 << 20
	// manyStreams is the number of streams to open on one member, if the limit on open files allows it.
	manyStreams = 5000
	// streamMemory limits the memory per stream, in bytes.
	streamMemory = 64 << 10
)

// Clients that watch large values but never read are disconnected after the write timeout, and use bounded memory. A
// client that does read gets every event and stays connected.
func TestStreamsThatAreNeverReadAreCutOff(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "besieged").Start().Ready()
	limits, err := m.Client().Limits(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	within := time.Duration(limits.StreamWriteTimeoutMs) * time.Millisecond
	f := m.Alone().Follow(0, "/v1/watch/large?include=data").Open()
	goroutinesBefore, memoryBefore := idleGoroutines(t, m), m.Metric("process_resident_memory_bytes")
	for range stalledClients {
		s := dialStream(t, m, "/v1/watch/?recursive=true&include=data")
		if err := s.conn.SetReadBuffer(4 << 10); err != nil {
			t.Fatal(err)
		}
	}
	harness.Eventually(t, endTime, "all streams are open", func() bool { return m.Metric("go_goroutines") >= goroutinesBefore+stalledClients })

	c, most := m.Client(), 0.0
	var last *client.Written
	writes, cut := 0, false
	begun := time.Now()
	for ; !cut && time.Since(begun) < within+slack; writes++ {
		if last, err = c.Put(t.Context(), "/large", bytes.Repeat([]byte("x"), 1<<20), client.Any()); err != nil {
			t.Fatalf("write %d beside the unread streams failed: %v, want it to succeed", writes, err)
		}
		most = max(most, m.Metric("process_resident_memory_bytes"))
		cut = time.Since(begun) > within && m.Metric("go_goroutines") <= goroutinesBefore+spareGoroutines
		<-time.After(100 * time.Millisecond)
	}
	if !cut {
		t.Errorf("the unread streams are still open after %v, although the write timeout is %v", time.Since(begun), within)
	}
	f.Await(endTime, "the last change", func(m harness.Message) bool { return m.ID == fmt.Sprint(last.Zxid) })
	received := 0
	for _, m := range f.Messages() {
		if m.Event == "message" { // Skip bookmarks, which arrive if writes are slow.
			received++
		}
	}
	if received != writes {
		t.Errorf("a client that reads was sent %d messages, want %d", received, writes)
	}
	for _, c := range f.Connections() {
		if c.Over && !c.Left {
			t.Error("the client that reads its stream was disconnected too")
		}
	}
	t.Logf("%d writes of 1 MiB to %d stalled clients, cut off after %v: %.0f MiB of memory before, %.0f at most", writes, stalledClients,
		time.Since(begun).Round(time.Millisecond), memoryBefore/(1<<20), most/(1<<20))
	if most > memoryBefore+stalledMemory {
		t.Errorf("with the unread streams, memory grew by %.0f MiB, want at most %d MiB", (most-memoryBefore)/(1<<20), stalledMemory>>20)
	}
}

// A member delivers an event to thousands of streams with bounded memory for each, and their goroutines exit when they
// close.
//
// The test is not parallel, because opening the streams would delay the session renewals of other tests in this process.
func TestThousandsOfStreams(t *testing.T) {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}
	n := min(manyStreams, int(files.Max)-1000) // The member inherits this limit.
	if n < 1 {
		t.Fatalf("the limit of %d open files is too low for this test", files.Max)
	}
	m := bin.NewMember(t, "crowded").Start().Ready()
	before, memoryBefore := idleGoroutines(t, m), m.Metric("process_resident_memory_bytes")
	begun := time.Now()
	conns := make(chan net.Conn, n)
	var wg sync.WaitGroup
	var todo atomic.Int64
	for range 32 {
		wg.Go(func() {
			for todo.Add(1) <= int64(n) {
				c, err := net.DialTimeout("tcp", m.HTTPAddr, endTime)
				if err != nil {
					t.Errorf("connecting to the member: %v", err)
					return
				}
				if err := openWatch(c); err != nil {
					t.Errorf("opening a stream: %v", err)
				}
				conns <- c
			}
		})
	}
	wg.Wait()
	close(conns)
	opened := time.Since(begun)
	memory := m.Metric("process_resident_memory_bytes") - memoryBefore

	begun = time.Now()
	w, err := m.Client().Put(t.Context(), "/n", nil, client.Any())
	if err != nil {
		t.Fatalf("a write with %d open streams failed: %v, want it to succeed", n, err)
	}
	written := time.Since(begun)
	received := 0
	var all []net.Conn
	for c := range conns {
		all = append(all, c)
		if err := awaitText(c, fmt.Sprintf("id: %d\n", w.Zxid)); err != nil {
			t.Errorf("a stream did not deliver the event: %v", err)
		} else {
			received++
		}
	}
	t.Logf("%d streams opened in %v, %.0f kB of memory each; a write to all of them acknowledged after %v, the last received it after %v", n,
		opened.Round(time.Millisecond), memory/float64(n)/1000, written.Round(time.Millisecond), time.Since(begun).Round(time.Millisecond))
	if received != n {
		t.Errorf("%d of %d streams delivered the event, want all", received, n)
	}
	if memory > float64(n*streamMemory) {
		t.Errorf("each stream uses %.0f bytes of memory, want at most %d", memory/float64(n), streamMemory)
	}
	for _, c := range all {
		c.Close()
	}
	harness.Eventually(t, slack, "the goroutines are gone", func() bool { return m.Metric("go_goroutines") <= before+spareGoroutines })
}

// While pipelines write the keys of a document that thousands of streams on the leader follow, the cluster keeps its leader,
// and every stream ends up with the last version.
func TestABurstBesideThousandsOfStreamsCausesNoElection(t *testing.T) {
	tier.Long(t)
	const bursts, writes = 5, 3000
	leader := bin.NewCluster(t, 3, nil).Start().Leader()
	put := func(path, data string) {
		if _, err := leader.Client().Put(t.Context(), path, []byte(data), client.Any()); err != nil {
			t.Fatalf("writing %s: %v", path, err)
		}
	}
	put("/flags", "")
	put("/flags/key", "first")
	ends := make(chan error, manyStreams)
	for range manyStreams {
		c, err := net.DialTimeout("tcp", leader.HTTPAddr, endTime)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := io.WriteString(c, "GET /v1/watch/flags?document=true HTTP/1.0\r\nHost: localhost\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		go func() { ends <- awaitText(c, `data: {"key":"last"}`+"\n") }()
	}
	harness.Eventually(t, endTime, "all streams are open", func() bool { return leader.Metric("go_goroutines") >= manyStreams })
	term := leader.Metric("holt_raft_term")
	var lines strings.Builder
	for i := range writes {
		fmt.Fprintf(&lines, `{"op":"set","path":"/flags/key","data":"%d"}`+"\n", i)
	}
	for range bursts {
		response, err := http.Post(leader.URL+"/v1/pipeline", "application/x-ndjson", strings.NewReader(lines.String()))
		if err != nil {
			t.Fatal(err)
		}
		results, err := io.ReadAll(response.Body)
		response.Body.Close()
		if n := bytes.Count(results, []byte(`"mzxid"`)); err != nil || n != writes {
			t.Fatalf("a pipeline applied %d writes and ended with %v, want %d writes: %.300s", n, err, writes, results)
		}
	}
	put("/flags/key", "last")
	for range manyStreams {
		if err := <-ends; err != nil {
			t.Fatalf("a stream did not deliver the last version: %v", err)
		}
	}
	if now := leader.Metric("holt_raft_term"); now != term {
		t.Errorf("the term went from %v to %v, want no election", term, now)
	}
}

// openWatch requests a stream for /n and waits for its open event.
func openWatch(c net.Conn) error {
	if _, err := io.WriteString(c, "GET /v1/watch/n HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
		return err
	}
	return awaitText(c, "event: open\n")
}

// awaitText reads lines until one equals want.
func awaitText(c net.Conn, want string) error {
	if err := c.SetReadDeadline(time.Now().Add(endTime)); err != nil {
		return err
	}
	r := bufio.NewReaderSize(c, 512)
	for {
		line, err := r.ReadString('\n')
		if err != nil {
			return fmt.Errorf("waiting for %q: %w", want, err)
		}
		if line == want {
			return nil
		}
	}
}

// Streams and long polls beyond HOLT_MAX_STREAMS get 429. Ordinary requests and open streams are unaffected, and closing
// a stream frees its slot.
func TestTooManyStreamsAreRefused(t *testing.T) {
	t.Parallel()
	const most = 3
	m := bin.NewMember(t, "a")
	m.Env["HOLT_MAX_STREAMS"] = fmt.Sprint(most)
	m.Start().Ready()
	var streams []*rawStream
	for range most {
		s := dialStream(t, m, "/v1/watch/n")
		s.await(t, "event: open")
		streams = append(streams, s)
	}
	for _, target := range []string{"/v1/watch/n", "/v1/znodes/n?wait=1s"} {
		status, header, body := m.Get(target)
		if status != http.StatusTooManyRequests || header.Get("Retry-After") == "" || problemCode(body) != "throttled" {
			t.Errorf("GET %s over the limit returned %d %q %v, want 429 throttled with Retry-After", target, status, body, header)
		}
	}
	if status := m.Status("/v1/znodes"); status != http.StatusOK {
		t.Errorf("an ordinary read at the stream limit returned %d, want 200", status)
	}
	w, err := m.Client().Put(t.Context(), "/n", nil, client.Any())
	if err != nil {
		t.Fatalf("a write at the stream limit failed: %v, want it to succeed", err)
	}
	for _, s := range streams {
		s.await(t, fmt.Sprintf("id: %d\n", w.Zxid))
	}
	streams[0].conn.Close()
	harness.Eventually(t, endTime, "a long poll is accepted again", func() bool {
		return m.Status("/v1/znodes/absent?wait=10ms") == http.StatusNotFound
	})
}

// Each invalid request gets the right status and error code. The session survives them, and no session ID appears in the
// log or the metrics.
func TestInvalidSessionAndWatchRequestsAreRefused(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	l := openHTTPSession(t, m.Alone(), time.Minute, "/mine")
	other := openHTTPSession(t, m.Alone(), time.Minute, "")
	huge := strings.Repeat("/x", 1<<16)
	for _, c := range []struct {
		method, target, session, body string
		status                        int
		code                          string
	}{
		{"POST", "/v1/sessions?timeout=forever", "", "", 400, "bad_arguments"},
		{"POST", "/v1/sessions?timeout=-1s", "", "", 400, "bad_arguments"},
		{"POST", "/v1/sessions?tiemout=10s", "", "", 400, "bad_arguments"},
		{"POST", "/v1/sessions/" + unknownSessionID + "/keepalive", "", "", 410, "session_expired"},
		{"POST", "/v1/sessions/" + l.Owner + "/keepalive", "", "", 400, "bad_arguments"},
		{"POST", "/v1/sessions/" + strings.ToUpper(l.ID) + "x/keepalive", "", "", 400, "bad_arguments"},
		{"POST", "/v1/sessions/%2e%2e/keepalive", "", "", 400, "bad_arguments"},
		{"POST", "/v1/keepalive", "", `["` + unknownSessionID + `",`, 400, "bad_arguments"},
		{"POST", "/v1/keepalive", "", "[" + strings.Repeat(`"`+unknownSessionID+`",`, 1<<16) + `"x"]`, 413, "too_large"},
		{"GET", "/v1/sessions/s999", "", "", 410, "session_expired"},
		{"GET", "/v1/sessions/" + l.ID + "/nothing", "", "", 404, "no_route"},
		{"PUT", "/v1/sessions/" + l.ID, "", "", 405, "method_not_allowed"},
		{"POST", "/v1/sessions/" + l.ID + "/watches", "", `{"path":"/n","mode":"sometimes"}`, 400, "bad_arguments"},
		{"POST", "/v1/sessions/" + l.ID + "/watches", "", `{"path":"n","mode":"data"}`, 400, "bad_arguments"},
		{"POST", "/v1/sessions/" + l.ID + "/watches", "", `{"path":"` + huge + `","mode":"data"}`, 413, "too_large"},
		{"POST", "/v1/sessions/" + l.ID + "/watches", "", `{"path":"/absent","mode":"data"}`, 404, "no_node"},
		{"DELETE", "/v1/sessions/" + l.ID + "/watches?path=/absent", "", "", 404, "no_watch"},
		{"GET", "/v1/sessions/" + l.ID + "/events?since=yesterday", "", "", 400, "bad_arguments"},
		{"GET", "/v1/watch/n?since=-1", "", "", 400, "bad_arguments"},
		{"GET", "/v1/watch/n?events=all", "", "", 400, "bad_arguments"},
		{"GET", "/v1/watch/n?path=/m", "", "", 400, "bad_arguments"},
		{"GET", "/v1/znodes/n?wait=1h", "", "", 400, "bad_arguments"},
		{"POST", "/v1/znodes/e?mode=ephemeral", "", "", 400, "bad_arguments"},
		{"POST", "/v1/znodes/e?mode=ephemeral", unknownSessionID, "", 410, "session_expired"},
		{"POST", "/v1/znodes/e?mode=ephemeral", other.Owner, "", 400, "bad_arguments"},
		{"POST", "/v1/znodes/mine/below", l.ID, "", 409, "no_children_for_ephemerals"},
		{"GET", "/v1/znodes", unknownSessionID, "", 410, "session_expired"},
	} {
		status, body := sendOnce(t, c.method, m.URL+c.target, c.session, c.body)
		if status != c.status || problemCode(body) != c.code {
			t.Errorf("%s %.80s with the session %q and the body %.60q returned %d %.200s, want %d %s",
				c.method, c.target, c.session, c.body, status, body, c.status, c.code)
		}
	}
	if status, _ := sendOnce(t, http.MethodPost, m.URL+"/v1/sessions/"+l.ID+"/keepalive", "", ""); status != http.StatusOK {
		t.Errorf("a keepalive after the invalid requests returned %d, want 200", status)
	}
	for _, id := range []string{l.ID, other.ID} {
		if m.Log.Has(id) {
			t.Error("the log contains a secret session ID")
		}
		if _, _, metrics := m.Get("/metrics"); strings.Contains(metrics, id) {
			t.Error("the metrics contain a secret session ID")
		}
	}
}
