package zookeeper

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/tests/ensemble"
	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

func multiOf(op int32, n int, item func(i int) rawRequest) rawRequest {
	r := rawRequest{op: op, items: make([]rawRequest, n)}
	for i := range r.items {
		r.items[i] = item(i)
	}
	return r
}

// compareLarge is like send, but compares the responses item by item, and does not print megabytes if they differ.
func (c *comparison) compareLarge(client int, what string, requests ...rawRequest) {
	c.t.Helper()
	var lines [2][]string
	for side, s := range []*target{c.want, c.got} {
		frames, err := s.clients[client].pipeline(requests...)
		if err != nil {
			c.t.Fatalf("%s failed on %s: %.300v", what, []string{"ZooKeeper", "holt"}[side], err)
		}
		for _, f := range frames {
			if changesTree(&f.result) {
				s.writes = append(s.writes, f.zxid)
			}
			items := f.items
			f.items = nil
			lines[side] = append(lines[side], fmt.Sprint(f.event, s.describe(&f.result)))
			for i := range items {
				lines[side] = append(lines[side], s.describe(&items[i]))
			}
		}
	}
	want, got := append(lines[0], "the end"), append(lines[1], "the end")
	for i := range want {
		if got[i] != want[i] {
			c.t.Fatalf("%s differs in result %d:\nZooKeeper: %.300s\nholt:      %.300s", what, i, want[i], got[i])
		}
	}
}

// Values, multis and setWatches requests close to the size limit get the same responses from holt as from a real
// ZooKeeper, with the default limit and with jute.maxbuffer raised as Apache Pinot does.
func TestLargeRequestsMatchZooKeeper(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, limit := range []int{1<<20 - 1, 4_000_000} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			// For its digest, ZooKeeper would hash the parent's large value again for each child, which takes minutes.
			properties := []string{"zookeeper.digest.enabled=false"}
			env := harness.Env{}
			if limit > 1<<20 {
				properties, env["HOLT_MAX_DATA_BYTES"] = append(properties, fmt.Sprint("jute.maxbuffer=", limit)), fmt.Sprint(limit)
			}
			c := &comparison{t: t, want: newTarget(t, []string{ensemble.Start(t, properties...).Addr}), got: newTarget(t, zktest.Start(t, bin, 3, env).Addrs())}
			compareLargeRequests(c, limit)
		})
	}
}

func compareLargeRequests(c *comparison, limit int) {
	connect := func(client int) {
		for _, s := range []*target{c.want, c.got} {
			if err := s.connect(client); err != nil {
				c.t.Fatalf("connecting client %d to one of %v failed: %v", client, s.addrs, err)
			}
		}
	}
	connect(0)
	connect(1)
	create := func(path string, flags int32) rawRequest {
		return rawRequest{op: opCreate, path: path, perms: permAll, argument: flags}
	}
	sync, value := rawRequest{op: opSync, path: "/"}, bytes.Repeat([]byte("0123456789"), limit/10-100)
	c.compareLarge(0, "a large value", create("/t", 0), rawRequest{op: opSetData, path: "/t", data: value, argument: anyVersion})
	c.compareLarge(1, "reading it", sync, rawRequest{op: opGetData, path: "/t"}, rawRequest{op: opGetChildren, path: "/t", watch: true})

	n := limit / 60 // A create takes 59 bytes.
	child := func(i int) string { return fmt.Sprintf("/t/%08d", i) }
	c.compareLarge(0, "a multi of creates", multiOf(opMulti, n, func(i int) rawRequest { return create(child(i), flagEphemeral) }))
	c.compareLarge(1, "a multiRead", sync, multiOf(opMultiRead, n, func(i int) rawRequest { return rawRequest{op: opGetData, path: child(i)} }),
		rawRequest{op: opGetChildren2, path: "/t"})
	c.compareLarge(0, "a multi of the smallest ops", multiOf(opMulti, (limit-20)/18, func(int) rawRequest {
		return rawRequest{op: opCheck, path: "/", argument: anyVersion}
	}))
	c.compareLarge(0, "a multi that fails at its last op", multiOf(opMulti, n+1, func(i int) rawRequest {
		return rawRequest{op: opDelete, path: child(i), argument: anyVersion}
	}))
	c.compareLarge(0, "listing the ephemerals", rawRequest{op: opGetEphemerals, path: "/t"})

	long := "/" + strings.Repeat("p", 60_000)
	c.compareLarge(1, "watching a long path", rawRequest{op: opExists, path: long, watch: true})
	c.compareLarge(0, "creating it", create(long, 0), create(long+"/", flagSequential))
	c.compareLarge(1, "its event", sync)

	var watches []rawRequest
	for i := range limit / 210 {
		watches = append(watches, rawRequest{op: opExists, path: fmt.Sprintf("/%0200d", i), watch: true})
	}
	for some := range slices.Chunk(watches, 500) {
		c.compareLarge(1, "setting watches", some...)
	}
	connect(1)
	c.compareLarge(1, "restoring them in one request", rawRequest{op: opSetWatches})
	c.compareLarge(0, "firing the last one", create(watches[len(watches)-1].path, 0), rawRequest{op: opCloseSession})
	c.compareLarge(1, "the state after the session", sync, rawRequest{op: opGetChildren2, path: "/t"})
}

// Closing a session with 200,000 ephemeral znodes deletes them on every member. Meanwhile, the writes of other clients
// succeed, and their watches report the deletion. Apache Hive has such sessions, with one lock for each partition.
func TestClosingASessionWith200000Ephemerals(t *testing.T) {
	tier.Long(t)
	const partitions, each = 200_000, 2000
	c := zktest.Start(t, bin, 3, nil)
	holder := &rawClient{timeout: time.Minute, patience: zktest.Patience}
	defer holder.disconnect()
	send := func(r rawRequest) {
		if frames, err := holder.pipeline(r); err != nil || frames[0].code != codeOK || !changesTree(&frames[0].result) {
			t.Fatalf("the holder's request with op %d returned %.300s, %v, want a successful write", r.op, fmt.Sprint(frames), err)
		}
	}
	if err := holder.connect(c.Addrs()[0]); err != nil {
		t.Fatal(err)
	}
	lock := func(i int) string {
		return fmt.Sprintf("/hive_zookeeper_namespace_sales_day=%07d/LOCK-SHARED-0000000000", i)
	}
	for first := 0; first < partitions; first += each {
		send(multiOf(opMulti, 2*each, func(i int) rawRequest {
			path := lock(first + i/2)
			if i%2 == 0 {
				return rawRequest{op: opCreate, path: path[:strings.LastIndex(path, "/")], perms: permAll}
			}
			return rawRequest{op: opCreate, path: lock(first + i/2), perms: permAll, argument: flagEphemeral}
		}))
	}

	var bystanders sync.WaitGroup
	endCalm := c.ExpectCalm()
	for i, addr := range c.Addrs() {
		conn := zktest.Connect(t, 10*time.Second, addr)
		own := fmt.Sprint("/bystander", i)
		if _, err := conn.Create(own, nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll)); err != nil {
			t.Fatal(err)
		}
		found, _, deleted, err := conn.ExistsW(lock(partitions - 1))
		if !found || err != nil {
			t.Fatalf("ExistsW() of the last lock on %s = %v, %v, want true, nil", addr, found, err)
		}
		bystanders.Go(func() {
			var slowest time.Duration
			for deadline := time.Now().Add(zktest.Patience); len(deleted) == 0 && time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
				begun := time.Now()
				if _, err := conn.Set(own, nil, -1); err != nil {
					t.Errorf("a write of bystander %d failed: %v", i, err)
					return
				}
				slowest = max(slowest, time.Since(begun))
			}
			t.Logf("the slowest write of bystander %d took %v", i, slowest)
			if len(deleted) == 0 || (<-deleted).Type != zk.EventNodeDeleted {
				t.Errorf("bystander %d got no NodeDeleted event for the last lock", i)
			}
		})
	}
	send(rawRequest{op: opCloseSession})
	bystanders.Wait()
	endCalm()
	for _, m := range c.Members {
		if n := m.Metric("holt_ephemerals"); n != 3 {
			t.Errorf("member %s has %v ephemerals, want the 3 of the bystanders", m.Name, n)
		}
	}
}
