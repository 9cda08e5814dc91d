package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/r3labs/sse/v2"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/tier"
)

// summarize abbreviates a message, for example to open@3 or @4.
func summarize(m client.Message) string {
	s := fmt.Sprintf("%s@%d", m.Kind, m.Zxid)
	if m.Znode != nil {
		s += m.Znode.Path
	}
	if m.Reason != "" {
		s += ":" + m.Reason
	}
	return s
}

// watching returns a client of the hosts a, b and c.
func watching(t *testing.T, n *network) *client.Client {
	return connect(t, client.Config{Endpoints: []string{"a", "b", "c"}, HTTP: &http.Client{Transport: n}, Timeout: 10 * time.Second})
}

// listen collects messages until it has the given number, the watch ends or an error occurs.
func listen(ctx context.Context, c *client.Client, want client.WatchOptions, enough int) (got []string, err error) {
	for m, err := range c.Watch(ctx, want) {
		if err != nil {
			return got, err
		}
		if got = append(got, summarize(m)); len(got) == enough {
			return got, nil
		}
	}
	return got, nil
}

// A watch's connection breaks in the middle of a message, the second member is down, and the third repeats earlier
// events. The watch resumes from its last complete message and delivers each event once.
func TestWatchResumesOnAnotherMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{}
		n.answer = func(host string, r *http.Request) (*http.Response, error) {
			switch host {
			case "a":
				return streamOf(r, "retry: 10\n\n", open(3), change(4), change(5), change(6)[:40], io.ErrUnexpectedEOF)
			case "b":
				return nil, errDial
			}
			return streamOf(r, open(5), change(4)+change(5)+change(6), bookmark(9, "c"), change(10), hang{})
		}
		c := watching(t, n)
		got, err := listen(t.Context(), c, client.WatchOptions{Paths: []string{"/a"}}, 6)
		if want := []string{"open@3", "@4", "@5", "@6", "bookmark@9", "@10"}; err != nil || !slices.Equal(got, want) {
			t.Errorf("received %q, %v; want %q", got, err, want)
		}
		if want := []string{"a", "b 5", "c 5"}; !slices.Equal(n.hosts(), want) {
			t.Errorf("the hosts and resume positions of the requests are %q, want %q", n.hosts(), want)
		}
		if c.Zxid() != 10 {
			t.Errorf("Zxid() = %d, want 10", c.Zxid())
		}
	})
}

// A watch delivers every change once and in order, even if buffered messages still arrive from a connection that it has
// abandoned after the idle timeout.
func TestAnAbandonedConnectionLeavesNoGap(t *testing.T) {
	const last = 100
	synctest.Test(t, func(t *testing.T) {
		n := &network{}
		n.answer = func(host string, r *http.Request) (*http.Response, error) {
			parts := []any{open(3)}
			if host == "a" {
				parts = append(parts, time.Minute)
				r = r.WithContext(t.Context()) // The body outlives the idle timeout.
			}
			for zxid := 4; zxid <= last; zxid++ {
				parts = append(parts, change(zxid), time.Millisecond)
			}
			return streamOf(r, parts...)
		}
		next := uint64(3)
		for m, err := range watching(t, n).Watch(t.Context(), client.WatchOptions{Paths: []string{"/a"}}) {
			if err != nil || m.Zxid != next {
				t.Fatalf("the watch yielded %s, %v; want zxid %d", summarize(m), err, next)
			}
			if next++; next > last {
				break
			}
		}
		if next <= last {
			t.Errorf("the watch ended before zxid %d, want every change up to %d", next, last)
		}
	})
}

// Wherever the connection breaks, no event is lost or delivered twice.
func TestWatchResumesExactlyWhereverItsConnectionBreaks(t *testing.T) {
	whole := open(3) + change(4) + ": a comment\n\n" + bookmark(5, "a") + change(6) + change(7)
	want := []string{"@4", "@6", "@7"}
	for cut := range len(whole) {
		ending := []any{io.EOF, io.ErrUnexpectedEOF}[cut%2]
		synctest.Test(t, func(t *testing.T) {
			n := &network{}
			n.answer = func(_ string, r *http.Request) (*http.Response, error) {
				if n.count() == 1 {
					return streamOf(r, whole[:cut], ending)
				}
				var after int
				if _, err := fmt.Sscan(r.Header.Get("Last-Event-ID"), &after); err != nil {
					after = 3
				}
				text := open(after)
				for _, z := range []int{4, 6, 7} {
					if z > after {
						text += change(z)
					}
				}
				return streamOf(r, text, hang{})
			}
			var got []string
			for m, err := range watching(t, n).Watch(t.Context(), client.WatchOptions{Paths: []string{"/a"}}) {
				if err != nil {
					t.Fatalf("with a break at byte %d, the watch yielded the error %v after %q, want none", cut, err, got)
				}
				if m.Kind == client.Changed {
					got = append(got, summarize(m))
				}
				if m.Zxid == 7 {
					break
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("with a break at byte %d, received %q, want %q", cut, got, want)
			}
		})
	}
}

// A watch delivers reset events and continues after them. It skips a reset to a lower zxid, which would
// make it read backwards, and reconnects instead.
func TestWatchReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{}
		n.answer = func(_ string, r *http.Request) (*http.Response, error) {
			if n.count() == 1 {
				return streamOf(r, open(30), change(31), named("reset", 40, `,"reason":"lagged","events":[{"type":"NodeDeleted","path":"/b"}]`), change(40), change(41))
			}
			if n.count() < 6 {
				return streamOf(r, named("reset", 2, `,"reason":"restored","events":[]`), open(2), change(3), hang{})
			}
			return streamOf(r, named("reset", 90, `,"reason":"restored","events":[]`), open(90), change(91), hang{})
		}
		c := watching(t, n)
		got, err := listen(t.Context(), c, client.WatchOptions{Paths: []string{"/a"}}, 6)
		if want := []string{"open@30", "@31", "reset@40:lagged", "@41", "reset@90:restored", "@91"}; err != nil || !slices.Equal(got, want) {
			t.Errorf("received %q, %v; want %q", got, err, want)
		}
		if c.Zxid() != 91 {
			t.Errorf("Zxid() = %d, want 91", c.Zxid())
		}
	})
}

// A reset event at zxid 40 does not lower Client.Zxid if the client has already seen zxid 50.
func TestAResetThatIsReadLateDoesNotLowerTheZxid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{}
		n.answer = func(_ string, r *http.Request) (*http.Response, error) {
			return streamOf(r, open(30), named("reset", 40, `,"reason":"restored","events":[]`), hang{})
		}
		c := watching(t, n)
		c.Seen(50) // The client has written since the restore.
		if _, err := listen(t.Context(), c, client.WatchOptions{Paths: []string{"/a"}}, 2); err != nil || c.Zxid() != 50 {
			t.Errorf("after the reset, Zxid() = %d and the watch's error is %v, want 50 and nil", c.Zxid(), err)
		}
	})
}

// A watch resumes at another member once its stream has been silent for 20 s. Comment lines in the stream count as
// activity.
func TestWatchNoticesSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{}
		n.answer = func(host string, r *http.Request) (*http.Response, error) {
			if host == "a" {
				return streamOf(r, open(3), 19*time.Second, ": all is well\n\n", 19*time.Second, ": all is well\n\n", hang{})
			}
			return streamOf(r, open(3), change(4), hang{})
		}
		began := time.Now()
		got, err := listen(t.Context(), watching(t, n), client.WatchOptions{Paths: []string{"/a"}}, 2)
		if want := []string{"open@3", "@4"}; err != nil || !slices.Equal(got, want) || !slices.Equal(n.hosts(), []string{"a", "b 3"}) {
			t.Errorf("received %q, %v from %q, want %q from a and then from b at zxid 3", got, err, n.hosts(), want)
		}
		if took := time.Since(began); took < (19+19+20)*time.Second || took > (19+19+21)*time.Second {
			t.Errorf("the watch moved after %v, want 58s to 59s", took)
		}
	})
}

// A watch that never opens names what its member was waiting for, whether the member falls silent or the caller gives up.
func TestAWatchThatKeepsWaitingNamesTheCause(t *testing.T) {
	const reason = "waiting for a turn to send the current state"
	for name, comments := range map[string]int{"silent member": 1, "deadline": 60} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &network{}
				n.answer = func(_ string, r *http.Request) (*http.Response, error) {
					return streamOf(r, append(slices.Repeat([]any{": " + reason + "\n", 2 * time.Second}, comments), hang{})...)
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				_, err := listen(ctx, watching(t, n), client.WatchOptions{Paths: []string{"/a"}}, 1)
				if err == nil || !strings.Contains(err.Error(), reason) || strings.Contains(err.Error(), "leader") {
					t.Errorf("Watch() failed with %v, want an error that says %q and blames no leader", err, reason)
				}
			})
		})
	}
}

// The watch leaves a member that sends no response headers for 5s.
func TestWatchNoticesAMemberThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{}
		n.answer = func(host string, r *http.Request) (*http.Response, error) {
			if host == "a" {
				<-r.Context().Done()
				return nil, r.Context().Err()
			}
			return streamOf(r, open(3), hang{})
		}
		began := time.Now()
		if got, err := listen(t.Context(), watching(t, n), client.WatchOptions{Paths: []string{"/a"}}, 1); err != nil || got[0] != "open@3" {
			t.Errorf("with a silent first member, the watch received %q, %v, want open@3", got, err)
		}
		if took := time.Since(began); took != 5*time.Second {
			t.Errorf("the watch opened after %v, want 5s", took)
		}
	})
}

// A watch reconnects if its member names no leader or cannot reach the resume position, even if health checks succeed.
// OnStatus reports the interruption and the recovery.
func TestWatchLeavesAMemberThatIsCutOff(t *testing.T) {
	for name, idle := range map[string]string{"it has no leader": bookmark(3, ""), "it cannot resume": ": waiting for zxid 3\n\n"} {
		synctest.Test(t, func(t *testing.T) {
			n := &network{}
			n.answer = func(_ string, r *http.Request) (*http.Response, error) {
				switch n.count() {
				case 1:
					return streamOf(r, open(3))
				case 2:
					return streamOf(r, slices.Repeat([]any{idle, 15 * time.Second}, 100)...)
				}
				return streamOf(r, open(3), change(4), hang{})
			}
			c := connect(t, client.Config{Endpoints: []string{"balancer"}, HTTP: &http.Client{Transport: n}})
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			var current []bool
			for m, err := range c.Watch(ctx, client.WatchOptions{Paths: []string{"/a"}, OnStatus: func(err error) { current = append(current, err == nil) }}) {
				if err != nil {
					t.Fatalf("%s: Watch() = %v, want the next change", name, err)
				}
				if m.Kind == client.Changed {
					break
				}
			}
			if want := []bool{true, false, true}; !slices.Equal(current, want) {
				t.Errorf("%s: the OnStatus calls (true for a nil error) were %v, want %v", name, current, want)
			}
		})
	}
}

// Before it reconnects, the client waits for the server's retry interval plus jitter.
func TestWatchWaitsForTheServersRetryInterval(t *testing.T) {
	took := map[time.Duration]bool{}
	for range 5 {
		synctest.Test(t, func(t *testing.T) {
			var cut time.Time
			n := &network{}
			n.answer = func(_ string, r *http.Request) (*http.Response, error) {
				if n.count() > 1 {
					took[time.Since(cut)] = true
					return streamOf(r, open(3), change(4), hang{})
				}
				cut = time.Now().Add(2 * time.Second)
				return streamOf(r, "retry: 8000\n\n", open(3), 2*time.Second)
			}
			c := connect(t, client.Config{Endpoints: []string{"a"}, HTTP: &http.Client{Transport: n}})
			if _, err := listen(t.Context(), c, client.WatchOptions{Paths: []string{"/a"}}, 2); err != nil {
				t.Errorf("Watch() = %v, want two messages", err)
			}
		})
	}
	for d := range took {
		if d < 8*time.Second || d > 10*time.Second+time.Millisecond {
			t.Errorf("the client paused for %v, want 8s to 10s", d)
		}
	}
	if len(took) < 2 {
		t.Errorf("the pauses were %v, want them to vary", took)
	}
}

// Once a watch has opened, it keeps reconnecting beyond the client's timeout. During an outage of an hour it sends 1 to
// 6 requests a second, and then it resumes.
func TestWatchOutlastsALongOutage(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		n := &network{}
		began := time.Now()
		n.answer = func(_ string, r *http.Request) (*http.Response, error) {
			switch {
			case n.count() == 1:
				return streamOf(r, open(3))
			case time.Since(began) < time.Hour && n.count()%2 == 0:
				return problemOf(r, 503, wire.NoLeader, "")
			case time.Since(began) < time.Hour:
				return nil, errDial
			}
			return streamOf(r, open(3), change(4), hang{})
		}
		got, err := listen(t.Context(), watching(t, n), client.WatchOptions{Paths: []string{"/a"}}, 2)
		if err != nil || !slices.Equal(got, []string{"open@3", "@4"}) {
			t.Errorf("received %q, %v, want open@3 and @4", got, err)
		}
		if n.count() > 3*2*3600 || n.count() < 3600 {
			t.Errorf("sent %d requests in an hour, want 1 to 6 a second", n.count())
		}
	})
}

// When a member ends a watch's stream, the watch resumes at another member within 250 ms, although the stream announced
// a retry interval of 5 s and the next endpoint is down.
func TestWatchLeavesAStoppedMemberPromptly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const connected = 2 * time.Second
		n := &network{}
		n.answer = func(host string, r *http.Request) (*http.Response, error) {
			switch host {
			case "a":
				return streamOf(r, "retry: 5000\n\n", open(3), connected)
			case "b":
				return nil, errDial
			}
			return streamOf(r, open(3), change(4), hang{})
		}
		stopped := time.Now().Add(connected)
		_, err := listen(t.Context(), watching(t, n), client.WatchOptions{Paths: []string{"/a"}}, 2)
		if took := time.Since(stopped); err != nil || took > 250*time.Millisecond {
			t.Errorf("the watch resumed after %v with the error %v, want no error within 250ms", took, err)
		}
	})
}

func TestShuffleSpreadsClientsOverTheMembers(t *testing.T) {
	for shuffle, want := range map[bool][]string{false: {"a"}, true: {"a", "b", "c"}} {
		n := &network{answer: func(_ string, r *http.Request) (*http.Response, error) { return streamOf(r, open(3)) }}
		for range 100 {
			c := connect(t, client.Config{Endpoints: []string{"a", "b", "c"}, Shuffle: shuffle, HTTP: &http.Client{Transport: n}})
			if _, err := listen(t.Context(), c, client.WatchOptions{Paths: []string{"/a"}}, 1); err != nil {
				t.Fatalf("with Shuffle = %t, Watch() = %v, want a message", shuffle, err)
			}
		}
		if got := slices.Compact(slices.Sorted(slices.Values(n.hosts()))); !slices.Equal(got, want) {
			t.Errorf("with Shuffle = %t, the clients used %q, want %q", shuffle, got, want)
		}
	}
}

// If the connection breaks after a reset event and before the new state is complete, a watch with Initial starts over:
// it delivers another reset and the whole state before the next change.
func TestWatchDeliversTheStateAfterAnInterruptedReset(t *testing.T) {
	reset := func(zxid int) string {
		return fmt.Sprintf("event: reset\ndata: {\"zxid\":%d,\"reason\":\"access\"}\n\n", zxid)
	}
	for _, c := range []struct {
		name, beforeBreak, state, want string
	}{
		{"before the state", reset(7), state("/a"), "open reset reset state open"},
		{"during the state", reset(7) + state("/a"), state("/a"), "open reset state reset state open"},
		{"at the same zxid", reset(5), state("/a"), "open reset reset state open"},
		{"with an empty state", reset(7), "", "open reset reset open"},
	} {
		synctest.Test(t, func(t *testing.T) {
			members := &network{}
			members.answer = func(_ string, r *http.Request) (*http.Response, error) {
				switch {
				case members.count() == 1:
					return streamOf(r, open(5), c.beforeBreak, errReset)
				case r.Header.Get("Last-Event-ID") != "" || r.URL.Query().Has("since"): // The reason for the reset has passed.
					return streamOf(r, open(5), change(9), hang{})
				case r.Header.Get("Holt-Zxid") == "":
					t.Errorf("%s: the new watch request lacks Holt-Zxid, want the header so that a lagging member does not serve it", c.name)
				}
				return streamOf(r, c.state, open(8), change(9), hang{})
			}
			holt := connect(t, client.Config{Endpoints: []string{"a"}, HTTP: &http.Client{Transport: members}})
			var kinds []string
			for m, err := range holt.Watch(t.Context(), client.WatchOptions{Paths: []string{"/a"}, Initial: true, Since: new(uint64(5))}) {
				if err != nil {
					t.Fatalf("%s: after %q, the watch yielded the error %v, want %q and then a change", c.name, kinds, err, c.want)
				}
				if m.Kind == client.Changed {
					break
				}
				kinds = append(kinds, string(m.Kind))
			}
			if got := strings.Join(kinds, " "); got != c.want {
				t.Errorf("%s: the messages before the next change were %q, want %q", c.name, got, c.want)
			}
		})
	}
}

// impatientBody fails once its reader has taken more than ten seconds, as a member cuts off a slow reader.
type impatientBody struct {
	io.ReadCloser
	opened time.Time
}

func (b impatientBody) Read(p []byte) (int, error) {
	if time.Since(b.opened) > 10*time.Second {
		return 0, errReset
	}
	return b.ReadCloser.Read(p)
}

// A caller needs much longer for a state than a member would wait for it. It gets every znode once, and then the changes,
// even if the first connection breaks before the state is complete.
func TestASlowCallerGetsTheWholeState(t *testing.T) {
	const znodes = 200
	for _, breaks := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			n := &network{}
			n.answer = func(_ string, r *http.Request) (*http.Response, error) {
				if r.Header.Get("Last-Event-ID") != "" {
					return streamOf(r, open(7), change(8), hang{})
				}
				parts := slices.Repeat([]any{state("/a")}, znodes)
				if n.count() > breaks {
					parts = append(parts, open(7), hang{})
				}
				res, err := streamOf(r, parts...)
				res.Body = impatientBody{res.Body, time.Now()}
				return res, err
			}
			got := map[client.Kind]int{}
			for m, err := range watching(t, n).Watch(t.Context(), client.WatchOptions{Paths: []string{"/"}, Recursive: true, Initial: true}) {
				if err != nil {
					t.Fatalf("with %d broken connections, Watch() = %v after the messages %v, want the whole state", breaks, err, got)
				}
				if m.Kind == client.Changed {
					break
				}
				got[m.Kind]++
				time.Sleep(time.Second)
			}
			if got[client.State] != (breaks+1)*znodes || got[client.Reset] != breaks || got[client.Open] != 1 {
				t.Errorf("with %d broken connections, the messages were %v, want %d states for each connection and one open", breaks, got, znodes)
			}
		})
	}
}

// A proxy may insert a comment and a blank line into a state. The connection keeps reading ahead, even if the caller is then
// busy with the last znode that has arrived.
func TestACommentDoesNotEndTheReadingAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{answer: func(_ string, r *http.Request) (*http.Response, error) {
			// After an event with an ID, the library reports a comment as an empty event.
			res, err := streamOf(r, open(5), "event: reset\ndata: {\"zxid\":7,\"reason\":\"lagged\"}\n\n",
				state("/a"), time.Second, ": keep-alive\n\n", state("/b"), open(7), hang{})
			res.Body = impatientBody{res.Body, time.Now()}
			return res, err
		}}
		var got []client.Kind
		want := []client.Kind{client.Open, client.Reset, client.State, client.State, client.Open}
		for m, err := range watching(t, n).Watch(t.Context(), client.WatchOptions{Paths: []string{"/"}, Initial: true}) {
			if err != nil {
				t.Fatalf("Watch() = %v, want the state", err)
			}
			if got = append(got, m.Kind); len(got) == len(want) {
				break
			}
			if m.Kind == client.State {
				time.Sleep(15 * time.Second)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("the messages were %v, want %v", got, want)
		}
	})
}

// The part of a state that arrives while the caller is busy is delivered as soon as the caller is ready, even if the member
// then pauses.
func TestAStateThatHasArrivedDoesNotWaitForTheNextMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{answer: func(_ string, r *http.Request) (*http.Response, error) {
			return streamOf(r, state("/a"), state("/b"), state("/c"), 4*time.Second, open(7), hang{})
		}}
		began := time.Now()
		var got []time.Duration
		for m, err := range watching(t, n).Watch(t.Context(), client.WatchOptions{Paths: []string{"/"}, Initial: true}) {
			if err != nil {
				t.Fatalf("Watch() = %v, want the state", err)
			}
			if m.Kind == client.Open {
				break
			}
			got = append(got, time.Since(began))
			time.Sleep(time.Second)
		}
		if want := []time.Duration{0, time.Second, 2 * time.Second}; !slices.Equal(got, want) {
			t.Errorf("a caller that needs 1s for each znode got them after %v, want %v", got, want)
		}
	})
}

// If the member falls silent during a state, the watch starts again without making a slow caller take the useless rest.
func TestAnAbandonedConnectionDropsTheRestOfItsState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{answer: func(_ string, r *http.Request) (*http.Response, error) {
			return streamOf(r, append(slices.Repeat([]any{state("/a")}, 100), hang{})...)
		}}
		states := 0
		for m, err := range watching(t, n).Watch(t.Context(), client.WatchOptions{Paths: []string{"/"}, Initial: true}) {
			if err != nil {
				t.Fatalf("Watch() = %v, want a reset", err)
			}
			if m.Kind == client.Reset {
				break
			}
			states++
			time.Sleep(2 * time.Second)
		}
		if states != 3 {
			t.Errorf("the caller got %d znodes before the reset, want the 3 that it could take in the 5s of silence", states)
		}
	})
}

// A connection reads at most 256 MiB of a state ahead of its caller. Beyond that, it reads one message for each that the
// caller takes.
func TestTheReadAheadOfAStateIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const fitting, total = 256, 300
		data := make([]byte, 1<<20) // All messages share it.
		add, take := client.NewReadAhead()
		var added atomic.Int64
		go func() {
			for range total {
				add(&sse.Event{Event: []byte(client.State), Data: data})
				added.Add(1)
			}
			add(&sse.Event{Event: []byte(client.Open)})
		}()
		for taken := range int64(3) {
			synctest.Wait()
			if ahead := added.Load() - taken; ahead != fitting {
				t.Errorf("after the caller has taken %d messages, %d MiB are read ahead, want %d", taken, ahead, fitting)
			}
			take()
		}
		for client.Kind(take().Event) == client.State {
		}
	})
}

// A caller that cancels its watch gets no more of the state that has been read ahead.
func TestACanceledWatchDropsTheRestOfItsState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{answer: func(_ string, r *http.Request) (*http.Response, error) {
			return streamOf(r, state("/a"), state("/b"), state("/c"), open(7), hang{})
		}}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var errs []error
		for _, err := range watching(t, n).Watch(ctx, client.WatchOptions{Paths: []string{"/"}, Initial: true}) {
			errs = append(errs, err)
			synctest.Wait()
			cancel()
		}
		if len(errs) != 2 || !errors.Is(errs[1], context.Canceled) {
			t.Errorf("Watch() yielded the errors %v, want nil and context.Canceled", errs)
		}
	})
}
