package httpapi_test

import (
	"bufio"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/internal/service/limits"
	"holt/internal/service/login"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// After a lagging stream has been sent the state again, it gets the next change immediately, not with the next bookmark.
func TestALaggingStreamIsLiveAgainRightAfterItsStateIsResent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes(), func(c *apitest.Config) { c.StreamWriteTimeout = time.Hour })
		w.do("create /a")
		conn := w.rawWatch("/v1/watch/a?initial=true")
		synctest.Wait() // The server's first write is now blocked.
		for range 200 {
			w.do("set /a x")
		}
		w.evictEventBuffer()
		synctest.Wait()
		res, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatalf("reading the response to the lagging watch failed: %v, want a stream", err)
		}
		e := &eventReader{r: bufio.NewReader(res.Body)}
		for opens := 0; opens < 2; {
			next, err := e.next()
			if err != nil {
				t.Fatalf("the lagging stream ended with %v after %d open events, want 2", err, opens)
			}
			if next.name == "open" {
				opens++
			}
		}
		changed := time.Now()
		z := w.do("set /a y")
		if next, err := e.next(); err != nil || next.String() != message(z, "NodeDataChanged /a") {
			t.Errorf("the next event is %s (%v), want the change of /a", next, err)
		}
		if took := time.Since(changed); took > time.Second {
			t.Errorf("the change arrived after %v, want at most 1s", took)
		}
		_ = conn.Close()
	})
}

// Twenty clients that stop reading are each due a watch message of several megabytes, without include=data. Only as
// many messages as fit in MaxStreamBytes are sent. The other streams get an SSE comment that they are waiting for
// buffer space.
func TestLargeMessagesWaitForBufferSpace(t *testing.T) {
	tier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		const clients = 20
		w := newStreamServer(t, newPipes())
		var big znode.Path
		path := ""
		for range 16 {
			path += "/" + strings.Repeat("x", 250)
			big = znode.MustPath(path)
			w.run(nil, znode.CreateOp(big, "", znode.Persistent))
		}
		now, _ := w.State()
		zxid := strconv.FormatUint(uint64(now.Zxid), 10)
		var ops []znode.Op
		for range znode.BatchOps {
			ops = append(ops, znode.SetOp(big, ""))
		}
		w.run(nil, ops...)
		fit := httpapi.MaxStreamBytes / (znode.BatchOps * len(path))
		given, waiting := 0, 0
		for range clients {
			conn := w.rawWatch("/v1/watch?recursive=true&since=" + zxid)
			defer conn.Close()
			res, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Fatalf("reading the response to watch %d failed: %v, want a stream", given+waiting, err)
			}
			for lines := bufio.NewReader(res.Body); ; {
				line, err := lines.ReadString('\n')
				if err != nil {
					t.Fatalf("stream %d ended with %v, want a message or a comment about buffer space", given+waiting, err)
				}
				if strings.HasPrefix(line, ": waiting for buffer space") {
					waiting++
					break
				}
				if strings.HasPrefix(line, "id: ") && !strings.HasPrefix(line, "id: "+zxid+"\n") {
					given++
					break
				}
			}
		}
		if given > fit || given == 0 || given+waiting != clients {
			t.Errorf("%d messages are being sent and %d wait, want 1 to %d being sent and the rest waiting", given, waiting, fit)
		}
	})
}

// If a client reads the initial state of a watch slowly, the stream ends before that state is complete, either when
// StreamLife has passed or when the server shuts down.
func TestSlowInitialStateEndsAtTheStreamLifetimeOrAtShutdown(t *testing.T) {
	for name, data := range map[string]string{"small": "", "large": strings.Repeat("x", 20_000)} {
		for _, stops := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				// The client needs five minutes for the whole state. Only the cause under test may end the stream sooner.
				w := newStreamServer(t, newPipes(), func(c *apitest.Config) {
					c.StreamLife, c.StreamWriteTimeout = 2*time.Minute, time.Hour
					if stops {
						c.StreamLife = time.Hour
					}
				})
				w.do("create /a")
				const znodes = 300
				for i := range znodes {
					p := znode.MustPath("/a/" + strconv.Itoa(i) + strings.Repeat("-", 2000))
					w.run(nil, znode.CreateOp(p, data, znode.Persistent))
				}
				conn := w.rawWatch("/v1/watch?recursive=true&initial=true&include=data")
				defer conn.Close()
				res, err := http.ReadResponse(bufio.NewReader(conn), nil)
				if err != nil {
					t.Fatalf("%s data, shutdown = %t: reading the response failed: %v, want a stream", name, stops, err)
				}
				if stops {
					w.api.EndStreams()
				}
				e := &eventReader{r: bufio.NewReader(res.Body)}
				states := 0
				for ; ; states++ {
					next, err := e.next()
					if err != nil {
						break
					}
					if next.name != "state" {
						t.Fatalf("%s data, shutdown = %t: after %d znodes, got %s, want the stream to end during the state events", name, stops, states, next)
					}
					time.Sleep(time.Second)
				}
				if states >= znodes {
					t.Errorf("%s data, shutdown = %t: received all %d znodes, want the stream to end earlier", name, stops, states)
				}
			})
		}
	}
}

// Large values wait while stalled streams fill MaxStreamBytes, and are sent once those streams have been disconnected.
func TestDisconnectedStreamsReturnTheirBufferSpace(t *testing.T) {
	tier.Slow(t)
	for _, target := range []string{"/v1/watch/a?include=data&initial", "/v1/watch/a?include=data&since=0"} {
		synctest.Test(t, func(t *testing.T) {
			const size = 1 << 20
			w := newStreamServer(t, newPipes())
			w.do("create /a " + strings.Repeat("\x00", size))
			for range httpapi.MaxStreamBytes / (size * len(`\u0000`)) {
				readUntil(t, w.rawWatch(target), `\u0000`)
			}
			if got := readUntil(t, w.rawWatch(target), `\u0000`); !strings.Contains(got, "waiting for buffer space") {
				t.Errorf("%s sent %q, want it to wait for buffer space first", target, got)
			}
		})
	}
}

// Two streams that are sending the same large message each get it in the form that they asked for.
func TestALargeMessageHasDataOnlyOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		streams := map[bool]*eventReader{
			false: openRawStream(t, w.rawWatch("/v1/watch/a")),
			true:  openRawStream(t, w.rawWatch("/v1/watch/a?include=data")),
		}
		w.run(nil, slices.Repeat([]znode.Op{znode.PutOp(znode.MustPath("/a"), "value")}, 500)...)
		synctest.Wait()
		for want, stream := range streams {
			if e, err := stream.next(); err != nil || e.name != "message" || strings.Contains(e.data, "value") != want {
				t.Errorf("got %.150s and the error %v, want a message with data = %t", e, err, want)
			}
		}
	})
}

// pacedReader reads 16 KiB per second, the slowest rate at which a stream must survive.
type pacedReader struct{ io.Reader }

func (r pacedReader) Read(b []byte) (int, error) {
	const rate = 16 << 10
	n, err := r.Reader.Read(b[:min(len(b), rate)])
	time.Sleep(time.Duration(n) * time.Second / rate)
	return n, err
}

// A slow client receives a large value and the change after it. A client that stops in the middle of the value is cut off after
// the write timeout and a second for each MiB.
func TestALargeValueReachesASlowReader(t *testing.T) {
	for name, query := range map[string]string{"message": "&since=0", "initial state": "&initial=true"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newStreamServer(t, newPipes())
				value := strings.Repeat("x", 1_000_000)
				w.do("create /a " + value)
				slow, stalled := w.rawWatch("/v1/watch/a?include=data"+query), w.rawWatch("/v1/watch/a?include=data"+query)
				received := make(chan string)
				go func() { received <- readSlowlyUntil(slow, "small") }()
				readUntil(t, stalled, "xxx")
				synctest.Wait()
				w.do("set /a small")
				time.Sleep(httpapi.DefaultStreamWriteTimeout + 900*time.Millisecond)
				if n, _ := w.Hub.Streams(); n != 2 {
					t.Errorf("%d streams remain before the value's time is up, want both", n)
				}
				time.Sleep(100 * time.Millisecond)
				if n, _ := w.Hub.Streams(); n != 1 {
					t.Errorf("%d streams remain after the value's time, want only the one that is read", n)
				}
				if got := <-received; !strings.Contains(got, value) || !strings.Contains(got, "small") {
					t.Errorf("the slow client received %d bytes, want the large value and then the small one", len(got))
				}
			})
		})
	}
}

// A kernel accepts data for a slow program in growing steps, which can be further apart than the write timeout.
func TestAReaderThatAcceptsDataInStepsKeepsItsStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		w.do("create /a " + strings.Repeat("x", 1_000_000))
		conn := w.rawWatch("/v1/watch/a?include=data&since=0")
		for _, kibibytes := range []int64{128, 256, 384, 64} {
			if _, err := io.CopyN(io.Discard, conn, kibibytes<<10); err != nil {
				t.Fatalf("reading a step of %d KiB failed: %v, want the stream to continue", kibibytes, err)
			}
			time.Sleep(time.Duration(kibibytes) * time.Second / 16)
		}
		time.Sleep(httpapi.DefaultStreamWriteTimeout + 3*time.Second)
		if n, _ := w.Hub.Streams(); n != 0 {
			t.Errorf("%d streams remain after the client has stopped reading, want none", n)
		}
	})
}

// The kernel of a client that has stopped reading may take a little more shortly before the write timeout.
func TestALittleProgressDoesNotRenewTheWriteTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		w.do("create /a " + strings.Repeat("x", 1_000_000))
		conn := w.rawWatch("/v1/watch/a?include=data&since=0")
		for _, pause := range []time.Duration{8 * time.Second, 7 * time.Second} {
			if _, err := io.CopyN(io.Discard, conn, 32<<10); err != nil {
				t.Fatalf("reading before the write timeout failed: %v, want the stream to continue", err)
			}
			time.Sleep(pause)
		}
		if n, _ := w.Hub.Streams(); n != 0 {
			t.Errorf("%d streams remain 15 s after the client has stalled, want none", n)
		}
	})
}

// The response to a write in a session waits for the session's earlier events for as long as their stream lasts.
func TestAResponseWaitsForAStreamThatIsReadSlowly(t *testing.T) {
	for name, read := range map[string]func(stream io.Reader){
		"to its end": func(stream io.Reader) { readSlowlyUntil(stream, "the end of the test") },
		"and then not at all": func(stream io.Reader) {
			for range 2 {
				_, _ = io.CopyN(io.Discard, stream, 128<<10) // The test needs only the pauses.
				time.Sleep(8 * time.Second)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newStreamServer(t, newPipes())
				id, key, _ := w.openSession(1)
				w.run(&key, znode.AddWatchOp(znode.MustPath("/a"), znode.PersistentWatch))
				stream := w.rawWatch(events(id) + "?include=data")
				go read(stream)
				synctest.Wait()
				w.do("create /a " + strings.Repeat("x", 400_000))
				conn := w.sendText("PUT /v1/znodes/b HTTP/1.1\r\nHost: localhost\r\nHolt-Session: " + id + "\r\n\r\n")
				if res, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil {
					t.Errorf("reading the response to the write failed: %v, want 201", err)
				} else if _ = res.Body.Close(); res.StatusCode != http.StatusCreated {
					t.Errorf("the write got the status %d, want 201", res.StatusCode)
				}
				_ = stream.Close()
				time.Sleep(time.Minute) // The reader may still be pausing.
			})
		})
	}
}

// readSlowlyUntil returns the body of a stream up to the line that contains last, or up to its end.
func readSlowlyUntil(conn io.Reader, last string) string {
	res, err := http.ReadResponse(bufio.NewReader(pacedReader{conn}), nil)
	if err != nil {
		return ""
	}
	var text strings.Builder
	for lines := bufio.NewReader(res.Body); ; {
		line, err := lines.ReadString('\n')
		text.WriteString(line)
		if err != nil || strings.Contains(line, last) {
			return text.String()
		}
	}
}

// Until a stream has named a leader, clients leave it after 5 s of silence. A stream that waits for its initial state must
// therefore not be silent, unless its member has no leader.
func TestAStreamThatWaitsForItsTurnIsSilentOnlyWithoutALeader(t *testing.T) {
	const clientPatience = 5 * time.Second
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		w.do("create /a")
		defer takeInitialStates(w)()
		conn := w.rawWatch("/v1/watch/a?initial=true")
		for range 20 {
			conn.SetReadDeadline(time.Now().Add(clientPatience))
			readUntil(t, conn, "waiting for a turn")
		}

		w.Fail(apitest.Faults{NoLeader: true})
		began := time.Now()
		for err := error(nil); err == nil && time.Since(began) < time.Minute; {
			conn.SetReadDeadline(time.Now().Add(clientPatience))
			_, err = conn.Read(make([]byte, 100))
		}
		if took := time.Since(began); took > 2*clientPatience {
			t.Errorf("a client would have left the member without a leader after %v, want at most %v", took, 2*clientPatience)
		}
	})
}

// takeInitialStates fills the pool of initial states until the result is called.
func takeInitialStates(w *streamServer) (release func()) {
	var others limits.Claim
	httpapi.LimitsOf(w.api).Open(&others, limits.ClientID{}, time.Now())
	others.Force(limits.InitialStates, 2*httpapi.MaxDumps)
	return others.Close
}

// The initial state is read after the wait, so it may be newer than a revocation.
func TestALoginIsCheckedAfterTheWaitForAnInitialState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		secret, hash := login.NewToken()
		change := func(action znode.AccountAction) {
			op := (&znode.AccountChange{Action: action, User: "app", Token: znode.Token{Hash: hash}}).Op()
			if action == znode.SetUser {
				op = (&znode.AccountChange{Action: action, User: "app"}).Op()
			}
			root, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
			if res, err := w.Propose(t.Context(), &znode.Txn{Who: root, Ops: []znode.Op{op}}); err != nil || res.Code != znode.OK {
				t.Fatalf("changing the account = %v, %v; want success", res, err)
			}
		}
		change(znode.SetUser)
		change(znode.CreateToken)
		release := takeInitialStates(w)
		c := w.watch("/v1/watch/a?initial=true&include=data", "Authorization: Bearer "+secret)
		change(znode.RevokeToken)
		w.do("create /a replaced")
		release()
		c.wantStreamEnd()
	})
}

// A client decides how long it takes to accept a large message. The state that follows a reset in the same batch may therefore be
// newer than a revocation.
func TestALoginIsCheckedBeforeAStateIsSentAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		secret, hash := login.NewToken()
		asRoot := func(op znode.Op) {
			root, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
			if res, err := w.Propose(t.Context(), &znode.Txn{Who: root, Ops: []znode.Op{op}}); err != nil || res.Code != znode.OK {
				t.Fatalf("proposing %v = %v, %v; want success", op.Kind, res, err)
			}
		}
		asRoot((&znode.AccountChange{Action: znode.SetUser, User: "app"}).Op())
		asRoot((&znode.AccountChange{Action: znode.CreateToken, User: "app", Token: znode.Token{Hash: hash}}).Op())
		since := w.do("create /a", "create /a/hidden")
		asRoot(znode.SetACLOp(znode.MustPath("/a/hidden"), readableBy("ann")))
		w.do("create /a/large " + strings.Repeat("x", 100_000))
		asRoot(znode.SetACLOp(znode.MustPath("/a/hidden"), readableBy("app")))
		conn := w.sendText("GET /v1/watch/a?recursive&initial&include=data&since=" + strconv.FormatUint(uint64(since), 10) +
			" HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nAuthorization: Bearer " + secret + "\r\n\r\n")
		readUntil(t, conn, "xxx")

		asRoot((&znode.AccountChange{Action: znode.RevokeToken, User: "app", Token: znode.Token{Hash: hash}}).Op())
		w.do("set /a replaced")
		if rest, _ := io.ReadAll(conn); strings.Contains(string(rest), "replaced") {
			t.Error("the stream sent a value that was written after its token was revoked, want it to end first")
		}
	})
}
