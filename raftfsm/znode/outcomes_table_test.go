package znode

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// all yields each outcome and its encoding, by client and then oldest first.
func (o *Outcomes) all() iter.Seq2[outcome, []byte] {
	return func(yield func(outcome, []byte) bool) {
		for q := range o.queues() {
			for pos, encoded := range q.all() {
				if !yield(q.at(pos), encoded) {
					return
				}
			}
		}
	}
}

func (o *Outcomes) firstExpiry() int64 {
	first := int64(math.MaxInt64)
	for one := range o.all() {
		first = min(first, one.due)
	}
	return first
}

// onceAs applies ops with an idempotency key as the given author.
func (r *rig) onceAs(author Author, key string, ops ...Op) *Result {
	txn := &Txn{Ops: ops, Author: author}
	txn.Once = NewOnce(key, txn)
	return r.Apply(txn)
}

func verifiedAuthor(user string) Author {
	return NewAuthor(user, true, netip.MustParseAddr("10.0.0.1"))
}

// An outcome is the stored result of a write with an idempotency key. When one client exceeds the limit on their number or
// size, it loses its own oldest outcomes, and another client's retries are still replayed.
func TestAFloodEvictsOnlyTheOutcomesOfItsOwnClient(t *testing.T) {
	here, elsewhere := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	pairs := map[string]struct {
		modest Author
		flood  func(i int) Author
	}{
		"two users at one address": {verifiedAuthor("pay"), func(int) Author { return verifiedAuthor("search") }},
		"two addresses":            {NewAuthor("", false, here), func(int) Author { return NewAuthor("", false, elsewhere) }},
		"a user at many addresses": {verifiedAuthor("pay"), func(i int) Author {
			return NewAuthor("search", true, netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}))
		}},
		"many unverified names": {verifiedAuthor("pay"), func(i int) Author { return NewAuthor(fmt.Sprint("user", i), false, here) }},
		"an impostor":           {verifiedAuthor("pay"), func(int) Author { return NewAuthor("pay", false, here) }},
	}
	floods := map[string]Op{"count": check("/"), "bytes": GetOp(path("/large"))}
	for name, pair := range pairs {
		for limit, op := range floods {
			t.Run(name+" and the limit on "+limit, func(t *testing.T) {
				r := limitedRig(t, 1<<30)
				r.retention.outcomes, r.retention.outcomeBytes = 100, 100*MaxOutcomeBytes/MaxOutcomes
				r.do(createWith("/large", strings.Repeat("x", 2000)))
				for i := range 40 {
					r.onceAs(pair.modest, fmt.Sprint("order ", i), createSequential("/order-"))
				}
				for i := range 300 {
					if i == 150 {
						limits := r.retention
						r.Machine = FromState(decode(t, r.encoded()))
						r.retention = limits
					}
					if res := r.onceAs(pair.flood(i), fmt.Sprint("flood ", i), op); res.Code != OK {
						t.Fatalf("write %d of the flood = %s, want ok", i, res.Code)
					}
				}
				for i := range 40 {
					if !r.onceAs(pair.modest, fmt.Sprint("order ", i), createSequential("/order-")).Replayed {
						t.Fatalf("the retry of order %d after another client's flood was applied again, want a replay", i)
					}
				}
				newest, oldest := r.onceAs(pair.flood(299), "flood 299", op), r.onceAs(pair.flood(0), "flood 0", op)
				if !newest.Replayed || oldest.Code != OutcomeEvicted {
					t.Errorf("Replayed = %t for the flood's newest write, and its oldest = %s, want true and outcome_unknown", newest.Replayed, oldest.Code)
				}
			})
		}
	}
}

// Under Version8Rules, one client's flood of writes evicts another's stored outcomes, and outcomes are not in the digest.
// After the upgrade to Version9Rules, outcomes from before and after it survive such a flood, and still expire.
func TestOutcomesSurviveTheUpgradeToClientQueues(t *testing.T) {
	r := newRig(t)
	r.SetRules(Version8Rules)
	r.retention.outcomes = 20
	pay, search := verifiedAuthor("pay"), verifiedAuthor("search")
	flood := func(prefix string) {
		for i := range 50 {
			r.onceAs(search, fmt.Sprint(prefix, i), check("/"))
		}
	}
	r.onceAs(pay, "evicted", createSequential("/order-"))
	flood("before ")
	if r.onceAs(pay, "evicted", createSequential("/order-")).Replayed {
		t.Error("an outcome survived a flood under Version8Rules, which members of cluster version 8 would have evicted")
	}
	if sum := r.State().Outcomes.sum; sum != 0 {
		t.Errorf("outcomes add %d to the digest under Version8Rules, want 0", sum)
	}
	r.onceAs(pay, "old", createSequential("/order-"))

	r.SetRules(Version9Rules)
	r.onceAs(pay, "new", createSequential("/order-"))
	flood("after ")
	r.Machine = FromState(decode(t, r.encoded()))
	for _, key := range []string{"old", "new"} {
		if !r.onceAs(pay, key, createSequential("/order-")).Replayed {
			t.Errorf("a retry with the key %q was not replayed after the upgrade, a flood and a reload", key)
		}
	}
	for range 2 {
		r.at(OutcomeTime+1).onceAs(pay, fmt.Sprint("later ", r.Zxid()), check("/"))
	}
	if got := r.State().Outcomes.Len(); got != 2 {
		t.Errorf("%d outcomes remain after all clients' earlier ones have expired, want 2", got)
	}
}

// An outcome is the stored result of a write with an idempotency key. States have different digests if their outcomes
// differ only in the key, or only in the user that made the write.
func TestTheDigestCoversOutcomesAndTheirClients(t *testing.T) {
	digests := map[Digest]bool{}
	for _, write := range [][2]string{{"pay", "a"}, {"pay", "b"}, {"search", "a"}} {
		r := limitedRig(t, 1<<30)
		r.onceAs(verifiedAuthor(write[0]), write[1], check("/"))
		digests[r.Digest()], digests[r.State().Digest()] = true, true
	}
	if len(digests) != 3 {
		t.Errorf("three states have %d digests, want 3", len(digests))
	}
}

// listedOutcome is an element of the naive model of an outcomeTable.
type listedOutcome struct {
	client clientKey
	outcome
}

// trimList is the naive form of outcomeTable.trim.
func trimList(list []listedOutcome, count, size int) []listedOutcome {
	for len(list) > 0 {
		counts, sizes, total := map[clientKey]int64{}, map[clientKey]int64{}, 0
		for _, o := range list {
			counts[o.client]++
			sizes[o.client] += int64(len(o.encode(nil)))
			total += len(o.encode(nil))
		}
		if len(list) <= count && total+(len(counts)-1)*outcomeQueueOverhead <= size {
			break
		}
		weight := func(o listedOutcome) int64 { return max(counts[o.client]*MaxOutcomeBytes, sizes[o.client]*MaxOutcomes) }
		victim := slices.MinFunc(list, func(a, b listedOutcome) int {
			return cmp.Or(cmp.Compare(weight(b), weight(a)), cmp.Compare(a.client, b.client))
		})
		list = slices.DeleteFunc(list, func(o listedOutcome) bool { return o.zxid == victim.zxid })
	}
	return list
}

// The table of stored idempotent results (outcomes) matches a plain list while outcomes of several clients are randomly
// stored and trimmed, and the table is rebuilt. Later changes do not affect an earlier view of the table.
func TestTheOutcomeTableMatchesANaiveModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var list []listedOutcome
		var checks []func() // of earlier views, which must not change
		table := newOutcomeTable(&Outcomes{})
		for i := range rapid.IntRange(5, 50).Draw(t, "steps") {
			switch step := rapid.IntRange(0, 9).Draw(t, "step"); {
			case step < 7:
				client := rapid.SampledFrom([]clientKey{noClient, 1, 3, 5}).Draw(t, "client")
				one := outcome{key: [16]byte{byte(i)}, zxid: Zxid(i + 1), due: int64(i)}
				one.body = bytes.Repeat([]byte{byte(i)}, rapid.SampledFrom([]int{1, 1, 1, 220, 3000, chunkBytes}).Draw(t, "size"))
				table.store(client, one)
				list = append(list, listedOutcome{client, one})
			case step < 9:
				count := len(list) - rapid.IntRange(0, min(3, len(list))).Draw(t, "excess")
				size := rapid.SampledFrom([]int{1500, 70_000, MaxOutcomeBytes}).Draw(t, "limit")
				table.trim(count, size, func(outcome) {})
				list = trimList(list, count, size)
			default:
				table = newOutcomeTable(new(table.view()))
			}
			for _, want := range list {
				if got, ok := table.find(want.key); !ok || got.zxid != want.zxid {
					t.Fatalf("find(%d) = outcome %d, %t; want outcome %d", want.key[0], got.zxid, ok, want.zxid)
				}
			}
			if len(table.byKey) != len(list) {
				t.Fatalf("the index has %d keys, want %d", len(table.byKey), len(list))
			}
			if len(list) > 0 && table.byExpiry.first().client != list[0].client {
				t.Fatalf("the next outcome to expire belongs to client %v, want %v", table.byExpiry.first().client, list[0].client)
			}
			if rapid.IntRange(0, 3).Draw(t, "view") == 0 {
				view, want := table.view(), slices.Clone(list)
				checks = append(checks, func() { wantOutcomes(t, &view, want) })
			}
		}
		for _, check := range checks {
			check()
		}
	})
}

func wantOutcomes(t *rapid.T, o *Outcomes, want []listedOutcome) {
	slices.SortStableFunc(want, func(a, b listedOutcome) int { return cmp.Compare(a.client, b.client) })
	i := 0
	for got := range o.all() {
		if i >= len(want) {
			t.Fatalf("the view yields an extra outcome with zxid %d, want only %d outcomes", got.zxid, len(want))
		}
		if sameBody := bytes.Equal(got.body, want[i].body); got.zxid != want[i].zxid || !sameBody {
			t.Fatalf("outcome %d has the zxid %d, and its body equals the model's = %t, want %d and true", i, got.zxid, sameBody, want[i].zxid)
		}
		i++
	}
	if i != len(want) || o.Len() != i || !o.intact() {
		t.Fatalf("the view yields %d outcomes, Len() = %d and intact() = %t, want %d outcomes and true", i, o.Len(), o.intact(), len(want))
	}
}
