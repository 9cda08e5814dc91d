package znode

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"holt/tests/tier"
)

// golden reads a file of hexadecimal bytes, in which # starts a comment.
func golden(t testing.TB, file string) []byte {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var digits strings.Builder
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		digits.WriteString(strings.Join(strings.Fields(line), ""))
	}
	b, err := hex.DecodeString(digits.String())
	if err != nil {
		t.Fatalf("decoding %s: %v", file, err)
	}
	return b
}

// goldenHistory builds the state of the golden file for format 1.
func goldenHistory(t testing.TB) *rig {
	r := newRig(t)
	r.at(1000).do(createWith("/a", "x"), create("/a/b"))
	r.at(2000).do(set("/a", "hi"))
	r.at(2500).do(CreateSequentialOp(prefix("/a/n-"), "é", PersistentSequential), create("/a/z"))
	r.do(remove("/a/b"))
	r.at(3000).do(create("/a!"), set("/a!", "😀"))
	return r
}

// empty returns the sections that follow the znodes in format 2, without sessions and with an empty event buffer at zxid.
func empty(zxid uint64) []byte {
	b := []byte{sectionSessions, 0, 0, 0, sectionEvents}
	return appendNums(b, zxid, 0, zxid, zxid, 0, 0)
}

// inVersionTwo converts an encoded state from format 1 to format 2, with an empty event buffer.
func inVersionTwo(b []byte, zxid uint64) []byte {
	body := append(bytes.Clone(b[:len(b)-5]), empty(zxid)...)
	body[len(stateMagic)] = 2
	return sealed(append(body, sectionEnd))
}

// inVersionThree converts an encoded state from format 2 to format 3, without outcomes.
func inVersionThree(b []byte) []byte {
	body := append(bytes.Clone(b[:len(b)-5]), sectionOutcomes, 0, sectionEnd)
	body[len(stateMagic)] = 3
	return sealed(body)
}

// Snapshot format 1 is no longer written, but its golden file still decodes to the expected znodes, with no sessions
// and an empty event buffer. The decoded state is written in format 3, and its sequence numbers continue.
func TestStateFormatOneIsRead(t *testing.T) {
	old := golden(t, "testdata/state-v1.hex")
	s := decode(t, old)
	if s.Zxid != 5 || s.Time != 3000 || s.Tree.Len() != 5 || s.Tree.Bytes() != 8 {
		t.Errorf("decoded zxid %d, time %d, %d znodes and %d bytes, want 5, 3000, 5 and 8", s.Zxid, s.Time, s.Tree.Len(), s.Tree.Bytes())
	}
	r := goldenHistory(t)
	for n := range r.tree.All() {
		got := s.Tree.Get(n.Path())
		if got == nil || got.Data() != n.Data() || got.Stat() != n.Stat() || got.Name() != n.Name() {
			t.Errorf("%s reads as %+v, want %+v", n.Path(), got, n)
		}
	}
	if s.Sessions.Len() != 0 || s.Events.Floor() != 5 || s.Events.Len() != 0 {
		t.Errorf("%d sessions, %d records after zxid %d, want no sessions and no records after zxid 5", s.Sessions.Len(), s.Events.Len(), s.Events.Floor())
	}
	if got, want := encode(t, s), inVersionThree(inVersionTwo(old, 5)); !bytes.Equal(got, want) {
		t.Errorf("the state is encoded as\n%s\nwant\n%s", hex.Dump(got), hex.Dump(want))
	}
	r.Machine = FromState(s)
	r.wantNext("/a/n-", "/a/n-0000000003")
	if _, whole := r.State().Events.After(4); whole {
		t.Error("EventBuffer.After(4) claims to be complete, although format 1 has no event buffer")
	}
}

// goldenSessions builds the state of the golden file for format 2, with sessions, ephemerals, watches and a tombstone.
func goldenSessions(t testing.TB) *rig {
	r := newRig(t)
	r.at(1000).do(createWith("/a", "hi"))
	r.open("ann", "bob", "cid")
	r.doInSession("ann", CreateSequentialOp(prefix("/a/n-"), "x", EphemeralSequential), createEphemeral("/e"))
	r.doInSession("bob", watch("/a", ChildrenWatch))
	r.doInSession("bob", watch("/", PersistentRecursive))
	r.doInSession("ann", watch("/a", DataWatch))
	r.doInSession("ann", watch("/no/way", ExistsWatch))
	r.doInSession("cid", createEphemeral("/c"))
	r.at(2000).do(KillSessionOp(r.owner("cid")))
	r.at(3000).doInSession("ann", set("/e", "é"))
	r.do(set("/a", "ho"))
	return r
}

// Snapshot format 2 is no longer written, but its golden file still decodes to the expected ephemerals, sessions,
// watches and events. The decoded state is written in format 3, with no stored outcomes.
func TestStateFormatTwoIsRead(t *testing.T) {
	old := golden(t, "testdata/state-v2.hex")
	r, s := goldenSessions(t), decode(t, old)
	if got, want := r.encoded(), inVersionThree(old); !bytes.Equal(got, want) || !bytes.Equal(encode(t, s), want) {
		t.Errorf("the rebuilt state is encoded as\n%s\nand the decoded golden file as\n%s\nwant both to be\n%s", hex.Dump(got), hex.Dump(encode(t, s)), hex.Dump(want))
	}
	ann, bob := s.Sessions.ByKey(key("ann")), s.Sessions.ByKey(key("bob"))
	if s.Zxid != 13 || s.Time != 3000 || s.Tree.Len() != 4 || s.Sessions.Len() != 2 || ann == nil || bob == nil {
		t.Fatalf("decoded zxid %d, time %d, %d znodes and %d sessions (ann: %t, bob: %t), want 13, 3000, 4 and the sessions of ann and bob",
			s.Zxid, s.Time, s.Tree.Len(), s.Sessions.Len(), ann != nil, bob != nil)
	}
	if got := s.Tree.Get(path("/e")).Stat(); got.EphemeralOwner != "s2" || got.Version != 1 {
		t.Errorf("the stat of the ephemeral is %+v, want owner s2 and version 1", got)
	}
	if end := s.Sessions.EndedByKey(key("cid")); end == nil || end.Reason != Killed || end.Time != 2000 || end.Zxid != 11 {
		t.Errorf("the killed session is %+v, want a kill at time 2000 and zxid 11", end)
	}
	r.Machine = FromState(s)
	r.wantWatches("ann", "exists /no/way")
	r.wantWatches("bob", "persistent_recursive /", "children /a")
	r.wantNotified(ann.Owner, "NodeDataChanged /a")
	r.wantNotified(bob.Owner, "NodeDataChanged /a")
	r.wantCounts()
	if got := after(t, &s.Events, 0); !slices.Equal(got, []Zxid{1, 5, 10, 11, 12, 13}) {
		t.Errorf("the event buffer has the zxids %v, want [1 5 10 11 12 13]", got)
	}
}

func TestTheInitialStateSurvivesEncodingAndDecoding(t *testing.T) {
	s := decode(t, newRig(t).encoded())
	if s.Zxid != 0 || s.Time != 0 || s.Tree.Len() != 1 || s.Tree.Get(Root) == nil {
		t.Errorf("the initial state is decoded with zxid %d, time %d, %d znodes and the root %v, want only the root at zxid and time 0", s.Zxid, s.Time, s.Tree.Len(), s.Tree.Get(Root))
	}
}

// znodesOf truncates an encoded state without sessions after its znodes.
func znodesOf(b []byte) []byte {
	return b[:bytes.LastIndex(b, []byte{sectionSessions, 0, 0, 0, sectionEvents})]
}

// The encoding of a tree does not depend on the order of the creates in a transaction, but the event buffer records that
// order. A reloaded machine and its original encode identically after the same writes.
func TestEqualStatesAreEqualBytes(t *testing.T) {
	forward, backward := newRig(t), newRig(t)
	forward.do(create("/a"), create("/b"), create("/c"))
	backward.do(create("/c"), create("/b"), create("/a"))
	if !bytes.Equal(znodesOf(forward.encoded()), znodesOf(backward.encoded())) {
		t.Error("the order of creates within a transaction shows in the bytes of the tree")
	}
	if bytes.Equal(forward.encoded(), backward.encoded()) {
		t.Error("the order of creates within a transaction is not in the event buffer")
	}
	r := goldenHistory(t)
	again := &rig{t, FromState(decode(t, r.encoded()))}
	for _, r := range []*rig{r, again} {
		r.do(createSequential("/a/"), remove("/a!"))
	}
	if !bytes.Equal(r.encoded(), again.encoded()) {
		t.Error("the reloaded machine diverged from the original")
	}
}

// Values of DefaultDataBytes survive encoding and decoding, in a tree that also has a small value and a long path.
func TestLargeDataRoundTrip(t *testing.T) {
	r := newRig(t)
	full := strings.Repeat("0123456789abcdef", DefaultDataBytes/16)
	r.do(createWith("/a", full), createWith("/b", "x"), createWith("/c", full), createWith("/"+strings.Repeat("d", 4095), full))
	s := decode(t, r.encoded())
	for _, p := range []string{"/a", "/c"} {
		if s.Tree.Get(path(p)).Data() != full {
			t.Errorf("the data of %s changed in encoding and decoding", p)
		}
	}
	if s.Tree.Bytes() != 3*DefaultDataBytes+1 {
		t.Errorf("the decoded tree has %d bytes of data, want %d", s.Tree.Bytes(), 3*DefaultDataBytes+1)
	}
}

// A chain of MaxPathDepth nested znodes survives encoding and decoding.
func TestDeepTreeRoundTrip(t *testing.T) {
	r := newRig(t)
	for n := range MaxPathDepth {
		r.do(create(levels(n + 1)))
	}
	if s := decode(t, r.encoded()); s.Tree.Len() != MaxPathDepth+1 || s.Tree.Get(path(levels(128))) == nil {
		t.Errorf("the decoded tree has %d znodes, and the deepest exists = %t, want %d and true", s.Tree.Len(), s.Tree.Get(path(levels(128))) != nil, MaxPathDepth+1)
	}
}

func wantCorrupt(t *testing.T, b []byte, what string, args ...any) {
	t.Helper()
	if s, err := DecodeState(bytes.NewReader(b)); !errors.Is(err, ErrCorruptState) || s != nil {
		t.Errorf(what+": DecodeState() = %v, %v, want ErrCorruptState", append(args, s, err)...)
	}
}

// DecodeState returns ErrCorruptState for a snapshot of format 1, 2 or 3 that is truncated, has trailing bytes, or has
// a flipped bit in any byte.
func TestDamagedStateIsRefused(t *testing.T) {
	tier.Slow(t)
	checkDamageIsDetected(t, golden(t, "testdata/state-v1.hex"))
	checkDamageIsDetected(t, golden(t, "testdata/state-v2.hex"))
	checkDamageIsDetected(t, golden(t, "testdata/state-v3.hex"))
}

func checkDamageIsDetected(t *testing.T, b []byte) {
	format := b[len(stateMagic)]
	for n := range b {
		wantCorrupt(t, b[:n], "format %d, cut to %d bytes", format, n)
	}
	wantCorrupt(t, append(bytes.Clone(b), 0), "format %d, with one extra byte", format)
	wantCorrupt(t, append(bytes.Clone(b), b...), "format %d, repeated twice", format)
	for i := range b {
		masks := []byte{1 << (i % 8)}
		if i < 16 { // The header determines how the rest is read.
			masks = []byte{1, 2, 16, 128}
		}
		for _, mask := range masks {
			damaged := bytes.Clone(b)
			damaged[i] ^= mask
			wantCorrupt(t, damaged, "format %d, byte %d xor %#x", format, i, mask)
		}
	}
}

// DecodeState returns the reader's error at any offset without calling it ErrCorruptState. It also accepts short reads,
// and an EOF that accompanies the last bytes.
func TestReadErrorIsNotCorruption(t *testing.T) {
	b := golden(t, "testdata/state-v3.hex")
	broken := errors.New("the disk is gone")
	for n := range len(b) + 1 {
		r := io.MultiReader(bytes.NewReader(b[:n]), iotest.ErrReader(broken))
		if _, err := DecodeState(r); !errors.Is(err, broken) || errors.Is(err, ErrCorruptState) {
			t.Errorf("a read error after %d bytes was returned as %v, want that error without ErrCorruptState", n, err)
		}
	}
	for _, r := range []io.Reader{iotest.OneByteReader(bytes.NewReader(b)), iotest.DataErrReader(bytes.NewReader(b))} {
		if _, err := DecodeState(r); err != nil {
			t.Errorf("DecodeState(%T) = %v, want it to accept short reads and an EOF with the last bytes", r, err)
		}
	}
}

// limitedWriter fails after n bytes.
type limitedWriter struct{ n int }

func (w *limitedWriter) Write(b []byte) (int, error) {
	if w.n -= len(b); w.n < 0 {
		return 0, io.ErrShortWrite
	}
	return len(b), nil
}

func TestEncodeReturnsWriteErrors(t *testing.T) {
	r := newRig(t)
	for _, p := range []string{"/a", "/b", "/c", "/d", "/e"} {
		r.do(createWith(p, strings.Repeat("x", DefaultDataBytes)))
	}
	size := len(r.encoded())
	for _, n := range []int{0, 1, bufferBytes - 1, bufferBytes, size - 5, size - 4, size - 1} {
		if err := r.State().Encode(&limitedWriter{n}); !errors.Is(err, io.ErrShortWrite) {
			t.Errorf("Encode() with space for %d of %d bytes = %v, want ErrShortWrite", n, size, err)
		}
	}
	if err := r.State().Encode(&limitedWriter{size}); err != nil {
		t.Errorf("Encode() with enough space failed: %v", err)
	}
}
