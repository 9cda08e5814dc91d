package command

import (
	"encoding/binary"
	"errors"
	"fmt"

	"holt/raftfsm/znode"
)

// LogVersion is the newest version of what may stand in the log that this program reads; it reads all before it. Version 1 had
// transactions only, version 2 has Mark, Verdict and RestoreStep. Each version since has new rules, and behind a NewRules what these bring with
// them: version 3 the second, version 4 the third, version 5 the fourth, version 6 the fifth, version 7 the sixth.
//
// A leader proposes what came with a version only once every member has said that it reads that.
const LogVersion = 7

// beforeRules is the version of the log in which all goes by the first rules.
const beforeRules = 2

// RulesOf are the newest rules of a version of the log.
func RulesOf(version uint8) znode.Rules {
	return znode.Rules(max(version, beforeRules) - beforeRules)
}

// VersionOf is the version of the log that rules came with.
func VersionOf(r znode.Rules) uint8 { return beforeRules + uint8(r) }

// The commands that are about the log itself and not about the tree. Each is told from the others by its first byte.
const (
	KindMark    = 4
	KindVerdict = 5
	KindRules   = 7
)

// versions says with which version of the log each kind of command came.
var versions = [...]uint8{kindTxn: 1, kindSessionTxn: 1, kindBatch: 1, KindMark: 2, KindVerdict: 2, 6: 2, KindRules: 3} // 6 is a step of a restore

// ErrTooNew is wrapped where a whole entry holds what only a later version of the program reads.
var ErrTooNew = errors.New("the log is of a later version of holt")

// KindOf is the kind of an encoded command and the version of the log it came with, or ErrTooNew if whoever reads this version of the log
// and those before it does not know it.
func KindOf(b []byte, version uint8) (kind byte, since uint8, err error) {
	if len(b) == 0 || b[0] == 0 {
		return 0, 0, malformed("it has no kind")
	}
	if k := b[0]; int(k) < len(versions) {
		since = versions[k]
		if k == KindRules && len(b) > 1 {
			since = VersionOf(znode.Rules(b[1]))
		}
		if since <= version {
			return k, since, nil
		}
	}
	return 0, 0, fmt.Errorf("%w: a command of kind %d, this member reads version %d", ErrTooNew, b[0], version)
}

// Mark asks every member to note the digest of its state at this place of the log.
type Mark struct {
	Version uint8 // of the digest; a member that knows another notes nothing
}

// Verdict says which digest a majority of the voters noted at a mark. A member that noted another one has gone wrong.
type Verdict struct {
	Version uint8 // of the digest
	Index   uint64
	Zxid    znode.Zxid
	Digest  znode.Digest
}

// NewRules has all transactions behind it carried out by other rules.
type NewRules struct{ Rules znode.Rules }

// Append encodes r behind b: the kind, the rules.
func (r NewRules) Append(b []byte) []byte { return append(b, KindRules, byte(r.Rules)) }

// Decode reads a change of the rules, all of b. ErrTooNew is of rules that this program does not know.
func (r *NewRules) Decode(b []byte) error {
	in := reader{b: b}
	if k := in.byte(); k != KindRules {
		return malformed("kind %d where a change of the rules belongs", k)
	}
	r.Rules = znode.Rules(in.byte())
	if err := in.end(); err != nil {
		return err
	}
	if r.Rules > znode.NewestRules {
		return fmt.Errorf("%w: it goes on by rules %d, this member knows those up to %d", ErrTooNew, r.Rules, znode.NewestRules)
	}
	return nil
}

// Append encodes m behind b: the kind, the version of the digest.
func (m Mark) Append(b []byte) []byte { return append(b, KindMark, m.Version) }

// Decode reads a mark, all of b.
func (m *Mark) Decode(b []byte) error {
	r := reader{b: b}
	if k := r.byte(); k != KindMark {
		return malformed("kind %d where a mark belongs", k)
	}
	m.Version = r.byte()
	return r.end()
}

// Append encodes v behind b: the kind, the version of the digest, index and zxid as uvarints, the digest in 8 bytes, low byte first.
func (v *Verdict) Append(b []byte) []byte {
	b = append(b, KindVerdict, v.Version)
	b = binary.AppendUvarint(b, v.Index)
	b = binary.AppendUvarint(b, uint64(v.Zxid))
	return binary.LittleEndian.AppendUint64(b, uint64(v.Digest))
}

// Decode reads a verdict, all of b.
func (v *Verdict) Decode(b []byte) error {
	r := reader{b: b}
	if k := r.byte(); k != KindVerdict {
		return malformed("kind %d where a verdict belongs", k)
	}
	v.Version, v.Index, v.Zxid = r.byte(), r.num(), znode.Zxid(r.num())
	v.Digest = znode.Digest(r.uint64())
	return r.end()
}
