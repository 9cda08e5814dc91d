package runcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
)

// watchedDocument is a server with a document at /app.
type watchedDocument struct {
	*clienttest.Server
	t      *testing.T
	client *client.Client
	filter documentFilter
}

func newWatchedDocument(t *testing.T, source string) *watchedDocument {
	t.Helper()
	s := clienttest.New()
	t.Cleanup(s.Close)
	c, err := client.New(client.Config{Endpoints: []string{s.URL}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	c = c.WithSlashes(client.EscapeSlashes)
	options := client.DocumentOptions{Values: client.TextValues} // No key gets a type, so that a step can empty any of them.
	if _, err := c.PutDocument(t.Context(), "/app", source, options); err != nil {
		t.Fatal(err)
	}
	return &watchedDocument{Server: s, t: t, client: c, filter: documentFilter{client: c, root: "/app"}}
}

// run applies steps such as "set a/b 1", "rm a" and "lock a/b" as one transaction, which may be rejected. A lock is released at
// once, and leaves its parents behind. They are persistent, unless "container a/b" comes first.
func (d *watchedDocument) run(steps string) {
	var ops []znode.Op
	for step := range strings.SplitSeq(steps, ",") {
		words := append(strings.Fields(step), "")
		path := znode.MustPath("/app/" + words[1])
		switch words[0] {
		case "set":
			ops = append(ops, znode.Op{Kind: znode.Put, Path: path, Data: words[2], Parents: true})
		case "rm":
			ops = append(ops, znode.Op{Kind: znode.Delete, Path: path, Recursive: true})
		case "container":
			ops = append(ops, znode.Op{Kind: znode.Create, Mode: znode.Container, Path: path, Parents: true})
		case "ttl":
			ops = append(ops, znode.Op{Kind: znode.Create, Mode: znode.PersistentWithTTL, TTL: time.Hour.Milliseconds(), Path: path})
		case "lock":
			ops = append(ops, znode.Op{Kind: znode.Create, Path: path.Child("entry"), Parents: true}, znode.DeleteOp(path.Child("entry")))
		}
	}
	if _, err := d.Node.Propose(context.Background(), &znode.Txn{Ops: ops}); err != nil {
		d.t.Error(err)
	}
}

// poll shows the stored document to the filter, and reports whether the program would be notified.
func (d *watchedDocument) poll() bool {
	d.t.Helper()
	body, read, err := d.client.DocumentJSON(d.t.Context(), "/app", client.Local)
	if err != nil {
		d.t.Fatal(err)
	}
	changed, err := d.filter.update(d.t.Context(), body, read)
	if err != nil {
		d.t.Fatalf("updating the filter with %s failed: %v, want it to succeed", body, err)
	}
	if changed {
		d.filter.shown = d.filter.keys
	}
	return changed
}

// The filter of watch --document reports every change of a document, except keys that appear or vanish only because
// they are the parent znodes of a lock.
func TestDocumentFilterIgnoresOnlyTheParentsOfLocks(t *testing.T) {
	for _, scenario := range []string{ // A step that must be reported ends with an exclamation mark.
		"lock locks/a; lock locks/b; rm locks/a; rm locks/b; rm locks",
		"container locks/a, lock locks/a; set value 2 !; rm locks/a; rm locks !",
		"container a, container a/b, lock a/b; set value 2 !; rm a/b; rm a",
		"container a%2Fb/%00, lock a%2Fb/%00; container %2E, lock %2E; set value 2 !; rm a%2Fb/%00; rm %2E; rm a%2Fb !",
		"set a/b, rm a/b, container ab, lock ab, set value 2 !; lock a; rm ab; rm a !",
		"lock empty; lock value/a; lock empty/a; lock null/a; lock mapping/a; rm value/a; rm empty/a; rm null/a; rm mapping/a; rm empty !",
		"container value/a, container null/a, container mapping/a, lock value/a, lock null/a, lock mapping/a; set new 1 !; rm value/a, rm null/a, rm mapping/a; rm mapping !",
		"set flag !; set flag; rm flag !; set a/flag !; rm a/flag !; rm a !",
		"set a/b, rm a/b; container a/b, lock a/b; set value 2 !; rm a !",
		"container a/b, lock a/b, set value 2 !; rm a !",
		"ttl a, container a/b, lock a/b, set value 2 !; rm a !",
		"lock a; set a !; rm a !",
		"lock a; rm a, set a !; rm a !",
		"lock a; rm a, set a, set value 2 !; rm a !",
		"lock a; set value 2 !; rm a, set a; rm a !",
		"rm value, container value, lock value !; rm value",
		"lock value/a; set value !; set value 3 !",
	} {
		d := newWatchedDocument(t, `{"value": 1, "empty": "", "null": null, "mapping": {}}`)
		if !d.poll() {
			t.Fatalf("in %q, the first version was not reported", scenario)
		}
		for step := range strings.SplitSeq(scenario, ";") {
			step, want := strings.CutSuffix(step, "!")
			d.run(step)
			if got := d.poll(); got != want {
				t.Errorf("in %q, reporting %q = %t, want %t", scenario, step, got, want)
			}
		}
	}
}

// A key whose value is null, {} or "" looks like a mapping while a lock's container exists below it. watch --document
// reports no change when that container is deleted.
func TestDocumentFilterIgnoresTheEndOfALockThatHidAValue(t *testing.T) {
	for _, value := range []string{"null", "{}", `""`} {
		d := newWatchedDocument(t, `{"a": `+value+"}")
		d.run("container a/b, lock a/b")
		d.poll()
		d.run("rm a/b")
		if d.poll() {
			t.Errorf("the end of a lock below the value %s was reported", value)
		}
	}
}

// If a new empty key is deleted while the filter of watch --document checks whether it belongs to a lock, the filter
// reads the document again and reports it once, without that key.
func TestDocumentFilterReadsAgainIfAnEmptyKeyVanishes(t *testing.T) {
	for _, step := range []string{"lock gone", "set gone"} {
		d := newWatchedDocument(t, "value: 1")
		d.poll()
		d.run(step + ", set value 2")
		d.Before(func(_ http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/v1/children") {
				d.run("rm gone")
			}
		})
		if reported := d.poll(); !reported || string(d.filter.body) != `{"value":2}` {
			t.Errorf("after %q, the filter has %s (reported: %t), want a report of the document without that key", step, d.filter.body, reported)
		} else if d.poll() {
			t.Errorf("after %q, the filter reported %s a second time, want one report", step, d.filter.body)
		}
	}
}

// With 200 empty keys that could belong to locks, the filter of watch --document sends at most four requests for the
// first version, and at most two for each later one.
func TestDocumentFilterNeedsNoRequestForEachKey(t *testing.T) {
	d := newWatchedDocument(t, "value: 1")
	for i := range 100 {
		d.run(fmt.Sprintf("set flags/%d, lock locks/%[1]d", i))
	}
	for _, tc := range []struct {
		step string
		most int // including the read of the document
	}{{"set value 2", 4}, {"set value 3", 2}, {"lock locks/new", 2}, {"rm locks/new", 1}} {
		d.run(tc.step)
		before := len(d.Requests())
		d.poll()
		if got := len(d.Requests()) - before; got > tc.most {
			t.Errorf("%q caused %d requests, want at most %d", tc.step, got, tc.most)
		}
	}
}

// withoutLocks decodes a document, without the keys that its test uses for locks.
func withoutLocks(body []byte) (keys map[string]any) {
	_ = json.Unmarshal(body, &keys)
	maps.DeleteFunc(keys, func(key string, _ any) bool { return strings.HasPrefix(key, "lock") })
	return keys
}

// After each burst of random changes, the last document that the watch reported equals the stored one, apart from
// locks.
func TestWatchDocumentEndsWithTheStoredDocument(t *testing.T) {
	d := newWatchedDocument(t, "{m: {}}")
	var mu sync.Mutex // guards rng and pending
	rng := rand.New(rand.NewPCG(1, 2))
	pending := 0
	change := func() {
		mu.Lock()
		defer mu.Unlock()
		for n := 1 + rng.IntN(2); n > 0 && pending > 0; n-- {
			pending--
			key := []string{"a", "b", "m/a", "m/b"}[rng.IntN(4)]
			lock := []string{"lock", "locks/a", "locks/b"}[rng.IntN(3)]
			d.run([]string{"set " + key, "set " + key + " 1", "rm " + key, "rm " + key, "lock " + lock, "rm " + lock, "rm locks"}[rng.IntN(7)])
		}
	}
	d.Before(func(http.ResponseWriter, *http.Request) { change() }) // Changes fall between any two requests of the watch.

	var shown atomic.Value
	shown.Store([]byte(nil))
	ctx, cancel := context.WithCancel(t.Context())
	var watch sync.WaitGroup
	defer watch.Wait()
	defer cancel()
	watch.Go(func() {
		cmd := &Watch{Paths: []string{"/app"}}
		_ = cmd.followDocument(ctx, d.client, &cli.Console{Err: io.Discard}, func(_ uint64, e client.Event) error {
			shown.Store(e.Data)
			return nil
		})
	})
	for round := range 150 {
		mu.Lock()
		pending = 1 + rng.IntN(6)
		mu.Unlock()
		var stored []byte
		agrees := testutil.Poller{Interval: 2 * time.Millisecond, Timeout: time.Minute}.Until(func() bool {
			change()
			mu.Lock()
			isQuiet := pending == 0
			mu.Unlock()
			if isQuiet {
				stored, _, _ = d.client.DocumentJSON(ctx, "/app", client.Local)
			}
			return isQuiet && reflect.DeepEqual(withoutLocks(stored), withoutLocks(shown.Load().([]byte)))
		})
		if !agrees {
			t.Fatalf("in round %d, the watch ended with %s, want %s", round, shown.Load(), stored)
		}
	}
}
