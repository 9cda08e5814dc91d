package znode

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"holt/tests/tier"
)

// evictingRig returns a rig at the time 1,000,000 that stores two outcomes, and that has evicted the outcome of the key "order".
func evictingRig(t testing.TB, rules Rules) *rig {
	r := newRig(t)
	r.SetRules(rules)
	r.LimitOutcomes(2)
	r.at(1_000_000).once("order", createSequential("/order-"))
	r.flood("first")
	return r
}

// flood replaces both outcomes of an evictingRig.
func (r *rig) flood(name string) {
	r.once(name+" a", check("/"))
	r.once(name+" b", check("/"))
}

// wantRetry repeats the write of an evictingRig.
func (r *rig) wantRetry(want Code, when string) {
	r.Helper()
	if res := r.once("order", createSequential("/order-")); res.Code != want || res.Replayed {
		r.Errorf("%s, the retry = %s with Replayed = %t, want %s and false", when, res.Code, res.Replayed, want)
	}
}

// The retry of a write whose outcome was evicted changes nothing for the rest of its ten minutes, also after a restart. Then
// the key is free again. Before EvictedKeyRules, the retry is applied.
func TestARetryIsNotAppliedAfterItsOutcomeWasEvicted(t *testing.T) {
	evictingRig(t, Version13Rules).wantRetry(OK, "at version 13")

	r := evictingRig(t, EvictedKeyRules)
	before := r.encoded()
	r.wantRetry(OutcomeEvicted, "at once")
	r.Machine = FromState(decode(t, before))
	r.at(1_000_000+OutcomeTime).wantRetry(OutcomeEvicted, "after a restart and ten minutes")
	if !bytes.Equal(r.encoded(), before) {
		t.Error("the retries changed the state")
	}
	r.at(1_000_001+OutcomeTime).wantRetry(OK, "after more than ten minutes")
	if n := r.State().EvictedKeys.Len(); n != 0 {
		t.Errorf("EvictedKeys.Len() = %d after all keys have expired, want 0", n)
	}
	r.wantConsistent()
}

// Neither a leap of the time nor a setback changes how long an evicted key is kept.
func TestACorrectionOfTheTimeKeepsEvictedKeys(t *testing.T) {
	for _, to := range []int64{10_000, 1_000_000 + 100*OutcomeTime} {
		r := evictingRig(t, EvictedKeyRules)
		r.CorrectTime(to)
		r.Machine = FromState(decode(t, r.encoded()))
		r.at(to+OutcomeTime).wantRetry(OutcomeEvicted, fmt.Sprint("ten minutes after a correction to ", to))
		r.at(to+OutcomeTime+1).wantRetry(OK, fmt.Sprint("more than ten minutes after a correction to ", to))
	}
}

// A restore keeps the keys of the writes in its backup, whether their outcomes were stored or evicted, and whichever release
// took the backup. It forgets the keys of the writes that it undoes.
func TestARestoreKeepsTheKeysOfItsBackup(t *testing.T) {
	for _, rules := range []Rules{Version13Rules, EvictedKeyRules} {
		r := evictingRig(t, rules)
		backup := decode(t, encode(t, r.State().PlainWithKeys()))
		r.SetRules(EvictedKeyRules)
		r.once("undone and evicted", create("/a"))
		r.flood("second")
		r.once("undone", create("/b"))
		r.at(1_060_000).Restore(backup)
		r.wantConsistent()
		if rules >= EvictedKeyRules {
			r.wantRetry(OutcomeEvicted, "after a restore")
		}
		if res := r.once("first b", check("/")); res.Code != OutcomeEvicted {
			t.Errorf("under rules %d, the retry of a write whose outcome is in the backup = %s, want outcome_unknown", rules, res.Code)
		}
		r.once("undone and evicted", create("/a"))
		r.once("undone", create("/b"))
		if !r.has("/a") || !r.has("/b") {
			t.Errorf("under rules %d, the retries of the undone writes were not applied", rules)
		}
		if !backup.HasKeysAt(1_000_000+OutcomeTime) || backup.HasKeysAt(1_000_001+OutcomeTime) {
			t.Errorf("under rules %d, HasKeysAt() does not end with the backup's ten minutes", rules)
		}
	}
}

func TestAnEvictedKeyKeepsTheZxidOfItsClaim(t *testing.T) {
	r := evictingRig(t, EvictedKeyRules)
	r.do(create("/item"))
	claim := []Op{check("/item"), createWithTTL("/item/taken", 1000)}
	won := r.once("won", claim...).Zxid
	r.once("lost", claim...)
	r.once("other", check("/item"), check("/item"))
	r.flood("second")
	r.Machine = FromState(decode(t, r.encoded()))
	for key, want := range map[string]Zxid{"won": won, "lost": 0, "other": 0, "order": 0} {
		if res := r.once(key, claim...); res.Code != OutcomeEvicted || res.EarlierClaim != want {
			t.Errorf("the retry of %q = %s with EarlierClaim = %d, want outcome_unknown and %d", key, res.Code, res.EarlierClaim, want)
		}
	}
}

// A write from before the raise is found by its former key. One from after it is not applied again by a member that still sends
// only that key.
func TestARetryIsRecognizedAcrossAChangeOfItsScope(t *testing.T) {
	r := newRig(t)
	write := func(key, former string) *Result {
		txn := transaction([]Op{createSequential("/order-")})
		txn.Once = NewOnce(key, txn)
		if former != "" {
			txn.Once.FormerKey = HashKey(former)
		}
		return r.Apply(txn)
	}
	r.SetRules(Version13Rules)
	write("1 of password", "")
	r.SetRules(NamedKeyRules)
	if res := write("1 by name", "1 of password"); !res.Replayed {
		t.Errorf("the retry of a write from before the raise = %s without a replay, want a replay", res.Code)
	}
	write("2 by name", "2 of password")
	if res := write("2 by name", "2 of another password"); !res.Replayed {
		t.Errorf("the retry with a new password = %s without a replay, want a replay", res.Code)
	}
	if res := write("2 of password", ""); res.Code != OutcomeEvicted {
		t.Errorf("the retry through a lagging member = %s, want outcome_unknown", res.Code)
	}
}

func numberedKey(i int) (key [16]byte) {
	binary.LittleEndian.PutUint64(key[:], uint64(i))
	return key
}

// The table agrees with a map while it grows to several chunks, is rebuilt, and expires. Earlier copies do not change.
func TestTheEvictedKeyTableMatchesAMap(t *testing.T) {
	type entry struct {
		due   int64
		claim Zxid
	}
	rng := rand.New(rand.NewPCG(tier.SeedRange(t, 1)[0], 0))
	table, model := newEvictedKeyTable(EvictedKeys{}), map[int]entry{}
	var copies []EvictedKeys
	now, mostChunks := int64(0), 0
	for i := range 5 * keyChunkRecords {
		now += rng.Int64N(8)
		if i == 4*keyChunkRecords {
			now += OutcomeTime - 2000
		}
		table.dropExpired(now)
		e := entry{due: now + rng.Int64N(OutcomeTime+1), claim: Zxid(pick(rng, 0, 0, 0, i))}
		table.add(numberedKey(i), e.due, e.claim, now)
		model[i] = e
		mostChunks = max(mostChunks, table.numChunks())

		probe := rng.IntN(i + i/8 + 1)
		want, known := model[probe]
		if known = known && secondsUp(want.due) >= secondsUp(now); !known {
			want.claim = 0
		}
		if claim, ok := table.find(numberedKey(probe), now); ok != known || claim != want.claim {
			t.Fatalf("step %d: find(%d) = %d, %t, want %d, %t", i, probe, claim, ok, want.claim, known)
		}
		if i%100_000 == 99_999 {
			copies = append(copies, table.EvictedKeys)
			table = newEvictedKeyTable(table.EvictedKeys)
		}
	}
	for i := range copies {
		if !copies[i].intact() {
			t.Errorf("copy %d has changed", i)
		}
	}
	if mostChunks < 3 || table.numChunks() >= mostChunks || !table.intact() {
		t.Errorf("the table had %d chunks, has %d, and intact() = %t; want at least 3, fewer, and true", mostChunks, table.numChunks(), table.intact())
	}
	table.dropExpired(now + OutcomeTime + 1000)
	if table.Len() != 0 || len(table.heads) != minKeyBuckets {
		t.Errorf("after the expiry of all keys, the table has %d records and %d buckets, want 0 and %d", table.Len(), len(table.heads), minKeyBuckets)
	}
}

// At the limit of evicted keys, only a client with a large share of the outcomes must wait, until the oldest keys expire or the
// reserve is used up too. It can still release its locks.
func TestOnlyTheHeaviestClientsWaitAtTheLimitOfEvictedKeys(t *testing.T) {
	const due = 2_000_000
	stateWith := func(keys int, outcomes map[string]int) *State {
		s := limitedRig(t, 1<<20).State()
		s.EvictedKeys = EvictedKeys{tail: keyChunk{b: make([]byte, keyRecordBytes), last: due / 1000}, count: keys}
		for user, count := range outcomes {
			s.Outcomes.insert(&outcomeQueue{client: userKey(user), count: count})
		}
		return s
	}
	flooded := map[string]int{"busy": 300_000, "second": 160_000, "quiet": 40_000}
	for _, test := range []struct {
		name     string
		keys     int
		outcomes map[string]int
		now      int64
		admitted string
	}{
		{"below the limit", MinEvictedKeyLimit - 1, flooded, due, "[busy second quiet new release]"},
		{"at the limit", MinEvictedKeyLimit, flooded, due, "[quiet new release]"},
		{"after an expiry", MinEvictedKeyLimit, flooded, due + 1, "[busy second quiet new release]"},
		{"after a restore", MinEvictedKeyLimit, map[string]int{"quiet": 1}, due, "[busy second quiet new release]"},
		{"with half of the reserve", MinEvictedKeyLimit + EvictedKeyReserve/2, flooded, due, "[quiet new]"},
		{"without a reserve", MinEvictedKeyLimit + EvictedKeyReserve, flooded, due, "[]"},
	} {
		s := stateWith(test.keys, test.outcomes)
		var admitted []string
		admit := func(name, user string, op Op) {
			if s.AdmitsKeyedWrite(&Txn{Ops: []Op{op}, Author: verifiedAuthor(user)}, func() int64 { return test.now }) {
				admitted = append(admitted, name)
			}
		}
		for _, user := range []string{"busy", "second", "quiet", "new"} {
			admit(user, user, remove("/a"))
		}
		admit("release", "busy", remove("/lock/entry", exactly(AnyVersion, 7)))
		if got := fmt.Sprint(admitted); got != test.admitted {
			t.Errorf("%s: the admitted clients are %s, want %s", test.name, got, test.admitted)
		}
	}
}

func TestTheDecoderRejectsInvalidEvictedKeys(t *testing.T) {
	hash, claim := keyRecord{value: 7, due: 1500}, keyRecord{value: 1, isClaim: true}
	for name, records := range map[string][]keyRecord{
		"a claim without a key":   {claim},
		"two claims":              {hash, claim, claim},
		"a claim from the future": {hash, {value: 1000, isClaim: true}},
		"a late expiry":           {{value: 7, due: 1602}},
	} {
		s := evictingRig(t, EvictedKeyRules).State()
		c := keyChunk{base: 1000}
		for _, r := range records {
			c.push(r)
		}
		s.EvictedKeys.appendChunk(c)
		if _, err := DecodeState(bytes.NewReader(encode(t, s))); !errors.Is(err, ErrCorruptState) {
			t.Errorf("%s: DecodeState() = %v, want %v", name, err, ErrCorruptState)
		}
	}
}

// A client that writes 100,000 times a second for twelve minutes is held at the limit, where the keys need no more memory than
// the manual states, while a quiet client is always admitted.
func TestAFloodOfKeysStaysWithinItsMemory(t *testing.T) {
	tier.Long(t)
	const documentedBytes = 340 << 20
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	r := limitedRig(t, 512<<20)
	limit := r.Settings().EvictedKeyLimit()
	busy := &Txn{Ops: []Op{check("/")}, Author: verifiedAuthor("busy"), Once: &Once{}}
	quiet := &Txn{Ops: []Op{check("/")}, Author: verifiedAuthor("quiet"), Once: &Once{}}
	var writes, withFullTable, mostKeys, mostHeap int
	for ms := int64(0); ms < 720_000; ms += 10 {
		s, now := r.at(ms).State(), func() int64 { return ms }
		if !s.AdmitsKeyedWrite(quiet, now) {
			t.Fatalf("after %d ms, the quiet client must wait", ms)
		}
		txns := []*Txn{quiet}
		for i := 0; i < 1000 && s.AdmitsKeyedWrite(busy, now); i++ {
			txns = append(txns, busy)
		}
		for _, txn := range txns {
			writes++
			txn.Once.Key = numberedKey(writes)
			mustApply(t, r.Machine, txn)
			if writes == MaxOutcomes {
				withFullTable = heap()
			}
		}
		mostKeys = max(mostKeys, r.evictedKeys.Len())
		if ms%30_000 == 0 && withFullTable > 0 {
			mostHeap = max(mostHeap, heap()-withFullTable)
		}
	}
	t.Logf("%d writes left at most %d keys in %d MiB", writes, mostKeys, mostHeap>>20)
	if mostKeys < limit || mostKeys > limit+EvictedKeyReserve || mostHeap > documentedBytes {
		t.Errorf("the flood left %d keys in %d bytes, want %d and at most the reserve more, in %d bytes", mostKeys, mostHeap, limit, documentedBytes)
	}
}

// BenchmarkEvictedKeys measures the time that the keys add to a write that evicts an outcome, while they grow to the given number.
func BenchmarkEvictedKeys(b *testing.B) {
	for _, keys := range []int{1 << 20, 16 << 20} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			for b.Loop() {
				table := newEvictedKeyTable(EvictedKeys{})
				for i := range keys {
					table.find(numberedKey(-i), 0)
					table.add(numberedKey(i), OutcomeTime, 0, 0)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*keys), "ns/key")
		})
	}
}
