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

// raw is a znode as bytes.
type raw []byte

// leaf is a znode without children; dir "=" is that of the znode before.
func leaf(dir, name, data string, czxid uint64) raw {
	var b []byte
	if dir == "=" {
		b = append(b, flagSameDir)
	} else {
		b = appendString(append(b, 0), dir)
	}
	return appendNums(appendString(appendString(b, name), data), czxid, 1)
}

// set is the znode with the numbers of a set. Call it before more.
func (r raw) set(mzxid, version uint64) raw {
	r[0] |= flagModified
	return appendNums(r, mzxid, 1, version)
}

func (r raw) more(pzxid, created, children uint64) raw {
	r[0] |= flagExtra
	return appendNums(r, pzxid, created, children, 0)
}

// acl is the znode, with more, after its ACL was set so often.
func (r raw) acl(aversion byte) raw {
	r[len(r)-1] = aversion
	return r
}

// sealed puts a correct checksum behind b.
func sealed(b []byte) []byte {
	return binary.LittleEndian.AppendUint32(bytes.Clone(b), crc32.Checksum(b, castagnoli))
}

// crafted is a state of version 1.
func crafted(zxid, count uint64, nodes ...raw) []byte {
	b := append([]byte(stateMagic), 1, sectionMeta)
	b = append(appendNums(b, zxid, 1, count), sectionZnodes)
	for _, n := range nodes {
		b = append(b, n...)
	}
	return sealed(append(b, sectionEnd))
}

// Bytes with a correct checksum that no Encode writes. The first of each group is right, so that it is the difference
// that is refused. Each is tried in all versions of the format: they differ in what follows the znodes.
func TestCraftedStates(t *testing.T) {
	root := func(children uint64) raw { return leaf("=", "", "", 0).more(9, children, children) }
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
		{"fewer znodes than said", false, crafted(9, 2, root(0))},
		{"more znodes than said", false, crafted(9, 1, root(1), a())},

		{"parent and child", true, crafted(9, 3, root(1), a().more(2, 1, 1), leaf("/a", "b", "", 2))},
		{"no parent", false, crafted(9, 3, root(1), a(), leaf("/b", "b", "", 2))},
		{"no parent, but the right number of children", false, crafted(9, 3, root(1), a().more(2, 1, 1), leaf("/b", "b", "", 2))},
		{"a child too few", false, crafted(9, 3, root(1), a().more(2, 2, 2), leaf("/a", "b", "", 2))},
		{"a child too many", false, crafted(9, 3, root(1), a(), leaf("/a", "b", "", 2))},
		{"a child with another's parent", false, crafted(9, 4, root(2), a().more(2, 1, 1), leaf("=", "b", "", 1), leaf("/b", "x", "", 2))},
		{"a parent of none that are here", false, crafted(9, 2, root(1), a().more(2, 1, 1))},
		{"more children than ever created", false, crafted(9, 3, root(1), a().more(2, 0, 1), leaf("/a", "b", "", 2))},
		{"children that add up by overflow", false, crafted(9, 3, root(2),
			a().more(2, math.MaxUint64, math.MaxUint64), leaf("=", "b", "", 1).more(2, 1, 1))},

		{"in order", true, crafted(9, 3, root(2), a(), leaf("=", "b", "", 1))},
		{"out of order", false, crafted(9, 3, root(2), leaf("=", "b", "", 1), a())},
		{"the same twice", false, crafted(9, 3, root(2), a(), a())},
		{"a directory out of order", false, crafted(9, 5, root(2), a().more(2, 1, 1), leaf("=", "b", "", 1).more(2, 1, 1),
			leaf("/b", "x", "", 2), leaf("/a", "x", "", 2))},
		{"a directory in two parts", false, crafted(9, 6, root(2), a().more(2, 2, 2), leaf("=", "b", "", 1).more(2, 1, 1),
			leaf("/a", "x", "", 2), leaf("/b", "x", "", 2), leaf("/a", "y", "", 2))},

		{"a bad path", false, crafted(9, 2, root(1), leaf("=", "..", "", 1))},
		{"an empty name", false, crafted(9, 3, root(1), a().more(2, 1, 1), leaf("/a", "", "", 2))},
		{"a name that is not UTF-8", false, crafted(9, 2, root(1), leaf("=", "\xff", "", 1))},
		{"a reserved name", false, crafted(9, 2, root(1), leaf("=", "holt", "", 1))},
		{"a name of two levels", false, crafted(9, 3, root(1), a().more(2, 1, 1), leaf("/a", "b/c", "", 2))},
		{"the longest path", true, crafted(9, 2, root(1), leaf("=", long(4096)[1:], "", 1))},
		{"a longer path", false, crafted(9, 2, root(1), leaf("=", long(4097)[1:], "", 1))},
		{"a name longer than a path", false, crafted(9, 2, root(1), leaf("=", long(4098)[1:], "", 1))},
		{"a directory longer than a path", false, crafted(9, 2, root(1), leaf(long(4097), "x", "", 1))},
		{"the largest data", true, crafted(9, 1, leaf("=", "", strings.Repeat("x", DefaultDataBytes), 0))},
		{"larger data", false, crafted(9, 1, leaf("=", "", strings.Repeat("x", DefaultDataBytes+1), 0))},

		{"set", true, crafted(9, 2, root(1), a().set(2, 1))},
		{"set when it was made", true, crafted(9, 2, root(1), a().set(1, 1))},
		{"set before it was made", false, crafted(9, 2, root(1), leaf("=", "a", "", 3).set(2, 1))},
		{"set at a version of 0", false, crafted(9, 2, root(1), a().set(2, 0))},
		{"set at a version below 0", false, crafted(9, 2, root(1), a().set(2, math.MaxUint64))},
		{"set in the future", false, crafted(9, 2, root(1), a().set(10, 1))},
		{"made now", true, crafted(9, 2, root(1), leaf("=", "a", "", 9))},
		{"made in the future", false, crafted(9, 2, root(1), leaf("=", "a", "", 10))},
		{"children from before it was made", false, crafted(9, 2, root(1), leaf("=", "a", "", 3).more(2, 1, 0))},
		{"children from the future", false, crafted(9, 2, root(1), a().more(10, 1, 0))},

		{"an ACL was set", true, crafted(9, 2, root(1), a().more(1, 0, 0).acl(3))},

		{"an unknown flag", false, crafted(9, 1, append(raw{flagMore | flagSameDir}, leaf("=", "", "", 0)[1:]...))},
		{"a zxid out of range", false, crafted(1<<63, 1, leaf("=", "", "", 0))},
		{"a number too large", false, crafted(9, 1, append(raw{flagSameDir, 0, 0, 0}, bytes.Repeat([]byte{0x80}, 9)...), raw{2})},
		{"a number of eleven bytes", false, crafted(9, 1, append(raw{flagSameDir, 0, 0, 0}, bytes.Repeat([]byte{0x80}, 10)...), raw{0})},
		{"a count of eleven bytes", false, sealed(append(append([]byte(stateMagic), 1, sectionMeta, 0, 0),
			bytes.Repeat([]byte{0xff}, 11)...))},
		{"bytes by hand", true, sealed([]byte(stateMagic + "\x01\x01\x00\x00\x01\x02\x01\x00\x00\x00\x00\x00"))},
		{"another version", false, sealed([]byte(stateMagic + "\x00\x01\x00\x00\x01\x02\x01\x00\x00\x00\x00\x00"))},
		{"another magic", false, sealed([]byte("halt" + stateMagic[4:] + "\x01\x01\x00\x00\x01\x02\x01\x00\x00\x00\x00\x00"))},
		{"sections the other way round", false, sealed([]byte(stateMagic + "\x01\x02\x01\x00\x00\x01\x01\x00\x00\x00\x00\x00"))},
		{"nothing between head and end", false, sealed([]byte(stateMagic + "\x01\x00"))},
	} {
		old, zxid := tt.bytes, uint64(9)
		if tt.name == "bytes by hand" {
			zxid = 0
		}
		versionTwo := inVersionTwo(old, zxid)
		versionThree := inVersionThree(versionTwo)
		if tt.name == "another version" {
			versionTwo[len(stateMagic)], versionThree[len(stateMagic)] = 4, 4
			versionTwo, versionThree = sealed(versionTwo[:len(versionTwo)-4]), sealed(versionThree[:len(versionThree)-4])
		}
		if !tt.ok {
			refusesBytes(t, old, "%s, in version 1", tt.name)
			refusesBytes(t, versionTwo, "%s, in version 2", tt.name)
			refusesBytes(t, versionThree, "%s, in version 3", tt.name)
			continue
		}
		for _, b := range [][]byte{old, versionTwo, versionThree} {
			if s, err := DecodeState(bytes.NewReader(b)); err != nil {
				t.Errorf("%s: %v", tt.name, err)
			} else if !bytes.Equal(encode(t, s), versionThree) {
				t.Errorf("%s: written again, the bytes differ", tt.name)
			}
		}
	}
}

// Whatever is accepted is a state: every znode is found where it says, with the children it says, and written out and
// read again it is the same. The checksum is put right, or nothing but Encode's own bytes would get past it.
func FuzzDecodeState(f *testing.F) {
	for _, b := range [][]byte{
		goldenACLs(f).encoded(), goldenHistory(f).encoded(), newRig(f).encoded(), goldenSessions(f).encoded(), goldenOutcomes(f).encoded(), golden(f, "testdata/state-v1.hex"),
		golden(f, "testdata/state-v2.hex"),
		parts{live: [][]byte{live("ann", 2, 100, 7)}, ended: [][]byte{dead("bob", 3, 1, 6, 7)}, watches: [][]byte{watching(2, 1, "/")},
			floor: 3, chunks: [][]byte{part(3, 5, 1, record(2, 1, happened(3, "/a"), 2, 0)), part(5, 5, 0)}}.bytes(),
	} {
		f.Add(b[:len(b)-4])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		s, err := DecodeState(bytes.NewReader(sealed(body)))
		if err != nil {
			if !errors.Is(err, ErrCorruptState) {
				t.Fatalf("an error that is not about the bytes: %v", err)
			}
			return
		}
		for n := range s.Tree.All() {
			if s.Tree.Get(n.Path()) != n {
				t.Fatalf("%s is not found", n.Path())
			}
			if got := len(names(s.Tree.Children(n.Path(), ""))); int64(got) != n.NumChildren() {
				t.Fatalf("%s says it has %d children, there are %d", n.Path(), n.NumChildren(), got)
			}
		}
		consistent(t, &s.History)
		first := encode(t, s)
		again := decode(t, first)
		if !bytes.Equal(encode(t, again), first) || again.Zxid != s.Zxid || again.Time != s.Time {
			t.Fatal("a second writing differs from the first")
		}
		r := &rig{t, FromState(s)}
		r.wantCounts()
		goOn(r, &rig{t, FromState(again)})
		for n := range s.Tree.All() {
			if m := again.Tree.Get(n.Path()); m == nil || m.Stat() != n.Stat() || m.Data() != n.Data() {
				t.Fatalf("%s reads back as %+v", n.Path(), m)
			}
		}
	})
}

// goOn ends every session of two equal machines, changes the root, and finds them equal again.
func goOn(a, b *rig) {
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
		a.Fatal("sessions leave something behind")
	}
	if !bytes.Equal(a.encoded(), b.encoded()) {
		a.Fatal("written and read, a machine goes another way")
	}
}

// remembered is an outcome in a crafted state. Its last number is the length of the body.
func remembered(zxid, due, owner uint64, body ...[]byte) []byte {
	b := slices.Concat(body...)
	whole := appendNums(make([]byte, 32), zxid, due, owner, uint64(len(b)))
	return appendString(nil, string(append(whole, b...)))
}

// done is the body of n ops that were carried out.
func done(n uint64, ops ...[]byte) []byte {
	return append(appendNums([]byte{byte(OK)}, n), slices.Concat(ops...)...)
}

// refusal is the body of n ops of which the one at failed was refused.
func refusal(code Code, n, failed uint64, op []byte) []byte {
	return append(appendNums([]byte{byte(code)}, n, failed), op...)
}

// said is the result of an op: flags, what a load did, and what the flags say follows.
func said(flags byte, loaded Loaded, follows ...[]byte) []byte {
	return append([]byte{flags, byte(loaded)}, slices.Concat(follows...)...)
}

func nums(n ...uint64) []byte { return appendNums(nil, n...) }
func text(s string) []byte    { return appendString(nil, s) }

// Outcomes, and znodes that go of themselves, with a correct checksum that no Encode writes. The first of each group is right.
func TestCraftedOutcomes(t *testing.T) {
	const due = OutcomeTime + 50
	nothing, stat := said(0, 0), nums(1, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 1)
	one := func(body []byte) parts { return parts{outcomes: [][]byte{remembered(5, due, 0, body)}} }
	znode := func(n raw) parts { return parts{nodes: []raw{n}} }
	a := func() raw { return leaf("=", "a", "", 4).more(4, 0, 0) }
	ann := live("ann", 2, 100, 7)
	for _, tt := range []struct {
		name string
		ok   bool
		parts
	}{
		{"nothing is kept", true, parts{}},
		{"one", true, one(done(1, nothing))},
		{"two", true, parts{outcomes: [][]byte{remembered(5, due, 0, done(1, nothing)), remembered(4, due, 0, done(1, nothing))}}},
		{"out of order", false, parts{outcomes: [][]byte{remembered(5, due, 0, done(1, nothing)), remembered(5, due-1, 0, done(1, nothing))}}},
		{"of the newest zxid", true, parts{outcomes: [][]byte{remembered(9, due, 9, done(1, nothing))}}},
		{"of a future zxid", false, parts{outcomes: [][]byte{remembered(10, due, 0, done(1, nothing))}}},
		{"of no zxid", false, parts{outcomes: [][]byte{remembered(0, due, 0, done(1, nothing))}}},
		{"of a session that came later", false, parts{outcomes: [][]byte{remembered(5, due, 6, done(1, nothing))}}},
		{"kept as long as can be", true, parts{outcomes: [][]byte{remembered(5, OutcomeTime+100, 0, done(1, nothing))}}},
		{"kept for longer", false, parts{outcomes: [][]byte{remembered(5, OutcomeTime+101, 0, done(1, nothing))}}},
		{"kept from the first moment", true, parts{outcomes: [][]byte{remembered(5, OutcomeTime, 0, done(1, nothing))}}},
		{"kept from before time", false, parts{outcomes: [][]byte{remembered(5, OutcomeTime-1, 0, done(1, nothing))}}},
		{"kept for a time below 0", false, parts{outcomes: [][]byte{remembered(5, math.MaxUint64, 0, done(1, nothing))}}},
		{"too short to be one", false, parts{outcomes: [][]byte{text("short")}}},
		{"of no bytes", false, parts{outcomes: [][]byte{text("")}}},
		{"of a body longer than it is", false, parts{outcomes: [][]byte{text(string(appendNums(make([]byte, 32), 5, due, 0, 9)))}}},
		{"of a body of more than memory holds", false, parts{outcomes: [][]byte{text(string(appendNums(make([]byte, 32), 5, due, 0, math.MaxUint64)))}}},
		{"of more bytes than one has", false, one(done(1, said(keptFound|keptData, 0, stat, text(strings.Repeat("x", maxOneOutcomeBytes)))))},

		{"no body", false, one(nil)},
		{"no ops", false, one(done(0))},
		{"fewer ops than said", false, one(done(2, nothing))},
		{"more ops than said", false, one(done(1, nothing, nothing))},
		{"as many ops as can be", true, one(done(MaxKeyedTxnWork, bytes.Repeat(nothing, MaxKeyedTxnWork)))},
		{"more ops than can be", false, one(done(MaxKeyedTxnWork+1, bytes.Repeat(nothing, MaxKeyedTxnWork+1)))},
		{"an unknown code", false, one(refusal(codes, 1, 0, nothing))},
		{"a refusal", true, one(refusal(codes-1, 3, 2, nothing))},
		{"a refusal of an op that is not there", false, one(refusal(NoNode, 3, 3, nothing))},
		{"a refusal of an op far away", false, one(refusal(NoNode, 3, math.MaxUint64, nothing))},
		{"a refusal for being taken back", false, one(refusal(RolledBack, 3, 2, nothing))},
		{"a refusal and more", false, one(refusal(NoNode, 3, 2, append(nothing, 0)))},
		{"a refusal that says nothing", false, one(refusal(NoNode, 3, 2, nil))},

		{"what a load did", true, one(done(1, said(0, numLoaded-1)))},
		{"what no load does", false, one(done(1, said(0, numLoaded)))},
		{"a znode", true, one(done(1, said(keptFound|keptCreated, 0, stat)))},
		{"a znode as old as can be", true, one(done(1, said(keptFound, 0, nums(5, 5, 5), stat[3:])))},
		{"a znode older than can be", false, one(done(1, said(keptFound, 0, nums(6, 0, 0), stat[3:])))},
		{"a znode set before time", false, one(done(1, said(keptFound, 0, nums(5, 6, 0), stat[3:])))},
		{"a znode cut short", false, one(done(1, said(keptFound, 0, stat[:8])))},
		{"made and not found", false, one(done(1, said(keptCreated, 0)))},
		{"data of what is not found", false, one(done(1, said(keptData, 0, text("x"))))},
		{"data", true, one(done(1, said(keptFound|keptData, 0, stat, text("x"))))},
		{"data cut short", false, one(done(1, said(keptFound|keptData, 0, stat, nums(9), []byte("x"))))},
		{"names", true, one(done(1, said(keptFound|keptNames, 0, stat, nums(2), text("b"), text("c"))))},
		{"names of what is not found", false, one(done(1, said(keptNames, 0, nums(0))))},
		{"fewer names than said", false, one(done(1, said(keptFound|keptNames, 0, stat, nums(2), text("b"))))},
		{"more names than memory holds", false, one(done(1, said(keptFound|keptNames, 0, stat, nums(math.MaxUint64), text("b"))))},
		{"a number", true, one(done(1, said(keptFound|keptNumber, 0, text("0000000007"), stat)))},
		{"a number of what is not found", false, one(done(1, said(keptNumber, 0, text("0000000007"))))},
		{"a number longer than numbers are", false, one(done(1, said(keptFound|keptNumber, 0, text(strings.Repeat("0", 21)), stat)))},
		{"elsewhere", true, one(refusal(NoNode, 1, 0, said(keptOtherPath, 0, text("/a"))))},
		{"elsewhere at the root", true, one(refusal(NoNode, 1, 0, said(keptOtherPath, 0, text("/"))))},
		{"elsewhere at no path", false, one(refusal(NoNode, 1, 0, said(keptOtherPath, 0, text("a"))))},
		{"elsewhere at an empty path", false, one(refusal(NoNode, 1, 0, said(keptOtherPath, 0, text(""))))},
		{"elsewhere with a slash behind", false, one(refusal(NoNode, 1, 0, said(keptOtherPath, 0, text("/a/"))))},
		{"elsewhere too far", false, one(refusal(NoNode, 1, 0, said(keptOtherPath, 0, text(long(MaxPathBytes+1)))))},
		{"a session", true, one(done(1, said(keptSession, 0, make([]byte, 32), nums(5, 100, 7), make([]byte, 32))))},
		{"a session without its seal", false, one(done(1, said(keptSession, 0, make([]byte, 32), nums(5, 100, 7), make([]byte, 31))))},
		{"how many were deleted", true, one(done(1, said(keptDeleted|keptFound, 0, stat, nums(3))))},
		{"how many were deleted, not said", false, one(done(1, said(keptDeleted|keptFound, 0, stat)))},

		{"a container", true, znode(a().going(0, 0))},
		{"a container emptied before all time", false, znode(a().going(0, 1<<63))},
		{"a time to live", true, znode(a().going(2))},
		{"the longest time to live", true, znode(a().going(MaxTTL + 1))},
		{"a longer time to live", false, znode(a().going(MaxTTL + 2))},
		{"a time to live that goes round", false, znode(a().going(math.MaxUint64))},
		{"a time to live at the other end", false, znode(a().going(1 << 63))},
		{"a znode that goes and stays", false, znode(a().going(1))},
		{"a znode that goes in two ways", false, parts{nodes: []raw{a().owned(2).going(0, 0)}, live: [][]byte{ann}}},
		{"a znode that goes and has no more", false, znode(raw{flagSameDir | flagExpires, 1, 'a', 0, 4, 1, 0})},
	} {
		b := tt.bytes()
		if !tt.ok {
			refusesBytes(t, b, "%s", tt.name)
		} else if s, err := DecodeState(bytes.NewReader(b)); err != nil {
			t.Errorf("%s: %v", tt.name, err)
		} else if !bytes.Equal(encode(t, s), b) {
			t.Errorf("%s: written again, the bytes differ", tt.name)
		}
	}
	root := func(n raw) []byte { return inVersionThree(inVersionTwo(crafted(9, 1, n), 9)) }
	if _, err := DecodeState(bytes.NewReader(root(leaf("=", "", "", 0).more(1, 0, 0)))); err != nil {
		t.Errorf("a root: %v", err)
	}
	refusesBytes(t, root(leaf("=", "", "", 0).more(1, 0, 0).going(0, 0)), "a root that goes")
	refusesBytes(t, parts{nodes: []raw{a().going(0, 0)}}.in(2), "a container in version 2")
}

// going makes a znode one that goes of itself: 0 and when it was emptied make it a container, any other number is its time to live and one.
func (r raw) going(n ...uint64) raw {
	r[0] |= flagExpires
	return appendNums(r, n...)
}

// An outcome can be any bytes: it is refused, or read; and what is read can be asked for everything.
func FuzzOutcome(f *testing.F) {
	for _, body := range outcomeBodies(f) {
		f.Add(body)
	}
	f.Fuzz(func(_ *testing.T, body []byte) { lookInto(body) })
}

func TestAnyBytesAsOutcome(t *testing.T) {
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
		lookInto(body)
	})
}

// outcomeBodies are those of the golden state.
func outcomeBodies(t testing.TB) (bodies [][]byte) {
	for o := range goldenOutcomes(t).State().Outcomes.all() {
		bodies = append(bodies, o.body)
	}
	return bodies
}

// lookInto reads a body, and asks what was read for all there is.
func lookInto(body []byte) {
	r := newResult(1)
	c := checkedReader{b: body}
	if !c.outcome(r, 9) {
		return
	}
	if len(r.Ops) > MaxKeyedTxnWork {
		panic("it is read as too many ops")
	}
	for i := range r.Ops {
		op := &r.Ops[i]
		if !op.Found() {
			if op.Created {
				panic("made, and not found")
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
