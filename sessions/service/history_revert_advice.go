package service

import (
	"fmt"
	"strings"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

const (
	// maxAdvisedPaths limits the subtrees that the error of an impossible revert names.
	maxAdvisedPaths = 5
	// maxAdviceReads limits the subtrees that are read in the past in order to find those.
	maxAdviceReads = 1000
)

// adviseOnExpiredRevert adds the remaining options to the error of a revert whose history has expired. It returns any
// other error unchanged.
func (s *Service) adviseOnExpiredRevert(err error, now View, r RevertRequest) error {
	e := ErrorOf(err)
	if e.Code != HistoryExpired {
		return err
	}
	if r.Recursive && now.state.Versions.Enabled() {
		e.Detail += "; " + now.describeRevertibleParts(r)
	}
	e.Detail += s.describeNewestBackup(r.To)
	return e
}

// describeNewestBackup returns the last clause of the error of an impossible revert.
func (s *Service) describeNewestBackup(to znode.At) string {
	name, taken := "", znode.Moment{}
	if s.newestBackup != nil {
		name, taken = s.newestBackup(to)
	}
	switch {
	case name == "":
		return "; this member knows of no scheduled backup"
	case to.Includes(taken):
		return "; the newest backup up to then is " + name + ", from which 'holt export --from-snapshot' reads a subtree"
	}
	return "; the newest backup is " + name + ", but even the oldest scheduled one is from later"
}

// describeRevertibleParts says whether the znode itself can be reverted, and which subtrees of its children. It mentions
// only children that the caller may read.
func (v View) describeRevertibleParts(r RevertRequest) string {
	var parts []string
	if past, err := v.past(r.Path, r.To, znode.Scope{}); err == nil && past.mayRead(r.Path) {
		parts = append(parts, r.Path.String()+" without its descendants")
	}
	var named []string
	revertible, tried, truncated := 0, 0, false
	for child := range v.state.ChildTimelines(r.Path) {
		if truncated = tried == maxAdviceReads; truncated {
			break
		}
		tried++
		past, err := v.past(child.Path(), r.To, znode.Scope{Depth: AnyDepth})
		if err != nil || !past.mayRead(child.Path()) {
			continue
		}
		if revertible++; revertible <= maxAdvisedPaths {
			named = append(named, child.Path().String())
		}
	}
	switch {
	case revertible > len(named) && truncated:
		parts = append(parts, fmt.Sprintf("the subtrees %s and at least %d more", strings.Join(named, ", "), revertible-len(named)))
	case revertible > len(named):
		parts = append(parts, fmt.Sprintf("the subtrees %s and %d more", strings.Join(named, ", "), revertible-len(named)))
	case revertible > 0:
		parts = append(parts, "the subtrees "+strings.Join(named, ", "))
	case truncated:
		parts = append(parts, fmt.Sprintf("none of the first %d children's subtrees", maxAdviceReads))
	}
	if parts == nil {
		return "neither it nor the whole subtree of any child can be reverted"
	}
	return "these parts can still be reverted: " + strings.Join(parts, "; then ")
}

// mayRead reports whether the view has a znode at path that the caller may read.
func (v View) mayRead(path znode.Path) bool {
	n := v.state.Tree.Get(path)
	return n != nil && v.Can(n, acl.Read)
}
