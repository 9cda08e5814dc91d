package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/raftfsm/acl"
)

// This file has the reads of TestProtectedValuesStayProtected.

// readPath reads the value of a znode and its history as each caller. Exactly the znode's readers must get the value.
func (w *protectedWorld) readPath(path string) {
	n, readers := w.get(path), w.holders(path, acl.Read)
	for _, caller := range allCallers {
		ok, data := w.request(caller, "GET /v1/znodes"+path, "")
		if want := n != nil && readers.includes(caller); ok != want || ok && data != n.Data() {
			w.fatalf("the user %q read %s and got %s, want success: %t", userNames[caller], path, data, want)
		}
		w.request(caller, "GET /v1/history"+path+"?include=data,acl", "")
	}
}

// sweep tries every way of reading, as each caller.
func (w *protectedWorld) sweep() {
	const pastStates = 4 // for each path
	w.mustSend("PUT /v1/znodes/t/sentinel", fmt.Sprint("sweep ", len(w.journal)))
	w.noteChanges()
	lines := []string{"GET /v1/find/t?text=secret&in=data", "GET /v1/locks?all=true", "GET /v1/sessions?include=holds", "GET /v1/streams", "GET /v1/snapshot"}
	for session := range w.state().Sessions.All(0) {
		lines = append(lines, "GET /v1/sessions/"+session.Owner.String())
	}
	paths := slices.Sorted(maps.Keys(w.paths))
	for _, path := range paths {
		w.readPath(path)
		lines = append(lines, "GET /v1/history"+path+"?include=data&recursive=true", "GET /v1/history"+path+"?include=data&deleted=true",
			"GET /v1/queues"+path, "GET /v1/locks"+path, "GET /v1/children"+path+"?include=data")
		if n := w.get(path); n != nil && n.NumChildren() > 0 {
			lines = append(lines, "GET /v1/tree"+path+"?include=data&skip_unreadable=true", "GET /v1/documents"+path)
		}
		for range pastStates {
			at := fmt.Sprint("at=", pick(w.rng, w.states).Zxid)
			lines = append(lines, "GET /v1/znodes"+path+"?"+at, pick(w.rng, []string{
				"GET /v1/tree" + path + "?include=data&skip_unreadable=true&" + at,
				"GET /v1/children" + path + "?include=data&" + at, "GET /v1/documents" + path + "?" + at,
			}))
		}
	}
	for _, caller := range allCallers {
		for _, line := range lines {
			w.request(caller, line, "")
		}
		w.request(caller, "PUT /v1/documents/t/d?dry_run=true&prune=true&include=data", `{"a":"other"}`)
		w.replayEvents(caller, paths)
		w.readOverZooKeeper(caller, paths)
	}
}

// replayEvents resumes a stream from the beginning, and reads it up to the sentinel's last change. It names every path, so that no
// ancestor hides an event.
func (w *protectedWorld) replayEvents(caller audience, paths []string) {
	target := fmt.Sprint("/v1/watch?include=data&skip_unreadable=true&recursive=true&since=", w.states[0].Zxid)
	for _, path := range paths {
		if w.holders(path, acl.Read).includes(caller) {
			target += "&path=" + path
		}
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, w.url+target, nil)
	w.check(err)
	if user := userNames[caller]; user != "" {
		req.SetBasicAuth(user, user)
	}
	res, err := http.DefaultClient.Do(req)
	w.check(err)
	defer res.Body.Close()
	last, received := w.get("/t/sentinel").Data(), ""
	for lines := bufio.NewScanner(res.Body); lines.Scan(); {
		received = lines.Text()
		w.inspect(caller, "GET "+target, received)
		if strings.Contains(received, `"`+last+`"`) || received == "event: reset" {
			return
		}
	}
	w.fatalf("the stream %s of the user %q ended with %q, want the event of the sentinel", target, userNames[caller], received)
}

// zookeeper returns the caller's connection to the ZooKeeper port.
func (w *protectedWorld) zookeeper(caller audience) *zk.Conn {
	if w.connections[caller] == nil {
		conn, _, err := zk.Connect([]string{w.zookeeperAddr}, time.Minute, zk.WithLogger(log.New(io.Discard, "", 0)))
		w.check(err)
		w.connections[caller] = conn
		if user := userNames[caller]; user != "" {
			w.check(conn.AddAuth("digest", []byte(user+":"+user)))
		}
	}
	return w.connections[caller]
}

func (w *protectedWorld) closeZooKeeper() {
	for _, conn := range w.connections {
		conn.Close()
	}
	clear(w.connections)
}

func (w *protectedWorld) readOverZooKeeper(caller audience, paths []string) {
	for _, path := range paths {
		data, _, err := w.zookeeper(caller).Get(path)
		w.inspect(caller, "getData "+path, string(data))
		if want := w.get(path) != nil && w.holders(path, acl.Read).includes(caller); (err == nil) != want {
			w.fatalf("getData %s by the user %q returned the error %v, want success: %t", path, userNames[caller], err, want)
		}
	}
}
