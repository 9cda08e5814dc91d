package command

import (
	"bytes"
	"encoding/hex"
	"math"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"holt/raftfsm/znode"
)

// key returns a session key of consecutive bytes that start at from.
func key(from byte) (k znode.SessionKey) {
	for i := range k {
		k[i] = from + byte(i)
	}
	return k
}

// sessionCommands returns commands with every kind and shape of session op.
func sessionCommands() []*Command {
	ann := key(1)
	of := func(ops ...znode.Op) znode.Txn { return znode.Txn{Ops: ops, Session: &ann} }
	a := znode.MustPath("/a")
	txns := []znode.Txn{
		txn(znode.OpenSessionOp(key(1), 10_000)),
		txn(znode.CloseSessionOp(key(1))),
		txn(znode.KillSessionOp(300)),
		txn(znode.ExpireSessionOp(300, 301, 7)),
		of(znode.AddWatchOp(a, znode.PersistentRecursive)),
		of(znode.RemoveWatchOp(a, znode.AnyWatch)),
		of(znode.CreateOp(a, "hi", znode.Ephemeral), znode.CreateSequentialOp(prefix("/"), "", znode.EphemeralSequential), znode.CheckOp(a)),
	}
	var commands []*Command
	for i, txn := range txns {
		if txn.Session == nil {
			txn.Ops[0].Path = znode.Root // Decode sets this path.
		}
		commands = append(commands, &Command{Origin: 0x0123456789abcdef, Seq: uint64(i), Txns: []znode.Txn{txn}})
	}
	return commands
}

// The commands for sessions, watches and ephemerals encode to and decode from their golden file.
func TestSessionCommandFormatIsFixed(t *testing.T) {
	want := golden(t, "testdata/session-commands-v1.hex")
	var got []byte
	for _, c := range sessionCommands() {
		got = c.Append(got)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("the commands are encoded as\n%s\nwant the golden file\n%s", hex.Dump(got), hex.Dump(want))
	}
	for _, c := range sessionCommands() {
		n := min(len(c.Append(nil)), len(want))
		if got := decoded(t, want[:n]); !reflect.DeepEqual(got, c) {
			t.Errorf("%s reads as %+v, want %+v", c.Txns[0].Ops[0].Kind, got, c)
		}
		want = want[n:]
	}
}

// The encoding of a command in a session differs from that of the same command without one only in its kind byte and
// the added session key. Decode copies the key, and clears it in a reused Command if the next command has none.
func TestSessionKeyIsOptionalInACommand(t *testing.T) {
	c := &Command{Txns: []znode.Txn{txn(znode.SetOp(znode.MustPath("/a"), "x"))}}
	plain := c.Append(nil)
	ann := key(1)
	c.Txns[0].Session = &ann
	owned := c.Append(nil)
	if want := slices.Concat([]byte{kindSessionTxn}, plain[1:10], ann[:], plain[10:]); plain[0] != kindTxn || !bytes.Equal(owned, want) {
		t.Errorf("encoded %x without a session and %x with one, want kind 1 and %x", plain, owned, want)
	}
	used := decoded(t, owned)
	if err := used.Decode(plain); err != nil || used.Txns[0].Session != nil {
		t.Errorf("the reused command has session %v, error %v, want no session", used.Txns[0].Session, err)
	}
	if err := used.Decode(owned); err != nil || *used.Txns[0].Session != ann {
		t.Errorf("decoded session %v, error %v, want %v", used.Txns[0].Session, err, ann)
	}
	clear(owned[10:42])
	if *used.Txns[0].Session != ann {
		t.Error("the decoded key shares memory with the input")
	}
}

func TestSessionCommandWithMissingOrExtraBytesIsRejected(t *testing.T) {
	for _, c := range sessionCommands() {
		b := c.Append(nil)
		if len(b) > c.Size() {
			t.Errorf("%s: Size() = %d, want at least the encoded length %d", c.Txns[0].Ops[0].Kind, c.Size(), len(b))
		}
		for n := range b {
			checkMalformed(t, b[:n], "%s cut to %d bytes", c.Txns[0].Ops[0].Kind, n)
		}
		checkMalformed(t, append(bytes.Clone(b), 0), "%s and one extra byte", c.Txns[0].Ops[0].Kind)
	}
}

func drawKey(t *rapid.T) *znode.SessionKey {
	k := znode.SessionKey(rapid.SliceOfN(rapid.Byte(), 32, 32).Draw(t, "key"))
	return &k
}

func drawSessionOp(t *rapid.T, txn *znode.Txn) {
	k := drawKey(t)
	o := znode.Owner(rapid.Uint64().Draw(t, "owner"))
	p := znode.MustPath(rapid.SampledFrom([]string{"/", "/a", "/a/é"}).Draw(t, "path"))
	mode := znode.WatchMode(rapid.IntRange(1, 5).Draw(t, "mode"))
	var op znode.Op
	switch rapid.IntRange(0, 5).Draw(t, "kind") {
	case 0:
		op = znode.OpenSessionOp(*k, rapid.Int64Range(znode.MinSessionTimeout, znode.MaxSessionTimeout).Draw(t, "timeout"))
	case 1:
		op = znode.CloseSessionOp(*k)
	case 2:
		op = znode.KillSessionOp(o)
	case 3:
		op = znode.ExpireSessionOp(o, znode.Zxid(rapid.Uint64().Draw(t, "used")), rapid.Uint64Min(1).Draw(t, "term"))
	case 4:
		op, txn.Session = znode.AddWatchOp(p, mode), k
	default:
		op, txn.Session = znode.RemoveWatchOp(p, mode-1), k
	}
	if op.Kind == znode.OpenSession || op.Kind == znode.CloseSession {
		op.Path = znode.Root // Decode sets this path.
	}
	txn.Ops = []znode.Op{op}
}

// sessionFields encodes the session fields of an op.
func sessionFields(owner, timeout, term uint64, reason, watch byte) []byte {
	k := key(1)
	b := k[:]
	for _, n := range []uint64{owner, timeout, term, 0} {
		for ; n >= 0x80; n >>= 7 {
			b = append(b, byte(n)|0x80)
		}
		b = append(b, byte(n))
	}
	return append(b, reason, watch)
}

// keylessSessionFields is like sessionFields, but with a zero key.
func keylessSessionFields(owner, timeout, term uint64, reason, watch byte) []byte {
	b := sessionFields(owner, timeout, term, reason, watch)
	clear(b[:32])
	return b
}

// Decode accepts well-formed commands that open or close a session, add or remove a watch, or create an ephemeral. It
// returns ErrMalformed if a required session is missing, if an op that must be alone in its transaction is not, or if a
// timeout, reason, mode or other field is invalid.
func TestDecodeValidatesSessionCommands(t *testing.T) {
	const s = opSession
	withoutSession := func(ops ...op) []byte { return rawCommand(1, uint64(len(ops)), ops...) }
	inSession := func(ops ...op) []byte {
		k, b := key(1), rawCommand(2, uint64(len(ops)), ops...)
		return slices.Concat(b[:10], k[:], b[10:])
	}
	create := op{kind: 1, path: "/a"}
	open := op{kind: 6, flags: s, path: "/", rest: sessionFields(0, 100, 0, 0, 0)}
	closeOp := op{kind: 7, flags: s, path: "/", rest: sessionFields(0, 0, 0, 2, 0)}
	add := op{kind: 8, flags: s, path: "/a", rest: sessionFields(0, 0, 0, 0, 1)}
	remove := op{kind: 9, flags: s, path: "/a", rest: sessionFields(0, 0, 0, 0, 0)}
	withFields := func(o op, rest []byte) op { o.rest = rest; return o }
	for _, tt := range []struct {
		name  string
		ok    bool
		bytes []byte
	}{
		{"a create of a session", true, inSession(create)},
		{"a transaction of a session", true, inSession(create, create)},
		{"a key cut short", false, inSession(create)[:30]},
		{"a session and no ops", false, inSession()},
		{"kind 2 without a key", false, rawCommand(2, 1, create)},
		{"kind 1 with a key", false, append([]byte{1}, inSession(create)[1:]...)},

		{"an ephemeral", true, inSession(op{kind: 1, mode: 1, path: "/a"})},
		{"an ephemeral without a session", false, withoutSession(op{kind: 1, mode: 1, path: "/a"})},
		{"a sequential ephemeral", true, inSession(op{kind: 1, mode: 3, path: "/"})},
		{"a sequential ephemeral without a session", false, withoutSession(op{kind: 1, mode: 3, path: "/"})},
		{"an ephemeral put", true, inSession(op{kind: 2, mode: 1, path: "/a"})},

		{"open", true, withoutSession(open)},
		{"open within a session", false, inSession(open)},
		{"open followed by another op", false, withoutSession(open, create)},
		{"open after another op", false, withoutSession(create, open)},
		{"open twice", false, withoutSession(open, open)},
		{"open without session fields", false, withoutSession(op{kind: 6, path: "/"})},
		{"open with data", false, withoutSession(op{kind: 6, flags: s, path: "/", data: "x", rest: open.rest})},
		{"open with a mode", false, withoutSession(op{kind: 6, mode: 1, flags: s, path: "/", rest: open.rest})},
		{"open where absent", false, withoutSession(op{kind: 6, flags: s | opAbsent, path: "/", rest: open.rest})},
		{"open at a version", false, withoutSession(op{kind: 6, flags: s | opIf, path: "/", rest: append([]byte{1, 2, 3}, open.rest...)})},
		{"the longest timeout", true, withoutSession(withFields(open, sessionFields(0, znode.MaxSessionTimeout, 0, 0, 0)))},
		{"a timeout above the maximum", false, withoutSession(withFields(open, sessionFields(0, znode.MaxSessionTimeout+1, 0, 0, 0)))},
		{"a timeout below the minimum", false, withoutSession(withFields(open, sessionFields(0, znode.MinSessionTimeout-1, 0, 0, 0)))},
		{"a timeout below 0", false, withoutSession(withFields(open, sessionFields(0, math.MaxUint64, 0, 0, 0)))},

		{"close", true, withoutSession(closeOp)},
		{"close within a session", false, inSession(closeOp)},
		{"close followed by another op", false, withoutSession(closeOp, create)},
		{"close by name", true, withoutSession(withFields(closeOp, keylessSessionFields(17, 0, 0, 3, 0)))},
		{"close by name and key", false, withoutSession(withFields(closeOp, sessionFields(17, 0, 0, 3, 0)))},
		{"close in a term", true, withoutSession(withFields(closeOp, keylessSessionFields(17, 0, math.MaxUint64, 1, 0)))},
		{"close for no reason", false, withoutSession(withFields(closeOp, sessionFields(0, 0, 0, 0, 0)))},
		{"close for an unknown reason", false, withoutSession(withFields(closeOp, sessionFields(0, 0, 0, 4, 0)))},

		{"a watch", true, inSession(add)},
		{"a watch without a session", false, withoutSession(add)},
		{"a watch followed by another op", false, inSession(add, create)},
		{"a watch of every mode", false, inSession(withFields(add, sessionFields(0, 0, 0, 0, 0)))},
		{"the last mode", true, inSession(withFields(add, sessionFields(0, 0, 0, 0, 5)))},
		{"an unknown watch mode", false, inSession(withFields(add, sessionFields(0, 0, 0, 0, 6)))},
		{"a watch at no path", false, inSession(op{kind: 8, flags: s, path: "/a/", rest: add.rest})},
		{"a watch without session fields", false, inSession(op{kind: 8, path: "/a"})},
		{"a watch removal", true, inSession(remove)},
		{"a watch removal without a session", false, withoutSession(remove)},
		{"a watch removal followed by another op", false, inSession(remove, remove)},
		{"a watch removal with an unknown mode", false, inSession(withFields(remove, sessionFields(0, 0, 0, 0, 6)))},

		{"a create with session fields", false, inSession(op{kind: 1, flags: s, path: "/a", rest: add.rest})},
		{"a check with session fields", false, withoutSession(op{kind: 5, flags: s, path: "/a", rest: add.rest})},
		{"truncated session fields", false, inSession(withFields(add, add.rest[:37]))},
	} {
		if err := new(Command).Decode(tt.bytes); (err == nil) != tt.ok {
			t.Errorf("%s: Decode() = %v, want valid = %t (an invalid input must give ErrMalformed)", tt.name, err, tt.ok)
		} else if err != nil {
			checkMalformed(t, tt.bytes, "%s", tt.name)
		}
	}
}
