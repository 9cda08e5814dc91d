package command

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"os"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"holt/raftfsm/znode"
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

func prefix(s string) znode.Prefix {
	p, err := znode.ParsePrefix(s)
	if err != nil {
		panic(err)
	}
	return p
}

func txn(ops ...znode.Op) znode.Txn { return znode.Txn{Ops: ops} }

// everyOp is a command with an op of each kind and shape.
func everyOp() *Command {
	a := znode.MustPath("/a")
	return &Command{Origin: 0x0123456789abcdef, Seq: 300, Txns: []znode.Txn{txn(
		znode.CreateOp(a, "hi", znode.Persistent),
		znode.CreateSequentialOp(prefix("/a/"), "é", znode.PersistentSequential),
		znode.PutOp(a, ""),
		znode.SetOp(a, "x", znode.Tag{Version: 1}, znode.Tag{Version: 128, Czxid: 5}),
		znode.DeleteOp(znode.MustPath("/a/b"), znode.Tag{Version: -1}),
		znode.CheckOp(znode.Root),
		znode.CheckAbsentOp(a),
	)}}
}

func decoded(t testing.TB, b []byte) *Command {
	t.Helper()
	c := new(Command)
	if err := c.Decode(b); err != nil {
		t.Fatalf("Decode() of a valid command of %d bytes = %v, want nil", len(b), err)
	}
	return c
}

func checkMalformed(t *testing.T, b []byte, what string, args ...any) {
	t.Helper()
	if err := new(Command).Decode(b); !errors.Is(err, ErrMalformed) {
		t.Errorf(what+": Decode() = %v, want ErrMalformed", append(args, err)...)
	}
}

// A command with one transaction of basic ops encodes to and decodes from its golden file.
func TestCommandFormatIsFixed(t *testing.T) {
	want := golden(t, "testdata/command-v1.hex")
	if got := everyOp().Append(nil); !bytes.Equal(got, want) {
		t.Errorf("the command is encoded as\n%s\nwant the golden file\n%s", hex.Dump(got), hex.Dump(want))
	}
	if got := decoded(t, want); !reflect.DeepEqual(got, everyOp()) {
		t.Errorf("the golden file reads as %+v, want %+v", got, everyOp())
	}
}

// sameCommand reports whether two commands are equal. It treats nil and empty lists of tags as equal.
func sameCommand(a, b *Command) bool {
	if a.Origin != b.Origin || a.Seq != b.Seq || len(a.Txns) != len(b.Txns) {
		return false
	}
	for i := range a.Txns {
		x, y := a.Txns[i], b.Txns[i]
		if len(x.Ops) != len(y.Ops) || !reflect.DeepEqual(x.Session, y.Session) || !reflect.DeepEqual(x.Once, y.Once) || x.Who != y.Who {
			return false
		}
		for j := range x.Ops {
			if !sameOp(x.Ops[j], y.Ops[j]) {
				return false
			}
		}
	}
	return true
}

func sameOp(x, y znode.Op) bool {
	if len(x.If) == 0 && len(y.If) == 0 {
		x.If, y.If = nil, nil
	}
	return reflect.DeepEqual(x, y)
}

// A random command is unchanged by encoding and decoding. Append keeps the buffer's contents and adds at most Size
// bytes.
func TestCommandRoundTrip(t *testing.T) {
	used := new(Command) // reused, to check that Decode overwrites every field
	rapid.Check(t, func(t *rapid.T) {
		c := drawCommand(t)
		b := c.Append([]byte("before"))
		if string(b[:6]) != "before" {
			t.Fatal("Append() overwrote the buffer's existing content")
		}
		if len(b)-6 > c.Size() {
			t.Fatalf("Size() = %d, want at least the encoded length %d", c.Size(), len(b)-6)
		}
		if err := used.Decode(b[6:]); err != nil || !sameCommand(used, c) {
			t.Fatalf("round trip of %+v = %+v, %v, want the same value", c, used, err)
		}
	})
}

func TestCommandWithMissingOrExtraBytesIsRejected(t *testing.T) {
	b := everyOp().Append(nil)
	for n := range b {
		checkMalformed(t, b[:n], "cut to %d bytes", n)
	}
	checkMalformed(t, append(bytes.Clone(b), 0), "one extra byte")
	checkMalformed(t, append(bytes.Clone(b), b...), "two copies of a command")
}

// op holds the raw fields of an encoded op.
type op struct {
	kind, mode, flags byte
	path, data        string
	more, rest        []byte
}

func rawCommand(kind byte, count uint64, ops ...op) []byte {
	b := append([]byte{kind}, make([]byte, 9)...)
	b = binary.AppendUvarint(b, count)
	for _, o := range ops {
		b = append(append(b, o.kind, o.mode, o.flags), o.more...)
		b = append(appendString(appendString(b, o.path), o.data), o.rest...)
	}
	return b
}

// Decode accepts well-formed commands within the limits on ops, data and tags. It returns ErrMalformed beyond those
// limits, and for a wrong op count, an unknown kind or mode, an invalid path, or a flag that does not fit its op.
func TestDecodeValidatesCommands(t *testing.T) {
	create := op{kind: 1, path: "/a"}
	set := func(rest ...byte) op { return op{kind: 3, flags: opIf, path: "/a", rest: rest} }
	many := func(n int, o op) []op {
		ops := make([]op, n)
		for i := range ops {
			ops[i] = o
		}
		return ops
	}
	mib := strings.Repeat("x", znode.DefaultDataBytes)
	for _, tt := range []struct {
		name  string
		ok    bool
		bytes []byte
	}{
		{"a create", true, rawCommand(1, 1, create)},
		{"another kind of command", false, rawCommand(3, 1, create)},
		{"kind 0", false, rawCommand(0, 1, create)},
		{"nothing", false, nil},
		{"no ops", false, rawCommand(1, 0)},
		{"more ops than declared", false, rawCommand(1, 1, create, create)},
		{"fewer ops than declared", false, rawCommand(1, 2, create)},
		{"as many ops as the limit allows", true, rawCommand(1, 1024, many(1024, create)...)},
		{"more ops than in a batch", true, rawCommand(1, 1025, many(1025, create)...)},
		{"too many ops", false, rawCommand(1, znode.MaxTxnWork+1, create)},
		{"an op count of MaxUint64", false, rawCommand(1, math.MaxUint64, create)},
		{"4 MiB of data", true, rawCommand(1, 4, many(4, op{kind: 1, path: "/a", data: mib})...)},
		{"too much data", false, rawCommand(1, 18, append(many(17, op{kind: 1, path: "/a", data: mib}), op{kind: 1, path: "/a", data: "x"})...)},
		{"data larger than a znode's", false, rawCommand(1, 1, op{kind: 1, path: "/a", data: strings.Repeat(mib, 16) + "x"})},

		{"kind of op 0", false, rawCommand(1, 1, op{path: "/a"})},
		{"an unknown kind of op", false, rawCommand(1, 1, op{kind: 1<<opTypeShift - 1, path: "/a"})},
		{"a mode without its ttl", false, rawCommand(1, 1, op{kind: 1, mode: 5, path: "/a"})},
		{"an unknown mode", false, rawCommand(1, 1, op{kind: 1, mode: 7, path: "/a"})},
		{"a sequential mode without its ttl", false, rawCommand(1, 1, op{kind: 1, mode: 6, path: "/a"})},
		{"a mode with its ttl", true, rawCommand(1, 1, op{kind: 1, flags: opNumber, mode: 5, path: "/a", rest: []byte{9}})},
		{"a sequential create", true, rawCommand(1, 1, op{kind: 1, mode: 2, path: "/a/"})},
		{"a sequential set", false, rawCommand(1, 1, op{kind: 3, mode: 2, path: "/a"})},
		{"a prefix as a path", false, rawCommand(1, 1, op{kind: 1, path: "/a/"})},
		{"an invalid prefix", false, rawCommand(1, 1, op{kind: 1, mode: 2, path: "a"})},
		{"no path", false, rawCommand(1, 1, op{kind: 1})},
		{"an invalid path", false, rawCommand(1, 1, op{kind: 1, path: "/a/../b"})},
		{"a reserved path", false, rawCommand(1, 1, op{kind: 1, path: "/holt/x"})},
		{"the root", true, rawCommand(1, 1, op{kind: 3, path: "/"})},

		{"a tag", true, rawCommand(1, 1, set(1, 2, 3))},
		{"a flag for tags without any", false, rawCommand(1, 1, set(0))},
		{"a flag for tags at the end of the input", false, rawCommand(1, 1, set())},
		{"half a tag", false, rawCommand(1, 1, set(1, 2))},
		{"as many tags as the limit allows", true, rawCommand(1, 1, set(append([]byte{16}, make([]byte, 32)...)...))},
		{"too many tags", false, rawCommand(1, 1, set(append([]byte{17}, make([]byte, 34)...)...))},
		{"a number of eleven bytes", false, rawCommand(1, 1, set(append(bytes.Repeat([]byte{0x81}, 11), make([]byte, 40)...)...))},
		{"tags of a create", false, rawCommand(1, 1, op{kind: 1, flags: opIf, path: "/a", rest: []byte{1, 2, 3}})},
		{"tags of a put", false, rawCommand(1, 1, op{kind: 2, flags: opIf, path: "/a", rest: []byte{1, 2, 3}})},
		{"a check of absence", true, rawCommand(1, 1, op{kind: 5, flags: opAbsent, path: "/a"})},
		{"a check of absence at a version", false, rawCommand(1, 1, op{kind: 5, flags: opAbsent | opIf, path: "/a", rest: []byte{1, 2, 3}})},
		{"a delete with the absent flag", false, rawCommand(1, 1, op{kind: 4, flags: opAbsent, path: "/a"})},
		{"a number flag without a number", false, rawCommand(1, 1, op{kind: 5, flags: opNumber, path: "/a"})},
		{"an aversion of a check", true, rawCommand(1, 1, op{kind: 5, flags: opNumber, path: "/a", rest: []byte{9}})},
		{"a negative aversion", false, rawCommand(1, 1, op{kind: 5, flags: opNumber, path: "/a", rest: []byte{0}})},
		{"a ttl of a set without its mode", false, rawCommand(1, 1, op{kind: 3, flags: opNumber, path: "/a", rest: []byte{9}})},
		{"further flags", true, rawCommand(1, 1, op{kind: 1, mode: opMore, more: []byte{opItemACL}, path: "/a"})},
		{"further flags that are zero", false, rawCommand(1, 1, op{kind: 1, mode: opMore, more: []byte{0}, path: "/a"})},
		{"an unknown further flag", false, rawCommand(1, 1, op{kind: 1, mode: opMore, more: []byte{0x80}, path: "/a"})},
		{"the ACL of a queue for a set", false, rawCommand(1, 1, op{kind: 3, mode: opMore, more: []byte{opItemACL}, path: "/a"})},
		{"a create that must persist", false, rawCommand(1, 1, op{kind: 1, mode: opMore, more: []byte{opMustPersist}, path: "/a"})},
		{"a seal of no session", false, rawCommand(1, 1, op{kind: 5, flags: opSeal, path: "/a", rest: make([]byte, 32)})},
	} {
		if err := new(Command).Decode(tt.bytes); (err == nil) != tt.ok || err != nil && !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: Decode() = %v, want valid = %t (an invalid input must give ErrMalformed)", tt.name, err, tt.ok)
		}
	}
}

func TestOversizedCommandIsRejected(t *testing.T) {
	checkMalformed(t, make([]byte, MaxCommandBytes+1), "more than MaxCommandBytes of zeros")
	b := rawCommand(1, 1, op{kind: 1, path: "/a"})
	b = append(b, make([]byte, MaxCommandBytes)...)
	checkMalformed(t, b, "a command and zeros")
	if err := new(Command).Decode(b); !strings.Contains(fmt.Sprint(err), fmt.Sprint("the limit is ", MaxCommandBytes)) {
		t.Errorf("Decode() of %d bytes = %v, want an error that names the size limit", len(b), err)
	}
}

// A transaction that reaches BatchOps, BatchBytes and LegacyPathBytes, with MaxTags on each op, fits in
// MaxCommandBytes and survives a round trip.
func TestLargestCommandFits(t *testing.T) {
	p := znode.MustPath("/" + strings.Repeat("x", znode.LegacyPathBytes-1))
	tags := make([]znode.Tag, znode.MaxTags)
	for i := range tags {
		tags[i] = znode.Tag{Version: -1, Czxid: math.MaxUint64}
	}
	c := &Command{Origin: math.MaxUint64, Seq: math.MaxUint64, Txns: make([]znode.Txn, 1)}
	for range znode.BatchOps {
		c.Txns[0].Ops = append(c.Txns[0].Ops, znode.SetOp(p, strings.Repeat("x", znode.BatchBytes/znode.BatchOps), tags...))
	}
	b := c.Append(nil)
	if len(b) > MaxCommandBytes || len(b) > c.Size() {
		t.Errorf("encoded %d bytes, want at most the limit %d and Size() = %d", len(b), MaxCommandBytes, c.Size())
	}
	if got := decoded(t, b); !sameCommand(got, c) {
		t.Error("the decoded command differs from the original")
	}
}

// An accepted command is valid, survives a round trip, and can be applied without a panic.
func FuzzDecodeCommand(f *testing.F) {
	f.Add(everyOp().Append(nil))
	for _, c := range sessionCommands() {
		f.Add(c.Append(nil))
	}
	f.Add(sampleBatch().Append(nil))
	f.Add(rawCommand(1, 1, op{kind: 1, mode: 2, path: "/a/"}))
	f.Fuzz(func(t *testing.T, b []byte) {
		c := new(Command)
		if err := c.Decode(b); err != nil {
			if !errors.Is(err, ErrMalformed) {
				t.Fatalf("Decode() = %v, want ErrMalformed", err)
			}
			return
		}
		if err := c.Validate(); err != nil {
			t.Fatalf("Validate() of a decoded command = %v, want nil", err)
		}
		again := c.Append(nil)
		if len(again) > c.Size() {
			t.Fatalf("Size() = %d, want at least the encoded length %d", c.Size(), len(again))
		}
		if !sameCommand(decoded(t, again), c) {
			t.Fatalf("round trip of %+v = %+v, want the same value", c, decoded(t, again))
		}
		m := znode.NewMachine() // Apply must not panic, whether or not the session exists.
		for i := range c.Txns {
			m.Apply(&c.Txns[i])
			if k := c.Txns[i].Session; k != nil {
				open := txn(znode.OpenSessionOp(*k, 1000))
				m.Apply(&open)
			}
			m.Apply(&c.Txns[i])
		}
	})
}
