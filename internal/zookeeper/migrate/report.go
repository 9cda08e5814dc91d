package migrate

import "fmt"

// MaxListed limits the length of each list in a Report. The counts are not limited.
const MaxListed = 100

// Report describes the migrated tree and everything that could not be migrated.
type Report struct {
	Znodes     int64 // lines written, including ephemeral znodes
	Bytes      int64 // total size of their data
	Zxid       uint64
	Ephemerals int64 // written with their mode; an import skips them
	Containers int64
	TTLs       int64
	NullData   int64 // znodes with null data, which becomes empty unless Options.Preserve is set

	ACLsDropped int64
	DroppedACLs []string // the first MaxListed, as "path: acl"

	ACLsNarrowed int64    // ACLs that lost some of their entries
	NarrowedACLs []string // the first MaxListed, as "path: acl"

	SkippedRoots int64    // znodes that were skipped together with their subtrees
	Skipped      []string // the first MaxListed, as "path: reason"

	Torn bool // the tree changed while it was read, so the output is not one consistent state

	Notes []string // further human-readable remarks
}

// LeftOut reports whether the output lacks something that the user may rely on. Ephemeral znodes and ACLs dropped on
// request do not count.
func (r *Report) LeftOut() bool { return r.SkippedRoots > 0 || r.ACLsNarrowed > 0 || r.Torn }

// notes collects up to MaxListed remarks for a report.
type notes []string

func (n *notes) add(format string, args ...any) {
	appendLimited((*[]string)(n), fmt.Sprintf(format, args...))
}

// appendLimited appends s to a list of a report unless the list is full.
func appendLimited(to *[]string, s string) {
	if len(*to) < MaxListed {
		*to = append(*to, s)
	}
}
