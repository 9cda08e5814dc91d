package command

import (
	"encoding/binary"
	"errors"
	"fmt"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// Limits of the log. They are not configurable, because all members must accept the same entries.
const (
	// MaxEntryCommands limits the number of commands in one Raft entry.
	MaxEntryCommands = 256
	// SoftEntryBytes is the size at which an entry accepts no more commands. A single command may be larger.
	SoftEntryBytes = 512 << 10
	// MaxBatchTxns limits the number of transactions in one command.
	MaxBatchTxns = 256
	// MaxBatchOps and MaxBatchBytes limit the total number of ops, and the total size of their data and ACLs, in a
	// command with several transactions. A single transaction is subject only to znode.TxnLimits.
	MaxBatchOps   = znode.BatchOps
	MaxBatchBytes = znode.BatchBytes
	// MaxCommandBytes limits the size of an encoded command. It allows for the most data and paths that a transaction
	// can have, and 30 bytes for each of the most ops, which is more than an op from a client needs on average.
	MaxCommandBytes = 2*znode.MaxLargeTxnBytes + 30*znode.MaxTxnWork
)

// Origin is a random number that identifies one run of a member's process. Together with Command.Seq it identifies a
// proposal, so that the member can find the result in its own log however the command got there.
type Origin uint64

// Command is the unit of replication: one or more transactions that are applied consecutively. They are committed
// together, but are not atomic as a group: each transaction gets its own zxid or is rejected on its own.
type Command struct {
	Origin Origin
	Seq    uint64
	Txns   []znode.Txn
	// Restore, if not nil, is a step of a restore. Txns is then empty.
	Restore *RestoreStep
}

// ErrMalformed is wrapped by every error about an invalid encoding.
var ErrMalformed = errors.New("malformed command")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrMalformed, fmt.Sprintf(format, args...))
}

// Kinds of command. Numbers are never reused.
const (
	kindTxn        = 1
	kindSessionTxn = 2 // like kindTxn, with the session key after the sequence number
	kindBatch      = 3 // any number of transactions, each with a header
	kindRestore    = 6 // a step of a restore
)

// Flags in the first byte of a transaction's header.
const (
	txnSession = 1 << iota // the session key follows
	txnOnce                // the idempotency key's hash and the fingerprint follow
	txnWho                 // the caller's identities follow; an empty string repeats the previous transaction's
	txnAuthor              // the author follows; an empty string repeats the previous transaction's
	txnFlags               // the bound of the flags above; txnGeneration uses this bit
)

// txnGeneration is the header flag which indicates that the generation of the session follows.
const txnGeneration = 16

// txnFormerKey is the header flag which indicates that znode.Once.FormerKey follows the fingerprint. It requires txnOnce and
// znode.NamedKeyRules.
const txnFormerKey = 32

// txnHeadBytes is an upper bound on the size of a transaction's header without the identities: flags, session key, Once,
// generation and number of ops.
const txnHeadBytes = 1 + len(znode.SessionKey{}) + 48 + 2*binary.MaxVarintLen64

// Append appends the encoding of c to b.
func (c *Command) Append(b []byte) []byte {
	kind := byte(kindBatch)
	if c.Restore != nil {
		kind = kindRestore
	} else if first := &c.Txns[0]; len(c.Txns) == 1 && first.Once == nil && first.Generation == 0 && first.Who == "" && first.Author == "" {
		kind = kindTxn
		if first.Session != nil {
			kind = kindSessionTxn
		}
	}
	b = append(b, kind)
	b = binary.LittleEndian.AppendUint64(b, uint64(c.Origin))
	b = binary.AppendUvarint(b, c.Seq)
	switch kind {
	case kindRestore:
		return c.Restore.append(b)
	case kindBatch:
		b = binary.AppendUvarint(b, uint64(len(c.Txns)))
		before := &znode.Txn{}
		for i := range c.Txns {
			b = appendOps(appendHead(b, &c.Txns[i], before), c.Txns[i].Ops)
			before = &c.Txns[i]
		}
		return b
	case kindSessionTxn:
		b = append(b, c.Txns[0].Session[:]...)
	}
	return appendOps(b, c.Txns[0].Ops)
}

// appendHead appends the header of a transaction in a batch. before is the previous transaction.
func appendHead(b []byte, t, before *znode.Txn) []byte {
	var flags byte
	if t.Session != nil {
		flags |= txnSession
	}
	if t.Once != nil {
		flags |= txnOnce
	}
	if t.Once != nil && t.Once.HasFormerKey() {
		flags |= txnFormerKey
	}
	if t.Who != "" {
		flags |= txnWho
	}
	if t.Author != "" {
		flags |= txnAuthor
	}
	if t.Generation != 0 {
		flags |= txnGeneration
	}
	b = append(b, flags)
	if t.Generation != 0 {
		b = binary.AppendUvarint(b, uint64(t.Generation))
	}
	if t.Session != nil {
		b = append(b, t.Session[:]...)
	}
	if t.Once != nil {
		b = append(append(b, t.Once.Key[:]...), t.Once.Print[:]...)
	}
	if flags&txnFormerKey != 0 {
		b = append(b, t.Once.FormerKey[:]...)
	}
	switch t.Who {
	case "":
	case before.Who:
		b = append(b, 0)
	default:
		b = appendString(b, string(t.Who))
	}
	switch t.Author {
	case "":
	case before.Author:
		b = append(b, 0)
	default:
		b = appendString(b, string(t.Author))
	}
	return b
}

func appendOps(b []byte, ops []znode.Op) []byte {
	b = binary.AppendUvarint(b, uint64(len(ops)))
	for i := range ops {
		b = appendOp(b, &ops[i])
	}
	return b
}

// Size returns an upper bound on the number of bytes that Append adds.
func (c *Command) Size() int {
	n := 32 + len(c.Txns)*txnHeadBytes
	if c.Restore != nil {
		n += c.Restore.size()
	}
	for i := range c.Txns {
		if who := c.Txns[i].Who; i == 0 || who != c.Txns[i-1].Who {
			n += len(who)
		}
		if author := c.Txns[i].Author; author != "" {
			n += binary.MaxVarintLen16 + len(author)
		}
		for j := range c.Txns[i].Ops {
			op := &c.Txns[i].Ops[j]
			n += 32 + len(op.Path.String()) + op.Bytes() + 20*len(op.If)
			if op.Session != nil {
				n += sessionOpBytes + len(op.Session.Label.Name) + len(op.Session.Label.From) + len(op.Session.Login.User.Name)
			}
			if op.Preserved != nil {
				n += preservedBytes
			}
		}
	}
	return n
}

// Grows reports whether the command can make the state larger, so that a nearly full disk must reject it. Opening a session
// does not count: a ZooKeeper client needs one even to read or delete, and the number of sessions is limited.
func (c *Command) Grows() bool {
	for i := range c.Txns {
		if txn := &c.Txns[i]; txn.Grows() && txn.Ops[0].Kind != znode.OpenSession {
			return true
		}
	}
	return c.Restore != nil && c.Restore.Kind == RestorePiece
}

// Validate returns an error if the command must not be written to the log.
func (c *Command) Validate() error {
	if c.Restore != nil {
		if len(c.Txns) > 0 {
			return errors.New("a restore step must not contain transactions")
		}
		return c.Restore.validate()
	}
	if n := len(c.Txns); n == 0 || n > MaxBatchTxns {
		return fmt.Errorf("the batch has %d transactions; it must have 1 to %d", n, MaxBatchTxns)
	}
	ops, data := 0, 0
	for i := range c.Txns {
		t := &c.Txns[i]
		if err := t.Validate(); err != nil {
			return err
		}
		ops += len(t.Ops)
		for j := range t.Ops {
			data += t.Ops[j].Bytes()
		}
	}
	switch {
	case len(c.Txns) == 1:
	case ops > MaxBatchOps:
		return fmt.Errorf("the batch has %d ops; the limit is %d", ops, MaxBatchOps)
	case data > MaxBatchBytes:
		return fmt.Errorf("the batch has %d bytes of data; the limit is %d", data, MaxBatchBytes)
	}
	return nil
}

// Decode decodes and validates one command, which must occupy all of b. The result is safe to apply. Its strings share
// memory with b, so b must not be modified while the command is in use.
func (c *Command) Decode(b []byte) error {
	if len(b) > MaxCommandBytes {
		return malformed("the command is %d bytes; the limit is %d", len(b), MaxCommandBytes)
	}
	r := reader{b: b}
	kind := r.byte()
	if kind == 0 || kind > kindBatch && kind != kindRestore {
		return malformed("unknown kind %d", kind)
	}
	c.Origin = Origin(r.uint64())
	c.Seq = r.num()
	c.Restore = nil
	if kind == kindRestore {
		c.resizeTxns(0)
		c.Restore = r.restore()
		return c.finishDecode(&r)
	}
	n := uint64(1)
	if kind == kindBatch {
		n = r.num()
	}
	if n == 0 || n > MaxBatchTxns {
		return malformed("invalid transaction count %d", n)
	}
	c.resizeTxns(int(n))
	ops := 0
	before := &znode.Txn{}
	for i := range c.Txns {
		t := &c.Txns[i]
		r.head(kind, t, before)
		before = t
		if err := r.ops(t); err != nil {
			return err
		}
		if ops += len(t.Ops); n > 1 && ops > MaxBatchOps {
			return malformed("more than %d ops", MaxBatchOps)
		}
	}
	return c.finishDecode(&r)
}

// finishDecode checks that r was consumed exactly and that the command is valid.
func (c *Command) finishDecode(r *reader) error {
	if err := r.end(); err != nil {
		return err
	}
	if err := c.Validate(); err != nil {
		return malformed("%v", err)
	}
	return nil
}

// Release drops the references to the decoded bytes, but keeps the slices for the next Decode. Without it, ops that the
// next Decode does not overwrite would keep old log entries in memory.
func (c *Command) Release() {
	for i := range c.Txns {
		t := &c.Txns[i]
		clear(t.Ops)
		if cap(t.Ops) > MaxBatchOps {
			t.Ops = nil
		}
		*t = znode.Txn{Ops: t.Ops[:0]}
	}
	c.Restore = nil
}

// resizeTxns sets the length of c.Txns to n, reusing the existing op slices.
func (c *Command) resizeTxns(n int) {
	if n > cap(c.Txns) {
		c.Txns = append(c.Txns[:cap(c.Txns)], make([]znode.Txn, n-cap(c.Txns))...)
	}
	c.Txns = c.Txns[:n]
}

// head reads the header of a transaction. before is the previous transaction.
func (r *reader) head(kind byte, t, before *znode.Txn) {
	t.Session, t.Once, t.Who, t.Author = nil, nil, "", ""
	var flags byte
	switch kind {
	case kindSessionTxn:
		flags = txnSession
	case kindBatch:
		flags = r.byte()
	}
	if flags&^(txnGeneration|txnFormerKey) >= txnFlags || flags&(txnOnce|txnFormerKey) == txnFormerKey {
		r.bad = true
		return
	}
	t.Generation = 0
	if flags&txnGeneration != 0 {
		t.Generation = znode.Generation(r.num())
		r.bad = r.bad || t.Generation == 0
	}
	if flags&txnSession != 0 {
		t.Session = &znode.SessionKey{}
		copy(t.Session[:], r.take(len(t.Session)))
	}
	if flags&txnOnce != 0 {
		t.Once = &znode.Once{}
		copy(t.Once.Key[:], r.take(len(t.Once.Key)))
		copy(t.Once.Print[:], r.take(len(t.Once.Print)))
	}
	if flags&txnFormerKey != 0 {
		copy(t.Once.FormerKey[:], r.take(len(t.Once.FormerKey)))
		r.bad = r.bad || !t.Once.HasFormerKey()
	}
	if flags&txnWho != 0 {
		if t.Who = acl.Who(r.str()); t.Who == "" {
			t.Who = before.Who
			r.bad = r.bad || before.Who == ""
		} else if t.Who.Validate() != nil {
			r.bad = true
		}
	}
	if flags&txnAuthor != 0 {
		if t.Author = znode.Author(r.str()); t.Author == "" {
			t.Author = before.Author
			r.bad = r.bad || before.Author == ""
		}
	}
}
