package znode

import (
	"bufio"
	"encoding/binary"
	"hash"
	"hash/crc32"
	"io"

	"holt/raftfsm/acl"
)

// A state is written as
//
//	magic, format version
//	sections: a tag byte each; meta (zxid, time, number of znodes), then znodes in the order of the tree,
//	then sessions (those alive, ended, watches), the history (its chunks) and the outcomes that are kept,
//	then, where there was one, the zxid of the last restore,
//	then, where they are not the first, the rules that transactions are carried out by, with the spent watches that are kept by them
//	the end tag and a CRC32C of all before it, low byte first
//
// Numbers are uvarints. Equal states give equal bytes on every member, however they came to them. Version 1 had neither
// sessions nor history, version 2 neither outcomes nor containers, and version 3, which is still written of a state that was never
// restored, no restore; version 4 is written as long as the rules are the first, version 5 before there can be ACLs, and version 6
// before sessions have labels. All are still read.
const (
	stateMagic     = "holtstate"
	stateVersion   = 7
	formatLabels   = 7
	formatACLs     = 6
	formatRules    = 5
	formatRestored = 4
	formatOutcomes = 3

	sectionEnd      = 0
	sectionMeta     = 1
	sectionZnodes   = 2
	sectionSessions = 3
	sectionHistory  = 4
	sectionOutcomes = 5
	sectionRestored = 6
	sectionRules    = 7

	// bufferBytes is the unit of reading and writing; the data of any znode fits in.
	bufferBytes = 2 * MaxDataBytes
)

// Flags of a znode in the encoding.
const (
	flagSameDir = 1 << iota // the directory is that of the znode before
	flagMore                // children or ACL were there once, or an owner is
	flagSet                 // the data was set after the create, be it in the same transaction
	flagOwner               // a session owns it
	flagGoes                // it has a TTL, or is a container
	flagACL                 // it is not open to all
	flags                   // the first bit that means nothing
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Encode writes the state to w.
func (s *State) Encode(w io.Writer) error {
	e := &encoder{crc: crc32.New(castagnoli)}
	e.w = bufio.NewWriterSize(io.MultiWriter(w, e.crc), bufferBytes)
	e.str(stateMagic)
	e.byte(s.formatVersion())
	e.byte(sectionMeta)
	e.num(uint64(s.Zxid))
	e.num(uint64(s.Time))
	e.num(uint64(s.Tree.Len()))
	e.byte(sectionZnodes)
	for n := range s.Tree.All() {
		if e.node(n); e.err != nil {
			return e.err
		}
	}
	e.sessions(s.Sessions, s.formatVersion() >= formatLabels)
	e.history(&s.History)
	e.outcomes(&s.Outcomes)
	if s.formatVersion() > formatOutcomes {
		e.byte(sectionRestored)
		e.num(uint64(s.History.restored))
	}
	if s.formatVersion() >= formatRules {
		e.rules(s)
	}
	e.byte(sectionEnd)
	if e.err == nil {
		e.err = e.w.Flush()
	}
	if e.err == nil {
		_, e.err = w.Write(binary.LittleEndian.AppendUint32(nil, e.crc.Sum32()))
	}
	return e.err
}

// formatVersion is that of the encoding of s.
func (s *State) formatVersion() byte {
	switch {
	case s.Rules >= SixthRules:
		return formatLabels
	case s.Rules >= FourthRules || s.Tree.Guarded():
		return formatACLs
	case s.Rules > FirstRules:
		return formatRules
	case s.History.restored > 0:
		return formatRestored
	}
	return formatOutcomes
}

type encoder struct {
	w   *bufio.Writer
	crc hash.Hash32
	buf []byte
	dir string
	err error

	acls map[acl.List]uint64 // those written so far, by their number
}

func (e *encoder) write(b []byte) {
	if e.err == nil {
		_, e.err = e.w.Write(b)
	}
}
func (e *encoder) byte(b byte)  { e.write([]byte{b}) }
func (e *encoder) num(n uint64) { e.write(binary.AppendUvarint(nil, n)) }
func (e *encoder) str(s string) { e.write([]byte(s)) }

func (e *encoder) node(n *Znode) {
	var flag byte
	dir := n.dir()
	if dir == e.dir {
		flag |= flagSameDir
	}
	if n.more != nil {
		flag |= flagMore
	}
	if n.Owner() != 0 {
		flag |= flagOwner
	}
	if n.more != nil && n.more.ttl != 0 {
		flag |= flagGoes
	}
	if n.version != 0 {
		flag |= flagSet
	}
	if !n.acl.IsOpen() {
		flag |= flagACL
	}
	b := append(e.buf[:0], flag)
	if flag&flagSameDir == 0 {
		b = appendString(b, dir)
	}
	b = appendString(b, n.Name())
	b = appendString(b, n.Data())
	b = appendNums(b, uint64(n.czxid), uint64(n.ctime))
	if flag&flagSet != 0 {
		b = appendNums(b, uint64(n.mzxid), uint64(n.mtime), uint64(n.version))
	}
	if m := n.more; m != nil {
		b = appendNums(b, uint64(m.pzxid), m.created, m.children, uint64(m.aversion))
		if m.owner != 0 {
			b = appendNums(b, uint64(m.owner))
		}
		if m.ttl != 0 {
			b = appendNums(b, uint64(m.ttl-isContainer))
			if m.ttl == isContainer {
				b = appendNums(b, uint64(m.emptied))
			}
		}
	}
	if flag&flagACL != 0 {
		b = e.appendACL(b, n.acl)
	}
	e.buf, e.dir = b, dir
	e.write(b)
}

// appendACL writes which of the lists so far it is, and the list where it is a new one.
func (e *encoder) appendACL(b []byte, l acl.List) []byte {
	number, known := e.acls[l]
	if known {
		return appendNums(b, number)
	}
	if e.acls == nil {
		e.acls = make(map[acl.List]uint64)
	}
	number = uint64(len(e.acls))
	e.acls[l] = number
	return appendString(appendNums(b, number), l.Encoded())
}

// sessions writes the table. Ephemerals are not in it: the znodes say whose they are.
func (e *encoder) sessions(s *Sessions, labels bool) {
	e.byte(sectionSessions)
	e.num(uint64(s.live.Len()))
	s.live.Scan(func(n *Session) bool {
		e.write(n.Key[:])
		e.write(appendNums(e.buf[:0], uint64(n.Owner), uint64(n.Timeout), uint64(n.Opened), uint64(n.Used)))
		if labels {
			e.write(appendString(appendString(e.buf[:0], n.Label.Name), n.Label.From))
		}
		return e.err == nil
	})
	e.num(uint64(len(s.endings)))
	for _, t := range s.endings {
		e.write(t.Key[:])
		e.write(appendNums(e.buf[:0], uint64(t.Owner), uint64(t.Reason), uint64(t.Zxid), uint64(t.Time)))
	}
	e.num(uint64(s.byOwner.Len()))
	s.byOwner.Scan(func(w *Watch) bool {
		b := appendNums(e.buf[:0], uint64(w.Owner), uint64(w.Mode))
		e.write(appendString(b, w.Path.String()))
		return e.err == nil
	})
}

// history writes the records as they are kept, chunk by chunk: where chunks end decides what is forgotten together.
func (e *encoder) history(h *History) {
	e.byte(sectionHistory)
	e.num(uint64(h.floor))
	e.num(uint64(len(h.full)))
	for i := range h.full {
		e.chunk(&h.full[i])
	}
	e.chunk(&h.tail)
}

// outcomes writes them one by one: where their chunks end is each member's own business.
func (e *encoder) outcomes(o *Outcomes) {
	e.byte(sectionOutcomes)
	e.num(uint64(o.count))
	for _, b := range o.all() {
		e.num(uint64(len(b)))
		e.write(b)
	}
}

func (e *encoder) rules(s *State) {
	e.byte(sectionRules)
	e.num(uint64(s.Rules))
	e.num(uint64(s.Sessions.spent.Len()))
	s.Sessions.spent.Scan(func(w SpentWatch) bool {
		b := appendNums(e.buf[:0], uint64(w.Owner), uint64(w.Mode), uint64(w.Type), uint64(w.Zxid))
		e.write(appendString(b, w.Path.String()))
		return e.err == nil
	})
}

func (e *encoder) chunk(c *chunk) {
	e.write(appendNums(e.buf[:0], uint64(c.base), uint64(c.last), uint64(c.records), uint64(len(c.b))))
	e.write(c.b)
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func appendNums(b []byte, nums ...uint64) []byte {
	for _, n := range nums {
		b = binary.AppendUvarint(b, n)
	}
	return b
}
