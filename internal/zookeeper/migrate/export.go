package migrate

import (
	"fmt"
	"iter"
	"math"
	"strings"
	"time"

	"holt/internal/base/plural"
	guard "holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

const (
	// exportSpareEpochs is added to the epoch of holt's highest possible zxid. One would exceed that zxid. The second leaves
	// 2^32 zxids for a cluster that keeps running after the export.
	exportSpareEpochs = 2
	// defaultJuteBuffer is the default of jute.maxbuffer, which limits the requests of a server and the responses that a
	// Java client accepts.
	defaultJuteBuffer = 1<<20 - 1
	// juteOverhead is an upper bound on the bytes that a setData request or a getData response adds to the path and the data.
	juteOverhead = 128
)

// ExportOptions control how a state is converted for ZooKeeper.
type ExportOptions struct {
	// Now is the current time. The export's zxid exceeds all that the cluster can have issued by then, even if the state
	// comes from an old backup.
	Now time.Time
	// Passwords converts user entries and SHA-256 digests to ZooKeeper's SHA-1 digests. It may be nil.
	Passwords Passwords
}

// ExportReport describes an Export. Its lists are never nil.
type ExportReport struct {
	Znodes        int64  `json:"znodes"` // without ZooKeeper's system znodes
	DataBytes     int64  `json:"data_bytes"`
	Zxid          uint64 `json:"zxid"`           // of holt's state
	ZooKeeperZxid uint64 `json:"zookeeper_zxid"` // at which ZooKeeper starts
	Sessions      int64  `json:"sessions"`       // that were open, and are not exported
	Ephemerals    int64  `json:"ephemerals"`     // not exported

	// Properties are the Java system properties that every server needs for this tree.
	Properties []ExportProperty `json:"properties"`

	Policies ExportFindings `json:"dropped_policies"` // policies that restricted access
	Locked   ExportFindings `json:"locked_znodes"`    // znodes whose ACL has no entry that works in ZooKeeper
	Narrowed ExportFindings `json:"narrowed_acls"`    // znodes whose ACL has some entries that do not work there
	LeftOut  ExportFindings `json:"left_out"`         // roots of the subtrees that are not exported
	Quotas   ExportFindings `json:"dropped_quotas"`
	Counters ExportFindings `json:"exhausted_counters"` // znodes whose sequence ZooKeeper cannot continue

	Notes []string `json:"notes"`
}

// ExportProperty is a Java system property, with the consequence of omitting it.
type ExportProperty struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Reason string `json:"reason"`
}

// ExportFindings counts the losses of one kind, and describes the first MaxListed.
type ExportFindings struct {
	Count int64    `json:"count"`
	First []string `json:"first"`
}

func (f *ExportFindings) add(path znode.Path, detail string) {
	f.Count++
	if len(f.First) < MaxListed {
		f.First = append(f.First, path.String()+": "+detail)
	}
}

// NeedsForce reports whether ZooKeeper would lose a protection that holt enforces, or lock all clients out of a znode.
func (r *ExportReport) NeedsForce() bool { return r.Policies.Count+r.Locked.Count > 0 }

// Lossy reports whether the export lacks anything that an application may rely on, apart from sessions and ephemerals.
func (r *ExportReport) Lossy() bool {
	return r.NeedsForce() || r.Narrowed.Count+r.LeftOut.Count+r.Quotas.Count+r.Counters.Count > 0
}

// Export is a state of holt that has been prepared for ZooKeeper. Read its Report before calling Write.
type Export struct {
	Report ExportReport

	state  *znode.State
	acls   *exportACLs
	quotas []znode.Quota
	shrunk map[znode.Path]bool // znodes that lose a child
}

// NewExport determines which parts of s ZooKeeper can represent.
func NewExport(s *znode.State, opt ExportOptions) (*Export, error) {
	if err := s.Restorable(); err != nil { // This also keeps the epoch within 31 bits.
		return nil, fmt.Errorf("the state cannot be exported: %w", err)
	}
	e := &Export{state: s, acls: newExportACLs(opt.Passwords), shrunk: map[znode.Path]bool{}}
	epoch := uint64(s.ZxidBound(opt.Now.UnixMilli()))>>epochShift + exportSpareEpochs
	r := &e.Report
	*r = ExportReport{Zxid: uint64(s.Zxid), ZooKeeperZxid: epoch << epochShift, Sessions: int64(s.Sessions.Len()), Properties: []ExportProperty{}, Notes: []string{}}
	for _, f := range []*ExportFindings{&r.Policies, &r.Locked, &r.Narrowed, &r.LeftOut, &r.Quotas, &r.Counters} {
		f.First = []string{}
	}
	e.surveyTree()
	e.surveyAccess()
	e.surveyQuotas()
	if s.Tree.HasTypes() {
		r.Notes = append(r.Notes, "WARNING: the types of documents are not exported, because ZooKeeper stores only bytes; keep the output of 'holt export' if you may return")
	}
	return e, nil
}

// znodes yields the exported znodes, parents first. It passes the root of each other subtree to omit, unless that is nil.
func (e *Export) znodes(omit func(*znode.Znode)) iter.Seq[*znode.Znode] {
	return func(yield func(*znode.Znode) bool) {
		var omitted *znode.Znode
		for n := range e.state.Tree.Subtree(znode.Root) {
			switch {
			case omitted != nil && omitted.Path().Covers(n.Path()):
			case n.Mode().Ephemeral() || whyNotExportable(n.Path()) != "":
				omitted = n
				if omit != nil {
					omit(n)
				}
			case !yield(n):
				return
			}
		}
	}
}

// whyNotExportable returns the reason that ZooKeeper cannot have a znode at p, or "".
func whyNotExportable(p znode.Path) string {
	switch {
	case within(p.String(), systemPath):
		return "ZooKeeper reserves " + systemPath
	case strings.ContainsFunc(p.String(), func(r rune) bool { return r > math.MaxUint16 }):
		return "ZooKeeper rejects names with characters above U+FFFF"
	}
	return ""
}

// surveyTree counts the znodes, numbers their ACLs and finds the properties that they need.
func (e *Export) surveyTree() {
	r := &e.Report
	omit := func(n *znode.Znode) {
		if n.Path().String() != systemPath { // The system znode takes its place.
			e.shrunk[n.Path().Parent()] = true
		}
		if n.Mode().Ephemeral() {
			r.Ephemerals++
		} else {
			r.LeftOut.add(n.Path(), whyNotExportable(n.Path()))
		}
	}
	ttls, largest := 0, 0
	for n := range e.znodes(omit) {
		r.Znodes++
		r.DataBytes += int64(len(n.Data()))
		largest = max(largest, len(n.Path().String())+len(n.Data())+juteOverhead)
		e.acls.add(n.ACL())
		if n.Mode().HasTTL() {
			ttls++
		}
		if n.Created() >= math.MaxInt32 {
			r.Counters.add(n.Path(), fmt.Sprintf("its next number is %d, but ZooKeeper's counter stops at %d", n.Created(), math.MaxInt32))
		}
	}
	if ttls > 0 {
		e.require("zookeeper.extendedTypesEnabled", "true", "without it, ZooKeeper deletes "+plural.Count(ttls, "znode")+" with a TTL when it starts")
	}
	if largest > defaultJuteBuffer {
		const mebibyte = 1 << 20
		e.require("jute.maxbuffer", fmt.Sprint((largest/mebibyte+2)*mebibyte),
			"the largest znode exceeds the default limit; Java clients need this property too")
	}
}

// surveyAccess reports the policies, accounts and ACL entries that do not work in ZooKeeper.
func (e *Export) surveyAccess() {
	r := &e.Report
	for _, p := range e.state.Policies.All() {
		if !p.ACL.Allows("", guard.All) {
			r.Policies.add(p.Path, maskedEntries(p.ACL.Entries()))
		}
	}
	if e.state.Accounts.Any() {
		r.Notes = append(r.Notes, "accounts and tokens are not exported, because ZooKeeper has none")
	}
	if e.acls.usesSHA256Only() {
		e.require("zookeeper.DigestAuthenticationProvider.digestAlg", "SHA-256", "the digest entries have SHA-256 hashes; superDigest must have one too")
	}
	if e.acls.hasSASL {
		e.require("zookeeper.authProvider.sasl", "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
			"ACLs have sasl entries; the servers also need their JAAS file")
	}
	if e.acls.hasIPv6 {
		r.Notes = append(r.Notes, "ACLs have IPv6 addresses, which match in ZooKeeper 3.9.4 but not in 3.8.0")
	}
	if !e.acls.findLosses() {
		return
	}
	for n := range e.znodes(nil) {
		switch a := e.acls.byList[n.ACL()]; {
		case a.locked:
			r.Locked.add(n.Path(), a.lost)
		case a.lost != "":
			r.Narrowed.add(n.Path(), a.lost)
		}
	}
}

func (e *Export) require(name, value, reason string) {
	e.Report.Properties = append(e.Report.Properties, ExportProperty{name, value, reason})
}
