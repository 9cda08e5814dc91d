package client_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
)

func TestMain(m *testing.M) {
	testutil.ClearSettings()
	goleak.VerifyTestMain(m)
}

// serve starts a server and a client of it.
func serve(t *testing.T) (*clienttest.Server, *client.Client) {
	t.Helper()
	s := clienttest.New()
	t.Cleanup(s.Close)
	return s, connect(t, client.Config{Endpoints: []string{s.URL}})
}

func connect(t *testing.T, cfg client.Config) *client.Client {
	t.Helper()
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// inJSON formats a value for a failure message. Unlike %+v, it shows the values of pointer fields.
func inJSON(v any) []byte {
	b, _ := json.Marshal(v)
	return b
}

func TestNewRejectsAnInvalidConfig(t *testing.T) {
	for name, cfg := range map[string]client.Config{
		"no endpoint":       {},
		"too many":          {Endpoints: slices.Repeat([]string{"a"}, client.MaxEndpoints+1)},
		"another scheme":    {Endpoints: []string{"ftp://a"}},
		"no host":           {Endpoints: []string{"http://"}},
		"a path":            {Endpoints: []string{"http://a/v1"}},
		"a query":           {Endpoints: []string{"http://a?x=1"}},
		"a password":        {Endpoints: []string{"http://me:secret@a"}},
		"not a URL":         {Endpoints: []string{"http://a b"}},
		"negative time-out": {Endpoints: []string{"a"}, Timeout: -1},
	} {
		if _, err := client.New(cfg); err == nil {
			t.Errorf("%s: New(%v) succeeded, want an error", name, cfg)
		}
	}
}

// A znode is created, read, updated and deleted, with preconditions that hold and that fail.
func TestZnodeLifecycle(t *testing.T) {
	s, c := serve(t)
	ctx := t.Context()

	created, err := c.Create(ctx, "/app", []byte("one"), client.Persistent)
	if err != nil || !created.Created || created.Path != "/app" || created.Stat.DataLength != 3 || created.Zxid != 1 {
		t.Fatalf("Create() = %+v, %v, want /app with 3 bytes at zxid 1", created, err)
	}
	if _, err := c.Create(ctx, "/app", nil, client.Persistent); !errors.Is(err, client.NodeExists) {
		t.Errorf("a second Create() = %v, want node_exists", err)
	}
	if _, err := c.Create(ctx, "/no/parent", nil, client.Persistent); !errors.Is(err, client.NoNode) {
		t.Errorf("Create() without a parent = %v, want no_node", err)
	}
	z, err := c.Get(ctx, "/app", client.Linearizable)
	if err != nil || string(z.Data) != "one" || z.Stat != created.Stat || z.Tag != created.Tag || z.Tag == "" {
		t.Fatalf("Get() = %+v, %v, want data one and the stat and ETag of %+v", z, err, created)
	}
	two, err := c.Put(ctx, "/app", []byte("two"), client.Tag(z.Tag))
	if err != nil || two.Created || two.Stat.Version != 1 {
		t.Fatalf("Put() with the current ETag = %+v, %v, want an update to version 1", two, err)
	}
	if _, err := c.Put(ctx, "/app", nil, client.Tag(z.Tag)); !errors.Is(err, client.BadVersion) {
		t.Errorf("Put() with a stale ETag = %v, want bad_version", err)
	}
	if _, err := c.Put(ctx, "/app", nil, client.CreateOnly()); !errors.Is(err, client.NodeExists) {
		t.Errorf("Put() with CreateOnly = %v, want node_exists", err)
	}
	if _, err := c.Put(ctx, "/none", nil, client.Exists()); !errors.Is(err, client.NoNode) {
		t.Errorf("Put() of a missing znode with Exists = %v, want no_node", err)
	}
	st, err := c.Stat(ctx, "/app", client.Local)
	if err != nil || st.Data != nil || st.Stat != two.Stat {
		t.Errorf("Stat() = %+v, %v; want no data and the stat %+v", st, err, two.Stat)
	}
	if _, err := c.Delete(ctx, "/app", client.Version(0)); !errors.Is(err, client.BadVersion) {
		t.Errorf("Delete() with a stale version = %v, want bad_version", err)
	}
	zxid, err := c.Delete(ctx, "/app", client.Version(1))
	if err != nil || zxid != uint64(s.State().Zxid) || c.Zxid() != zxid {
		t.Errorf("Delete() = %d, %v and Zxid() = %d, want the server's zxid %d from both", zxid, err, c.Zxid(), s.State().Zxid)
	}
	if _, err := c.Stat(ctx, "/app", client.Local); !errors.Is(err, client.NoNode) {
		t.Errorf("Stat() of the deleted znode = %v, want no_node", err)
	}
}

func TestSequentialCreatesReturnConsecutiveNames(t *testing.T) {
	_, c := serve(t)
	for _, want := range []string{"/job-0000000000", "/job-0000000001"} {
		if w, err := c.Create(t.Context(), "/job-", nil, client.PersistentSequential); err != nil || w.Path != want {
			t.Errorf("Create() = %+v, %v; want the path %s", w, err, want)
		}
	}
}

// The client escapes special characters in paths, and does not clean invalid paths.
func TestPathsArriveAsWritten(t *testing.T) {
	_, c := serve(t)
	for _, path := range []string{"/a b", "/a?b=c", "/a#b", "/a%2Fb", "/ä€😀", "/a+b", "/a;b,c", "/a:b@c", `/a"b\c`, "/..."} {
		if _, err := c.Create(t.Context(), path, []byte(path), client.Persistent); err != nil {
			t.Fatalf("Create(%q) = %v, want success", path, err)
		}
		if z, err := c.Get(t.Context(), path, client.Local); err != nil || string(z.Data) != path {
			t.Errorf("Get(%q) = %+v, %v, want the path as data", path, z, err)
		}
	}
	for _, path := range []string{"a", "/a/../b", "//", "/a/", "/."} {
		_, err := c.Get(t.Context(), path, client.Local)
		if !errors.Is(err, client.BadArguments) {
			t.Errorf("Get(%q) = %v, want bad_arguments", path, err)
		}
		if _, err := c.Stat(t.Context(), path, client.Local); !errors.Is(err, client.BadArguments) {
			t.Errorf("Stat(%q) = %v, want bad_arguments", path, err)
		}
	}
}

// AllChildren yields all children with their stats and data at each page size, starts at Offset if that is set, and
// yields one no_node error for a missing parent. Children returns the page that Limit, After, Prefix and Offset select.
func TestChildrenAreListedAcrossPages(t *testing.T) {
	s, c := serve(t)
	var want []string
	s.Apply(znode.CreateOp(znode.MustPath("/d"), "", znode.Persistent))
	for i := range 25 {
		name := fmt.Sprintf("n%02d", i)
		want = append(want, name)
		s.Apply(znode.CreateOp(znode.MustPath("/d/"+name), strings.ToUpper(name), znode.Persistent))
	}
	for _, limit := range []int{0, 1, 10, 25, 26} {
		var got []string
		for child, err := range c.AllChildren(t.Context(), "/d", client.ChildrenQuery{Limit: limit, WithStat: true, WithData: true}) {
			if err != nil {
				t.Fatalf("AllChildren() with limit %d yielded the error %v, want none", limit, err)
			}
			if child.Stat == nil || child.Stat.DataLength != 3 || string(child.Data) != strings.ToUpper(child.Name) {
				t.Fatalf("AllChildren() with limit %d yielded %s with the data %q and the stat %+v, want its upper-case name and a length of 3",
					limit, child.Name, child.Data, child.Stat)
			}
			got = append(got, child.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("AllChildren() with limit %d = %v, want %v", limit, got, want)
		}
	}
	p, err := c.Children(t.Context(), "/d", client.ChildrenQuery{Limit: 3, After: "n09", Prefix: "n1"})
	if err != nil || p.Next != "n12" || p.Stat.NumChildren != 25 || len(p.Children) != 3 || p.Children[0].Name != "n10" {
		t.Errorf("Children() = %+v, %v, want n10 to n12 of 25", p, err)
	}
	if p, err = c.Children(t.Context(), "/d", client.ChildrenQuery{Limit: 3, Offset: 20}); err != nil || p.Offset != 20 || p.Next != "n22" || p.Children[0].Name != "n20" {
		t.Errorf("Children() at offset 20 = %+v, %v, want n20 to n22", p, err)
	}
	count := 0
	for child, err := range c.AllChildren(t.Context(), "/d", client.ChildrenQuery{Limit: 2, Offset: 20}) {
		if count++; err != nil || child.Name != want[19+count] {
			t.Errorf("child %d after the offset is %+v, %v, want the names from n20 in order", count, child, err)
		}
	}
	if count != 5 {
		t.Errorf("got %d children after the offset, want 5", count)
	}
	for range c.AllChildren(t.Context(), "/d", client.ChildrenQuery{Limit: 1}) {
		break // a caller may stop early
	}
	n := 0
	for _, err := range c.AllChildren(t.Context(), "/none", client.ChildrenQuery{}) {
		n++
		if !errors.Is(err, client.NoNode) {
			t.Errorf("AllChildren() of a missing znode = %v, want no_node", err)
		}
	}
	if n != 1 {
		t.Errorf("AllChildren() of a missing znode yielded %d times, want 1", n)
	}
}

// Txn, Sync, Cluster, Limits and Snapshot each return the result from a real server. A transaction that the server
// rejects returns the server's error code.
func TestTxnSyncClusterLimitsAndSnapshotCalls(t *testing.T) {
	s, c := serve(t)
	ctx, data := t.Context(), "AAE="
	done, err := c.Txn(ctx, []wire.Op{{Op: "create", Path: "/a", Data: &data, Encoding: wire.Base64}, {Op: "create", Path: "/a/b"}})
	if err != nil || len(done.Results) != 2 || done.Zxid != 1 {
		t.Fatalf("Txn() = %+v, %v, want 2 results at zxid 1", done, err)
	}
	if got := s.State().Tree.Get(znode.MustPath("/a")).Data(); got != "\x00\x01" {
		t.Errorf("/a contains %q, want the bytes 0 and 1", got)
	}
	if _, err := c.Txn(ctx, []wire.Op{{Op: "delete", Path: "/a"}}); !errors.Is(err, client.NotEmpty) {
		t.Errorf("Txn() that deletes a parent = %v, want not_empty", err)
	}
	if z, err := c.Sync(ctx); err != nil || z != 2 { // Storing the rejection has used a zxid.
		t.Errorf("Sync() = %d, %v, want 2", z, err)
	}
	if cl, err := c.Cluster(ctx); err != nil || cl.Leader != "n1" || len(cl.Members) != 1 {
		t.Errorf("Cluster() = %+v, %v, want n1 as the only member and leader", cl, err)
	}
	if l, err := c.Limits(ctx); err != nil || l.DataBytes != znode.DefaultDataBytes {
		t.Errorf("Limits() = %+v, %v, want the default data limit", l, err)
	}
	var b bytes.Buffer
	if n, err := c.Snapshot(ctx, &b); err != nil || n < 8 || int(n) != b.Len() {
		t.Errorf("Snapshot() = %d, %v and wrote %d bytes, want equal counts of at least 8", n, err, b.Len())
	}
}

// Requests carry the highest zxid that the client has seen in Holt-Zxid. Client.Cluster omits it, because it asks for
// the member's own view.
func TestSendsTheHighestZxidSeen(t *testing.T) {
	s, c := serve(t)
	ctx := t.Context()
	for _, step := range []func() error{
		func() error { _, err := c.Put(ctx, "/a", nil, client.Any()); return err },
		func() error { _, err := c.Get(ctx, "/a", client.Local); return err },
		func() error { s.Apply(znode.PutOp(znode.MustPath("/b"), "")); c.Seen(2); c.Seen(1); return nil },
		func() error { _, err := c.Cluster(ctx); return err },
		func() error { _, err := c.Delete(ctx, "/a", client.Any()); return err },
	} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	for _, r := range s.Requests() {
		got = append(got, r.Method+" "+r.Header.Get("Holt-Zxid"))
	}
	if want := []string{"PUT ", "GET 1", "GET ", "DELETE 2"}; !slices.Equal(got, want) {
		t.Errorf("the methods and Holt-Zxid headers of the requests are %q, want %q", got, want)
	}
}

// Get fails with the code Unexpected if the response exceeds the size limit or does not come from holt, such as a web
// page, a redirect or a plain 404.
func TestForeignOrOversizedResponsesAreUnexpected(t *testing.T) {
	s, _ := serve(t)
	c := connect(t, client.Config{Endpoints: []string{s.URL}, Timeout: time.Minute}) // Some responses are large.
	for name, handler := range map[string]http.HandlerFunc{
		"a web page":  func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("<html>")) },
		"a redirect":  func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/elsewhere", http.StatusFound) },
		"a plain 404": func(w http.ResponseWriter, r *http.Request) { http.NotFound(w, r) },
		"oversized Content-Length": func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Holt-Zxid", "0")
			w.Header().Set("Content-Length", "99999999999")
			w.WriteHeader(http.StatusOK)
		},
		"oversized chunked body": func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Holt-Zxid", "0")
			chunk := make([]byte, 1<<20)
			for range client.MaxDataAnswer>>20 + 1 {
				w.Write(chunk)
			}
		},
	} {
		s.Before(handler)
		if _, err := c.Get(t.Context(), "/a", client.Local); !errors.Is(err, client.Unexpected) {
			t.Errorf("%s: Get() = %v, want %v", name, err, client.Unexpected)
		}
	}
}
