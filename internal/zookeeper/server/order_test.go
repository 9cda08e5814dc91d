package server

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"holt/raftfsm/znode"
)

// One client pipelines 3,000 random requests to a follower. Each read sees exactly the writes that were sent before it,
// and the writes are batched into at most a tenth as many Raft proposals.
func TestAReadSeesEarlierWritesAndNoLaterOnes(t *testing.T) {
	withCluster(t, threeMembers, func(t *testing.T, cluster *testCluster) {
		follower := cluster.Followers()[0]
		c := cluster.connect(follower)
		c.ok(create("/a", 0))
		random := rand.New(rand.NewPCG(1, 2))
		var requests []encoded
		var checks []func(*message)
		version := int32(0)
		for range 3000 {
			seen := version
			switch n := random.IntN(100); {
			case n < 55:
				version++
				requests = append(requests, encode(opSetData, "/a", strconv.Itoa(int(version)), int(seen)))
				checks = append(checks, func(m *message) { want(t, "version after a write", m.stat().Version, seen+1) })
			case n < 85:
				requests = append(requests, get("/a"))
				checks = append(checks, func(m *message) { m.Text(); want(t, "version of getData", m.stat().Version, seen) })
			case n < 88:
				requests = append(requests, encode(opGetChildren2, "/a", false))
				checks = append(checks, func(m *message) { m.names(); want(t, "version of getChildren2", m.stat().Version, seen) })
			case n < 94:
				requests = append(requests, encode(opExists, "/missing", false))
				checks = append(checks, func(m *message) { want(t, "code of exists", m.code, codeNoNode) })
			default:
				requests = append(requests, create("bad", 0))
				checks = append(checks, func(m *message) { want(t, "code of a bad create", m.code, codeBadArguments) })
			}
		}
		proposals := cluster.members[follower].proposals.Load()
		c.send(requests...)
		for _, check := range checks {
			check(c.response())
		}
		if n := cluster.members[follower].proposals.Load() - proposals; n > int64(version)/10 {
			t.Errorf("%d writes took %d proposals, want at most a tenth as many", version, n)
		}
	})
}

// A client sends 3,000 random writes and reads with watches, once one at a time and once in pipelined bursts. Both runs
// must receive the same responses and events in the same order, with the same bodies apart from the timestamps in
// stats. The pipelined run must take at most a tenth of the Raft proposals.
func TestPipelinedRequestsAreBatchedAndGetTheSameMessagesAsSerialOnes(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	var requests []encoded
	for i := range 3000 {
		path := []string{"/a", "/b", "/a/x", "/a/y", "/b/x"}[random.IntN(5)]
		choices := []encoded{
			create(path, 0), set(path, strconv.Itoa(i)), encode(opDelete, path, -1), create("bad", 0), encode(opSync, path),
			watching(opExists, path), watching(opGetData, path), watching(opGetChildren, path), encode(opGetAllChildrenNumber, path),
			encode(opSetACL, path, 1, 30+random.IntN(2), "world", "anyone", -1), // The lowest bit allows reading.
		}
		requests = append(requests, choices[random.IntN(len(choices))])
	}
	requests = append(requests, encode(opSync, "/")) // Any remaining event precedes the response to this request.

	// describe formats a response with its whole body, except for the timestamps, which depend on the speed of the run.
	describe := func(request encoded, m *message) string {
		op := opcodeOf(frame(0, request))
		text := fmt.Sprintf("%v with xid %d, zxid %d and code %d", op, m.xid, m.zxid, m.code)
		if m.code == codeOK && slices.Contains([]opcode{opSetData, opSetACL, opExists, opGetData}, op) {
			if op == opGetData {
				text += fmt.Sprintf(", data %q", m.Text())
			}
			s := m.stat()
			s.Ctime, s.Mtime = 0, 0
			text += fmt.Sprintf(", stat %+v", s)
		}
		return fmt.Sprintf("%s, then %q", text, m.Bytes(m.Left()))
	}
	run := func(depth int) (messages []string, events int, proposals int64) {
		withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
			c := cluster.connect(0)
			c.ok(opAddWatch, "/b", 0)
			for burst := range slices.Chunk(requests, depth) {
				c.send(burst...)
				for len(burst) > 0 {
					switch m := c.next(); {
					case m == nil:
						t.Fatalf("with bursts of %d requests, the connection was closed after %d messages", depth, len(messages))
					case m.xid == eventXid:
						messages = append(messages, fmt.Sprintf("%s with zxid %d", m.event(), m.zxid))
						events++
					default:
						messages = append(messages, describe(burst[0], m))
						burst = burst[1:]
					}
				}
			}
			proposals = cluster.members[0].proposals.Load()
		})
		return messages, events, proposals
	}
	serial, events, writes := run(1)
	pipelined, _, proposals := run(200)
	if events < 100 {
		t.Errorf("the serial run received %d events, want at least 100 for a meaningful comparison", events)
	}
	if len(pipelined) != len(serial) {
		t.Errorf("the pipelined run received %d messages, want the %d of the serial run", len(pipelined), len(serial))
	}
	for i := range min(len(serial), len(pipelined)) {
		if serial[i] != pipelined[i] {
			t.Fatalf("message %d of the pipelined run is\n%s\nwant that of the serial run:\n%s", i, pipelined[i], serial[i])
		}
	}
	if proposals > writes/10 {
		t.Errorf("%d writes took %d proposals, want at most a tenth as many", writes, proposals)
	}
}

// Reads that are batched with writes draw on one limit for the whole server, and release their share afterwards. While
// that limit is used up, a pipeline of writes and syncs still succeeds, but in more batches.
func TestBatchedReadsShareALimit(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c, member := cluster.connect(0), cluster.members[0]
		c.ok(create("/a", 0))
		const pairs = 10 * (ownBatchedReads + 1)
		for _, taken := range []int64{0, sharedBatchedReads} {
			member.server.sharedReads.Store(taken)
			before := member.proposals.Load()
			c.send(slices.Repeat([]encoded{set("/a", ""), encode(opSync, "/a")}, pairs)...)
			for range 2 * pairs {
				if m := c.response(); m.code != codeOK {
					t.Fatalf("with %d shared reads taken, %s got the code %s, want OK", taken, c.describe(m.xid), codeName(m.code))
				}
			}
			c.ok(opSync, "/a") // The last batch has been released once this is answered.
			if batches := member.proposals.Load() - before; (batches >= 10) != (taken > 0) {
				t.Errorf("with %d shared reads taken, the writes took %d batches; want 10 or more exactly if the limit is used up", taken, batches)
			}
			if got := member.server.sharedReads.Load(); got != taken {
				t.Errorf("%d shared reads are taken afterwards, want %d", got, taken)
			}
		}
	})
}

// A client receives events and responses in zxid order while other clients write. An event follows the response that set its
// watch, and precedes any response that reveals the change.
func TestEventsAndResponsesAreMergedByZxid(t *testing.T) {
	withCluster(t, threeMembers, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.ok(create("/own", 0))
		c.ok(create("/shared", 0))
		c.ok(opAddWatch, "/own", 0)
		const rounds = 300
		var senders sync.WaitGroup
		defer senders.Wait()
		for member := range 3 {
			writer := cluster.connect(member)
			senders.Go(func() {
				for range rounds {
					writer.send(set("/shared", ""))
					time.Sleep(time.Millisecond)
				}
			})
		}
		senders.Go(func() {
			for range rounds {
				c.send(set("/own", ""), watching(opGetData, "/shared"))
				time.Sleep(time.Millisecond)
			}
		})
		var position, ownEvent int64
		watchedVersion, fired := int32(-1), 0
		for responses := 0; responses < 2*rounds; {
			m := c.next()
			if m == nil {
				t.Fatalf("the connection was closed %s, want %d responses", c.progress(), 2*rounds)
			}
			if m.zxid < position || m.xid == eventXid && m.zxid == c.lastZxid {
				t.Fatalf("a message with xid %d and zxid %d follows zxid %d, want zxid order with each event before the responses of its zxid", m.xid, m.zxid, position)
			}
			position = m.zxid
			switch {
			case m.xid == eventXid && m.event() == "NodeDataChanged /own":
				ownEvent = m.zxid
			case m.xid == eventXid && watchedVersion < 0:
				t.Fatal("an event overtook the response that set its watch, or a one-shot watch fired twice")
			case m.xid == eventXid:
				watchedVersion = -1
				fired++
			case responses%2 == 0:
				want(t, "zxid of the event before a write's response", ownEvent, m.zxid)
				responses++
			default:
				m.Text()
				version := m.stat().Version
				if watchedVersion >= 0 && version != watchedVersion {
					t.Fatalf("a read revealed version %d before the event for the change of version %d", version, watchedVersion)
				}
				watchedVersion = version
				responses++
			}
		}
		if fired < rounds/10 {
			t.Errorf("only %d events were checked, want at least %d", fired, rounds/10)
		}
	})
}

// A client's create has been applied, but its response is delayed while another caller deletes the znode. The client
// receives NodeCreated, the response and NodeDeleted in that order.
func TestALaterEventWaitsForTheResponseToAnEarlierWrite(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.ok(opAddWatch, "/", 1)
		cluster.members[0].interceptNext(func(propose func() ([]*znode.Result, error)) ([]*znode.Result, error) {
			results, err := propose()
			cluster.write(znode.DeleteOp(znode.MustPath("/a")))
			time.Sleep(10 * time.Millisecond)
			return results, err
		})
		c.ok(create("/a", 0))
		want(t, "events before the response", fmt.Sprint(c.events), "[NodeCreated /a]")
		c.wantNextEvent("NodeDeleted /a")
	})
}

// A check op fails if an earlier setACL in the same pipeline of requests has removed the read permission.
func TestACheckSeesAnACLThatItsPipelineHasSet(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.ok(create("/a", 0))
		check := encode(opMulti, int(opCheck), false, -1, "/a", -1, -1, true, -1)
		c.send(encode(opSetACL, "/a", 1, 30, "world", "anyone", -1), encode(opGetChildren, "/", false), check)
		c.wantResponse(codeOK)
		c.response()
		want(t, "type of the check's result (-1 is a failure)", c.response().Int(), -1)
	})
}

// A check op fails if earlier requests in the same pipeline have deleted its znode and recreated it without the read
// permission.
func TestACheckSeesTheACLOfAZnodeThatItsPipelineHasRecreated(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.ok(create("/a", 0))
		unreadable := encode(opCreate, "/a", "", 1, 30, "world", "anyone", 0)
		c.send(del("/a"), unreadable, encode(opGetChildren, "/", false), multi(opMulti, encode(opCheck, "/a", -1)))
		for range 3 {
			c.wantResponse(codeOK)
		}
		want(t, "type of the check's result (-1 is a failure)", c.response().Int(), -1)
	})
}
