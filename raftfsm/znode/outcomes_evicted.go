package znode

import (
	"encoding/binary"
	"hash/maphash"
	"iter"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// From EvictedKeyRules on, an outcome that is evicted before it expires leaves a hash of its key behind, until the end of the
// second in which it would have expired. A transaction with such a key is answered with OutcomeEvicted and is not applied, so
// a full table of outcomes costs a retry its result, but never applies it twice. The hashes have 64 bits, so even among
// MaxEvictedKeys of them, a new key matches with a probability of only 2^-39.
//
// A record consists of a little-endian u64 and u16. The first is the hash, and the second is one more than the seconds from the
// base of its chunk to its expiry. If the second is 0, the first is the zxid of the claim that the previous record's write created.
const (
	keyRecordBytes  = 8 + 2
	keyChunkShift   = 16
	keyChunkRecords = 1 << keyChunkShift
	// maxKeyChunks limits the chunks. Beyond it, Apply drops the oldest, which State.AdmitsKeyedWrite prevents with a wide margin.
	maxKeyChunks = 2 * MaxEvictedKeys / keyChunkRecords

	// quotaBytesPerEvictedKey derives EvictedKeyLimit from the size limit, which follows the memory of the members.
	quotaBytesPerEvictedKey = 32
)

// EvictedKeyLimit returns the number of evicted keys from which the heaviest clients must wait.
func (s Settings) EvictedKeyLimit() int {
	if s.QuotaBytes == 0 {
		return MaxEvictedKeys
	}
	return int(min(max(s.QuotaBytes/quotaBytesPerEvictedKey, MinEvictedKeyLimit), MaxEvictedKeys))
}

// AdmitsKeyedWrite reports whether the client of txn may add an outcome. now returns the time in milliseconds,
// and is called only if the limit may be reached.
//
// At the EvictedKeyLimit, a client must wait if it has at least half as much of a well-filled table of outcomes as the
// heaviest. The others continue within a reserve, and any client may use half of that to release its locks.
//
// The limit only protects memory and need not be exact, so it is checked before the proposal. That keeps a flood out of the log,
// and lets a pipeline stop before the first write that has to wait.
func (s *State) AdmitsKeyedWrite(txn *Txn, now func() int64) bool {
	limit := s.Settings.EvictedKeyLimit()
	if s.EvictedKeys.count < limit {
		return true
	}
	switch count := s.EvictedKeys.lenAt(max(now(), s.Time)); {
	case count < limit:
		return true
	case count >= limit+EvictedKeyReserve:
		return false
	case count < limit+EvictedKeyReserve/2 && txn.Ops[0].releases():
		return true
	}
	o := &s.Outcomes
	isWellFilled := o.count > MaxOutcomes/2 || o.bytes > MaxOutcomeBytes/2
	return !isWellFilled || 2*o.queue(clientOf(txn, s.Rules)).weight() < o.heaviest
}

// releases reports whether op has the form in which a session, a lock or a claim is given up.
func (op *Op) releases() bool {
	return op.Kind == CloseSession || op.Kind == Delete && len(op.If) == 1 && op.If[0].Version == AnyVersion
}

// EvictedKeys holds the hashes of the keys whose outcomes were evicted early, in the order of their eviction. A copy of the
// struct is immutable, and the zero value is empty.
type EvictedKeys struct {
	full  []keyChunk // closed chunks
	tail  keyChunk   // the open chunk, which is empty only if there are no others
	count int        // the number of records
	sum   uint64     // contribution to the digest
}

// keyChunk holds up to keyChunkRecords records. It is dropped as a whole once all of them have expired.
type keyChunk struct {
	b    []byte // append-only, so the bytes visible to older copies never change
	base int64  // no record expires earlier; in seconds since the Unix epoch
	last int64  // the latest expiry, in the same unit
	sum  uint64 // contribution to the digest
}

// keyRecord is a decoded record. If it belongs to a claim, value is the claim's zxid, and due is meaningless.
type keyRecord struct {
	value   uint64
	due     int64 // in seconds since the Unix epoch
	isClaim bool
}

func keyHash(key [16]byte) uint64 { return xxhash.Sum64(key[:]) }

// secondsUp converts milliseconds that are not negative to seconds, and rounds up.
func secondsUp(ms int64) int64 { return (ms + 999) / 1000 }

func (c *keyChunk) len() int { return len(c.b) / keyRecordBytes }

func (c *keyChunk) at(i int) keyRecord {
	b := c.b[i*keyRecordBytes:]
	offset := int64(binary.LittleEndian.Uint16(b[8:]))
	return keyRecord{value: binary.LittleEndian.Uint64(b), due: c.base + offset - 1, isClaim: offset == 0}
}

// fits reports whether c can take a key with the given expiry, together with a claim.
func (c *keyChunk) fits(due int64) bool {
	return c.len()+2 <= keyChunkRecords && due >= c.base && due-c.base < math.MaxUint16
}

func (c *keyChunk) push(r keyRecord) {
	var offset uint16
	if !r.isClaim {
		offset = uint16(r.due - c.base + 1)
		c.last = max(c.last, r.due)
	}
	c.b = binary.LittleEndian.AppendUint16(binary.LittleEndian.AppendUint64(c.b, r.value), offset)
	c.sum += xxhash.Sum64(c.b[len(c.b)-keyRecordBytes:]) * uint64(2*c.base+1)
}

// redated returns a copy of c with other expiries. redate must keep their order, and must not move them apart.
func (c *keyChunk) redated(redate func(due int64) int64) keyChunk {
	out := keyChunk{b: make([]byte, 0, len(c.b)), base: redate(c.base)}
	for i := range c.len() {
		r := c.at(i)
		r.due = redate(r.due)
		out.push(r)
	}
	return out
}

// Len returns the number of records, some of which may have expired. A claim has two, and any other write one.
func (e *EvictedKeys) Len() int { return e.count }

// Bytes returns the size of the records in a snapshot.
func (e *EvictedKeys) Bytes() int { return e.count * keyRecordBytes }

// lenAt is like Len, but omits the chunks that a keyed write at the time now would drop.
func (e *EvictedKeys) lenAt(now int64) int {
	count := e.count
	for c := range e.chunks() {
		if c.last >= secondsUp(now) {
			break
		}
		count -= c.len()
	}
	return count
}

// chunks yields the chunks that are not empty, oldest first.
func (e *EvictedKeys) chunks() iter.Seq[*keyChunk] {
	return func(yield func(*keyChunk) bool) {
		for i := range e.numChunks() {
			if !yield(e.chunk(i)) {
				return
			}
		}
	}
}

func (e *EvictedKeys) numChunks() int { return len(e.full) + min(e.tail.len(), 1) }

// chunk returns chunk i, counted from the first. The tail is the last chunk.
func (e *EvictedKeys) chunk(i int) *keyChunk {
	if i < len(e.full) {
		return &e.full[i]
	}
	return &e.tail
}

// appendChunk closes the tail, and makes c the new one.
func (e *EvictedKeys) appendChunk(c keyChunk) {
	if e.tail.len() > 0 {
		e.full = append(e.full, e.tail)
	}
	e.tail = c
	e.count += c.len()
	e.sum += c.sum
}

// intact reports whether the totals match the records.
func (e *EvictedKeys) intact() bool {
	var count int
	var sum uint64
	for c := range e.chunks() {
		var records uint64
		for b := range slices.Chunk(c.b, keyRecordBytes) {
			records += xxhash.Sum64(b)
		}
		var last int64
		for i := range c.len() {
			if r := c.at(i); !r.isClaim {
				last = max(last, r.due)
			}
		}
		if c.sum != records*uint64(2*c.base+1) || c.last != last {
			return false
		}
		count += c.len()
		sum += c.sum
	}
	return count == e.count && sum == e.sum
}

// keyPos locates a record. It is the number of its chunk, shifted by keyChunkShift, plus its index. No chunk has the number 0.
type keyPos uint64

// The index grows in a few large steps, each of which links all records again. It reaches its full size of 64 MiB with a million
// keys, so that no write has to move more than those.
const (
	keysPerBucket   = 2 // the average length of a chain at which the index grows
	keyBucketFactor = 16
	minKeyBuckets   = 1 << 3
	maxKeyBuckets   = 1 << 23
)

// keyBuckets returns the size of the index for a number of records. It is a power of two.
func keyBuckets(count int) int {
	buckets := minKeyBuckets
	for buckets < maxKeyBuckets && count > keysPerBucket*buckets {
		buckets *= keyBucketFactor
	}
	return buckets
}

// evictedKeyTable is the machine's mutable form of EvictedKeys. Its index is not part of the state, and never affects a result.
//
// A Go map would need three times the memory. Here, each bucket is a chain from its newest record to its oldest. A chain simply
// ends at the first position in a dropped chunk, so expiry does no work on the index.
type evictedKeyTable struct {
	EvictedKeys
	first keyPos     // the position of the oldest record
	heads []keyPos   // the newest record of each bucket
	links [][]uint32 // by chunk and index, the distance to the previous record of the same bucket, or 0
	seed  maphash.Seed
}

// newEvictedKeyTable returns a table that continues from e. It does not modify e.
func newEvictedKeyTable(e EvictedKeys) *evictedKeyTable {
	e.full = slices.Clip(e.full) // Other machines may append to the same arrays.
	e.tail.b = slices.Clip(e.tail.b)
	t := &evictedKeyTable{EvictedKeys: e, first: keyChunkRecords, heads: make([]keyPos, keyBuckets(e.count)), seed: maphash.MakeSeed()}
	for c := range e.chunks() {
		start := t.first + keyPos(len(t.links))<<keyChunkShift
		t.links = append(t.links, make([]uint32, c.len()))
		for i := range c.len() {
			if r := c.at(i); !r.isClaim {
				t.link(start+keyPos(i), r.value)
			}
		}
	}
	return t
}

// bucket returns the bucket of a hash. The seed keeps a client from choosing keys that share a chain.
func (t *evictedKeyTable) bucket(hash uint64) *keyPos {
	return &t.heads[maphash.Comparable(t.seed, hash)&uint64(len(t.heads)-1)]
}

// locate returns the chunk of a position, counted from the first, and the index in it.
func (t *evictedKeyTable) locate(p keyPos) (chunk, i int) {
	return int((p - t.first) >> keyChunkShift), int(p % keyChunkRecords)
}

// link makes the record at p, which must be the newest of its bucket, the head of that chain.
func (t *evictedKeyTable) link(p keyPos, hash uint64) {
	head := t.bucket(hash)
	chunk, i := t.locate(p)
	t.links[chunk][i] = 0
	if *head >= t.first {
		t.links[chunk][i] = uint32(p - *head)
	}
	*head = p
}

// chain yields the records of a bucket, starting at p.
func (t *evictedKeyTable) chain(p keyPos) iter.Seq2[keyPos, keyRecord] {
	return func(yield func(keyPos, keyRecord) bool) {
		for p >= t.first {
			chunk, i := t.locate(p)
			distance := t.links[chunk][i]
			if !yield(p, t.chunk(chunk).at(i)) || distance == 0 {
				return
			}
			p -= keyPos(distance)
		}
	}
}

// find reports whether key has a record that has not expired at the time now. claim is the zxid of the claim that its write
// may have created, or 0.
func (t *evictedKeyTable) find(key [16]byte, now int64) (claim Zxid, ok bool) {
	if t.count == 0 {
		return 0, false
	}
	hash := keyHash(key)
	for p, r := range t.chain(*t.bucket(hash)) {
		if r.value != hash || r.due < secondsUp(now) {
			continue
		}
		chunk, i := t.locate(p)
		if c := t.chunk(chunk); i+1 < c.len() && c.at(i+1).isClaim {
			claim = Zxid(c.at(i + 1).value)
		}
		return claim, true
	}
	return 0, false
}

// add records a key until due, which must not precede now. Both are in milliseconds. claim may be 0.
func (t *evictedKeyTable) add(key [16]byte, due int64, claim Zxid, now int64) {
	r := keyRecord{value: keyHash(key), due: secondsUp(due)}
	if t.count == 0 || !t.tail.fits(r.due) {
		t.openChunk(now / 1000)
	}
	t.link(t.push(r), r.value)
	if claim != 0 {
		t.push(keyRecord{value: uint64(claim), isClaim: true})
	}
	if len(t.heads) < maxKeyBuckets && t.count > keysPerBucket*len(t.heads) {
		*t = *newEvictedKeyTable(t.EvictedKeys)
	}
}

// openChunk closes the tail, frees its spare capacity, and begins a new one.
func (t *evictedKeyTable) openChunk(base int64) {
	if n := len(t.links); n > 0 {
		t.tail.b = slices.Clone(t.tail.b)
		t.links[n-1] = slices.Clone(t.links[n-1])
	}
	if t.numChunks() == maxKeyChunks {
		t.dropFirstChunk()
	}
	t.appendChunk(keyChunk{base: base})
	t.links = append(t.links, nil)
}

// push appends a record to the tail, and returns its position.
func (t *evictedKeyTable) push(r keyRecord) keyPos {
	chunk, i := len(t.full), t.tail.len()
	t.sum -= t.tail.sum
	t.tail.push(r)
	t.sum += t.tail.sum
	t.count++
	t.links[chunk] = append(t.links[chunk], 0)
	return t.first + keyPos(chunk)<<keyChunkShift + keyPos(i)
}

// dropExpired drops the oldest chunks whose records have all expired. A chunk can have to wait for an older one, but not for
// longer than OutcomeTime after its last record was added.
func (t *evictedKeyTable) dropExpired(now int64) {
	const margin = 4 // keeps the index from shrinking and growing in turn
	for t.count > 0 && t.chunk(0).last < secondsUp(now) {
		t.dropFirstChunk()
	}
	if len(t.heads) > keyBuckets(margin*t.count) {
		*t = *newEvictedKeyTable(t.EvictedKeys)
	}
}

func (t *evictedKeyTable) dropFirstChunk() {
	t.count -= t.chunk(0).len()
	t.sum -= t.chunk(0).sum
	if len(t.full) > 0 {
		t.full = append([]keyChunk(nil), t.full[1:]...) // Older copies still read the array, which would also keep the chunk in memory.
	} else {
		t.tail = keyChunk{}
	}
	t.links = slices.Delete(t.links, 0, 1)
	t.first += keyChunkRecords
}

// redate replaces the times at which the writes of the keys were applied, as Machine.redateOutcomes does.
func (t *evictedKeyTable) redate(redate func(int64) int64) {
	var redated EvictedKeys
	for c := range t.chunks() {
		redated.appendChunk(c.redated(func(due int64) int64 { return secondsUp(redate(due*1000-OutcomeTime) + OutcomeTime) }))
	}
	t.EvictedKeys = redated // The records keep their positions, so the index remains valid.
}

// keepKey records the key of an outcome that is being discarded, unless that has expired by now.
func (m *Machine) keepKey(o outcome, now int64) {
	if m.rules >= EvictedKeyRules && o.due >= now {
		m.evictedKeys.add(o.key, o.due, o.claimZxid(), now)
	}
}

// claimZxid returns the zxid of o if its transaction has the shape of a claim, which finds one znode and creates another, and
// otherwise 0. The claim has that czxid, so a worker whose response was lost can get its item even without the outcome.
func (o *outcome) claimZxid() Zxid {
	const claimOps = 2
	if len(o.body) < 3 || Code(o.body[0]) != OK || o.body[1] != claimOps || o.body[2] != keptFound {
		return 0
	}
	c := checkedReader{b: o.body[2:]}
	c.opOutcome(o.zxid)
	if c.byte() != keptCreated|keptFound {
		return 0
	}
	return o.zxid
}

// keepKeysOf records the keys of a backup whose tree the machine has just taken, because their writes are part of that tree.
func (m *Machine) keepKeysOf(backup *State) {
	m.evictedKeys = newEvictedKeyTable(backup.EvictedKeys)
	m.evictedKeys.dropExpired(m.now)
	for q := range backup.Outcomes.queues() {
		for pos := range q.all() {
			m.keepKey(q.at(pos), m.now)
		}
	}
}

// HasKeysAt reports whether an outcome or an evicted key of s has not expired at the time now.
func (s *State) HasKeysAt(now int64) bool {
	for q := range s.Outcomes.queues() {
		for pos := range q.all() {
			if q.at(pos).due >= now {
				return true
			}
		}
	}
	return s.EvictedKeys.lenAt(now) > 0
}

// sectionEvictedKeys is the tag of evictedKeysSection.
const sectionEvictedKeys = 40

// evictedKeysSection stores the number of chunks, and then the base and the records of each. The boundaries of the chunks are
// part of the state, because they determine which records are dropped together.
var evictedKeysSection = optionalSection{
	tag:     sectionEvictedKeys,
	present: func(s *State) bool { return s.EvictedKeys.count > 0 },
	encode: func(e *encoder, s *State) {
		e.num(uint64(s.EvictedKeys.numChunks()))
		for c := range s.EvictedKeys.chunks() {
			e.write(appendNums(e.buf[:0], uint64(c.base), uint64(len(c.b))))
			e.write(c.b)
		}
	},
	decode: (*decoder).evictedKeys,
}

func (d *decoder) evictedKeys(s *State) error {
	if s.Rules < EvictedKeyRules {
		return corrupt("the state has evicted keys, which rules version %d does not support", s.Rules)
	}
	latest := s.Time/1000 + OutcomeTime/1000 + 1
	for range d.count(maxKeyChunks) {
		stored := keyChunk{base: int64(d.count(uint64(latest)))}
		var err error
		if stored.b, err = d.str(keyChunkRecords * keyRecordBytes); err != nil {
			return err
		}
		c, ok := checkKeyChunk(&stored, s.Zxid)
		if !ok || c.last > latest {
			return corrupt("a chunk of evicted keys is invalid")
		}
		s.EvictedKeys.appendChunk(c)
	}
	return d.bad
}

// checkKeyChunk validates the untrusted records of a state at zxid z, and returns a copy of them with its totals.
func checkKeyChunk(stored *keyChunk, z Zxid) (c keyChunk, ok bool) {
	c = keyChunk{b: make([]byte, 0, len(stored.b)), base: stored.base}
	followsKey := false
	for i := range stored.len() {
		r := stored.at(i)
		if r.isClaim && (!followsKey || r.value == 0 || r.value > uint64(z)) {
			return c, false
		}
		followsKey = !r.isClaim
		c.push(r)
	}
	return c, c.len() > 0 && len(c.b) == len(stored.b)
}
