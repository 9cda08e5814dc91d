package raftfsm

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm/command"
	"holt/raftfsm/guard"
	"holt/raftfsm/journal"
	"holt/raftfsm/peer"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// smallJournalBytes is the capacity of the journal in these tests, which open a directory thousands of times.
const smallJournalBytes = 128 << 10

// runAlone runs a single member with the given log version in dir, and calls use once it is ready.
func runAlone(t *testing.T, dir string, version uint8, use func(*Node)) {
	t.Helper()
	self := Member{Name: "a", RaftAddr: "127.0.0.1:7", URL: "http://127.0.0.1:8"}
	f, err := open(t, FolderConfig{Dir: dir, Name: self.Name, Members: []Member{self}})
	noError(t, err)
	mux, err := peer.Listen(peer.Config{Name: f.Name, Cluster: f.Cluster, LoopbackOnly: true, BindAddr: "127.0.0.1:0", Logger: quiet})
	noError(t, err)
	n, err := Open(Config{
		Name: f.Name, Members: f.Members, RaftAdvertise: self.RaftAddr, Storage: &f.Storage, Mux: mux, Logger: quiet, LogVersion: version,
	})
	noError(t, err)
	_, err = n.Linearizable(t.Context())
	noError(t, err)
	use(n)
	noError(t, errors.Join(n.Close(), f.Close()))
}

// refusesOlderPrograms reports whether the identity file of dir has the field that stops programs before cluster version 9.
func refusesOlderPrograms(t *testing.T, dir string) bool {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(dir, guard.IdentityFile))
	noError(t, err)
	return bytes.Contains(b, []byte("cluster version 9"))
}

// usedDirectory returns a directory with two snapshots, a configuration entry after them, entries in raft.db and in the
// journal, and every key of the stable store.
func usedDirectory(t *testing.T, version uint8) string {
	dir := filepath.Join(t.TempDir(), "data")
	written := 0
	write := func(n *Node, count int) {
		for range count {
			written++
			_, err := n.Propose(t.Context(), &znode.Txn{Ops: []znode.Op{znode.PutOp(znode.MustPath(fmt.Sprintf("/n%d", written)), "value")}})
			noError(t, err)
		}
	}
	runAlone(t, dir, version, func(n *Node) {
		for range 2 {
			write(n, 20)
			noError(t, n.raft.Snapshot().Error())
		}
		self := n.raft.GetConfiguration().Configuration().Servers[0]
		noError(t, n.raft.AddVoter(self.ID, self.Address, 0, 0).Error())
		write(n, 20)
		s := n.cfg.Storage
		noError(t, errors.Join(s.Logs.DeleteRange(1, 10), s.Stable.Set(keyNewFolder, []byte{1}), s.Stable.Set(keyCaughtUp, []byte{1})))
		noError(t, s.Stable.SetUint64(keyVoted, 1))
		for deadline := time.Now().Add(time.Minute); version >= command.VersionOf(znode.Version9Rules) && !refusesOlderPrograms(t, dir); {
			if !n.sleep(time.Millisecond) || time.Now().After(deadline) {
				t.Fatal("the data directory of a new cluster still admits older programs, want it upgraded within a minute")
			}
		}
	})
	store, err := guard.OpenStore(dir, guard.Identity{}) // This moves the journal to raft.db.
	noError(t, err)
	id, err := hex.DecodeString(store.Identity.Store)
	noError(t, errors.Join(err, store.Close()))
	file, err := os.Create(filepath.Join(dir, guard.JournalFile))
	noError(t, err)
	noError(t, errors.Join(journal.Make(file, [journal.IDBytes]byte(id), smallJournalBytes), file.Close()))
	runAlone(t, dir, version, func(n *Node) { write(n, 3) })
	return dir
}

// directoryImage holds the files of a directory by relative path, without their trailing zeros.
type directoryImage map[string]fileImage

type fileImage struct {
	data []byte
	size int64
}

func readImage(t *testing.T, dir string) directoryImage {
	image := make(directoryImage)
	noError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		b, err := os.ReadFile(filepath.Join(dir, name))
		const keptZeros = 64
		image[name] = fileImage{b[:min(len(b), len(bytes.TrimRight(b, "\x00"))+keptZeros)], int64(len(b))}
		return err
	}))
	return image
}

func (image directoryImage) writeTo(t *testing.T, dir string) {
	noError(t, os.RemoveAll(dir))
	for name, file := range image {
		path := filepath.Join(dir, name)
		noError(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, file.data, 0o600), os.Truncate(path, file.size)))
	}
}

// describeDirectory returns everything that a member in dir would act on, serve or send to other members.
func describeDirectory(t *testing.T, dir string) (string, error) {
	f, err := OpenFolder(FolderConfig{Dir: dir, Logger: quiet, Fatal: func(error) {}})
	if err != nil {
		return "", err
	}
	defer f.Close()
	var out strings.Builder
	fmt.Fprintln(&out, f.Name, f.Cluster, f.Members, f.Joined, f.store.HasChecksums())
	for _, key := range []string{keyCurrentTerm, "LastVoteCand", string(keyNewFolder), string(keyCaughtUp), string(keyVoted)} {
		value, err := f.Stable.Get([]byte(key))
		fmt.Fprintln(&out, key, hex.EncodeToString(value), err)
	}
	votedTerm, err := f.Stable.GetUint64([]byte("LastVoteTerm"))
	fmt.Fprintln(&out, votedTerm, err)
	held, err := replay(f.Logs, f.Snaps, dir)
	if err != nil {
		return "", err
	}
	fmt.Fprintf(&out, "%v %d %d %x\n", held.configuration, held.index, held.term, encoded(t, held.view.state))
	first, err := f.Logs.FirstIndex()
	for index := first; index <= held.last && err == nil; index++ {
		var e raft.Log
		err = f.Logs.GetLog(index, &e)
		fmt.Fprintf(&out, "%d %d %d %x %x\n", e.Index, e.Term, e.Type, e.Data, e.Extensions)
	}
	return out.String(), err
}

// bitsToFlip returns a sample of the bit positions in a file. It leaves out long runs of zeros, which are unused space.
// With HOLT_TEST_LONG, the sample is larger, and favors small files and the start of each page,
// where the counts and offsets are.
func bitsToFlip(data []byte, random *rand.Rand) (bits []int) {
	const window, sample, smallFile = 16, 20, 2048
	const pageBytes, pageStart = 4096, 128
	long := tier.LongEnabled()
	for at := range data {
		around := data[max(0, at-window):min(len(data), at+window)]
		switch {
		case bytes.Count(around, []byte{0}) == len(around):
		case long && (len(data) < smallFile || at%pageBytes < pageStart):
			for bit := range 8 {
				bits = append(bits, at*8+bit)
			}
		default:
			bits = append(bits, at*8+random.IntN(8))
		}
	}
	random.Shuffle(len(bits), func(i, j int) { bits[i], bits[j] = bits[j], bits[i] })
	if long {
		return bits[:len(bits)/8]
	}
	return bits[:min(len(bits), max(sample, len(bits)/300))]
}

// expectRefusedOrIntact fails the test unless the damaged directory is described as want, or is refused with an error that
// contains name, both by a start and by CheckFolder. It reports whether the directory was refused.
func expectRefusedOrIntact(t *testing.T, dir, damage, name, want string) (refused bool) {
	t.Helper()
	got, err := describeDirectory(t, dir)
	if err == nil {
		if got != want {
			t.Errorf("%s: the directory opens with other contents, want a refusal or the original contents", damage)
		}
		return false
	}
	for command, err := range map[string]error{"a start": err, "CheckFolder": CheckFolder(dir)} {
		if !errors.As(err, new(*guard.StoreError)) || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %s returned %v, want a StoreError that names %s", damage, command, err, name)
		}
	}
	return true
}

// After a bit flips in any file of a data directory, the directory is either refused or yields the same contents. The
// protection must not depend on the cluster version. The directory at version 8 also differs in that its member has
// joined, its journal is empty, and no older snapshot can replace the newest.
func TestAFlippedBitIsRefusedOrHarmless(t *testing.T) {
	tier.Slow(t)
	seed := tier.SeedRange(t, 1)[0]
	for _, version := range []uint8{8, 9} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			dir := usedDirectory(t, version)
			if got, want := refusesOlderPrograms(t, dir), version == 9; got != want {
				t.Fatalf("the directory refuses older programs: %t, want %t", got, want)
			}
			if version == 8 {
				noError(t, errors.Join(guard.WriteJSON(filepath.Join(dir, JoinFile), sampleJoin()), os.Remove(filepath.Join(dir, MembersFile))))
				f, err := open(t, FolderConfig{Dir: dir})
				noError(t, err)
				noError(t, errors.Join(f.DropOlder(), f.Close()))
			}
			image := readImage(t, dir)
			want, err := describeDirectory(t, dir)
			noError(t, err)
			for name, file := range image {
				bits, refused := bitsToFlip(file.data, rand.New(rand.NewPCG(seed, 0))), 0
				for _, bit := range bits {
					file.data[bit/8] ^= 1 << (bit % 8)
					image.writeTo(t, dir)
					file.data[bit/8] ^= 1 << (bit % 8)
					if expectRefusedOrIntact(t, dir, fmt.Sprintf("%s, byte %d, bit %d", name, bit/8, bit%8), filepath.Base(name), want) {
						refused++
					}
				}
				t.Logf("%s: %d of %d flips were refused", name, refused, len(bits))
			}
		})
	}
}

func TestAFlippedBitInTheNameOfASnapshotIsRefused(t *testing.T) {
	dir := usedDirectory(t, command.LogVersion)
	snapshots := filepath.Join(dir, guard.SnapshotDir)
	names, err := snapshotNames(snapshots)
	noError(t, err)
	for _, n := range names {
		for at := range n.name {
			damaged := []byte(n.name)
			damaged[at] ^= []byte{1, 4, 0x40}[at%3] // None of these bits turns a digit or a hyphen into a slash.
			noError(t, os.Rename(filepath.Join(snapshots, n.name), filepath.Join(snapshots, string(damaged))))
			expectRefusedOrIntact(t, dir, string(damaged), string(damaged), "a refusal")
			noError(t, os.Rename(filepath.Join(snapshots, string(damaged)), filepath.Join(snapshots, n.name)))
		}
	}
}

// A snapshot, from a recovery or from the leader, has replaced the log. If the snapshot directory then disappears,
// OpenFolder fails and names it. Without a log, nothing else shows that the member ever had a state.
func TestADirectoryThatLostTheSnapshotThatReplacedItsLogIsRefused(t *testing.T) {
	for name, replaceLog := range map[string]func(dir string){
		"recovered": func(dir string) { mustRecover(t, dir) },
		"received": func(dir string) {
			f, err := open(t, FolderConfig{Dir: dir})
			noError(t, err)
			_, trans := raft.NewInmemTransport("c:7")
			sink, err := f.Snaps.Create(1, 100, oldTerm, raft.Configuration{}, 1, trans)
			noError(t, err)
			noError(t, errors.Join(sink.Close(), f.Close()))
		},
	} {
		dir, _ := survivorDir(t, dirHistory{entries: 5})
		replaceLog(dir)
		snapshots := filepath.Join(dir, guard.SnapshotDir)
		noError(t, os.Rename(snapshots, filepath.Join(dir, "snapshotr")))
		if _, err := open(t, FolderConfig{Dir: dir}); err == nil || !strings.Contains(err.Error(), snapshots) {
			t.Errorf("%s: OpenFolder() = %v, want an error that names %s", name, err, snapshots)
		}
	}
}

// CheckFolder fails and names the file if any JSON file of a data directory has lost its checksum. The checksum is
// stored in trailing whitespace, which a tool that reformats JSON drops.
func TestAJSONFileWithoutItsChecksumIsRefused(t *testing.T) {
	dir := usedDirectory(t, command.LogVersion)
	image := readImage(t, dir)
	checked := 0
	for name, file := range image {
		if filepath.Ext(name) != ".json" {
			continue
		}
		checked++
		image.writeTo(t, dir)
		path := filepath.Join(dir, name)
		noError(t, os.WriteFile(path, append(bytes.Clone(bytes.TrimSpace(file.data)), '\n'), 0o600))
		if err := CheckFolder(dir); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("CheckFolder() = %v, want an error that names %s", err, path)
		}
	}
	if checked == 0 {
		t.Error("the directory has no JSON file, want at least one to damage")
	}
}

// CheckFolder passes after Readdress and after a recovery, and older versions still cannot open the directory.
func TestOfflineCommandsKeepChecksumsRight(t *testing.T) {
	dir := usedDirectory(t, command.LogVersion)
	_, err := Readdress(dir, []Member{{Name: "a", RaftAddr: "127.0.0.1:9", URL: "http://127.0.0.1:10"}})
	if err := errors.Join(err, CheckFolder(dir)); err != nil {
		t.Fatalf("Readdress() and then CheckFolder() = %v, want nil", err)
	}
	mustRecover(t, dir)
	if err := CheckFolder(dir); err != nil {
		t.Fatalf("CheckFolder() after a recovery = %v, want nil", err)
	}
	if !refusesOlderPrograms(t, dir) {
		t.Error("after Readdress and a recovery, the directory admits older programs, want it to refuse them still")
	}
}

// Readdress and OpenRecovery fail and name the file in which a stored address was altered. Recovery is not tried for a
// damaged snapshot, because it can use the other one. Rewriting a damaged record would give it a valid checksum.
func TestOfflineCommandsRefuseADamagedAddress(t *testing.T) {
	dir := usedDirectory(t, command.LogVersion)
	image := readImage(t, dir)
	checked := 0
	for name, file := range image {
		if !bytes.Contains(file.data, []byte("127.0.0.1:7")) {
			continue
		}
		checked++
		image.writeTo(t, dir)
		path := filepath.Join(dir, name)
		damaged := bytes.ReplaceAll(file.data, []byte("127.0.0.1:7"), []byte("127.0.0.1:6"))
		noError(t, errors.Join(os.WriteFile(path, damaged, 0o600), os.Truncate(path, file.size)))
		_, err := Readdress(dir, []Member{{Name: "a", RaftAddr: "127.0.0.1:9", URL: "http://127.0.0.1:10"}})
		if err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("Readdress() = %v, want an error that names %s", err, path)
		}
		if strings.HasPrefix(name, guard.SnapshotDir) {
			continue // The other snapshot replaces this one.
		}
		if _, err := openTestRecovery(dir); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("OpenRecovery() = %v, want an error that names %s", err, path)
		}
	}
	if checked == 0 {
		t.Error("no file contains the address 127.0.0.1:7, want at least one to damage")
	}
}
