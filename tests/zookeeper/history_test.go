package zookeeper

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"holt/httpapi/client"
	"holt/raftfsm/znode"
	"holt/tests/harness"
	"holt/tests/properties"
	"holt/tests/zookeeper/zktest"
)

// checkHistory checks the workers' histories against each other and against the transactions that really happened.
func checkHistory(t *testing.T, truth *properties.Truth, workers []*worker) {
	changes := changesByPath{}
	for _, r := range truth.Records {
		for _, e := range r.Events {
			changes[e.Path.String()] = append(changes[e.Path.String()], int64(r.Zxid))
		}
	}
	var ops []porcupine.Operation
	deleted := map[string]time.Time{} // when a worker first learned that an ephemeral znode was deleted
	events, expired := 0, map[int64]bool{}
	for _, w := range workers {
		ops = append(ops, registerOperations(w, workers[0].exchanges[0].sent)...)
		for _, x := range w.exchanges {
			if x.session.expired {
				expired[x.session.id] = true
			}
			for _, f := range x.frames {
				if f.event != 0 {
					events++
				}
				if first, seen := deleted[f.path]; f.event == znode.NodeDeleted && (!seen || f.at.Before(first)) {
					deleted[f.path] = f.at
				}
			}
		}
	}
	for _, w := range workers {
		watchErr := checkOneShotWatches(changes, w)
		if w.recursive {
			watchErr = checkRecursiveWatch(truth, w)
		}
		if err := errors.Join(checkResponses(changes, w), watchErr, checkSessions(changes, deleted, w)); err != nil {
			t.Errorf("the history of worker %d violates a guarantee: %v", w.id, err)
		}
	}

	unknown, rejected := 0, 0
	for _, op := range ops {
		if out := op.Output.(registerOutput); out.unknown {
			unknown++
		} else if out.rejected {
			rejected++
		}
	}
	t.Logf("%d operations, %d rejected, %d with an unknown outcome; %d events; %d sessions reported as expired",
		len(ops), rejected, unknown, events, len(expired))
	if rejected == 0 || events == 0 {
		t.Errorf("the history has %d rejected writes and %d events, want at least one of each", rejected, events)
	}
	if result := porcupine.CheckOperationsTimeout(registerModel(), ops, zktest.Patience); result != porcupine.Ok {
		t.Errorf("the check for linearizability returned %v, want Ok", result)
	}
}

// readTruth reads all transactions from a member's event buffer over HTTP.
func readTruth(t *testing.T, c *zktest.Cluster) *properties.Truth {
	const lastPath = "/last"
	_, err := c.Client(0).Put(t.Context(), lastPath, nil, client.CreateOnly())
	check(t, err)
	res, err := (&http.Client{Timeout: zktest.Patience}).Get(c.Leader().URL + "/v1/watch?path=/&recursive=true&since=0")
	check(t, err)
	defer res.Body.Close()
	types := map[string]znode.EventType{"NodeCreated": znode.NodeCreated, "NodeDeleted": znode.NodeDeleted, "NodeDataChanged": znode.NodeDataChanged}
	var records []znode.Record
	for stream := harness.NewEventStream(bufio.NewReader(res.Body)); ; {
		message, err := stream.Next()
		if err != nil {
			t.Fatalf("reading the event stream failed after %d transactions: %v, want it to reach %s", len(records), err, lastPath)
		}
		if message.Event == "reset" {
			t.Fatal("the test wrote more than a member's event buffer retains")
		}
		if message.Event != "message" {
			continue
		}
		var body struct {
			Zxid   uint64
			Events []struct{ Type, Path string }
		}
		check(t, json.Unmarshal([]byte(message.Data), &body))
		record := znode.Record{Zxid: znode.Zxid(body.Zxid)}
		for _, e := range body.Events {
			record.Events = append(record.Events, znode.Event{Type: types[e.Type], Path: znode.MustPath(e.Path)})
		}
		records = append(records, record)
		if body.Events[0].Path == lastPath {
			truth, err := properties.NewTruth(records, record.Zxid, nil)
			check(t, err)
			return truth
		}
	}
}

// changesByPath holds the zxids at which each znode was created, written or deleted, in order.
type changesByPath map[string][]int64

// around returns the zxids of the last change of a znode up to zxid and of the first change after it. 0 means none.
func (c changesByPath) around(path string, zxid int64) (last, next int64) {
	i, _ := slices.BinarySearch(c[path], zxid+1)
	if i > 0 {
		last = c[path][i-1]
	}
	if i < len(c[path]) {
		next = c[path][i]
	}
	return last, next
}

// checkResponses checks that the zxids of a worker's responses never decrease, even across members and sessions, and
// that each response shows the state at its zxid. So reads are monotonic, and a read sees the worker's earlier writes and
// none of its later ones.
func checkResponses(changes changesByPath, w *worker) error {
	var previous int64
	for _, x := range w.exchanges {
		for _, f := range x.frames {
			if f.event != 0 {
				continue
			}
			r, res := registerRequest(f.request), registerResult(&f.result)
			last, _ := changes.around(r.path, f.zxid)
			switch wrote := changesTree(&f.result); {
			case f.zxid < previous, wrote && f.zxid == previous:
				return fmt.Errorf("%v was answered at zxid %d, after a response at zxid %d", r, f.zxid, previous)
			case wrote && last != f.zxid:
				return fmt.Errorf("%v was acknowledged at zxid %d, but is not in the history", r, f.zxid)
			case res.stat != nil && res.stat.mzxid != last:
				return fmt.Errorf("%v shows mzxid %d at zxid %d, but the last change was at %d", r, res.stat.mzxid, f.zxid, last)
			case (r.op == opGetData || r.op == opSetData) && res.code != codeOK && (res.code != codeBadVersion || r.argument == anyVersion):
				return fmt.Errorf("%v failed with code %d, want success, or BadVersion for a conditional write", r, res.code)
			}
			previous = f.zxid
		}
	}
	return nil
}

// checkRecursiveWatch applies the checks for HTTP streams to each connection. A response counts as a bookmark, because
// all events up to its zxid must precede it.
func checkRecursiveWatch(truth *properties.Truth, w *worker) error {
	recordings := map[int]*properties.Recording{}
	for _, x := range w.exchanges {
		var pending []znode.Record // A lost connection may cut the last one short, so they count only if a response follows.
		for _, f := range x.frames {
			r, zxid := recordings[x.connection], znode.Zxid(f.zxid)
			switch {
			case r == nil && f.event != 0:
				return fmt.Errorf("an event for %s precedes the response that set the watch", f.path)
			case r == nil:
				r = &properties.Recording{Name: fmt.Sprint("connection ", x.connection),
					Filter: properties.Filter{Paths: []znode.Path{znode.MustPath("/")}, Recursive: true, Data: true}}
				r.Begin("")
				r.Open(zxid)
				recordings[x.connection] = r
			case f.event != 0:
				if len(pending) == 0 || pending[len(pending)-1].Zxid != zxid {
					pending = append(pending, znode.Record{Zxid: zxid})
				}
				last := &pending[len(pending)-1]
				last.Events = append(last.Events, znode.Event{Type: f.event, Path: znode.MustPath(f.path)})
			default:
				for _, record := range pending {
					r.Message(record.Zxid, record.Events)
				}
				pending = nil
				r.Bookmark(zxid)
			}
		}
	}
	for _, connection := range slices.Sorted(maps.Keys(recordings)) {
		if err := properties.All(truth, recordings[connection]); err != nil {
			return err
		}
	}
	return nil
}

// checkOneShotWatches checks that each watch fires once, for the first change after it was set and before any response
// that could show this change, even if the worker has moved to another member in between.
func checkOneShotWatches(changes changesByPath, w *worker) error {
	var session *sessionRecord
	due := map[string]int64{} // for each watch, the zxid at which it must fire, or 0 if it never does
	for _, x := range w.exchanges {
		if x.session != session {
			session = x.session
			clear(due)
		}
		for _, f := range x.frames {
			if f.event != 0 {
				// An event that setWatches produces has the zxid -1.
				if due[f.path] == 0 || f.event != znode.NodeDataChanged || f.zxid != due[f.path] && f.zxid != -1 {
					return fmt.Errorf("unexpected %s of %s at zxid %d; the watches are due at %v", f.event, f.path, f.zxid, due)
				}
				delete(due, f.path)
				continue
			}
			for path, zxid := range due {
				if zxid != 0 && zxid <= f.zxid {
					return fmt.Errorf("a response at zxid %d precedes the event for the change of %s at %d", f.zxid, path, zxid)
				}
			}
			if f.request.watch {
				_, due[f.request.path] = changes.around(f.request.path, f.zxid)
			}
		}
	}
	return nil
}

// checkSessions checks that only short sessions expire, that a session gets no response from a state in which it has
// ended, and that its ephemeral znode stays for as long as its client may rely on it: two thirds of the timeout after
// a response.
func checkSessions(changes changesByPath, deleted map[string]time.Time, w *worker) error {
	for _, x := range w.exchanges {
		s := x.session
		if s.expired && !s.closing && w.client.timeout != shortTimeout {
			return fmt.Errorf("session %d expired although its client was active", s.id)
		}
		life := changes[s.ephemeral]
		if len(life) == 0 && !s.created {
			continue
		}
		if len(life) != 2 {
			return fmt.Errorf("%s was created or deleted at the zxids %v, want once each", s.ephemeral, life)
		}
		for _, f := range x.frames {
			if f.event != 0 {
				continue
			}
			if f.zxid >= life[1] {
				return fmt.Errorf("session %d got a response at zxid %d, but ended at %d", s.id, f.zxid, life[1])
			}
			if at, seen := deleted[s.ephemeral]; seen && !s.closing && at.Sub(x.sent) < w.client.timeout*2/3 {
				return fmt.Errorf("session %d ended only %v after a request that was answered, want at least two thirds of its timeout", s.id, at.Sub(x.sent))
			}
		}
	}
	return nil
}

// registerRequest returns the part of a worker's request that concerns a register. registerResult does the same for a
// result.
func registerRequest(r *rawRequest) *rawRequest {
	if r.op == opMulti {
		return &r.items[0]
	}
	return r
}

func registerResult(r *result) *result {
	if len(r.items) > 0 {
		return &r.items[0]
	}
	return r
}

type register struct {
	value   string
	version int32
}

// registerOutput is the outcome of a read or a write. Of a write, only the version is set.
type registerOutput struct {
	register
	rejected, unknown bool
}

// registerOperations returns a worker's reads and writes of the registers, with times relative to origin.
//
// A read may be stale, so it counts as called when the worker's latest write or sync was. An unanswered write counts as
// returned when its connection was fenced.
func registerOperations(w *worker, origin time.Time) (ops []porcupine.Operation) {
	var ordered time.Time
	for _, x := range w.exchanges {
		responses := slices.DeleteFunc(slices.Clone(x.frames), func(f frame) bool { return f.event != 0 })
		for i := range x.requests {
			r, answered := registerRequest(&x.requests[i]), i < len(responses)
			if answered && (r.op == opSetData || r.op == opSync || r.op == opCreate) {
				ordered = x.sent
			}
			if !strings.HasPrefix(r.path, "/register-") || r.op == opSync || r.op == opGetData && !answered {
				continue
			}
			call, end, out := x.sent, x.fenced, registerOutput{unknown: !answered}
			if r.op == opGetData {
				call = ordered
			}
			if answered {
				res := registerResult(&responses[i].result)
				end = responses[i].at
				out.rejected = res.stat == nil
				if !out.rejected {
					out.register = register{string(res.data), res.stat.version}
				}
			}
			ops = append(ops, porcupine.Operation{ClientId: w.id, Input: r, Output: out, Call: int64(call.Sub(origin)), Return: int64(end.Sub(origin))})
		}
	}
	return ops
}

// registerModel specifies the registers. A write with an unknown outcome takes effect before it returns, or never.
func registerModel() porcupine.Model {
	model := porcupine.NondeterministicModel{
		Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
			byPath := map[string][]porcupine.Operation{}
			for _, op := range history {
				path := op.Input.(*rawRequest).path
				byPath[path] = append(byPath[path], op)
			}
			return slices.Collect(maps.Values(byPath))
		},
		Init: func() []any { return []any{register{}} },
		Step: func(state, input, output any) []any {
			now, r, out := state.(register), input.(*rawRequest), output.(registerOutput)
			next, matches := register{string(r.data), now.version + 1}, r.argument == anyVersion || r.argument == now.version
			switch {
			case r.op == opGetData:
				if out.register == now {
					return []any{now}
				}
			case !matches && (out.rejected || out.unknown):
				return []any{now}
			case matches && out.unknown:
				return []any{now, next}
			case matches && !out.rejected && out.version == next.version:
				return []any{next}
			}
			return nil
		},
	}
	return model.ToModel()
}

// In the model of the linearizability check, a write with an unknown outcome may or may not be applied, but two reads
// that start after the write has ended must return the same value.
func TestRegisterModelRejectsLateWrites(t *testing.T) {
	write := porcupine.Operation{Input: &rawRequest{op: opSetData, data: []byte("new"), argument: anyVersion},
		Output: registerOutput{unknown: true}, Call: 1, Return: 2}
	read := func(at int64, value register) porcupine.Operation {
		return porcupine.Operation{Input: &rawRequest{op: opGetData}, Output: registerOutput{register: value}, Call: at, Return: at + 1}
	}
	old, written := register{}, register{"new", 1}
	for _, first := range []register{old, written} {
		for _, second := range []register{old, written} {
			history := []porcupine.Operation{write, read(3, first), read(5, second)}
			if got := porcupine.CheckOperations(registerModel(), history); got != (first == second) {
				t.Errorf("reading %v and then %v: linearizable is %t, want true only for equal reads", first, second, got)
			}
		}
	}
}
