package client_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// lines returns a function that opens the import lines of n znodes, rooted at /t.
func lines(n int) func() (io.ReadCloser, error) {
	return func() (io.ReadCloser, error) {
		r, w := io.Pipe()
		go func() {
			for i := range n {
				path := "/t"
				if i > 0 {
					path = fmt.Sprintf("/t/%07d", i)
				}
				if _, err := fmt.Fprintf(w, `{"path":%q,"mode":"persistent","data":"%d"}`+"\n", path, i); err != nil {
					return
				}
			}
			w.Close()
		}()
		return r, nil
	}
}

// CountTree and Tree return the znodes that LoadTree has imported. All three calls reject missing and invalid paths. At
// depth 0 and without WithData, Tree returns only the root of the subtree, without its data.
func TestATreeIsReadAndLoaded(t *testing.T) {
	s, c := serve(t)
	done, err := c.LoadTree(t.Context(), "/copy", lines(1000), client.LoadOptions{})
	if err != nil || done.Made != 1000 || done.Lines != 1000 || done.Replayed || done.Zxid != uint64(s.State().Zxid) {
		t.Fatalf("LoadTree() = %+v, %v, want 1000 lines and created znodes at zxid %d, without a replay", done, err, s.State().Zxid)
	}
	count, err := c.CountTree(t.Context(), "/copy", client.Linearizable)
	if err != nil || count.Descendants != 999 || count.Bytes != 2890 || count.Zxid != done.Zxid {
		t.Errorf("CountTree() = %+v, %v, want 999 descendants and 2890 bytes at zxid %d", count, err, done.Zxid)
	}
	tree, err := c.Tree(t.Context(), "/copy", client.TreeQuery{WithData: true})
	if err != nil || tree.Zxid != done.Zxid {
		t.Fatalf("Tree() = %+v, %v, want zxid %d", tree, err, done.Zxid)
	}
	defer tree.Close()
	for i := range 1000 {
		line, err := tree.Next()
		if err != nil {
			t.Fatalf("Next() for line %d of 1000 = %v, want nil", i, err)
		}
		n, err := client.ParseTreeLine(line)
		if err != nil || string(n.Data) != fmt.Sprint(i) || n.Mode != client.Persistent || n.Stat == nil {
			t.Fatalf("line %d is %s, parsed as %+v, %v, want a persistent znode with a stat and its index as data", i, line, n, err)
		}
	}
	if line, err := tree.Next(); err != io.EOF || tree.Lines() != 1000 {
		t.Errorf("after %d lines, Next() = %s, %v, want EOF after 1000", tree.Lines(), line, err)
	}
	depth := 0
	if tree, err = c.Tree(t.Context(), "/copy", client.TreeQuery{Depth: &depth}); err != nil {
		t.Fatalf("Tree() at depth 0 = %v, want nil", err)
	}
	defer tree.Close()
	if line, err := tree.Next(); err != nil || strings.Contains(string(line), `"data"`) {
		t.Errorf("Next() = %s, %v, want a line without data", line, err)
	}
	if _, err := tree.Next(); err != io.EOF {
		t.Errorf("the second Next() at depth 0 = %v, want EOF", err)
	}
	for path, want := range map[string]error{"/none": client.NoNode, "x": client.BadArguments} {
		if _, err := c.Tree(t.Context(), path, client.TreeQuery{}); !errors.Is(err, want) {
			t.Errorf("Tree(%s) = %v, want %v", path, err, want)
		}
		if _, err := c.CountTree(t.Context(), path, client.Local); !errors.Is(err, want) {
			t.Errorf("CountTree(%s) = %v, want %v", path, err, want)
		}
		if _, err := c.LoadTree(t.Context(), path+"/y", lines(2), client.LoadOptions{}); !errors.Is(err, want) {
			t.Errorf("LoadTree(%s/y) = %v, want %v", path, err, want)
		}
	}
}

func TestInvalidTreeLinesAreRejected(t *testing.T) {
	for _, line := range []string{``, `7`, `{}`, `{"path":"a"}`, `{"path":"/a","data":"="  ,"encoding":"base64"}`, `{"path":"/a","data":"","encoding":"x"}`, `{"path":"/a"`} {
		if n, err := client.ParseTreeLine([]byte(line)); err == nil {
			t.Errorf("ParseTreeLine(%s) = %+v, want an error", line, n)
		}
	}
	long := client.NewTreeLines(strings.NewReader("{}\n" + strings.Repeat("x", client.MaxTreeLine+100_000) + "\n{}"))
	if _, err := long.Next(); err != nil {
		t.Errorf("Next() of a short line = %v, want nil", err)
	}
	if _, err := long.Next(); err == nil || err == io.EOF {
		t.Errorf("Next() of an oversized line = %v, want an error other than EOF", err)
	}
}

// LoadTree succeeds and reports each znode as created once, although the first endpoint is down, the first upload is
// aborted, and the result of a batch is lost during the second.
func TestLoadTreeRetriesAndCreatesEachZnodeOnce(t *testing.T) {
	s := clienttest.New()
	t.Cleanup(s.Close)
	gone := clienttest.New()
	gone.Close()
	c := connect(t, client.Config{Endpoints: []string{gone.URL, s.URL}})
	var tries atomic.Int64
	s.Before(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPut {
			return
		}
		switch tries.Add(1) {
		case 1:
			io.CopyN(io.Discard, r.Body, 1000)
			panic(http.ErrAbortHandler)
		case 2: // A batch is applied, but its result is lost.
			s.Node.Fail(apitest.Faults{Swallow: command.ErrUnknown})
			time.AfterFunc(200*time.Millisecond, func() { s.Node.Fail(apitest.Faults{}) })
		}
	})
	done, err := c.LoadTree(t.Context(), "/copy", lines(3000), client.LoadOptions{})
	if err != nil || done.Made != 3000 || tries.Load() != 2 {
		t.Errorf("LoadTree() = %+v, %v after %d attempts, want 3000 znodes created after 2", done, err, tries.Load())
	}
}

// If a response is lost and the input cannot be reopened for the retry, LoadTree returns an unknown outcome. If reading
// the input fails, it returns that error.
func TestLoadTreeWithAFailingSource(t *testing.T) {
	s, c := serve(t)
	s.Lose(1)
	opened := 0
	_, err := c.LoadTree(t.Context(), "/copy", func() (io.ReadCloser, error) {
		if opened++; opened > 1 {
			return nil, errors.New("no")
		}
		return lines(10)()
	}, client.LoadOptions{})
	if !errors.Is(err, client.OutcomeUnknown) || opened < 2 {
		t.Errorf("LoadTree() = %v after opening the source %d times, want an unknown outcome after at least 2", err, opened)
	}
	s.Before(nil)
	_, err = c.LoadTree(t.Context(), "/copy", func() (io.ReadCloser, error) {
		r, w := io.Pipe()
		go func() {
			io.WriteString(w, `{"path":"/t","mode":"persistent","data":""}`+"\n")
			w.CloseWithError(errors.New("the disk is gone"))
		}()
		return r, nil
	}, client.LoadOptions{})
	if err == nil || !strings.Contains(err.Error(), "the disk is gone") || client.CodeOf(err) != "" {
		t.Errorf("LoadTree() = %v with the code %q, want the source's error without a code", err, client.CodeOf(err))
	}
}

// Repeating an import with the same idempotency key returns the original result as a replay. A different import with
// that key fails with idempotency_mismatch.
func TestLoadTreeWithASuppliedKeyIsReplayed(t *testing.T) {
	s, c := serve(t)
	for i := range 2 {
		done, err := c.Keyed("move").LoadTree(t.Context(), "/copy", lines(700), client.LoadOptions{})
		if err != nil || done.Made != 700 || done.Replayed != (i == 1) {
			t.Errorf("LoadTree() = %+v, %v, want 700 znodes created and Replayed = %t", done, err, i == 1)
		}
		s.Apply(znode.SetOp(znode.MustPath("/copy"), "since"))
	}
	if _, err := c.Keyed("move").LoadTree(t.Context(), "/copy", lines(3), client.LoadOptions{}); !errors.Is(err, client.IdempotencyMismatch) {
		t.Errorf("a different import with the same key = %v, want idempotency_mismatch", err)
	}
}

// BenchmarkMillionZnodes imports and exports a million znodes. Run it with -benchtime 1x.
func BenchmarkMillionZnodes(b *testing.B) {
	const n = 1_000_000
	s := clienttest.New()
	defer s.Close()
	c, err := client.New(client.Config{Endpoints: []string{s.URL}})
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	var in, out time.Duration
	round := 0
	for b.Loop() {
		round++
		began := time.Now()
		done, err := c.LoadTree(b.Context(), fmt.Sprintf("/copy%d", round), lines(n), client.LoadOptions{})
		if err != nil || done.Made != n {
			b.Fatalf("LoadTree() = %+v, %v, want all znodes created", done, err)
		}
		in += time.Since(began)
		began = time.Now()
		tree, err := c.Tree(b.Context(), fmt.Sprintf("/copy%d", round), client.TreeQuery{WithData: true})
		if err != nil {
			b.Fatal(err)
		}
		for err == nil {
			_, err = tree.Next()
		}
		if err != io.EOF || tree.Lines() != n {
			b.Fatalf("the export ended after %d lines with %v, want all lines and EOF", tree.Lines(), err)
		}
		tree.Close()
		out += time.Since(began)
	}
	b.ReportMetric(n*float64(round)/in.Seconds(), "loaded/s")
	b.ReportMetric(n*float64(round)/out.Seconds(), "exported/s")
}
