package znode

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"io"
)

// Once identifies a transaction that must be applied at most once.
type Once struct {
	// Key is a hash of the client's idempotency key.
	Key [16]byte
	// Print is the transaction's Fingerprint.
	Print [16]byte
}

// NewOnce returns the Once for txn under the given idempotency key. Only a hash of the key reaches the state.
func NewOnce(key string, txn *Txn) *Once {
	o := &Once{Print: txn.Fingerprint()}
	sum := sha256.Sum256([]byte("holt idempotency key\x00" + key))
	copy(o.Key[:], sum[:])
	return o
}

// Fingerprint returns a hash that distinguishes a retry of t from a different transaction. It excludes the key and seal
// of a session being opened, which are new in each request, and the session's address, because a retry may take another
// route.
func (t *Txn) Fingerprint() (print [16]byte) {
	p := fingerprinter{h: sha256.New()}
	if t.Session != nil {
		p.nums(1)
		p.h.Write(t.Session[:])
	} else {
		p.nums(0)
	}
	p.nums(uint64(len(t.Ops)))
	for i := range t.Ops {
		p.op(&t.Ops[i])
	}
	copy(print[:], p.h.Sum(nil))
	return print
}

type fingerprinter struct {
	h   hash.Hash
	buf []byte
}

func (p *fingerprinter) nums(nums ...uint64) {
	p.buf = p.buf[:0]
	for _, n := range nums {
		p.buf = binary.LittleEndian.AppendUint64(p.buf, n)
	}
	p.h.Write(p.buf)
}

func (p *fingerprinter) str(s string) {
	p.nums(uint64(len(s)))
	_, _ = io.WriteString(p.h, s) // Writing to a hash never fails.
}

func (p *fingerprinter) op(op *Op) {
	var flags uint64
	for i, is := range []bool{op.Absent, op.Parents, op.Recursive, op.Replace, op.Session != nil, !op.ACL.IsOpen(), op.WithACL, op.Null, op.Preserved != nil} {
		if is {
			flags |= 1 << i
		}
	}
	p.nums(uint64(op.Kind), uint64(op.Mode), flags, uint64(op.TTL), op.Created, uint64(len(op.If)))
	p.str(op.Path.String())
	p.str(op.Data)
	if !op.ACL.IsOpen() {
		p.str(op.ACL.Encoded())
	}
	if s := op.Preserved; s != nil {
		p.nums(uint64(s.Version), uint64(s.Aversion), uint64(s.Ctime), uint64(s.Mtime))
	}
	for _, t := range op.If {
		p.nums(uint64(t.Version), uint64(t.Czxid))
	}
	if s := op.Session; s != nil {
		p.nums(uint64(s.Owner), uint64(s.Timeout), uint64(s.Reason), s.Term, uint64(s.Used), uint64(s.Watch))
		if op.Kind != OpenSession {
			p.h.Write(s.Key[:])
		}
		if s.Label.Name != "" {
			p.str(s.Label.Name)
		}
	}
}
