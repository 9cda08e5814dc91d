package znode

import (
	"encoding/binary"
	"math"
	"strings"

	"holt/raftfsm/acl"
)

// sessionTable reads the sessions section.
func (d *decoder) sessionTable(newest Zxid, now int64) error {
	if err := d.section(sectionSessions); err != nil {
		return err
	}
	for _, part := range []func(Zxid, int64) error{d.live, d.ended, d.watches} {
		if err := part(newest, now); err != nil {
			return err
		}
	}
	return nil
}

func (d *decoder) key() (k SessionKey, err error) {
	b, err := d.bytes(len(k))
	copy(k[:], b)
	return k, err
}

// isUnused reports whether o is a valid owner and no live or ended session has the key k or the owner o.
func (d *decoder) isUnused(k SessionKey, o Owner, newest Zxid) bool {
	_, taken := d.sessions.keys.Get(keyEntry{key: k})
	return !taken && o > 0 && Zxid(o) <= newest && d.sessions.Get(o) == nil && d.sessions.Ended(o) == nil
}

func (d *decoder) live(newest Zxid, now int64) error {
	last := Owner(0)
	for range d.count(MaxSessions) {
		k, err := d.key()
		if err != nil {
			return err
		}
		s := &Session{Key: k, Owner: Owner(d.num()), Timeout: int64(d.num()), Opened: int64(d.num()), Used: Zxid(d.num())}
		if d.bad != nil {
			return d.bad
		}
		if !d.isUnused(k, s.Owner, newest) || s.Owner <= last || s.Timeout <= 0 || s.Timeout > MaxSessionTimeout || s.Opened < 0 || s.Opened > now ||
			Zxid(s.Owner) > s.Used || s.Used > newest {
			return corrupt("session %s is invalid", s.Owner)
		}
		if d.version >= formatLabels {
			if err := d.label(s); err != nil {
				return err
			}
		}
		d.sessions.open(s)
		last = s.Owner
	}
	return d.bad
}

func (d *decoder) label(s *Session) error {
	name, err := d.str(MaxSessionNameBytes)
	if err != nil {
		return err
	}
	s.Label.Name = string(name)
	from, err := d.str(maxAddressBytes)
	if err != nil {
		return err
	}
	s.Label.From = string(from)
	if err := s.Label.Validate(); err != nil {
		return corrupt("session %s: %v", s.Owner, err)
	}
	return nil
}

func (d *decoder) ended(newest Zxid, now int64) error {
	last := Tombstone{}
	for range d.count(MaxTombstones) {
		k, err := d.key()
		if err != nil {
			return err
		}
		t := &Tombstone{Key: k, Owner: Owner(d.num()), Reason: Reason(d.count(uint64(reasons - 1))), Zxid: Zxid(d.num()), Time: int64(d.num())}
		if d.bad != nil {
			return d.bad
		}
		if !d.isUnused(k, t.Owner, newest) || t.Reason == 0 || t.Zxid < last.Zxid || t.Zxid == last.Zxid && d.version <= formatOutcomes || t.Zxid > newest ||
			Zxid(t.Owner) >= t.Zxid || t.Time < last.Time || t.Time > now {
			return corrupt("the tombstone of session %s is invalid", t.Owner)
		}
		d.sessions.addTombstone(t)
		last = *t
	}
	return d.bad
}

func (d *decoder) watches(Zxid, int64) error {
	var last *Watch
	for range d.count(MaxWatches) {
		w := &Watch{Owner: Owner(d.num()), Mode: WatchMode(d.count(uint64(watchModes - 1)))}
		path, err := d.str(MaxPathBytes)
		if err != nil {
			return err
		}
		if w.Path, err = ParsePath(string(path)); err != nil {
			return corrupt("invalid watch: %v", err)
		}
		if w.Mode == AnyWatch || d.sessions.Get(w.Owner) == nil {
			return corrupt("invalid watch with mode %d for session %s", w.Mode, w.Owner)
		}
		if last != nil && (w.Owner < last.Owner || w.Owner == last.Owner && (w.Path.String() < last.Path.String() ||
			w.Path == last.Path && w.Mode <= last.Mode)) {
			return corrupt("the watch on %s is out of order", w.Path)
		}
		d.sessions.watch(w)
		last = w
	}
	return d.bad
}

// linkEphemerals checks that every ephemeral znode belongs to a live session and adds it to the session table.
func (d *decoder) linkEphemerals() error {
	for _, n := range d.ephemerals {
		if d.sessions.Get(n.Owner()) == nil {
			return corrupt("znode %q belongs to session %s, which is not alive", n.Path(), n.Owner())
		}
		if Zxid(n.Owner()) >= n.czxid && !d.sessions.Imported(n.Owner()) {
			return corrupt("znode %q has an invalid owner", n.Path())
		}
		d.sessions.addEphemeral(n.Owner(), n.Path())
	}
	return nil
}

// count reads a number that must not exceed limit. On failure it sets d.bad and returns 0.
func (d *decoder) count(limit uint64) uint64 {
	n := d.num()
	if n > limit && d.bad == nil {
		d.bad = corrupt("a count of %d exceeds the limit of %d", n, limit)
	}
	if d.bad != nil {
		return 0
	}
	return n
}

// eventBuffer reads the section of the event buffer and validates every record.
func (d *decoder) eventBuffer(newest Zxid) (*EventBuffer, error) {
	if err := d.section(sectionEvents); err != nil {
		return nil, err
	}
	h := &EventBuffer{floor: Zxid(d.num())}
	at, limits := h.floor, defaultRetention
	if d.version >= formatDigest {
		limits.largeEventBytes = MaxLargeRecordBytes
	}
	full := d.count(MaxEventBufferRecords)
	for i := uint64(0); i <= full; i++ {
		c, err := d.chunk(at, newest)
		if err != nil {
			return nil, err
		}
		at = c.last
		h.bytes += len(c.b)
		h.records += c.records
		h.large += c.largeBytes()
		if !h.within(&limits) {
			return nil, corrupt("the event buffer exceeds its size limit")
		}
		switch {
		case i < full && c.records == 0:
			return nil, corrupt("a chunk of the event buffer is empty")
		case i < full:
			h.full = append(h.full, *c)
		default:
			h.tail = *c
		}
	}
	return h, d.bad
}

// restored reads the zxid of the last restore. A restore resets the event buffer, so the zxid cannot be above its floor.
func (d *decoder) restored(h *EventBuffer) error {
	if err := d.section(sectionRestored); err != nil {
		return err
	}
	if h.restored = Zxid(d.num()); d.bad == nil && (h.restored == 0 && d.version < formatRules || h.restored > h.floor) {
		return corrupt("the last restore at zxid %d is after the start of the event buffer at zxid %d", h.restored, h.floor)
	}
	return d.bad
}

func (d *decoder) chunk(at, newest Zxid) (*chunk, error) {
	c := &chunk{base: Zxid(d.num()), last: Zxid(d.num()), records: int(min(d.num(), math.MaxInt32))}
	size := d.count(MaxLargeRecordBytes)
	if d.bad != nil {
		return nil, d.bad
	}
	c.b = make([]byte, 0, min(size, bufferBytes))
	for left := int(size); left > 0; {
		b, err := d.bytes(min(left, bufferBytes/2))
		if err != nil {
			return nil, err
		}
		c.b = append(c.b, b...)
		left -= len(b)
	}
	if c.base != at || at > newest {
		return nil, corrupt("the event buffer jumps from zxid %d to %d", at, c.base)
	}
	last, records, acls, ok := checkRecords(c.b, c.base, newest)
	if !ok || c.last != last || c.records != records || acls && d.version < formatACLs {
		return nil, corrupt("the event buffer after zxid %d is invalid", at)
	}
	d.aclEvents = d.aclEvents || acls
	c.reindex()
	if c.spending > 0 && d.version < formatRules {
		return nil, corrupt("the event buffer after zxid %d requires a newer format version", at)
	}
	return c, nil
}

// checkRecords reports whether b is a valid sequence of records with zxids in (base, newest]. It also returns the last
// zxid, the number of records and whether any event involves an ACL.
func checkRecords(b []byte, base, newest Zxid) (last Zxid, records int, acls, ok bool) {
	c := checkedReader{b: b}
	for last = base; len(c.b) > 0 && !c.bad; records++ {
		step := c.num()
		if step == 0 || step > uint64(newest-last) {
			return 0, 0, false, false
		}
		last += Zxid(step)
		events, shift := c.num(), 0
		if events == 0 {
			events, shift = c.num(), spentBits
		}
		listed := false
		for i := uint64(0); i < events && !c.bad; i++ {
			kind, follows := c.event()
			if follows != 0 {
				c.bad = c.bad || follows&eventACL == 0 || !c.acl(listed) || follows&eventAbove != 0 && (c.byte()-1 >= MaxPathDepth || c.bad)
				listed = true
			}
			acls = acls || listed || kind == NodeACLChanged
		}
		c.bad = c.bad || events == 0
		c.told(events, uint64(last), shift)
	}
	return last, records, acls, !c.bad
}

// checkedReader parses untrusted bytes. It sets bad on the first error.
type checkedReader struct {
	b   []byte
	bad bool
}

func (c *checkedReader) num() uint64 {
	n, size := binary.Uvarint(c.b)
	if size <= 0 {
		c.bad, c.b = true, nil
		return 0
	}
	c.b = c.b[size:]
	return n
}

// event reads an event's type byte and path. It returns the type and the flags that say which optional fields follow.
func (c *checkedReader) event() (kind EventType, follows byte) {
	if len(c.b) == 0 {
		c.bad = true
		return 0, 0
	}
	t := c.b[0]
	c.b = c.b[1:]
	n := c.num()
	kind = EventType(t & (eventACL - 1))
	if c.bad || n > uint64(len(c.b)) || kind == 0 || kind >= eventTypes || Reason(t>>4&eventCause) >= reasons {
		c.bad = true
		return 0, 0
	}
	path := string(c.b[:n])
	c.b = c.b[n:]
	if path != "/" && (checkPath(path) != "" || strings.HasSuffix(path, "/")) {
		c.bad = true
	}
	return kind, t & (eventACL | eventAbove)
}

// acl reads an ACL and reports whether it is valid. An empty string repeats the record's previous ACL, so it is valid
// only if before is true.
func (c *checkedReader) acl(before bool) bool {
	s := c.str(acl.MaxListBytes)
	_, err := acl.Decode(s)
	return !c.bad && err == nil && (s != "" || before)
}

// told validates the notifications of a record, which must be sorted by session and then event, without duplicates. The
// low shift bits of each event index hold the spent watches. shift must be 0 if the record spent none.
func (c *checkedReader) told(events, newest uint64, shift int) {
	owner, event, spent := uint64(0), uint64(0), uint64(0)
	told := c.num()
	for i := uint64(0); i < told && !c.bad; i++ {
		step, e := c.num(), c.num()
		spent |= e & (1<<shift - 1)
		e >>= shift
		if e >= events || step > newest-owner || step == 0 && (i == 0 || e <= event) {
			c.bad = true
		}
		owner, event = owner+step, e
	}
	c.bad = c.bad || shift > 0 && spent == 0
}
