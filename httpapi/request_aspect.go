package httpapi

import (
	"strconv"

	"holt/internal/service"
	"holt/raftfsm/znode"
)

// aspect is the part of a znode that a read returns and that its ETag covers.
type aspect int

const (
	dataAspect aspect = iota
	childrenAspect
	aclAspect
	documentAspect  // covers a subtree, so the methods that take a stat do not apply to it
	childDataAspect // covers a page of children with their data, so they do not apply to it either
)

// tagPrefixes holds the text with which the ETags of each aspect begin. All ETags of children have the form that the
// OpenAPI spec has always promised. No cversion has a leading zero, so the two kinds cannot be confused.
var tagPrefixes = [...]string{dataAspect: "", childrenAspect: "c", aclAspect: "a", documentAspect: "d", childDataAspect: "c0"}

// version returns the number of changes to this aspect of a znode.
func (of aspect) version(s *znode.Stat) int64 {
	return [...]int64{dataAspect: s.Version, childrenAspect: s.Cversion, aclAspect: s.Aversion}[of]
}

// tag returns the ETag, with its quotes.
func (of aspect) tag(s *znode.Stat) string {
	return of.format(znode.Tag{Version: of.version(s), Czxid: s.Czxid})
}

// format returns the ETag that consists of the two numbers in t, with its quotes.
func (of aspect) format(t znode.Tag) string {
	return `"` + tagPrefixes[of] + strconv.FormatInt(t.Version, 10) + "." + strconv.FormatUint(uint64(t.Czxid), 10) + `"`
}

// get returns the znode at path if the caller may read this aspect of it.
func (of aspect) get(v service.View, path znode.Path) (*znode.Znode, error) {
	if of == aclAspect {
		return v.GetACL(path)
	}
	return v.Get(path)
}
