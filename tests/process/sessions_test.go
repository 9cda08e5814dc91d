package process

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// A session that is not renewed expires, but not before its timeout. All its ephemeral znodes are deleted in one
// transaction, and later requests of the session get 410.
func TestAnUnrenewedSessionExpiresAfterItsTimeout(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	for _, p := range []string{"/a", "/b"} {
		if _, err := c.Client(0).Put(t.Context(), p, nil, client.Any()); err != nil {
			t.Fatal(err)
		}
	}
	f := c.Follow(0, "/v1/watch?path=/a&path=/b&recursive=true").Open()
	var silent []*httpSession
	for i := range 12 {
		l := openHTTPSession(t, c, 2*time.Second+time.Duration(rand.IntN(2000))*time.Millisecond, fmt.Sprintf("/a/%d", i))
		retryUntilStatus(t, c, http.StatusCreated, http.MethodPost, fmt.Sprintf("/v1/znodes/b/%d?mode=ephemeral", i), l.ID, "")
		for range rand.IntN(3) { // Some sessions are renewed once or twice first.
			l.renew(t.Context(), c.Members[rand.IntN(len(c.Members))].URL)
		}
		silent = append(silent, l)
	}
	for i, l := range silent {
		path := fmt.Sprintf("/a/%d", i)
		end := f.Await(harness.SettleTime, "the deletion of "+path, hasEvent("NodeDeleted", path))
		want := fmt.Sprintf(`"events":[{"type":"NodeDeleted","path":"/a/%d","cause":"session_expired"},{"type":"NodeDeleted","path":"/b/%d","cause":"session_expired"}]}`, i, i)
		if !strings.HasSuffix(end.Data, want) {
			t.Errorf("the expiry was reported as %s, want one message with %s", end.Data, want)
		}
		if early := l.timeout() - end.At.Sub(l.renewed); early > 0 {
			t.Errorf("session %s with a timeout of %v expired %v too early", l.Owner, l.timeout(), early)
		}
		t.Logf("a session of %v ended %v after it was last renewed", l.timeout(), end.At.Sub(l.renewed).Round(time.Millisecond))
		if status, body := sendOnce(t, http.MethodPost, c.Members[0].URL+"/v1/sessions/"+l.ID+"/keepalive", "", ""); status != http.StatusGone ||
			!strings.Contains(body, `"reason":"expired"`) {
			t.Errorf("renewing an expired session returned %d %s, want 410 with the reason expired", status, body)
		}
		if status, body := sendOnce(t, http.MethodPut, c.Members[1].URL+"/v1/znodes"+path, l.ID, ""); status != http.StatusGone {
			t.Errorf("a write in an expired session returned %d %s, want 410", status, body)
		}
	}
}

// The reason why a session ended, closed or killed, appears in the deletion events of its ephemeral znodes, in the last
// message of its own stream, and in the responses to its later requests.
func TestTheReasonForASessionsEndIsReported(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	f := c.Follow(0, "/v1/watch?path=/closed&path=/killed").Open()
	for _, reason := range []string{"closed", "killed"} {
		l := openHTTPSession(t, c, time.Minute, "/"+reason)
		own := c.Follow(1, "/v1/sessions/"+l.ID+"/events").Open()
		name := l.ID
		if reason == "killed" {
			name = l.Owner
		}
		retryUntilStatus(t, c, http.StatusNoContent, http.MethodDelete, "/v1/sessions/"+name, "", "")
		f.Await(endTime, "a deletion with the cause session_"+reason, func(m harness.Message) bool { return strings.Contains(m.Data, `"cause":"session_`+reason+`"`) })
		end := own.Await(endTime, "the session event of the "+reason+" session", func(m harness.Message) bool { return m.Event == "session" })
		if s := parseMessage(t, end.Message); s.State != reason || s.Owner != l.Owner {
			t.Errorf("the session event is %s, want state %s and owner %s", end.Data, reason, l.Owner)
		}
		harness.Eventually(t, endTime, "the stream of the "+reason+" session has ended", func() bool { return own.Connections()[0].Over })
		if first := own.Connections()[0]; !first.InOrder || first.Messages[len(first.Messages)-1] != end {
			t.Errorf("the stream ended (cleanly: %v) after %+v, want a clean end after the session event", first.InOrder, first.Messages)
		}
		own.Stop()
		c.Equal() // Otherwise a lagging member could still serve the session's reads.
		for _, m := range c.Members {
			retryUntilStatus(t, m.Alone(), http.StatusGone, http.MethodGet, "/v1/sessions/"+l.ID, "", "")
			if status, body := sendOnce(t, http.MethodGet, m.URL+"/v1/znodes", l.ID, ""); status != http.StatusGone ||
				!strings.Contains(body, `"reason":"`+reason+`"`) {
				t.Errorf("a read on %s in a session that was %s returned %d %s, want 410 with that reason", m.Name, reason, status, body)
			}
		}
	}
}

// Session deadlines exist only in the leader's memory. After an outage of the whole cluster that is longer than the
// session timeout, every session gets its full timeout again. Sessions that are renewed survive, and one that is not
// renewed expires only after that time.
func TestSessionsOutliveARestartOfTheWholeCluster(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	if _, err := c.Client(0).Put(t.Context(), "/live", nil, client.Any()); err != nil {
		t.Fatal(err)
	}
	alive := keepAlive(t, c, 5, liveSessionTimeout, "/live")
	silent := openHTTPSession(t, c, liveSessionTimeout, "/silent")
	ended := c.Follow(0, "/v1/watch/silent").Open()
	for _, m := range c.Members {
		m.Signal(syscall.SIGKILL)
	}
	for _, m := range c.Members {
		m.Kill()
	}
	<-time.After(liveSessionTimeout + time.Second)
	begun := time.Now()
	for _, m := range c.Members {
		m.Start()
	}
	if status, _, _ := c.Members[0].Ready().Get("/v1/znodes/silent"); status != http.StatusOK { // Check now: the session could expire while the others start.
		t.Errorf("reading the unrenewed session's ephemeral znode after the restart returned %d, want 200", status)
	}
	for _, m := range c.Members {
		m.Ready()
	}
	end := ended.Await(harness.SettleTime, "the end of the silent session", hasEvent("NodeDeleted", "/silent"))
	if !strings.Contains(end.Data, "session_expired") {
		t.Errorf("the end of session %s was reported as %s, want the cause session_expired", silent.Owner, end.Data)
	}
	if end.At.Before(begun.Add(liveSessionTimeout)) {
		t.Errorf("the session expired %v after the restart began, want at least its timeout of %v", end.At.Sub(begun), liveSessionTimeout)
	}
	alive.checkAlive("/live")
}

// A one-shot watch belongs to its session. It survives the loss of the member on which it was set, and fires exactly
// once, even if no stream is open at that time.
func TestAOneShotWatchOutlivesItsMember(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	l := openHTTPSession(t, c, 10*time.Second, "")
	var wg sync.WaitGroup
	wg.Go(func() { l.keepRenewing(t.Context()) })
	t.Cleanup(wg.Wait) // t.Context is canceled before cleanups run.
	watches, events := "/v1/sessions/"+l.ID+"/watches", "/v1/sessions/"+l.ID+"/events"

	set := c.Leader()
	body := retryUntilStatus(t, set.Alone(), http.StatusCreated, http.MethodPost, watches, "", `{"path":"/job","mode":"exists"}`)
	if !strings.Contains(body, `"exists":false,"stat":null`) {
		t.Errorf("setting a watch on a missing znode returned %s, want exists false and a null stat", body)
	}
	set.Kill()
	writer := c.Client(0)
	first, err := writer.Put(t.Context(), "/job", []byte("1"), client.CreateOnly())
	if err != nil {
		t.Fatalf("creating the watched znode after the leader was killed failed: %v, want it to succeed", err)
	}
	if _, err := writer.Put(t.Context(), "/job", []byte("2"), client.Any()); err != nil {
		t.Fatal(err)
	}
	f := c.FollowMoving(1, events, 300*time.Millisecond) // The stream opens only after the watch has fired.
	fired := f.Await(harness.SettleTime, "the watch", hasEvent("NodeCreated", "/job"))
	if fired.ID != fmt.Sprint(first.Zxid) {
		t.Errorf("the watch fired at zxid %s, want %d, the zxid of the creation", fired.ID, first.Zxid)
	}
	set.Start().Ready()

	body = retryUntilStatus(t, c, http.StatusCreated, http.MethodPost, watches, "", `{"path":"/job","mode":"data"}`)
	if !strings.Contains(body, `"data":"2"`) {
		t.Errorf("setting a data watch returned %s, want the current data, 2", body)
	}
	if _, err := writer.Delete(t.Context(), "/job", client.Any()); err != nil {
		t.Fatal(err)
	}
	f.Await(harness.SettleTime, "the second watch", hasEvent("NodeDeleted", "/job"))
	if got := retryUntilStatus(t, c, http.StatusOK, http.MethodGet, watches+"?consistency=linearizable", "", ""); strings.TrimSpace(got) != `{"watches":[]}` {
		t.Errorf("after both watches fired, the session's watches are %s, want none", got)
	}
	f.Stop()
	var messages []string
	for _, m := range f.Messages() {
		if m.Event == "message" {
			messages = append(messages, m.Data)
		}
	}
	if len(messages) != 2 {
		t.Errorf("the session received %q, want one message for each of its two watches", messages)
	}
}

// A session's stream delivers every event that matches its persistent or recursive watch, once and in order, while
// leaders are killed.
func TestPersistentWatchesMissNoEventAcrossLeaderKills(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SNAPSHOT_BYTES": "65536"}).Start()
	if _, err := c.Client(0).Put(t.Context(), "/live", nil, client.Any()); err != nil {
		t.Fatal(err)
	}
	ch := startChurn(t, c)
	alive := keepAlive(t, c, 2, liveSessionTimeout, "/live")
	filters := map[*harness.Follower]func() (recursive, children bool, path string){}
	for i, l := range alive.sessions {
		recursive := i == 0
		mode, path := "persistent", churnParent(0)
		if recursive {
			mode, path = "persistent_recursive", "/app"
		}
		var set struct{ Zxid uint64 }
		body := retryUntilStatus(t, c, http.StatusCreated, http.MethodPost, "/v1/sessions/"+l.ID+"/watches", "", fmt.Sprintf(`{"path":%q,"mode":%q}`, path, mode))
		if err := json.Unmarshal([]byte(body), &set); err != nil || set.Zxid == 0 {
			t.Fatalf("setting the watch returned no zxid (decoding error: %v): %s", err, body)
		}
		f := c.FollowMoving(i, fmt.Sprintf("/v1/sessions/%s/events?since=%d", l.ID, set.Zxid), time.Duration(i)*700*time.Millisecond)
		filters[f] = func() (bool, bool, string) { return recursive, !recursive, path }
	}
	for range 3 {
		ch.awaitWrites(60)
		killed := c.Leader()
		killed.Kill()
		ch.awaitWrites(60)
		killed.Start().Ready()
	}
	truth := readTruth(t, c, ch.end(), c.Zxid())
	for f, describeFilter := range filters {
		recursive, children, path := describeFilter()
		checkStream(t, truth, f, pathFilter(t, recursive, true, children, path))
	}
	alive.checkAlive("/live")
}

// When a member responds to a session's read or write, it has already sent the event for that version of the znode on the
// session's stream. This applies to both the leader and a follower.
func TestASessionReceivesAnEventBeforeTheResponseThatReflectsIt(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	if _, err := c.Client(0).Put(t.Context(), "/n", nil, client.Any()); err != nil {
		t.Fatal(err)
	}
	for _, at := range []*harness.Member{c.Leader(), c.Followers()[0]} {
		l := openHTTPSession(t, c, time.Minute, "")
		retryUntilStatus(t, at.Alone(), http.StatusCreated, http.MethodPost, "/v1/sessions/"+l.ID+"/watches", "", `{"path":"/n","mode":"persistent"}`)
		stream := dialStream(t, at, "/v1/sessions/"+l.ID+"/events")
		stream.await(t, "event: open")
		for i := range 100 {
			method := http.MethodPut
			if i%3 == 2 {
				method = http.MethodGet // Read another client's write.
				if _, err := c.Client(i).Put(t.Context(), "/n", nil, client.Any()); err != nil {
					t.Fatal(err)
				}
			}
			header := headerOf(t, method, at.URL+"/v1/znodes/n", l.ID)
			received := stream.received(t) // Do not wait: the event must already have arrived.
			if event := "id: " + header.Get("Znode-Mzxid") + "\n"; !strings.Contains(received, event) {
				t.Fatalf("%s %d on %s: the response with mzxid %s arrived before its event; the stream ends with %q", method, i, at.Name,
					header.Get("Znode-Mzxid"), received[max(0, len(received)-200):])
			}
		}
	}
}

// headerOf sends a request in a session, expects status 200, and returns the response header.
func headerOf(t *testing.T, method, url, session string) http.Header {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Holt-Session", session)
	res, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatalf("%s %s failed: %v, want status 200", method, url, err)
	}
	res.Body.Close()
	if res.StatusCode != http.StatusOK {
		t.Fatalf("%s %s returned %s, want 200", method, url, res.Status)
	}
	return res.Header
}
