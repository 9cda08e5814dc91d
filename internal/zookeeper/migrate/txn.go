package migrate

import "fmt"

// Types of transactions in ZooKeeper's logs, from its OpCode.
const (
	txnError           = -1
	txnCreateSession   = -10
	txnCloseSession    = -11
	txnCreate          = 1
	txnDelete          = 2
	txnSetData         = 5
	txnSetACL          = 7
	txnCheck           = 13
	txnMulti           = 14
	txnCreate2         = 15
	txnReconfig        = 16
	txnCreateContainer = 19
	txnDeleteContainer = 20
	txnCreateTTL       = 21
)

// digestBytes is the size of the version and tree digest that ZooKeeper 3.6 and later append to a transaction.
const digestBytes = 12

// errorCodeBytes is the size of the body of a failed transaction.
const errorCodeBytes = 4

// epochShift splits a zxid into the leader's epoch and a counter, which starts at 1 and has no gaps.
const epochShift = 32

// header is the common header of all transactions.
type header struct {
	session int64
	zxid    uint64
	time    int64 // milliseconds since the Unix epoch
	kind    int32
}

func (d *decoder) header() (h header) {
	h.session = d.Long()
	d.Int() // cxid
	h.zxid, h.time, h.kind = uint64(d.Long()), d.Long(), d.Int()
	return h
}

// applyRecord replays one logged transaction, unless the tree already contains it. A gap in the zxids is an error,
// because the missing changes would otherwise be lost silently.
func (t *tree) applyRecord(record []byte) error {
	d := newDecoder(record)
	h := d.header()
	if d.Err() != nil {
		return d.Err()
	}
	if h.zxid <= t.zxid {
		return nil
	}
	if err := t.requireNoGapBefore(h.zxid); err != nil {
		return err
	}
	if err := t.apply(h, d, true); err != nil {
		return fmt.Errorf("transaction %#x: %w", h.zxid, err)
	}
	switch {
	case d.Left() == digestBytes:
		t.digest = loggedDigest{d.Int(), uint64(d.Long())}
	case h.kind != txnError: // A failed write has no digest, but the previous one remains valid.
		t.digest = loggedDigest{}
	}
	if h.zxid>>epochShift != t.zxid>>epochShift {
		t.newEpochs++
	}
	t.zxid = h.zxid
	t.replayed++
	return nil
}

// requireNoGapBefore fails if a transaction is missing between t.zxid and zxid. Within an epoch, zxids are consecutive. A gap
// at the end of an epoch can only be detected from a snapshot, which a follower that was far behind receives instead of the log.
func (t *tree) requireNoGapBefore(zxid uint64) error {
	next := t.zxid + 1
	if epoch := zxid >> epochShift; epoch != t.zxid>>epochShift {
		next = epoch<<epochShift + 1
	}
	if next != zxid {
		return missingError(next, t.zxid)
	}
	return t.requireSnapshotsReached(zxid - 1)
}

// requireSnapshotsReached fails unless the replay has reached every unreadable snapshot up to the given zxid.
func (t *tree) requireSnapshotsReached(zxid uint64) error {
	for len(t.laterSnapshots) > 0 && t.laterSnapshots[0].zxid <= zxid {
		if s := t.laterSnapshots[0]; s.zxid > t.zxid {
			return fmt.Errorf("%s is unreadable, and the logs cannot replace it, because they end or have a gap after %#x; "+
				"if the files were copied, copy them again; "+
				"otherwise check for a separate log directory (dataLogDir), or leave this server out and use the others", s.path, t.zxid)
		}
		t.laterSnapshots = t.laterSnapshots[1:]
	}
	return nil
}

func missingError(zxid, last uint64) error {
	return fmt.Errorf("transaction %#x is missing: the available logs end or have a gap after %#x; "+
		"if the files were copied from a running server, copy them again; "+
		"otherwise check for a separate log directory (dataLogDir), or use another server's data directory", zxid, last)
}

// apply replays a transaction. If topLevel is false, it is one op of a multi and must not be a multi itself.
func (t *tree) apply(h header, d *decoder, topLevel bool) error {
	switch h.kind {
	case txnCreate, txnCreate2, txnCreateContainer, txnCreateTTL:
		t.applyCreate(h, d)
	case txnDelete, txnDeleteContainer:
		path := d.Text()
		if d.Err() == nil {
			t.remove(path, h.zxid)
		}
	case txnSetData, txnReconfig:
		path := d.Text()
		data, size := d.data()
		version := d.Int()
		if n := t.find(path); n != nil && d.Err() == nil {
			n.data, n.size, n.version, n.mtime, n.mzxid = data, size, version, h.time, int64(h.zxid)
			t.rootWritten = t.rootWritten || n == t.root
		}
	case txnSetACL:
		path, a, aversion := d.Text(), d.acl(), d.Int()
		if n := t.find(path); n != nil && d.Err() == nil {
			n.acl, n.aversion = a, aversion
			t.rootWritten = t.rootWritten || n == t.root
		}
	case txnCreateSession:
		t.openSession(h.session, d.Int())
	case txnCloseSession:
		t.closeSession(h.session, d.closedPaths(), h.zxid)
	case txnError: // A failed write changes nothing.
		d.Skip(min(d.Left(), errorCodeBytes))
	case txnCheck:
	case txnMulti:
		if !topLevel {
			return fmt.Errorf("%w: a multi transaction contains another multi", ErrCorrupt)
		}
		return t.applyMulti(h, d)
	default:
		return fmt.Errorf("unknown transaction type %d", h.kind)
	}
	return d.Err()
}

// applyCreate replays any of the four create transactions.
func (t *tree) applyCreate(h header, d *decoder) {
	path := d.Text()
	n := &node{czxid: int64(h.zxid), mzxid: int64(h.zxid), pzxid: int64(h.zxid), ctime: h.time, mtime: h.time}
	n.data, n.size = d.data()
	n.acl = d.acl()
	switch h.kind {
	case txnCreateContainer:
		n.owner = -1 << 63 // containerOwner
	case txnCreate, txnCreate2:
		if d.Bool() {
			n.owner = h.session
		}
	}
	created := int32(-1)
	if d.Err() == nil && (d.Left() > 0 || h.kind != txnCreate) { // Early versions did not log the count.
		created = d.Int()
	}
	if h.kind == txnCreateTTL {
		n.owner = int64(ttlOwner | uint64(d.Long())&ttlMask)
	}
	if d.Err() != nil {
		return
	}
	if n.owner == h.session && n.owner != 0 {
		t.sessions[h.session] = struct{}{}
	}
	t.create(path, n, created)
}

// applyMulti replays the ops of a multi. A failed multi is logged with errors in place of its ops, and changes nothing.
func (t *tree) applyMulti(h header, d *decoder) error {
	type op struct {
		kind int32
		body []byte
	}
	var ops []op
	failed := false
	for n := d.Count(); n > 0 && d.Err() == nil; n-- {
		o := op{kind: d.Int()}
		size, _ := d.Length()
		o.body = d.Bytes(size)
		failed = failed || o.kind == txnError
		ops = append(ops, o)
	}
	if d.Err() != nil || failed {
		return d.Err()
	}
	for _, o := range ops {
		if err := t.apply(header{h.session, h.zxid, h.time, o.kind}, newDecoder(o.body), false); err != nil {
			return err
		}
	}
	return nil
}

// closedPaths reads the paths that a closeSession transaction deletes. ZooKeeper did not log them before 3.6. Such a
// body may still hold a digest, which does not parse as a list of paths.
func (d *decoder) closedPaths() (paths []string) {
	list := *d
	for n := list.Count(); n > 0 && list.Err() == nil; n-- {
		paths = append(paths, list.Text())
	}
	if list.Err() != nil || list.Left() != 0 && list.Left() != digestBytes {
		return nil
	}
	*d = list
	return paths
}
