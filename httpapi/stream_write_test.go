package httpapi_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/internal/base/certs"
	"holt/internal/service"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// openRawStream reads the response on conn up to the open event, and returns a reader of the events that follow.
func openRawStream(t *testing.T, conn net.Conn) *eventReader {
	t.Helper()
	if err := conn.SetDeadline(time.Now().Add(hangTimeout)); err != nil {
		t.Fatal(err)
	}
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatalf("reading the response to the watch failed: %v, want a stream", err)
	}
	events := &eventReader{r: bufio.NewReader(res.Body)}
	if e, err := events.next(); err != nil || e.name != "open" {
		t.Fatalf("the stream begins with %s, %v, want an open event", e, err)
	}
	return events
}

// smallBufferListener accepts TCP connections whose send buffers fill up quickly.
type smallBufferListener struct{ net.Listener }

func listenWithSmallBuffers(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return smallBufferListener{l}
}

func (l smallBufferListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return c, c.(*net.TCPConn).SetWriteBuffer(64 << 10)
}

// overfillStream opens two streams, of which one is not read, and sends more small messages than that one's socket
// holds. The other stream must receive each message before the next is written. overfillStream returns the unread
// stream and the messages.
func overfillStream(t *testing.T, w *streamServer, rawWatch func(target string) net.Conn) (stalled *eventReader, sent []string) {
	t.Helper()
	path := ""
	for range 14 {
		path += "/" + strings.Repeat("x", 250)
		w.do("create " + path)
	}
	stalled = openRawStream(t, rawWatch("/v1/watch"+path))
	healthy := w.watch("/v1/watch" + path)
	healthy.next()
	for range 200 {
		want := message(w.do("set "+path+" x"), "NodeDataChanged "+path)
		healthy.wantEvents(want)
		sent = append(sent, want)
	}
	return stalled, sent
}

// serveTLS adds a TLS port with small buffers to w, and returns the equivalent of rawWatch for that port.
func serveTLS(t *testing.T, w *streamServer) (rawWatch func(target string) net.Conn) {
	t.Helper()
	ca, l, log := newCA(t), listenWithSmallBuffers(t), slog.New(slog.DiscardHandler)
	set := issue(t, ca.IssueMember, certs.For{Name: "ash", Hosts: []string{"127.0.0.1"}}, ca)
	config := &tls.Config{NextProtos: []string{"http/1.1"}, Certificates: []tls.Certificate{*set.Cert}}
	server := httpapi.NewServer("", w.api.Handler(), log)
	var served sync.WaitGroup
	served.Go(func() {
		_ = server.Serve(httpapi.SecureListener(l, httpapi.TLS{Config: func() *tls.Config { return config }, Logger: log}))
	})
	t.Cleanup(func() { _ = server.Close(); served.Wait() })
	return func(target string) net.Conn {
		conn, err := tls.Dial("tcp", l.Addr().String(), &tls.Config{RootCAs: set.Roots})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", target); err != nil {
			t.Fatal(err)
		}
		return conn
	}
}

// withAndWithoutTLS calls check with the results of overfillStream, for a plaintext stream and for one over TLS.
func withAndWithoutTLS(t *testing.T, writeTimeout time.Duration, check func(t *testing.T, w *streamServer, stalled *eventReader, sent []string)) {
	for _, transport := range []string{"plaintext", "TLS"} {
		t.Run(transport, func(t *testing.T) {
			w := newStreamServer(t, listenWithSmallBuffers(t), func(c *apitest.Config) { c.StreamWriteTimeout = writeTimeout })
			rawWatch := w.rawWatch
			if transport == "TLS" {
				rawWatch = serveTLS(t, w)
			}
			stalled, sent := overfillStream(t, w, rawWatch)
			check(t, w, stalled, sent)
		})
	}
}

func TestAStalledStreamDelaysNoOtherAndLaterReceivesEveryMessage(t *testing.T) {
	tier.Race(t)
	withAndWithoutTLS(t, time.Hour, checkStalledStreamCatchesUp)
}

func checkStalledStreamCatchesUp(t *testing.T, _ *streamServer, stalled *eventReader, sent []string) {
	for i, want := range sent {
		if got, err := stalled.next(); err != nil || got.String() != want {
			t.Fatalf("message %d of the stalled stream is %.80s, %v; want %.80s", i, got, err, want)
		}
	}
}

// A stream whose client stops reading is aborted after the write timeout, with and without TLS. The messages that did
// arrive are intact and in order.
func TestAStreamThatStallsDuringAPushIsCutOff(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	withAndWithoutTLS(t, 200*time.Millisecond, checkStalledStreamIsCutOff)
}

func checkStalledStreamIsCutOff(t *testing.T, w *streamServer, stalled *eventReader, sent []string) {
	for limit := time.Now().Add(hangTimeout); ; time.Sleep(10 * time.Millisecond) {
		if streams, _ := w.Hub.Streams(); streams == 1 {
			break
		} else if time.Now().After(limit) {
			t.Fatalf("%d streams are open long after the write timeout, want only the one that is read", streams)
		}
	}
	for i, want := range sent {
		got, err := stalled.next()
		if err == io.EOF {
			t.Fatal("the stalled stream ended normally, want it aborted")
		} else if err != nil {
			return
		} else if got.String() != want {
			t.Fatalf("message %d is %.80s, want %.80s", i, got, want)
		}
	}
	t.Error("the stalled stream received every message, want it aborted")
}

// A stream receives small and large messages in zxid order, although different goroutines write the two kinds.
func TestSmallAndLargeMessagesStayInOrder(t *testing.T) {
	w := newStreamServer(t, nil)
	w.do("create /a")
	c := w.watch("/v1/watch/a")
	c.next()
	var sent []string
	for i := range 50 {
		ops, events := []znode.Op{}, []string{}
		for range []int{1, 1, 16, 1, 200}[i%5] {
			ops, events = append(ops, znode.SetOp(znode.MustPath("/a"), "x")), append(events, "NodeDataChanged /a")
		}
		sent = append(sent, message(w.run(nil, ops...).Zxid, events...))
	}
	c.wantEvents(sent...)
}

func TestAnHTTP10StreamReceivesNoChunks(t *testing.T) {
	tier.Race(t)
	w := newStreamServer(t, nil)
	conn, err := w.dial()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := fmt.Fprint(conn, "GET /v1/watch/a HTTP/1.0\r\nHost: localhost\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	events := openRawStream(t, conn)
	for _, op := range []string{"create /a", "delete /a", "create /a"} {
		w.do(op)
		if line, err := events.r.ReadString('\n'); err != nil || !strings.HasPrefix(line, "id: ") {
			t.Fatalf("the event for %q begins with %q, %v, want an id field and no chunk header", op, line, err)
		}
		if _, err := events.next(); err != nil {
			t.Fatalf("reading the rest of the event for %q failed: %v, want a complete event", op, err)
		}
	}
}

// slowUsers is a users file whose password comparison blocks until release is closed if the hash is marked as slow.
type slowUsers struct {
	editableUsers
	comparing chan struct{} // receives a value when such a comparison begins
	release   chan struct{}
}

func (u *slowUsers) Fits(hash, password string) bool {
	if strings.HasPrefix(hash, "slow:") {
		select {
		case u.comparing <- struct{}{}:
		default:
		}
		<-u.release
	}
	return u.editableUsers.Fits(hash, password)
}

// A user's password changes in the users file, and checking the stream's password against the new hash is slow.
// Meanwhile, that user's stream gets no events and another stream gets them all. The user's stream then ends with a
// bookmark.
func TestAChangedPasswordEndsAStreamWithoutDelayingOthers(t *testing.T) {
	tier.Race(t)
	file := &slowUsers{comparing: make(chan struct{}, 1), release: make(chan struct{})}
	file.hashes.Store("fay", "salt:fay")
	w := newStreamServer(t, nil, func(c *apitest.Config) { c.Login.Users = file })
	release := sync.OnceFunc(func() { close(file.release) })
	defer release()
	w.do("create /a")
	revoked := w.watch("/v1/watch/a", "Authorization: Basic "+base64.StdEncoding.EncodeToString([]byte("fay:fay")))
	other := w.watch("/v1/watch/a")
	revoked.next()
	other.next()
	before := w.do("set /a x")
	revoked.wantEvents(message(before, "NodeDataChanged /a"))
	other.wantEvents(message(before, "NodeDataChanged /a"))

	file.hashes.Store("fay", "slow:changed")
	other.wantEvents(message(w.do("set /a y"), "NodeDataChanged /a"))
	<-file.comparing
	other.wantEvents(message(w.do("set /a z"), "NodeDataChanged /a"))
	release()
	revoked.wantEvents(mark("bookmark", before))
	revoked.wantStreamEnd()
}

// The messages that shared workers write to an idle stream arrive, and the metrics count each of them once.
func TestPushedMessagesArriveAndAreCounted(t *testing.T) {
	const messages = 20
	counts := &streamCounters{}
	w := newStreamServer(t, nil, func(c *apitest.Config) {
		c.Metrics = counts
		c.Heartbeat = time.Hour
	})
	w.do("create /a")
	c := w.watch(subtreeOfA, "Prefer: documents")
	c.next()
	for range messages {
		c.wantEvents(message(w.do("set /a x"), "NodeDataChanged /a"))
	}
	w.api.EndStreams()
	c.next()
	c.wantStreamEnd()
	counts.is(t, "sent", messages)
}

// interruptedReader is a service.Reader that runs a pending function before it returns the state.
type interruptedReader struct {
	service.Reader
	pending chan func()
}

func (r interruptedReader) State() (*znode.State, error) {
	select {
	case f := <-r.pending:
		f()
	default:
	}
	return r.Reader.State()
}

// A small message that arrives while a stream is preparing a large one neither overtakes nor replaces it.
func TestASmallMessageDoesNotDisplaceALargeOne(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // The shared worker then continues before the stream's goroutine wakes.
	pending := make(chan func(), 1)
	w := newStreamServer(t, nil, func(c *apitest.Config) {
		c.Reader = interruptedReader{c.Reader, pending}
		c.Heartbeat = time.Hour
	})
	long := "/a/" + strings.Repeat("x", 5000)
	w.do("create /a", "create "+long)
	c := w.watch(subtreeOfA)
	c.next()
	for range 10 {
		pending <- func() {
			w.do("set /a x")
			runtime.Gosched()
		}
		z := w.do("set " + long + " x")
		c.wantEvents(message(z, "NodeDataChanged "+long), message(z+1, "NodeDataChanged /a"))
	}
}

// A response to a session is released as soon as a shared worker has written the event that precedes it.
func TestAPushedEventReleasesTheResponsesOfItsSession(t *testing.T) {
	w := newStreamServer(t, nil, func(c *apitest.Config) { c.Heartbeat = time.Hour })
	w.do("create /a")
	id, key, _ := w.openSession(1)
	w.run(&key, znode.AddWatchOp(znode.MustPath("/a"), znode.PersistentWatch))
	w.watch(events(id)).next()
	for range 10 {
		res := w.sendRequest(t.Context(), "PUT /v1/znodes/a", "Holt-Session: "+id)
		res.Body.Close()
		if res.StatusCode != http.StatusOK {
			t.Fatalf("the write returned %s, want 200", res.Status)
		}
	}
}

// fullSocket is an in-memory connection that poses as a socket with a full send buffer. A push to it takes a millisecond
// and writes nothing.
type fullSocket struct{ net.Conn }

func (fullSocket) SyscallConn() (syscall.RawConn, error) { return fullRawSocket{}, nil }

type fullRawSocket struct{ syscall.RawConn }

func (fullRawSocket) Control(func(fd uintptr)) error {
	time.Sleep(time.Millisecond)
	return nil
}

type fullSocketListener struct{ net.Listener }

func (l fullSocketListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return fullSocket{c}, nil
}

// pushStage has an open stream of the document /a on a fullSocket. The stream learns of changes only through publish.
type pushStage struct {
	streamStage
	hub    *watch.Hub
	counts streamCounters
	client *watcher
}

func withPushStage(t *testing.T, test func(s *pushStage)) {
	s := &pushStage{}
	withClients(t, func(c *apitest.Config) {
		withSuperuser(c)
		s.hub = watch.NewHub(watch.Config{})
		c.Hub = s.hub
		c.Metrics = &s.counts
	}, func(c *testClients) {
		defer synctest.Wait()
		defer s.hub.Close()
		c.SetSettings(znode.Settings{HistoryBytes: 32 << 20})
		s.testClients = c
		s.opened = c.session(modest)
		s.publish(s.stateAfter("put /a/x"))
		l := newPipes()
		srv := httpapi.NewServer("", c.api.Handler(), c.Config().Logger)
		c.handlers.Go(func() { _ = srv.Serve(httpapi.Listener(fullSocketListener{l})) })
		defer srv.Close()
		transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return l.dial() }}
		w := &streamServer{t: c.t, clients: &http.Client{Transport: transport}, waits: time.Second} // A heartbeat comes later.
		s.client = w.watch(subtreeOfA, "Prefer: documents")
		s.client.next()
		test(s)
	})
}

func (s *pushStage) stateAfter(steps ...string) *znode.State {
	s.t.Helper()
	for _, step := range steps {
		s.perform(step)
	}
	return s.state()
}

func (s *pushStage) publish(states ...*znode.State) {
	for _, state := range states {
		s.hub.Publish(state)
		synctest.Wait()
	}
}

func (s *pushStage) wantAccessReset(z znode.Zxid) {
	s.t.Helper()
	if e := s.client.next(); e.name != "reset" || !strings.Contains(e.data, `"reason":"access"`) {
		s.t.Fatalf("the next event is %s, want a reset with the reason access", e)
	}
	s.client.wantEvents(mark("open", z))
}

// A message that the socket does not accept at once arrives without waiting for another event. So does a message that
// follows meanwhile, and each is counted once.
func TestMessagesThatFindTheSocketFullArrivePromptly(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // The shared worker then continues before the stream's goroutine wakes.
	withPushStage(t, func(s *pushStage) {
		for _, burst := range []int{1, 2} {
			var want []string
			for range burst {
				state := s.stateAfter("put /a/x")
				s.publish(state)
				want = append(want, message(state.Zxid, "NodeDataChanged /a/x"))
			}
			s.client.wantEvents(want...)
		}
		synctest.Wait()
		s.counts.is(s.t, "sent", 3)
	})
}

func TestAnOmittedEphemeralDoesNotHideGainedAccess(t *testing.T) {
	withPushStage(t, func(s *pushStage) {
		gained := s.stateAfter("policy /a/x ann", "policy /a/x anyone")
		s.publish(s.stateAfter("ephemeral /a/e"))
		s.wantAccessReset(gained.Zxid)
	})
}

func TestAChangeThatAResetCoversIsNotSentAfterIt(t *testing.T) {
	withPushStage(t, func(s *pushStage) {
		hidden := s.stateAfter("put /a/secret?acl=world:anyone:a", "delete /a/secret")
		covered := s.stateAfter("put /a/x")
		s.publish(hidden, covered)
		s.wantAccessReset(covered.Zxid)
		time.Sleep(time.Second)
		later := s.stateAfter("put /a")
		s.publish(later)
		s.client.wantEvents(message(later.Zxid, "NodeDataChanged /a"))
	})
}
