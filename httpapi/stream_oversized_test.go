package httpapi_test

import (
	"bufio"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"holt/raftfsm/znode"
)

// If the message for a transaction is too large, the stream gets a reset instead, and then continues. Here each of
// 2,001 events would carry the znode's final 1 MiB of data.
func TestAnOversizedWatchMessageIsReplacedByAReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, path := newStreamServer(t, newPipes()), znode.MustPath("/a")
		w.do("create /a")
		conn := w.rawWatch("/v1/watch/a?include=data")
		defer conn.Close()
		res, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatalf("reading the response to the watch failed: %v, want a stream", err)
		}
		events := &eventReader{r: bufio.NewReader(res.Body)}
		expect := func(name string) {
			t.Helper()
			if e, err := events.next(); err != nil || e.name != name {
				t.Fatalf("got the event %q and the error %v, want the event %q", e.name, err, name)
			}
		}
		expect("open")
		w.run(nil, append(slices.Repeat([]znode.Op{znode.SetOp(path, "")}, 2000), znode.SetOp(path, strings.Repeat("x", 1<<20)))...)
		expect("reset")
		expect("open")
		w.do("set /a next")
		expect("message")
	})
}
