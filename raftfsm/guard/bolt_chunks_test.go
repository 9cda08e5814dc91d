package guard

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"holt/tests/tier"
)

func randomEntry(random *rand.ChaCha8, index uint64, size int) *raft.Log {
	e := &raft.Log{Index: index, Term: random.Uint64(), Data: make([]byte, size), AppendedAt: time.Unix(1700000000, 5).UTC()}
	_, _ = random.Read(e.Data)
	return withChecksums([]*raft.Log{e})[0]
}

func openChunkedBolt(t *testing.T, path string) *Bolt {
	t.Helper()
	db, err := openBolt(osFiles{}, path)
	noError(t, err)
	t.Cleanup(func() { noError(t, db.Close()) })
	db.mayChunk.Store(true)
	return db
}

// chunkedIndexes returns the indexes that have chunks, in order.
func chunkedIndexes(t *testing.T, db *Bolt) (indexes []uint64) {
	t.Helper()
	noError(t, databaseOf(db.store).View(func(tx *bbolt.Tx) error {
		chunks := tx.Bucket([]byte(bucketChunks))
		for index := uint64(1); chunks != nil && index < 1000; index++ {
			for range withIndexes(chunks, index, index) {
				indexes = append(indexes, index)
			}
		}
		return nil
	}))
	return slices.Compact(indexes)
}

// After random appends, deletions and reopenings, the Bolt store returns the same entries as Raft's in-memory store,
// and keeps no chunks of deleted entries.
func TestEntriesOfAnySizeMatchTheInMemoryStore(t *testing.T) {
	tier.Slow(t)
	sizes := []int{1, minChunkedBytes - 1, minChunkedBytes, chunkBytes, chunkBytes + 1, 2 * chunkBytes, 300_000}
	source := rand.NewChaCha8([32]byte{})
	random, path := rand.New(source), filepath.Join(t.TempDir(), BoltFile)
	db, model := openChunkedBolt(t, path), raft.NewInmemStore()
	first, next := uint64(1), uint64(1)
	for step := range 80 {
		middle := first + random.Uint64N(next-first+1)
		switch random.IntN(8) {
		case 0:
			noError(t, errors.Join(db.DeleteRange(first, middle-1), model.DeleteRange(first, middle-1)))
			first = middle
		case 1:
			noError(t, errors.Join(db.DeleteRange(middle, next), model.DeleteRange(middle, next)))
			next = middle
		case 2:
			noError(t, errors.Join(db.Shrink(), db.Close()))
			db = openChunkedBolt(t, path)
		default: // Half of these appends also replace the last entry.
			next = max(first, next-random.Uint64N(2))
			var batch []*raft.Log
			for range 1 + random.IntN(3) {
				batch, next = append(batch, randomEntry(source, next, sizes[random.IntN(len(sizes))])), next+1
			}
			noError(t, errors.Join(db.StoreLogs(batch), model.StoreLogs(batch)))
		}
		for index := first - 1; index <= next; index++ {
			var got, want raft.Log
			gotErr, wantErr := db.GetLog(index, &got), model.GetLog(index, &want)
			if !errors.Is(gotErr, wantErr) || !reflect.DeepEqual(got, want) {
				t.Fatalf("step %d: GetLog(%d) = term %d, %d bytes (equal data: %t), %v; want term %d, %d bytes, %v and all other fields equal",
					step, index, got.Term, len(got.Data), bytes.Equal(got.Data, want.Data), gotErr, want.Term, len(want.Data), wantErr)
			}
		}
		if kept := chunkedIndexes(t, db); len(kept) > 0 && (kept[0] < first || kept[len(kept)-1] >= next) {
			t.Fatalf("step %d: the log runs from %d to %d, but these entries have chunks: %v", step, first, next-1, kept)
		}
	}
}

// Storing entries of 2 MiB makes bbolt allocate at most 25% more than their size.
func TestALargeEntryIsWrittenOnce(t *testing.T) {
	const count, size = 6, 2 << 20
	db, random := openChunkedBolt(t, filepath.Join(t.TempDir(), BoltFile)), rand.NewChaCha8([32]byte{})
	for index := range uint64(count) {
		noError(t, db.StoreLog(randomEntry(random, 1+index, size)))
	}
	stats := db.store.Stats()
	if written := stats.TxStats.GetPageAlloc(); written > count*size*5/4 {
		t.Errorf("bbolt wrote %d bytes for %d bytes of entries, want at most 25%% more", written, count*size)
	}
}

// Large log entries are split into chunks only after RefuseOlderPrograms, which stays in effect when the store is
// reopened.
func TestChunksAreWrittenOnlyOnceOlderProgramsAreRefused(t *testing.T) {
	const tooLargeForTheJournal = 5 << 20
	dir, random := checksummedDirectory(t), rand.NewChaCha8([32]byte{})
	store, err := OpenStore(dir, testIdentity)
	noError(t, err)
	noError(t, store.StoreLog(randomEntry(random, 201, tooLargeForTheJournal)))
	noError(t, store.RefuseOlderPrograms())
	noError(t, errors.Join(store.StoreLog(randomEntry(random, 202, tooLargeForTheJournal)), store.Close()))
	store, err = OpenStore(dir, testIdentity)
	noError(t, err)
	defer store.Close()
	noError(t, store.StoreLog(randomEntry(random, 203, tooLargeForTheJournal)))
	if got, want := chunkedIndexes(t, store.db), []uint64{202, 203}; !slices.Equal(got, want) {
		t.Errorf("the entries %v have chunks, want %v", got, want)
	}
}

// A large log entry is stored in chunks. If a chunk is missing, changed or added, either GetLog or the verification of
// the entry's checksums fails.
func TestDamagedChunksAreDetected(t *testing.T) {
	second := append(entryKey(1), 0, 0, 0, 1)
	for name, change := range map[string]func(*bbolt.Tx, *bbolt.Bucket) error{
		"a missing chunk": func(_ *bbolt.Tx, chunks *bbolt.Bucket) error { return chunks.Delete(second) },
		"a changed chunk": func(_ *bbolt.Tx, chunks *bbolt.Bucket) error { return chunks.Put(second, make([]byte, chunkBytes)) },
		"a further chunk": func(_ *bbolt.Tx, chunks *bbolt.Bucket) error {
			return chunks.Put(append(entryKey(1), 0, 0, 0, 9), []byte{1})
		},
		"no chunks":        func(_ *bbolt.Tx, chunks *bbolt.Bucket) error { return deleteIndexes(chunks, 1, 1) },
		"a missing bucket": func(tx *bbolt.Tx, _ *bbolt.Bucket) error { return tx.DeleteBucket([]byte(bucketChunks)) },
	} {
		t.Run(name, func(t *testing.T) {
			db := openChunkedBolt(t, filepath.Join(t.TempDir(), BoltFile))
			e := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: bytes.Repeat([]byte("data"), chunkBytes)}
			noError(t, db.StoreLogs(withChecksums([]*raft.Log{e})))
			noError(t, databaseOf(db.store).Update(func(tx *bbolt.Tx) error { return change(tx, tx.Bucket([]byte(bucketChunks))) }))
			var got raft.Log
			if err := db.GetLog(1, &got); err == nil && verifyChecksums(&got) == nil {
				t.Errorf("the damaged entry was read with %d bytes and valid checksums, want an error", len(got.Data))
			}
		})
	}
}
