package overload

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/tests/harness"
)

// bug describes one kind of buggy client.
type bug struct {
	name string
	// workers is the number of concurrent workers when scaled down and at full size.
	workers [2]int
	// children is the number of znodes below /wide when scaled down and at full size.
	children [2]int
	// needsBig creates /big, which has 1 MiB of data and 8 children of the same size.
	needsBig bool
	// smallQuota is HOLT_QUOTA_BYTES when scaled down, if the usual value would take too long to reach.
	smallQuota string
	// start returns the step that each worker repeats. A step returns false to pause before the next one.
	start func(c *buggyClient) (step func() bool)
	// sort is the order in which holt top must list the buggy client first.
	sort string
	// unthrottled is set if the member may cope with the bug without rejecting any request.
	unthrottled bool
	// fillsTree is set if the state must be full afterwards.
	fillsTree bool
	// largestValues raises HOLT_MAX_DATA_BYTES to its maximum. Such a member needs twice the memory when scaled down.
	largestValues bool
	// long is set if the bug is tried only in the long tests.
	long bool
}

var megabyte = strings.Repeat("x", 1<<20)

// txnOf returns the JSON of a transaction with n ops.
func txnOf(n int, op func(i int) string) []byte {
	ops := make([]string, n)
	for i := range ops {
		ops[i] = op(i)
	}
	return []byte(`{"ops":[` + strings.Join(ops, ",") + "]}")
}

// fourMegabytes returns a transaction that overwrites four znodes with the largest data.
func fourMegabytes() []byte {
	return txnOf(4, func(i int) string { return fmt.Sprintf(`{"op":"set","path":"/big/%d","data":"%s"}`, i, megabyte) })
}

// emptyOps returns a transaction of 15 MB that consists of empty ops.
func emptyOps() []byte { return []byte(`{"ops":[` + strings.Repeat("{},", 5_000_000) + "{}]}") }

var bugs = []bug{
	{name: "creates large znodes", workers: [2]int{4, 4}, sort: "rejections", fillsTree: true, start: func(c *buggyClient) func() bool {
		data := []byte(megabyte[:256<<10])
		return func() bool { return c.do(c.http1, "PUT", "/v1/znodes/junk/"+c.unique()+"?parents=true", data) }
	}},
	{name: "creates small znodes", workers: [2]int{4, 4}, smallQuota: "2MiB", sort: "rejections", fillsTree: true, start: func(c *buggyClient) func() bool {
		c.do(c.http1, "PUT", "/v1/znodes/junk", nil)
		txn := txnOf(250, func(int) string { return `{"op":"create","path":"/junk/n-","mode":"persistent_sequential"}` })
		return func() bool { return c.postJSON("/v1/txn", txn) }
	}},
	{name: "pipelines with 4 MiB lines", workers: [2]int{24, 128}, needsBig: true, sort: "load", unthrottled: true, start: func(c *buggyClient) func() bool {
		line := append(fourMegabytes(), '\n')
		chunk := fmt.Appendf(nil, "%x\r\n%s\r\n", len(line), line)
		head := c.head("POST", "/v1/pipeline", "Content-Type: application/x-ndjson", "Transfer-Encoding: chunked")
		return func() bool { return c.stall(head, chunk, 0) }
	}},
	{name: "unread JSON responses", workers: [2]int{250, 2500}, needsBig: true, sort: "load", start: func(c *buggyClient) func() bool {
		return c.neverRead("/v1/znodes/big?format=json")
	}},
	{name: "transactions of empty ops", workers: [2]int{1, 4}, sort: "bytes", unthrottled: true, start: func(c *buggyClient) func() bool {
		txn := emptyOps()
		return func() bool { return c.postJSON("/v1/txn", txn) }
	}},
	{name: "concurrent 1 MiB writes", workers: [2]int{200, 1500}, needsBig: true, sort: "load", start: func(c *buggyClient) func() bool {
		data := []byte(megabyte)
		return func() bool { return c.do(c.http1, "PUT", "/v1/znodes/big", data) }
	}},
	{name: "concurrent 4 MiB transactions", workers: [2]int{50, 200}, needsBig: true, sort: "load", unthrottled: true, start: func(c *buggyClient) func() bool {
		txn := fourMegabytes()
		return func() bool { return c.postJSON("/v1/txn", txn) }
	}},
	{name: "unread responses", workers: [2]int{250, 4300}, needsBig: true, sort: "load", start: func(c *buggyClient) func() bool {
		return c.neverRead("/v1/znodes/big")
	}},
	{name: "failing recursive deletes", workers: [2]int{200, 500}, children: [2]int{9000, 9000}, sort: "load", start: func(c *buggyClient) func() bool {
		txn := []byte(`{"ops":[{"op":"delete","path":"/wide","recursive":true},{"op":"check","path":"/missing"}]}`)
		return func() bool { return c.postJSON("/v1/txn", txn) }
	}},
	{name: "listings of many children", workers: [2]int{200, 1000}, children: [2]int{20_000, 200_000}, sort: "load", unthrottled: true, start: func(c *buggyClient) func() bool {
		return func() bool { return c.do(c.http1, "GET", "/v1/children/wide", nil) }
	}},
	{name: "keepalives for unknown IDs", workers: [2]int{50, 200}, sort: "load", unthrottled: true, start: func(c *buggyClient) func() bool {
		ids := make([]string, 10_000)
		for i := range ids {
			var id [16]byte
			rand.Read(id[:])
			ids[i] = fmt.Sprintf(`"%x"`, id)
		}
		body := []byte("[" + strings.Join(ids, ",") + "]")
		return func() bool { return c.postJSON("/v1/keepalive", body) }
	}},
	{name: "leaked sessions", workers: [2]int{32, 128}, smallQuota: "64KiB", sort: "sessions", start: func(c *buggyClient) func() bool {
		return func() bool { return c.session() != "" }
	}},
	{name: "leaked streams", workers: [2]int{4, 16}, sort: "load", start: func(c *buggyClient) func() bool {
		return func() bool { return c.open(c.http2, "GET", "/v1/watch/leak", nil) != nil }
	}},
	{name: "leaked lock waiters", workers: [2]int{400, 21_000}, sort: "load", start: func(c *buggyClient) func() bool {
		sessions := []string{c.session(), c.session(), c.session(), c.session()}
		// A transport would dial for every request that waits, and discard nearly all of those connections. That fills
		// the kernel's accept queue, which a member cannot share fairly.
		conns := make([]*http.ClientConn, 100)
		for i := range conns {
			var err error
			if conns[i], err = c.http2.NewClientConn(context.Background(), "http", c.addr); err != nil {
				panic(err)
			}
		}
		var turn atomic.Int64
		return func() bool {
			time.Sleep(time.Duration(c.serial.Load()%2000) * time.Millisecond / 4) // A leak builds up gradually.
			session := sessions[c.serial.Add(1)%int64(len(sessions))]
			return c.do(conns[turn.Add(1)%int64(len(conns))], "POST", "/v1/locks/leak?wait=4m&holder="+c.unique(), nil, "Holt-Session", session)
		}
	}},
	{name: "slow tree readers", workers: [2]int{40, 200}, needsBig: true, sort: "load", start: func(c *buggyClient) func() bool {
		return c.neverRead("/v1/tree/big?include=data")
	}},
	{name: "idle connections", workers: [2]int{1500, 19_000}, sort: "connections", unthrottled: true, start: func(c *buggyClient) func() bool {
		return func() bool {
			if conn, err := c.dialer.Dial("tcp", c.addr); err == nil {
				defer conn.Close()
				if c.serial.Add(1)%2 == 0 { // The other half of the connections never sends a request.
					_, _ = io.WriteString(conn, c.head("GET", "/v1/znodes/"))
				}
				_, _ = io.Copy(io.Discard, conn)
			}
			time.Sleep(time.Second)
			return true
		}
	}},

	{name: "failing transactions of the most ops", long: true, workers: [2]int{50, 200}, sort: "load", unthrottled: true, start: func(c *buggyClient) func() bool {
		txn := txnOf(znode.MaxKeyedTxnWork, func(i int) string { return fmt.Sprintf(`{"op":"create","path":"/%d"}`, i%(znode.MaxKeyedTxnWork-1)) })
		return func() bool { return c.postJSON("/v1/txn", txn) }
	}},
	{name: "the longest multis", workers: [2]int{40, 400}, needsBig: true, sort: "load", unthrottled: true, start: func(c *buggyClient) func() bool {
		return c.repeatOverZooKeeper(failingMulti(1<<20 - 1))
	}},
	{name: "multis of 16 MiB", long: true, largestValues: true, workers: [2]int{10, 50}, needsBig: true, sort: "load", unthrottled: true, start: func(c *buggyClient) func() bool {
		return c.repeatOverZooKeeper(failingMulti(16 << 20))
	}},
	{name: "concurrent 16 MiB writes", long: true, largestValues: true, workers: [2]int{20, 200}, sort: "load", start: func(c *buggyClient) func() bool {
		data := []byte(strings.Repeat(megabyte, 16))
		return func() bool { return c.do(c.http1, "PUT", "/v1/znodes/largest", data) }
	}},
	{name: "unread responses of 16 MiB", long: true, largestValues: true, workers: [2]int{50, 500}, sort: "load", start: func(c *buggyClient) func() bool {
		c.do(c.http1, "PUT", "/v1/znodes/largest", make([]byte, 16<<20))
		return c.neverRead("/v1/znodes/largest?format=json")
	}},
	{name: "bodies that trickle in", long: true, workers: [2]int{250, 5000}, sort: "load", start: func(c *buggyClient) func() bool {
		head := c.head("PUT", "/v1/znodes/slow", "Content-Length: 1048576")
		return func() bool { return c.stall(head+megabyte[:100<<10], []byte("x"), time.Second) }
	}},
	{name: "unread backups", long: true, workers: [2]int{40, 200}, needsBig: true, sort: "load", start: func(c *buggyClient) func() bool {
		return c.neverRead("/v1/snapshot")
	}},
	{name: "leaked watches with long paths", long: true, workers: [2]int{16, 64}, smallQuota: "4MiB", sort: "watches", start: func(c *buggyClient) func() bool {
		sessions := make([]string, 32)
		for i := range sessions {
			sessions[i] = c.session()
		}
		return func() bool {
			watch := fmt.Appendf(nil, `{"path":"/%s%s","mode":"exists"}`, c.unique(), megabyte[:4000])
			return c.postJSON("/v1/sessions/"+sessions[time.Now().UnixMicro()%int64(len(sessions))]+"/watches", watch)
		}
	}},
	{name: "leaked ephemerals", long: true, workers: [2]int{4, 4}, smallQuota: "4MiB", sort: "rejections", start: func(c *buggyClient) func() bool {
		txn := txnOf(100, func(int) string {
			return `{"op":"create","path":"/e-","mode":"ephemeral_sequential","data":"` + megabyte[:4000] + `"}`
		})
		return func() bool {
			session := c.session()
			for session != "" && c.postJSON("/v1/txn", txn, "Holt-Session", session) {
			}
			return false
		}
	}},
	{name: "stored outcomes of large reads", long: true, workers: [2]int{16, 64}, sort: "bytes", unthrottled: true, start: func(c *buggyClient) func() bool {
		c.do(c.http1, "PUT", "/v1/znodes/read", []byte(megabyte[:60<<10]))
		txn := []byte(`{"ops":[{"op":"get","path":"/read"}]}`)
		return func() bool { return c.postJSON("/v1/txn", txn, "Idempotency-Key", c.unique()) }
	}},
}

// selectedBugs returns the bugs to try in this run.
func selectedBugs() (selected []bug) {
	for _, b := range bugs {
		if !b.long || harness.Long() {
			selected = append(selected, b)
		}
	}
	return selected
}

// prepare creates the znodes that the bug needs.
func (b bug) prepare(t *testing.T, c *client.Client, s scale) {
	put := func(path, data string) {
		if _, err := c.Put(t.Context(), path, []byte(data), client.Any()); err != nil {
			t.Fatal(err)
		}
	}
	if b.needsBig {
		put("/big", megabyte)
		for i := range 8 {
			put(fmt.Sprint("/big/", i), megabyte)
		}
	}
	if b.children[s.index] > 0 {
		put("/wide", "")
	}
	ops := make([]wire.Op, 1000)
	for first := 0; first < b.children[s.index]; first += len(ops) {
		for i := range ops {
			ops[i] = wire.Op{Op: "create", Path: fmt.Sprintf("/wide/child-%07d", first+i)}
		}
		if _, err := c.Txn(t.Context(), ops); err != nil {
			t.Fatal(err)
		}
	}
}
