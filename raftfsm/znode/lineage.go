package znode

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"io"
	"math"
	"strconv"
)

// Lineage is a random number that tells the backups of one cluster from those of any other. The cluster ID cannot do
// that, because a cluster that is rebuilt from the same member list gets the same ID. A restore does not change the
// lineage. The zero value means that it is unknown, as it is before Version9Rules.
type Lineage uint64

// String returns the lineage as 16 hexadecimal digits, or "" if it is unknown.
func (l Lineage) String() string {
	if l == 0 {
		return ""
	}
	return hex.EncodeToString(binary.BigEndian.AppendUint64(nil, uint64(l)))
}

// ParseLineage parses the result of Lineage.String.
func ParseLineage(s string) (l Lineage, ok bool) {
	n, _ := strconv.ParseUint(s, 16, 64)
	return Lineage(n), Lineage(n).String() == s
}

// Same reports whether l and other are known to belong to one cluster.
func (l Lineage) Same(other Lineage) bool { return l != 0 && l == other }

// hashLineage is the prefix of the hash of a lineage.
const hashLineage = 6

// hash returns the contribution of the lineage to the digest, which is 0 if it is unknown.
func (l Lineage) hash() uint64 {
	if l == 0 {
		return 0
	}
	var h hasher
	h.add(hashLineage, uint64(l))
	return h.sum()
}

// SetLineage gives the state its lineage, unless it has one or the rules are older than Version9Rules. It does not use a
// zxid.
func (m *Machine) SetLineage(l Lineage) {
	if m.lineage == 0 && m.rules >= Version9Rules {
		m.lineage = l
	}
}

// Header is the start of an encoded state.
type Header struct {
	Zxid    Zxid
	Time    int64 // see State
	Lineage Lineage

	znodes uint64
}

// MaxHeaderBytes is an upper bound on the size of an encoded Header.
const MaxHeaderBytes = len(stateMagic) + 2 + 4*binary.MaxVarintLen64

// DecodeHeader reads the start of an encoded state. It verifies nothing beyond that.
func DecodeHeader(r io.Reader) (Header, error) {
	d := &decoder{r: bufio.NewReaderSize(r, MaxHeaderBytes)}
	return d.header()
}

// header reads the magic, the format version and the meta section.
func (d *decoder) header() (Header, error) {
	if err := d.head(); err != nil {
		return Header{}, err
	}
	if err := d.section(sectionMeta); err != nil {
		return Header{}, err
	}
	zxid, time, znodes := d.num(), d.num(), d.num()
	h := Header{Zxid: Zxid(zxid), Time: int64(time), znodes: znodes}
	if d.version >= formatDigest {
		h.Lineage = Lineage(d.num())
	}
	switch {
	case d.bad != nil:
		return Header{}, d.bad
	case zxid > math.MaxInt64 || time > math.MaxInt64 || znodes == 0:
		return Header{}, corrupt("the zxid, time or znode count is out of range")
	}
	return h, nil
}
