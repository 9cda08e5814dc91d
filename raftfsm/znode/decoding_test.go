package znode

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// raw is an encoded znode.
type raw []byte

// leaf encodes a znode without children. The dir "=" means the directory of the previous znode.
func leaf(dir, name, data string, czxid uint64) raw {
	var b []byte
	if dir == "=" {
		b = append(b, flagSameDir)
	} else {
		b = appendString(append(b, 0), dir)
	}
	return appendNums(appendString(appendString(b, name), data), czxid, 1)
}

// set appends the fields of a modified znode. Call it before withExtraFields.
func (r raw) set(mzxid, version uint64) raw {
	r[0] |= flagModified
	return appendNums(r, mzxid, 1, version)
}

func (r raw) withExtraFields(pzxid, created, children uint64) raw {
	r[0] |= flagExtra
	return appendNums(r, pzxid, created, children, 0)
}

// acl sets the znode's aversion. Call it directly after withExtraFields.
func (r raw) acl(aversion byte) raw {
	r[len(r)-1] = aversion
	return r
}

// sealed returns b followed by its checksum.
func sealed(b []byte) []byte {
	return binary.LittleEndian.AppendUint32(bytes.Clone(b), crc32.Checksum(b, castagnoli))
}

// crafted encodes a state in format 1.
func crafted(zxid, count uint64, nodes ...raw) []byte {
	b := append([]byte(stateMagic), 1, sectionMeta)
	b = append(appendNums(b, zxid, 1, count), sectionZnodes)
	for _, n := range nodes {
		b = append(b, n...)
	}
	return sealed(append(b, sectionEnd))
}

// The snapshot decoder accepts valid trees, which encode to the expected bytes again, and rejects invalid trees and
// headers even if the checksum is correct. Every case runs in formats 1 to 3, which differ in the sections after the
// znodes.
func TestTheDecoderValidatesTrees(t *testing.T) {
	root := func(children uint64) raw { return leaf("=", "", "", 0).withExtraFields(9, children, children) }
	a := func() raw { return leaf("=", "a", "", 1) }
	for _, tt := range []struct {
		name  string
		ok    bool
		bytes []byte
	}{
		{"the root alone", true, crafted(9, 1, leaf("=", "", "", 0))},
		{"no root", false, crafted(9, 0)},
		{"another znode in the root's place", false, crafted(9, 1, a())},
		{"the root twice", false, crafted(9, 2, root(1), leaf("=", "", "", 0))},
		{"fewer znodes than declared", false, crafted(9, 2, root(0))},
		{"more znodes than declared", false, crafted(9, 1, root(1), a())},

		{"parent and child", true, crafted(9, 3, root(1), a().withExtraFields(2, 1, 1), leaf("/a", "b", "", 2))},
		{"no parent", false, crafted(9, 3, root(1), a(), leaf("/b", "b", "", 2))},
		{"no parent, but the right number of children", false, crafted(9, 3, root(1), a().withExtraFields(2, 1, 1), leaf("/b", "b", "", 2))},
		{"a child too few", false, crafted(9, 3, root(1), a().withExtraFields(2, 2, 2), leaf("/a", "b", "", 2))},
		{"a child too many", false, crafted(9, 3, root(1), a(), leaf("/a", "b", "", 2))},
		{"a child with another's parent", false, crafted(9, 4, root(2), a().withExtraFields(2, 1, 1), leaf("=", "b", "", 1), leaf("/b", "x", "", 2))},
		{"a parent whose children are missing", false, crafted(9, 2, root(1), a().withExtraFields(2, 1, 1))},
		{"more children than ever created", false, crafted(9, 3, root(1), a().withExtraFields(2, 0, 1), leaf("/a", "b", "", 2))},
		{"children that add up by overflow", false, crafted(9, 3, root(2),
			a().withExtraFields(2, math.MaxUint64, math.MaxUint64), leaf("=", "b", "", 1).withExtraFields(2, 1, 1))},

		{"in order", true, crafted(9, 3, root(2), a(), leaf("=", "b", "", 1))},
		{"out of order", false, crafted(9, 3, root(2), leaf("=", "b", "", 1), a())},
		{"the same twice", false, crafted(9, 3, root(2), a(), a())},
		{"a directory out of order", false, crafted(9, 5, root(2), a().withExtraFields(2, 1, 1), leaf("=", "b", "", 1).withExtraFields(2, 1, 1),
			leaf("/b", "x", "", 2), leaf("/a", "x", "", 2))},
		{"a directory in two parts", false, crafted(9, 6, root(2), a().withExtraFields(2, 2, 2), leaf("=", "b", "", 1).withExtraFields(2, 1, 1),
			leaf("/a", "x", "", 2), leaf("/b", "x", "", 2), leaf("/a", "y", "", 2))},

		{"a bad path", false, crafted(9, 2, root(1), leaf("=", "..", "", 1))},
		{"an empty name", false, crafted(9, 3, root(1), a().withExtraFields(2, 1, 1), leaf("/a", "", "", 2))},
		{"a name that is not UTF-8", false, crafted(9, 2, root(1), leaf("=", "\xff", "", 1))},
		{"a reserved name", false, crafted(9, 2, root(1), leaf("=", "holt", "", 1))},
		{"a name of two levels", false, crafted(9, 3, root(1), a().withExtraFields(2, 1, 1), leaf("/a", "b/c", "", 2))},
		{"the longest path", true, crafted(9, 2, root(1), leaf("=", long(4096)[1:], "", 1))},
		{"a longer path", false, crafted(9, 2, root(1), leaf("=", long(4097)[1:], "", 1))},
		{"a name longer than a path", false, crafted(9, 2, root(1), leaf("=", long(4098)[1:], "", 1))},
		{"a directory longer than a path", false, crafted(9, 2, root(1), leaf(long(4097), "x", "", 1))},
		{"the largest data", true, crafted(9, 1, leaf("=", "", strings.Repeat("x", DefaultDataBytes), 0))},
		{"larger data", false, crafted(9, 1, leaf("=", "", strings.Repeat("x", DefaultDataBytes+1), 0))},

		{"set", true, crafted(9, 2, root(1), a().set(2, 1))},
		{"set when it was created", true, crafted(9, 2, root(1), a().set(1, 1))},
		{"set before it was created", false, crafted(9, 2, root(1), leaf("=", "a", "", 3).set(2, 1))},
		{"set at a version of 0", false, crafted(9, 2, root(1), a().set(2, 0))},
		{"set at a version below 0", false, crafted(9, 2, root(1), a().set(2, math.MaxUint64))},
		{"set in the future", false, crafted(9, 2, root(1), a().set(10, 1))},
		{"created now", true, crafted(9, 2, root(1), leaf("=", "a", "", 9))},
		{"created in the future", false, crafted(9, 2, root(1), leaf("=", "a", "", 10))},
		{"children from before it was created", false, crafted(9, 2, root(1), leaf("=", "a", "", 3).withExtraFields(2, 1, 0))},
		{"children from the future", false, crafted(9, 2, root(1), a().withExtraFields(10, 1, 0))},

		{"an ACL was set", true, crafted(9, 2, root(1), a().withExtraFields(1, 0, 0).acl(3))},

		{"an unknown flag", false, crafted(9, 1, append(raw{flagMore | flagSameDir}, leaf("=", "", "", 0)[1:]...))},
		{"a zxid out of range", false, crafted(1<<63, 1, leaf("=", "", "", 0))},
		{"a number too large", false, crafted(9, 1, append(raw{flagSameDir, 0, 0, 0}, bytes.Repeat([]byte{0x80}, 9)...), raw{2})},
		{"a number of eleven bytes", false, crafted(9, 1, append(raw{flagSameDir, 0, 0, 0}, bytes.Repeat([]byte{0x80}, 10)...), raw{0})},
		{"a count of eleven bytes", false, sealed(append(append([]byte(stateMagic), 1, sectionMeta, 0, 0),
			bytes.Repeat([]byte{0xff}, 11)...))},
		{"a state written as literal bytes", true, sealed([]byte(stateMagic + "\x01\x01\x00\x00\x01\x02\x01\x00\x00\x00\x00\x00"))},
		{"another version", false, sealed([]byte(stateMagic + "\x00\x01\x00\x00\x01\x02\x01\x00\x00\x00\x00\x00"))},
		{"another magic", false, sealed([]byte("halt" + stateMagic[4:] + "\x01\x01\x00\x00\x01\x02\x01\x00\x00\x00\x00\x00"))},
		{"sections the other way round", false, sealed([]byte(stateMagic + "\x01\x02\x01\x00\x00\x01\x01\x00\x00\x00\x00\x00"))},
		{"nothing between head and end", false, sealed([]byte(stateMagic + "\x01\x00"))},
	} {
		old, zxid := tt.bytes, uint64(9)
		if tt.name == "a state written as literal bytes" {
			zxid = 0
		}
		versionTwo := inVersionTwo(old, zxid)
		versionThree := inVersionThree(versionTwo)
		if tt.name == "another version" {
			versionTwo[len(stateMagic)], versionThree[len(stateMagic)] = 4, 4
			versionTwo, versionThree = sealed(versionTwo[:len(versionTwo)-4]), sealed(versionThree[:len(versionThree)-4])
		}
		if !tt.ok {
			wantCorrupt(t, old, "%s, in version 1", tt.name)
			wantCorrupt(t, versionTwo, "%s, in version 2", tt.name)
			wantCorrupt(t, versionThree, "%s, in version 3", tt.name)
			continue
		}
		for i, b := range [][]byte{old, versionTwo, versionThree} {
			if s, err := DecodeState(bytes.NewReader(b)); err != nil {
				t.Errorf("%s, in version %d: DecodeState() = %v, want nil", tt.name, i+1, err)
			} else if !bytes.Equal(encode(t, s), versionThree) {
				t.Errorf("%s, in version %d: encoding the decoded state produced different bytes", tt.name, i+1)
			}
		}
	}
}

// An accepted state is consistent, survives a round trip and supports further writes. Each input gets a correct
// checksum, so that it reaches the rest of the decoder.
func FuzzDecodeState(f *testing.F) {
	for _, b := range [][]byte{
		goldenACLs(f).encoded(), goldenHistory(f).encoded(), newRig(f).encoded(), goldenSessions(f).encoded(), goldenOutcomes(f).encoded(), golden(f, "testdata/state-v1.hex"),
		golden(f, "testdata/state-v2.hex"),
		parts{live: [][]byte{live("ann", 2, 100, 7)}, ended: [][]byte{dead("bob", 3, 1, 6, 7)}, watches: [][]byte{watching(2, 1, "/")},
			floor: 3, chunks: [][]byte{part(3, 5, 1, record(2, 1, rawEvent(3, "/a"), 2, 0)), part(5, 5, 0)}}.bytes(),
	} {
		f.Add(b[:len(b)-4])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		s, err := DecodeState(bytes.NewReader(sealed(body)))
		if err != nil {
			if !errors.Is(err, ErrCorruptState) {
				t.Fatalf("DecodeState() = %v, want ErrCorruptState", err)
			}
			return
		}
		for n := range s.Tree.All() {
			if s.Tree.Get(n.Path()) != n {
				t.Fatalf("Get(%s) does not return the znode that All() yields", n.Path())
			}
			if got := len(names(s.Tree.Children(n.Path(), ""))); int64(got) != n.NumChildren() {
				t.Fatalf("%s: NumChildren() = %d, but Children() yields %d", n.Path(), n.NumChildren(), got)
			}
		}
		checkEventBuffer(t, &s.Events)
		first := encode(t, s)
		again := decode(t, first)
		if !bytes.Equal(encode(t, again), first) || again.Zxid != s.Zxid || again.Time != s.Time {
			t.Fatal("the state changed in a round trip")
		}
		r := &rig{t, FromState(s)}
		r.wantCounts()
		checkEqualAfterMoreWrites(r, &rig{t, FromState(again)})
		for n := range s.Tree.All() {
			if m := again.Tree.Get(n.Path()); m == nil || m.Stat() != n.Stat() || m.Data() != n.Data() {
				t.Fatalf("%s reads back as %+v, want %+v", n.Path(), m, n)
			}
		}
	})
}

// checkEqualAfterMoreWrites ends every session of two equal machines, changes the root, and compares them again.
func checkEqualAfterMoreWrites(a, b *rig) {
	a.Helper()
	var owners []Owner
	for s := range a.State().Sessions.All(0) {
		owners = append(owners, s.Owner)
	}
	for _, r := range []*rig{a, b} {
		for _, o := range owners {
			r.do(KillSessionOp(o))
		}
		r.do(set("/", "on"))
		for range 3 {
			r.at(r.time+OutcomeTime/2).once("on", check("/"))
		}
	}
	if a.sessions.Len() != 0 || a.sessions.NumEphemerals() != 0 || a.sessions.NumWatches() != 0 || len(a.usage) != 0 {
		a.Fatalf("after all sessions ended, %d sessions, %d ephemerals, %d watches and %d usage counts remain, want none",
			a.sessions.Len(), a.sessions.NumEphemerals(), a.sessions.NumWatches(), len(a.usage))
	}
	if !bytes.Equal(a.encoded(), b.encoded()) {
		a.Fatal("the reloaded machine diverged from the original")
	}
}

// rawOutcome encodes a stored outcome. Its last number is the length of the body.
func rawOutcome(zxid, due, owner uint64, body ...[]byte) []byte {
	b := slices.Concat(body...)
	whole := appendNums(make([]byte, 32), zxid, due, owner, uint64(len(b)))
	return appendString(nil, string(append(whole, b...)))
}

// successBody encodes the outcome of n successful ops.
func successBody(n uint64, ops ...[]byte) []byte {
	return append(appendNums([]byte{byte(OK)}, n), slices.Concat(ops...)...)
}

// refusal encodes the outcome of n ops, of which the one at index failed was rejected.
func refusal(code Code, n, failed uint64, op []byte) []byte {
	return append(appendNums([]byte{byte(code)}, n, failed), op...)
}

// rawOpResult encodes the result of an op: the flags, the effect of a load, and the fields that the flags announce.
func rawOpResult(flags byte, loaded Loaded, follows ...[]byte) []byte {
	return append([]byte{flags, byte(loaded)}, slices.Concat(follows...)...)
}

func nums(n ...uint64) []byte { return appendNums(nil, n...) }
func text(s string) []byte    { return appendString(nil, s) }

// The decoder accepts valid outcomes, containers and TTL znodes, and rejects invalid ones even if the checksum is correct.
func TestTheDecoderValidatesOutcomes(t *testing.T) {
	const due = OutcomeTime + 50
	nothing, stat := rawOpResult(0, 0), nums(1, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 1)
	one := func(body []byte) parts { return parts{outcomes: [][]byte{rawOutcome(5, due, 0, body)}} }
	znode := func(n raw) parts { return parts{nodes: []raw{n}} }
	a := func() raw { return leaf("=", "a", "", 4).withExtraFields(4, 0, 0) }
	ann := live("ann", 2, 100, 7)
	for _, tt := range []struct {
		name string
		ok   bool
		parts
	}{
		{"no outcomes", true, parts{}},
		{"one", true, one(successBody(1, nothing))},
		{"two", true, parts{outcomes: [][]byte{rawOutcome(5, due, 0, successBody(1, nothing)), rawOutcome(4, due, 0, successBody(1, nothing))}}},
		{"out of order", false, parts{outcomes: [][]byte{rawOutcome(5, due, 0, successBody(1, nothing)), rawOutcome(5, due-1, 0, successBody(1, nothing))}}},
		{"of the newest zxid", true, parts{outcomes: [][]byte{rawOutcome(9, due, 9, successBody(1, nothing))}}},
		{"of a future zxid", false, parts{outcomes: [][]byte{rawOutcome(10, due, 0, successBody(1, nothing))}}},
		{"of no zxid", false, parts{outcomes: [][]byte{rawOutcome(0, due, 0, successBody(1, nothing))}}},
		{"of a session that came later", false, parts{outcomes: [][]byte{rawOutcome(5, due, 6, successBody(1, nothing))}}},
		{"kept as long as the limit allows", true, parts{outcomes: [][]byte{rawOutcome(5, OutcomeTime+100, 0, successBody(1, nothing))}}},
		{"kept for longer", false, parts{outcomes: [][]byte{rawOutcome(5, OutcomeTime+101, 0, successBody(1, nothing))}}},
		{"kept from the first moment", true, parts{outcomes: [][]byte{rawOutcome(5, OutcomeTime, 0, successBody(1, nothing))}}},
		{"stored before time 0", false, parts{outcomes: [][]byte{rawOutcome(5, OutcomeTime-1, 0, successBody(1, nothing))}}},
		{"kept for a time below 0", false, parts{outcomes: [][]byte{rawOutcome(5, math.MaxUint64, 0, successBody(1, nothing))}}},
		{"too short to be one", false, parts{outcomes: [][]byte{text("short")}}},
		{"of no bytes", false, parts{outcomes: [][]byte{text("")}}},
		{"a body shorter than declared", false, parts{outcomes: [][]byte{text(string(appendNums(make([]byte, 32), 5, due, 0, 9)))}}},
		{"of a body of more than memory holds", false, parts{outcomes: [][]byte{text(string(appendNums(make([]byte, 32), 5, due, 0, math.MaxUint64)))}}},
		{"an oversized outcome", false, one(successBody(1, rawOpResult(keptFound|keptData, 0, stat, text(strings.Repeat("x", maxOneOutcomeBytes)))))},

		{"no body", false, one(nil)},
		{"no ops", false, one(successBody(0))},
		{"fewer ops than declared", false, one(successBody(2, nothing))},
		{"more ops than declared", false, one(successBody(1, nothing, nothing))},
		{"as many ops as the limit allows", true, one(successBody(MaxKeyedTxnWork, bytes.Repeat(nothing, MaxKeyedTxnWork)))},
		{"too many ops", false, one(successBody(MaxKeyedTxnWork+1, bytes.Repeat(nothing, MaxKeyedTxnWork+1)))},
		{"an unknown code", false, one(refusal(codes, 1, 0, nothing))},
		{"a refusal", true, one(refusal(NotAList, 3, 2, nothing))},
		{"a refusal with the code OutcomeEvicted", false, one(refusal(OutcomeEvicted, 3, 2, nothing))},
		{"a refusal of an op that is not there", false, one(refusal(NoNode, 3, 3, nothing))},
		{"a refusal of an op far away", false, one(refusal(NoNode, 3, math.MaxUint64, nothing))},
		{"a refusal with the code RolledBack", false, one(refusal(RolledBack, 3, 2, nothing))},
		{"a refusal with trailing bytes", false, one(refusal(NoNode, 3, 2, append(nothing, 0)))},
		{"a refusal without a result", false, one(refusal(NoNode, 3, 2, nil))},

		{"a valid load effect", true, one(successBody(1, rawOpResult(0, numLoaded-1)))},
		{"an unknown load effect", false, one(successBody(1, rawOpResult(0, numLoaded)))},
		{"a znode", true, one(successBody(1, rawOpResult(keptFound|keptCreated, 0, stat)))},
		{"a znode as old as the limit allows", true, one(successBody(1, rawOpResult(keptFound, 0, nums(5, 5, 5), stat[3:])))},
		{"a znode created before zxid 0", false, one(successBody(1, rawOpResult(keptFound, 0, nums(6, 0, 0), stat[3:])))},
		{"a znode set before zxid 0", false, one(successBody(1, rawOpResult(keptFound, 0, nums(5, 6, 0), stat[3:])))},
		{"a znode cut short", false, one(successBody(1, rawOpResult(keptFound, 0, stat[:8])))},
		{"created and not found", false, one(successBody(1, rawOpResult(keptCreated, 0)))},
		{"data without the found flag", false, one(successBody(1, rawOpResult(keptData, 0, text("x"))))},
		{"data", true, one(successBody(1, rawOpResult(keptFound|keptData, 0, stat, text("x"))))},
		{"data cut short", false, one(successBody(1, rawOpResult(keptFound|keptData, 0, stat, nums(9), []byte("x"))))},
		{"names", true, one(successBody(1, rawOpResult(keptFound|keptNames, 0, stat, nums(2), text("b"), text("c"))))},
		{"names without the found flag", false, one(successBody(1, rawOpResult(keptNames, 0, nums(0))))},
		{"fewer names than declared", false, one(successBody(1, rawOpResult(keptFound|keptNames, 0, stat, nums(2), text("b"))))},
		{"more names than memory holds", false, one(successBody(1, rawOpResult(keptFound|keptNames, 0, stat, nums(math.MaxUint64), text("b"))))},
		{"a number", true, one(successBody(1, rawOpResult(keptFound|keptNumber, 0, text("0000000007"), stat)))},
		{"a number without the found flag", false, one(successBody(1, rawOpResult(keptNumber, 0, text("0000000007"))))},
		{"an overlong sequence number", false, one(successBody(1, rawOpResult(keptFound|keptNumber, 0, text(strings.Repeat("0", 21)), stat)))},
		{"a failure at another path", true, one(refusal(NoNode, 1, 0, rawOpResult(keptOtherPath, 0, text("/a"))))},
		{"a failure at the root", true, one(refusal(NoNode, 1, 0, rawOpResult(keptOtherPath, 0, text("/"))))},
		{"a failure at an invalid path", false, one(refusal(NoNode, 1, 0, rawOpResult(keptOtherPath, 0, text("a"))))},
		{"a failure at an empty path", false, one(refusal(NoNode, 1, 0, rawOpResult(keptOtherPath, 0, text(""))))},
		{"a failure at a path with a trailing slash", false, one(refusal(NoNode, 1, 0, rawOpResult(keptOtherPath, 0, text("/a/"))))},
		{"a failure at an overlong path", false, one(refusal(NoNode, 1, 0, rawOpResult(keptOtherPath, 0, text(long(MaxPathBytes+1)))))},
		{"a session", true, one(successBody(1, rawOpResult(keptSession, 0, make([]byte, 32), nums(5, 100, 7), make([]byte, 32))))},
		{"a session without its seal", false, one(successBody(1, rawOpResult(keptSession, 0, make([]byte, 32), nums(5, 100, 7), make([]byte, 31))))},
		{"a deletion count", true, one(successBody(1, rawOpResult(keptDeleted|keptFound, 0, stat, nums(3))))},
		{"a missing deletion count", false, one(successBody(1, rawOpResult(keptDeleted|keptFound, 0, stat)))},

		{"a container", true, znode(a().expiring(0, 0))},
		{"a container emptied at a negative time", false, znode(a().expiring(0, 1<<63))},
		{"a time to live", true, znode(a().expiring(2))},
		{"the longest time to live", true, znode(a().expiring(MaxTTL + 1))},
		{"a longer time to live", false, znode(a().expiring(MaxTTL + 2))},
		{"a time to live that wraps around", false, znode(a().expiring(math.MaxUint64))},
		{"a time to live of MaxInt64", false, znode(a().expiring(1 << 63))},
		{"a time to live of 0", false, znode(a().expiring(1))},
		{"an ephemeral container", false, parts{nodes: []raw{a().owned(2).expiring(0, 0)}, live: [][]byte{ann}}},
		{"an expiring znode without the extra fields", false, znode(raw{flagSameDir | flagExpires, 1, 'a', 0, 4, 1, 0})},
	} {
		b := tt.bytes()
		if !tt.ok {
			wantCorrupt(t, b, "%s", tt.name)
		} else if s, err := DecodeState(bytes.NewReader(b)); err != nil {
			t.Errorf("%s: DecodeState() failed: %v", tt.name, err)
		} else if !bytes.Equal(encode(t, s), b) {
			t.Errorf("%s: encoding the decoded state produced different bytes", tt.name)
		}
	}
	root := func(n raw) []byte { return inVersionThree(inVersionTwo(crafted(9, 1, n), 9)) }
	if _, err := DecodeState(bytes.NewReader(root(leaf("=", "", "", 0).withExtraFields(1, 0, 0)))); err != nil {
		t.Errorf("DecodeState() of an ordinary root failed: %v", err)
	}
	wantCorrupt(t, root(leaf("=", "", "", 0).withExtraFields(1, 0, 0).expiring(0, 0)), "a root that is a container")
	wantCorrupt(t, parts{nodes: []raw{a().expiring(0, 0)}}.in(2), "a container in version 2")
}

// expiring appends a znode's expiry: either 0 and the time at which a container was emptied, or the TTL plus one.
func (r raw) expiring(n ...uint64) raw {
	r[0] |= flagExpires
	return appendNums(r, n...)
}

// Decoding arbitrary bytes as an outcome never panics, and neither do the accessors of an accepted result.
func FuzzOutcome(f *testing.F) {
	for _, body := range outcomeBodies(f) {
		f.Add(body)
	}
	f.Fuzz(func(_ *testing.T, body []byte) { exerciseOutcome(body) })
}

func TestMutatedOutcomesDoNotPanic(t *testing.T) {
	seeds := outcomeBodies(t)
	rapid.Check(t, func(t *rapid.T) {
		body := bytes.Clone(rapid.SampledFrom(seeds).Draw(t, "seed"))
		for range rapid.IntRange(0, 4).Draw(t, "changes") {
			i := rapid.IntRange(0, len(body)-1).Draw(t, "at")
			switch rapid.IntRange(0, 3).Draw(t, "change") {
			case 0:
				body[i] = rapid.Byte().Draw(t, "byte")
			case 1:
				body = slices.Insert(body, i, rapid.SliceOfN(rapid.Byte(), 1, 12).Draw(t, "more")...)
			case 2:
				body = body[:i+1]
			default:
				body[i] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
			}
		}
		exerciseOutcome(body)
	})
}

// outcomeBodies returns the encoded outcomes of the golden state.
func outcomeBodies(t testing.TB) (bodies [][]byte) {
	for o := range goldenOutcomes(t).State().Outcomes.all() {
		bodies = append(bodies, o.body)
	}
	return bodies
}

// exerciseOutcome decodes a body and calls every accessor of the result.
func exerciseOutcome(body []byte) {
	r := newResult(1)
	c := checkedReader{b: body}
	if !c.outcome(r, 9) {
		return
	}
	if len(r.Ops) > MaxKeyedTxnWork {
		panic("the decoded outcome has too many ops")
	}
	for i := range r.Ops {
		op := &r.Ops[i]
		if !op.Found() {
			if op.Created {
				panic("the decoded result has Created without Found")
			}
			continue
		}
		op.Where()
		op.Stat()
		op.Mode()
		op.Data()
		for range op.Names() {
		}
	}
}
