package server

import (
	"math"
	"slices"
	"unsafe"

	"holt/internal/zookeeper/jute"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// request is a decoded request, or one item of a multi or multiRead. Each opcode uses only some of the fields.
type request struct {
	xid    int32
	opcode opcode
	// malformed means that the body was too short or had an invalid length, so only xid and opcode are valid.
	malformed bool

	path     string // for auth, the scheme
	data     string // for auth, the credentials; for sasl, the token
	null     bool   // whether the data is null
	watch    bool
	argument int32 // the expected version, the create mode, or the type or mode of a watch
	ttl      int64
	acl      requestACL
	items    []request     // of a multi or multiRead
	rest     *jute.Decoder // if not nil, holds the items after the first maxShortItems; see handleLong
	watches  *watchesToSet // for setWatches
}

// requestACL is the ACL in a request.
type requestACL struct {
	open    bool // whether the ACL is exactly world:anyone:cdrwa; entries is then nil
	invalid bool // whether it has an unknown scheme or too many entries
	entries []acl.Entry
}

// watchesToSet is the body of a setWatches request. It shares the memory of the frame.
type watchesToSet struct {
	since znode.Zxid
	// lists holds the well-formed vectors of paths, in the order of setWatchesLists.
	lists    jute.Decoder
	numLists int
}

// decodeRequest decodes the body of a frame, which has at least headerBytes. As in ZooKeeper, bytes after the end of the
// request are ignored.
func decodeRequest(body []byte) request {
	d := jute.NewDecoder(body)
	r := request{xid: d.Int(), opcode: opcode(d.Int())}
	r.decodeBody(&d)
	// Outside a multi, ZooKeeper creates a container only for createContainer. Some clients, such as aiozk, send the flag
	// with another opcode and rely on the znode being kept.
	if r.opcode.creates() && r.opcode != opCreateContainer && r.argument == int32(znode.Container) {
		r.argument = int32(znode.Persistent)
	}
	r.malformed = d.Err() != nil
	return r
}

func (r *request) decodeBody(d *jute.Decoder) {
	switch r.opcode {
	case opCreate, opCreate2, opCreateContainer, opCreateTTL:
		r.path = d.Text()
		r.decodeData(d)
		r.acl, r.argument = decodeACL(d), d.Int()
		if r.opcode == opCreateTTL {
			r.ttl = d.Long()
		}
	case opSetData:
		r.path = d.Text()
		r.decodeData(d)
		r.argument = d.Int()
	case opSetACL:
		r.path, r.acl, r.argument = d.Text(), decodeACL(d), d.Int()
	case opDelete, opCheck, opCheckWatches, opRemoveWatches, opAddWatch:
		r.path, r.argument = d.Text(), d.Int()
	case opExists, opGetData, opGetChildren, opGetChildren2:
		r.path, r.watch = d.Text(), d.Bool()
	case opGetACL, opSync, opGetEphemerals, opGetAllChildrenNumber:
		r.path = d.Text()
	case opAuth:
		d.Int() // the type, which is always 0
		r.path = d.Text()
		r.decodeData(d)
	case opSASL:
		r.decodeData(d)
	case opMulti, opMultiRead:
		if !r.decodeItems(d, maxShortItems) {
			r.rest = new(*d)
		}
	case opSetWatches:
		r.watches = decodeWatchesToSet(d, 3)
	case opSetWatches2:
		r.watches = decodeWatchesToSet(d, len(setWatchesLists))
	}
}

func (r *request) decodeData(d *jute.Decoder) {
	data, null := d.Buffer()
	if len(data) >= busyBufferBytes { // The frame is then larger still, so its buffer is never reused; see frameReader.next.
		r.data, r.null = unsafe.String(&data[0], len(data)), false
		return
	}
	r.data, r.null = string(data), null
}

// decodeRest decodes the remaining items of a long request.
func (r *request) decodeRest() {
	r.decodeItems(r.rest, math.MaxInt) // Each item consumes input.
	r.malformed, r.rest = r.rest.Err() != nil, nil
}

// decodeItems decodes items until the request has limit of them. It returns false if more may follow.
func (r *request) decodeItems(d *jute.Decoder, limit int) (complete bool) {
	for len(r.items) < limit {
		op, done := opcode(d.Int()), d.Bool()
		d.Int() // the result, which a request does not have
		if done || d.Err() != nil {
			return true
		}
		isRead := op == opGetData || op == opGetChildren
		isWrite := op.creates() || op == opDelete || op == opSetData || op == opCheck
		if r.opcode == opMulti && !isWrite || r.opcode == opMultiRead && !isRead {
			d.Corrupt("opcode %d is not allowed in %s", op, r.opcode)
			return true
		}
		before := d.Left()
		r.items = append(r.items, request{opcode: op})
		r.items[len(r.items)-1].decodeBody(d)
		if len(r.items) == 1 { // The others probably have about the same size.
			r.items = slices.Grow(r.items, min(d.Left()/max(before-d.Left(), minItemBytes), maxShortItems))
		}
	}
	return false
}

func decodeACL(d *jute.Decoder) (l requestACL) {
	n := d.Count()
	for i := 0; i < n && d.Err() == nil; i++ {
		perms := acl.Perms(d.Int()) & acl.All
		schemeName, _ := d.Buffer()
		name, _ := d.Buffer()
		if n == 1 && perms == acl.All && string(schemeName) == "world" && string(name) == acl.Anyone {
			return requestACL{open: true}
		}
		if l.invalid {
			continue
		}
		scheme, err := acl.ParseScheme(string(schemeName))
		l.invalid = err != nil || n > acl.MaxEntries
		l.entries = append(l.entries, acl.Entry{Scheme: scheme, Name: string(name), Perms: perms})
	}
	return l
}

func decodeWatchesToSet(d *jute.Decoder, numLists int) *watchesToSet {
	w := &watchesToSet{since: znode.Zxid(max(0, d.Long())), numLists: numLists}
	w.lists = *d
	for range numLists {
		for n := d.Count(); n > 0 && d.Err() == nil; n-- {
			d.Buffer()
		}
	}
	return w
}

// connectRequest is the first frame that a client sends.
type connectRequest struct {
	lastZxid  znode.Zxid
	timeoutMs int32
	session   znode.Owner // 0 opens a new session
	password  []byte
	// hasReadOnly means that the request has the final byte that clients since 3.4 add. The response must match.
	hasReadOnly bool
}

func decodeConnectRequest(body []byte) (r connectRequest, ok bool) {
	d := jute.NewDecoder(body)
	d.Int() // the protocol version, which ZooKeeper ignores too
	r.lastZxid, r.timeoutMs, r.session = znode.Zxid(max(0, d.Long())), d.Int(), znode.Owner(d.Long())
	r.password, _ = d.Buffer()
	r.hasReadOnly = d.Left() > 0
	return r, d.Err() == nil
}
