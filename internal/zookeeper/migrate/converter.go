package migrate

import (
	"bufio"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"holt/httpapi/wire"
	"holt/internal/base/plural"
	"holt/raftfsm/znode"
)

// systemPath is the subtree that ZooKeeper reserves for itself.
const systemPath = "/zookeeper"

// lineBuffer is the size of the output buffer in bytes.
const lineBuffer = 64 << 10

// sourceZnode is a znode read from any kind of source.
type sourceZnode struct {
	path    string
	kind    kind
	ttl     int64  // milliseconds, for a TTL znode
	created int64  // children ever created
	data    []byte // nil if the data is null or too large
	size    int64  // size of the data, even if it is too large
	acl     *acl   // nil means world:anyone:cdrwa
	metadata
}

// converter decides which znodes are migrated, writes them and builds the report. It is not safe for concurrent use.
type converter struct {
	root   string // source path of the first znode
	opt    Options
	out    *bufio.Writer
	enc    *json.Encoder
	report Report
	lossy  int64        // number of znodes whose ACLs would lose entries
	first  *sourceZnode // the first such znode
	// sourceZxid is the zxid that the source has reached. It must be set before the first write if opt.Preserve is set.
	sourceZxid uint64
}

func newConverter(w io.Writer, root string, opt Options) *converter {
	out := bufio.NewWriterSize(w, lineBuffer)
	enc := json.NewEncoder(out)
	enc.SetEscapeHTML(false)
	return &converter{root: root, opt: opt, out: out, enc: enc}
}

// surveyACL checks whether a znode's ACL can be converted, and reports whether its subtree would be migrated.
func (m *converter) surveyACL(f *sourceZnode) (bool, error) {
	if f.path == systemPath || m.skipReason(f) != "" {
		return false, nil
	}
	if _, whole := f.acl.convert(); whole || f.kind == ephemeral {
		return true, nil
	}
	m.lossy++
	if m.first == nil {
		m.first = f
	}
	return true, nil
}

// checkACLs returns an *ACLError if the survey found ACL entries that would be lost and the options do not allow that.
func (m *converter) checkACLs() error {
	if m.lossy == 0 || m.opt.DropACLs || m.opt.NarrowACLs {
		return nil
	}
	return &ACLError{m.first.path, m.first.acl.String(), m.lossy}
}

// convertACL returns the ACL to write for a znode, or nil for none, and records any loss in the report.
func (m *converter) convertACL(f *sourceZnode) *[]wire.ACLEntry {
	r := &m.report
	switch entries, whole := f.acl.convert(); {
	case f.kind == ephemeral, m.opt.DropACLs && f.acl == nil:
		return nil
	case m.opt.DropACLs:
		r.ACLsDropped++
		appendLimited(&r.DroppedACLs, f.path+": "+f.acl.String())
		return nil
	case !whole:
		r.ACLsNarrowed++
		appendLimited(&r.NarrowedACLs, f.path+": "+f.acl.String())
		fallthrough
	default:
		return &entries
	}
}

// write writes a znode and reports whether its subtree can be migrated.
func (m *converter) write(f *sourceZnode) (bool, error) {
	if f.path == systemPath {
		return false, nil
	}
	if why := m.skipReason(f); why != "" {
		if f.path == m.root {
			return false, fmt.Errorf("%s cannot be imported: %s", f.path, why)
		}
		m.skip(f.path, why)
		return false, nil
	}
	data, encoding := string(f.data), wire.UTF8
	if !utf8.Valid(f.data) {
		data, encoding = base64.StdEncoding.EncodeToString(f.data), wire.Base64
	}
	l := wire.TreeLine{Path: m.target(f.path), Mode: f.kind.String(), TTLMs: f.ttl, Created: uint64(max(f.created, 0)),
		Data: &data, Encoding: encoding, ACL: m.convertACL(f)}
	if m.opt.Preserve {
		l.Stat, l.Null = f.metadata.stat(), f.data == nil
		if f.path == m.root {
			l.SourceZxid = zxidToExceed(m.sourceZxid)
		}
	}
	if err := m.enc.Encode(l); err != nil {
		return false, err
	}
	m.count(f)
	return true, nil
}

// skip records that a znode is left out with its descendants.
func (m *converter) skip(path, reason string) {
	m.report.SkippedRoots++
	appendLimited(&m.report.Skipped, fmt.Sprintf("%.300q: %s", path, reason))
}

// findUsersSystemZnodes returns a visitor that calls skip for the znodes that programs have written in /zookeeper, which no
// import copies. ZooKeeper itself has data only in config and in the two leaves of each quota. Their parents belong to the quota,
// even if the tool that created them gave them data.
func findUsersSystemZnodes(skip func(path, reason string)) func(*sourceZnode) (bool, error) {
	const reason = "holt reserves " + systemPath
	return func(f *sourceZnode) (bool, error) {
		_, name := splitPath(f.path)
		switch {
		case !within(f.path, systemPath):
			return f.path == "/", nil
		case f.path == systemPath+"/config":
		case f.path != systemPath && !within(f.path, quotaPath):
			skip(f.path, reason)
			return false, nil
		case f.size > 0 && f.created == 0 && name != limitName && name != usageName:
			skip(f.path, reason)
		}
		return true, nil
	}
}

func (m *converter) count(f *sourceZnode) {
	r := &m.report
	r.Znodes++
	r.Bytes += int64(len(f.data))
	if f.data == nil {
		r.NullData++
	}
	switch f.kind {
	case ephemeral:
		r.Ephemerals++
	case container:
		r.Containers++
	case ttl:
		r.TTLs++
	}
}

// skipReason returns the reason that a znode cannot be migrated, or "".
func (m *converter) skipReason(f *sourceZnode) string {
	if limit := cmp.Or(m.opt.MaxDataBytes, znode.DefaultDataBytes); f.size > limit && f.size <= znode.MaxDataBytes {
		return fmt.Sprintf("its data is %d bytes; the limit is %d unless HOLT_MAX_DATA_BYTES is raised", f.size, limit)
	}
	return unstorableReason(m.target(f.path), f.size)
}

// unstorableReason returns the reason that holt cannot store a znode with this path and size of data, or "".
func unstorableReason(path string, size int64) string {
	if size > znode.MaxDataBytes {
		return fmt.Sprintf("its data is %d bytes; the limit is %d", size, znode.MaxDataBytes)
	}
	if _, err := znode.ParsePath(path); err != nil {
		return err.Error()
	}
	return ""
}

// target maps a source path to its path in holt.
func (m *converter) target(path string) string {
	if m.opt.Into == "" {
		return path
	}
	below := strings.TrimPrefix(strings.TrimPrefix(path, m.root), "/")
	if below == "" {
		return m.opt.Into
	}
	return strings.TrimSuffix(m.opt.Into, "/") + "/" + below
}

// quota adds a note about a quota that is not migrated.
func (m *converter) quota(path string) {
	(*notes)(&m.report.Notes).add("the quota on %s is not imported; set it again with holt quota set", path)
}

// finish flushes the output and completes the report.
func (m *converter) finish(zxid uint64, more notes) (*Report, error) {
	if err := m.out.Flush(); err != nil {
		return nil, err
	}
	r := &m.report
	r.Zxid = zxid
	all := append(notes{}, more...)
	if m.opt.Preserve {
		all.add("versions and times are preserved, and every znode gets a zxid above those of the source")
	} else {
		all.add("versions, times, zxids and sessions are not preserved: every znode is newly created, but sequence numbers continue")
	}
	if r.Ephemerals > 0 {
		all.add("the import skips %s, because sessions are not migrated", plural.Count(r.Ephemerals, "ephemeral znode"))
	}
	if r.NullData > 0 && !m.opt.Preserve {
		all.add("the null data of %s becomes empty data in holt", plural.Count(r.NullData, "znode"))
	}
	if r.ACLsDropped > 0 {
		all.add("dropped %s: a znode without an ACL is open to everyone", plural.Count(r.ACLsDropped, "ACL"))
	}
	if r.ACLsNarrowed > 0 {
		all.add("%s lost entries that holt cannot represent: those identities no longer have access", plural.Count(r.ACLsNarrowed, "ACL"))
	}
	if r.SkippedRoots > 0 {
		all.add("skipped %s, including any descendants", plural.Count(r.SkippedRoots, "znode"))
	}
	for _, n := range r.Notes {
		appendLimited((*[]string)(&all), n)
	}
	r.Notes = all
	return r, nil
}
