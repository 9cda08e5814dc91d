package guard

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"holt/tests/tier"
)

// asOlderProgram changes raft.db in the way that a program before cluster version 9 would. Such a program first writes marks
// without their extension.
func asOlderProgram(t *testing.T, dir string, change func(Raw)) {
	t.Helper()
	const slots, slotBytes, olderMarksBytes = 16, 4096, 68
	store, err := OpenStore(dir, testIdentity) // This moves the journal to raft.db.
	noError(t, err)
	noError(t, store.Close())
	damage(t, filepath.Join(dir, JournalFile), func(b []byte) []byte {
		for slot := range slots {
			clear(b[slot*slotBytes+olderMarksBytes : (slot+1)*slotBytes])
		}
		return b
	})
	db, _, err := openBoltStore(filepath.Join(dir, BoltFile))
	noError(t, err)
	change(db)
	noError(t, db.Close())
}

// checksummedDirectory returns a directory with the entries 1 to 200 and term 3, all with checksums.
func checksummedDirectory(t *testing.T) string {
	t.Helper()
	dir := usedDirectory(t)
	store, err := OpenStore(dir, testIdentity)
	noError(t, err)
	noError(t, errors.Join(store.AddChecksums(nil), store.Close()))
	return dir
}

func TestHeaderChecksumIsCRC32C(t *testing.T) {
	e := &raft.Log{Index: 0x0102030405060708, Term: 0x1112131415161718, Type: raft.LogBarrier}
	b := append(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, e.Index), e.Term), byte(e.Type))
	if got, want := headerChecksum(e), crc32.Checksum(b, castagnoli); got != want {
		t.Errorf("headerChecksum() = %#x, want %#x", got, want)
	}
}

// After a version without checksums has changed the log or the vote, the store opens and reports that it has no checksums.
// AddChecksums restores them, and the log passes verification.
func TestWritesOfAnOlderProgramAreNotMistakenForDamage(t *testing.T) {
	for name, change := range map[string]func(Raw) error{
		"append":   func(db Raw) error { return db.StoreLogs(entries(201, 3000, 2)) },
		"truncate": func(db Raw) error { return db.DeleteRange(150, 200) },
		"replace":  func(db Raw) error { return errors.Join(db.DeleteRange(150, 200), db.StoreLogs(entries(150, 160, 3))) },
		"compact":  func(db Raw) error { return db.DeleteRange(1, 190) },
		"empty":    func(db Raw) error { return db.DeleteRange(1, 200) },
		"vote": func(db Raw) error {
			return errors.Join(db.SetUint64([]byte(keyCurrentTerm), 9), db.Set([]byte(keyVote), encodeVote(9, []byte("b"))))
		},
		"readdress": func(db Raw) error {
			e := withChecksums([]*raft.Log{{Index: 201, Term: 1, Type: raft.LogConfiguration, Data: []byte("old address")}})[0]
			e.Data = []byte("new address")
			return db.StoreLog(e)
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := checksummedDirectory(t)
			asOlderProgram(t, dir, func(db Raw) {
				if term, err := db.GetUint64([]byte(keyCurrentTerm)); err != nil || term != 3 {
					t.Errorf("the older program reads term %d (%v), want 3", term, err)
				}
				noError(t, change(db))
			})
			for _, want := range []bool{false, true} {
				store, err := OpenStore(dir, testIdentity)
				if err != nil {
					t.Fatalf("OpenStore() after the older program's change = %v, want nil", err)
				}
				if store.HasChecksums() != want {
					t.Errorf("HasChecksums() = %t, want %t", !want, want)
				}
				if err := errors.Join(store.AddChecksums(nil), store.VerifyLog(nil), store.Close()); err != nil {
					t.Fatalf("AddChecksums(), VerifyLog() and Close() = %v, want nil", err)
				}
			}
		})
	}
}

// AddChecksums is interrupted while it rewrites the log, before a rename and at a directory sync, each time with a
// power loss. RefuseOlderPrograms fails until a later call has completed, after which the log and a JSON file pass
// verification.
func TestAddChecksumsResumesAfterAnInterruption(t *testing.T) {
	const last = 3 * rewriteEntries
	dir := checksummedDirectory(t)
	asOlderProgram(t, dir, func(db Raw) {
		noError(t, errors.Join(db.StoreLogs(entries(201, last, 1)), db.SetUint64([]byte(keyCurrentTerm), 4)))
	})
	noError(t, os.WriteFile(filepath.Join(dir, "list.json"), []byte("[]\n"), 0o600))
	reads := 0
	killedInTheLog := func(*raft.Log) error {
		if reads++; reads > last+2*rewriteEntries { // The whole log is read once before it is rewritten.
			return errKilled
		}
		return nil
	}
	for i, c := range []struct {
		disk  *volatileFiles
		check func(*raft.Log) error
	}{{&volatileFiles{}, killedInTheLog}, {&volatileFiles{early: true}, nil}, {&volatileFiles{killAtSync: true, syncsBeforeKill: 1}, nil}} {
		store, err := openStore(c.disk, dir, testIdentity)
		if err != nil {
			t.Fatalf("openStore() before interruption %d = %v, want nil", i, err)
		}
		if err := store.AddChecksums(c.check, "list.json"); !errors.Is(err, errKilled) {
			t.Fatalf("interruption %d: AddChecksums() = %v, want %v", i, err, errKilled)
		}
		if store.RefuseOlderPrograms() == nil {
			t.Fatalf("interruption %d: RefuseOlderPrograms() succeeded, want an error until AddChecksums has completed", i)
		}
		noError(t, store.Close())
		c.disk.losePower(t)
	}
	store, err := OpenStore(dir, testIdentity)
	if err != nil {
		t.Fatalf("OpenStore() after the last interruption = %v, want nil", err)
	}
	if err := errors.Join(store.AddChecksums(nil, "list.json"), store.RefuseOlderPrograms(), store.Close()); err != nil {
		t.Fatalf("AddChecksums(), RefuseOlderPrograms() and Close() after the interruptions = %v, want nil", err)
	}
	err = CheckFolder(dir, func(s *Store) error {
		_, err := s.ReadJSON(filepath.Join(dir, "list.json"))
		return errors.Join(err, s.VerifyLog(nil))
	})
	if err != nil {
		t.Errorf("verifying the log and the JSON file after the interruptions = %v, want nil", err)
	}
}

// fullFiles is a disk that has no space for a new name while full is set.
type fullFiles struct {
	osFiles
	full bool
}

func (f *fullFiles) Rename(from, to string) error {
	if f.full {
		return &os.PathError{Op: "write", Path: from, Err: syscall.ENOSPC}
	}
	return os.Rename(from, to)
}

// On a full disk, AddChecksums fails with ErrNoSpace and leaves the store usable. It succeeds once there is space.
func TestAFullDiskOnlyDelaysTheChecksums(t *testing.T) {
	dir, disk := usedDirectory(t), &fullFiles{full: true}
	noError(t, os.WriteFile(filepath.Join(dir, "list.json"), []byte("[]\n"), 0o600))
	store, err := openStore(disk, dir, testIdentity)
	noError(t, err)
	defer store.Close()
	if err := store.AddChecksums(nil, "list.json"); !errors.Is(err, ErrNoSpace) || store.HasChecksums() {
		t.Fatalf("on a full disk, AddChecksums() = %v and HasChecksums() = %t, want %v and false", err, store.HasChecksums(), ErrNoSpace)
	}
	if err := guardStores(t, Config{Raw: store}).StoreLogs(entries(201, 210, 1)); err != nil {
		t.Fatalf("StoreLogs() after AddChecksums ran out of space = %v, want nil", err)
	}
	disk.full = false
	if err := errors.Join(store.AddChecksums(nil, "list.json"), store.RefuseOlderPrograms(), store.VerifyLog(nil)); err != nil {
		t.Fatalf("AddChecksums(), RefuseOlderPrograms() and VerifyLog() with free space = %v, want nil", err)
	}
}

// After RefuseOlderPrograms, an entry or a term without a checksum fails verification, even if the journal suggests that
// an older version wrote it.
func TestAnUpgradedDirectoryRequiresChecksums(t *testing.T) {
	for name, change := range map[string]func(Raw) error{
		"an entry": func(db Raw) error { return db.StoreLogs(entries(100, 100, 1)) },
		"the term": func(db Raw) error { return db.SetUint64([]byte(keyCurrentTerm), 3) },
	} {
		dir := checksummedDirectory(t)
		store, err := OpenStore(dir, testIdentity)
		noError(t, err)
		noError(t, errors.Join(store.RefuseOlderPrograms(), store.Close()))
		asOlderProgram(t, dir, func(db Raw) { noError(t, change(db)) })
		if err := CheckFolder(dir, func(s *Store) error { return s.VerifyLog(nil) }); !errors.Is(err, errNoChecksum) {
			t.Errorf("%s without a checksum: CheckFolder() = %v, want %v", name, err, errNoChecksum)
		}
	}
}

func TestOpenStoreRefusesABoltFileThatLostItsLastEntry(t *testing.T) {
	dir := checksummedDirectory(t)
	db, err := openBolt(osFiles{}, filepath.Join(dir, BoltFile))
	noError(t, err)
	noError(t, errors.Join(db.DeleteRange(200, 200), db.Close()))
	_, err = OpenStore(dir, testIdentity)
	if refused, ok := errors.AsType[*StoreError](err); !ok || filepath.Base(refused.Path) != BoltFile {
		t.Errorf("OpenStore() = %v, want a StoreError for %s", err, BoltFile)
	}
}

// If the key of the stored vote is damaged while the store is open, reading the vote reports a fatal error and not a
// missing key. Raft reads the vote for every vote request, so a check at startup is not enough.
func TestAVoteThatDisappearsWhileTheMemberRunsIsFatal(t *testing.T) {
	dir := checksummedDirectory(t)
	store, err := OpenStore(dir, testIdentity)
	noError(t, err)
	defer store.Close()
	noError(t, store.Set([]byte(keyVote), encodeVote(3, []byte("b"))))
	path := filepath.Join(dir, BoltFile)
	b, err := os.ReadFile(path)
	noError(t, err)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	noError(t, err)
	_, err = file.WriteAt([]byte("HoltVotd"), int64(bytes.Index(b, []byte(keyVote))))
	noError(t, errors.Join(err, file.Close()))

	g := guardStores(t, Config{Raw: store})
	if _, err := g.disk.Get([]byte(keyVote)); errors.Is(err, errKeyNotFound) || len(g.fatal) != 1 {
		t.Errorf("Get() = %v with the fatal errors %v, want one fatal error and a result other than %v", err, g.fatal, errKeyNotFound)
	}
}

// inspectBolt reports no damage and no gap after any of 100 random appends, deletions and shrinks. It relies on details of
// bbolt's file layout, which must not cause a false alarm.
func TestInspectionAcceptsEveryFileThatBoltWrites(t *testing.T) {
	tier.Slow(t)
	seed := tier.SeedRange(t, 1)[0]
	random := rand.New(rand.NewPCG(seed, 0))
	dir := t.TempDir()
	path, copied := filepath.Join(dir, BoltFile), filepath.Join(dir, "copy")
	db, err := openBolt(osFiles{}, path)
	noError(t, err)
	defer db.Close()
	first, next := uint64(1), uint64(1)
	for step := range 100 {
		cut := first + random.Uint64N(next-first+1)
		switch random.IntN(8) {
		case 0:
			noError(t, db.DeleteRange(0, cut-1))
			first = cut
		case 1:
			noError(t, db.DeleteRange(cut, next))
			next = cut
		case 2:
			noError(t, db.Shrink())
		default:
			batch := entries(next, next+random.Uint64N(400), 1)
			for _, e := range batch {
				e.Data = make([]byte, random.IntN(1<<random.IntN(14)))
			}
			noError(t, db.StoreLogs(batch))
			next += uint64(len(batch))
		}
		size, err := highWaterBytes(path)
		noError(t, err)
		b, err := os.ReadFile(path) // The original is locked.
		noError(t, errors.Join(err, os.WriteFile(copied, b[:size], 0o600)))
		if contents, err := inspectBolt(copied); err != nil || contents.gap != (logGap{}) {
			t.Fatalf("seed %d, step %d: inspectBolt() found the gap %v and returned %v, want no gap and no error", seed, step, contents.gap, err)
		}
	}
}

// countingTransport counts the appends that it would send.
type countingTransport struct {
	*raft.InmemTransport
	appends int
}

func (c *countingTransport) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, _ *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	c.appends++
	resp.Success = true
	return nil
}

func transportOver(t *testing.T, logs *Logs) (*Transport, *countingTransport) {
	_, inmem := raft.NewInmemTransport("a")
	inner := &countingTransport{InmemTransport: inmem}
	trans, err := NewTransport(TransportConfig{Inner: inner, Stall: &Stall{}, Logs: logs})
	noError(t, err)
	t.Cleanup(func() { noError(t, trans.Close()) })
	return trans, inner
}

// checkValue stands in for the checksum inside a command.
func checkValue(e *raft.Log) error {
	if e.Type == raft.LogCommand && string(e.Data) != "an intact value" {
		return errors.New("the value is damaged")
	}
	return nil
}

// The type, term or data of a stored log entry changes in memory. GetLog or AppendEntries fails, one fatal error is
// reported, and nothing is sent to the follower.
func TestAnEntryDamagedInMemoryIsFatalAndIsNotSent(t *testing.T) {
	for name, c := range map[string]struct {
		cacheBytes    int
		before, after func(*guarded, *raft.Log) // before and after Raft has read the entry
	}{
		"the type in the cache":            {before: func(g *guarded, _ *raft.Log) { g.store.(*cache).at(1).Type = raft.LogNoop }},
		"the term in the cache":            {before: func(g *guarded, _ *raft.Log) { g.store.(*cache).at(1).Term++ }},
		"the data in the cache":            {before: func(_ *guarded, e *raft.Log) { e.Data[12] ^= 1 }},
		"the data in the journal's memory": {cacheBytes: 1, before: func(_ *guarded, e *raft.Log) { e.Data[12] ^= 1 }},
		"the type in a repeated append":    {after: func(_ *guarded, e *raft.Log) { e.Type = raft.LogNoop }},
	} {
		t.Run(name, func(t *testing.T) {
			store, err := OpenStore(t.TempDir(), testIdentity)
			noError(t, err)
			defer store.Close()
			noError(t, store.AddChecksums(nil))
			g := guardStores(t, Config{Raw: store, CheckEntry: checkValue, CacheBytes: c.cacheBytes})
			trans, inner := transportOver(t, g.Logs)
			stored, read := &raft.Log{Index: 1, Term: 1, Data: []byte("an intact value")}, new(raft.Log)
			noError(t, g.StoreLog(stored))
			if c.before != nil {
				c.before(g, stored)
			}
			if err = g.GetLog(1, read); err == nil {
				if read.Term != stored.Term || read.Type != stored.Type {
					t.Errorf("GetLog() = %+v, want an error for the damaged term or type", read)
				}
				if c.after != nil {
					c.after(g, read)
				}
				err = trans.AppendEntries("b", "b", &raft.AppendEntriesRequest{Entries: []*raft.Log{read}}, &raft.AppendEntriesResponse{})
			}
			if err == nil || inner.appends != 0 || len(g.fatal) != 1 {
				t.Errorf("reading and sending the damaged entry gave the error %v, %d appends and the fatal errors %v; want an error, no append and one fatal error", err, inner.appends, g.fatal)
			}
		})
	}
}

// An append with a damaged entry gets an error that names the leader. It does not reach Raft and is not fatal for the
// receiver. A leader of an older release does not verify the entries that it sends.
func TestADamagedEntryFromTheLeaderIsRefused(t *testing.T) {
	g := guardStores(t, Config{Raw: raft.NewInmemStore(), CheckEntry: checkValue})
	trans, _ := transportOver(t, g.Logs)
	wrongType := withChecksums([]*raft.Log{{Index: 1, Term: 1, Data: []byte("an intact value")}})[0]
	wrongType.Type = raft.LogNoop
	for _, e := range []*raft.Log{wrongType, {Index: 1, Term: 1, Data: []byte("a damaged value")}} {
		responses := make(chan raft.RPCResponse, 1)
		req := &raft.AppendEntriesRequest{ID: []byte("b"), Entries: []*raft.Log{e}}
		go func() { _ = trans.Submit(raft.RPC{Command: req, RespChan: responses}) }()
		select {
		case <-trans.Consumer():
			t.Errorf("Raft received the damaged entry %+v, want it refused", e)
		case r := <-responses:
			if r.Error == nil || !strings.Contains(r.Error.Error(), `member "b"`) || len(g.fatal) > 0 {
				t.Errorf("an append of the damaged entry %+v got the error %v and caused the fatal errors %v, want only an error that names the leader", e, r.Error, g.fatal)
			}
		}
	}
}

// storeSnapshot stores a snapshot with the given data in an open directory, and returns its ID.
func storeSnapshot(t *testing.T, store *Store, data []byte) (*SnapFiles, string) {
	snaps, err := store.Snapshots(2, hclog.NewNullLogger())
	noError(t, err)
	_, trans := raft.NewInmemTransport("a")
	sink, err := snaps.Create(1, 100, 1, raft.Configuration{}, 1, trans)
	noError(t, err)
	_, err = sink.Write(data)
	noError(t, errors.Join(err, sink.Close()))
	return snaps, sink.ID()
}

// If a snapshot's file is damaged after Open, reading it fails with a checksum error before all bytes are returned.
func TestASnapshotDamagedWhileItIsSentStaysIncomplete(t *testing.T) {
	dir := checksummedDirectory(t)
	store, err := OpenStore(dir, testIdentity)
	noError(t, err)
	defer store.Close()
	data := bytes.Repeat([]byte("snapshot"), 10_000)
	snaps, id := storeSnapshot(t, store, data)
	_, intact, err := snaps.Open(id)
	noError(t, err)
	defer intact.Close()
	if sent, err := io.ReadAll(intact); err != nil || !bytes.Equal(sent, data) {
		t.Errorf("before the damage, %d of %d bytes were sent with the error %v, want all of them", len(sent), len(data), err)
	}
	_, r, err := snaps.Open(id)
	noError(t, err)
	defer r.Close()
	damage(t, SnapshotFile(dir, id), func(b []byte) []byte { b[len(b)/2] ^= 1; return b })
	if sent, err := io.Copy(io.Discard, r); !errors.Is(err, errFileChecksum) || sent >= int64(len(data)) {
		t.Errorf("%d of %d bytes were sent with the error %v, want fewer and %v", sent, len(data), err, errFileChecksum)
	}
}

// The process dies after the Raft library has completed a snapshot, but before its checksum is written. Reopening the
// snapshot store adds the checksum and lists the snapshot.
func TestASnapshotGetsItsChecksumAfterACrash(t *testing.T) {
	dir := checksummedDirectory(t)
	store, err := OpenStore(dir, testIdentity)
	noError(t, err)
	defer store.Close()
	snaps, _ := storeSnapshot(t, store, nil)
	_, trans := raft.NewInmemTransport("a")
	sink, err := snaps.Create(1, 150, 1, raft.Configuration{}, 1, trans)
	noError(t, err)
	interrupted := sink.(*fileSink)
	noError(t, errors.Join(interrupted.SnapshotSink.Close(), interrupted.state.Close())) // The process dies after the library's part.

	snaps, err = store.Snapshots(2, hclog.NewNullLogger())
	if err != nil {
		t.Fatalf("Snapshots() after the crash = %v, want nil", err)
	}
	list, err := snaps.List()
	if err != nil {
		t.Fatalf("List() after the crash = %v, want nil", err)
	}
	listed := slices.ContainsFunc(list, func(m *raft.SnapshotMeta) bool { return m.Index == 150 })
	if !listed || checksumPending(interrupted.path) {
		t.Errorf("after the crash, the snapshot is listed = %t and checksumPending() = %t, want true and false", listed, checksumPending(interrupted.path))
	}
}

// A stored term is refused if its checksum is wrong. Without a checksum, it must not be older than the log or the vote.
func TestADamagedTermIsRefused(t *testing.T) {
	tier.Slow(t)
	key := []byte(keyCurrentTerm)
	for name, change := range map[string]func(Raw) error{
		"a wrong checksum":   func(db Raw) error { return db.Set(key, make([]byte, 8+crc32.Size)) },
		"older than the log": func(db Raw) error { return db.SetUint64(key, 0) },
		"older than the vote": func(db Raw) error {
			return errors.Join(db.SetUint64(key, 3), db.Set([]byte(keyVote), encodeVote(4, []byte("b"))))
		},
	} {
		dir := checksummedDirectory(t)
		asOlderProgram(t, dir, func(db Raw) { noError(t, change(db)) })
		err := CheckFolder(dir, func(s *Store) error { return s.VerifyLog(nil) })
		if refused, ok := errors.AsType[*StoreError](err); !ok || refused.Reason != ReasonDamaged {
			t.Errorf("%s: CheckFolder() = %v, want damage", name, err)
		}
	}
}

// A gap in the log, or a log that a snapshot has replaced, is damage unless the newest snapshot covers the missing entries.
func TestMissingEntriesNeedASnapshot(t *testing.T) {
	dir := usedDirectory(t)
	asOlderProgram(t, dir, func(db Raw) { noError(t, db.DeleteRange(50, 100)) })
	store, err := OpenStore(dir, testIdentity)
	noError(t, err)
	defer store.Close()
	wantRequired := func(index uint64) {
		t.Helper()
		if store.CheckNewestSnapshot(index-1) == nil {
			t.Errorf("CheckNewestSnapshot(%d) = nil, want an error", index-1)
		}
		noError(t, errors.Join(store.CheckNewestSnapshot(index), store.VerifyLog(nil)))
	}
	wantRequired(100)
	noError(t, guardStores(t, Config{Raw: store}).Boundary(200, 2))
	wantRequired(200)
}

// An intact entry that is stored under another index is never returned.
func TestAMisplacedEntryIsFatal(t *testing.T) {
	raw := raft.NewInmemStore()
	stored := withChecksums(entries(1, 2, 1))
	noError(t, raw.StoreLogs(stored))
	*stored[0] = *stored[1]
	g := guardStores(t, Config{Raw: raw})
	if err := g.GetLog(1, new(raft.Log)); err == nil || len(g.fatal) != 1 {
		t.Errorf("GetLog() = %v with the fatal errors %v, want an error and one fatal error", err, g.fatal)
	}
}

// Damage to the key of a log entry is found, whether the key is in a leaf or in a branch of raft.db.
func TestInspectionFindsADamagedKey(t *testing.T) {
	const first, last = 0x7a7a7a00, 0x7a7a7a7a // These keys resemble no other bytes in the file.
	path := filepath.Join(t.TempDir(), BoltFile)
	db, err := openBolt(osFiles{}, path)
	noError(t, err)
	noError(t, errors.Join(db.StoreLogs(entries(first, last, 1)), db.Close()))
	size, err := highWaterBytes(path)
	noError(t, errors.Join(err, os.Truncate(path, size)))
	intact, err := os.ReadFile(path)
	noError(t, err)
	for _, index := range []uint64{first, last} { // Only the first key is repeated in a branch.
		noError(t, os.WriteFile(path, bytes.Replace(intact, entryKey(index), entryKey(index-1), 1), 0o600))
		if _, err := inspectBolt(path); err == nil {
			t.Errorf("inspectBolt() accepted a damaged key of entry %#x", index)
		}
	}
}
