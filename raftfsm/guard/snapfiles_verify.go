package guard

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"holt/internal/base/filename"
)

// SnapshotMetaFile is the library's name for the file that describes a snapshot, including its configuration.
const SnapshotMetaFile = "meta.json"

// The library writes a snapshot's metadata and completes the snapshot in one step, so the checksum of the metadata can only
// be added afterwards. pendingMetaFile exists from before that step until then. It is the temporary file through which the
// metadata is replaced, so it disappears at the same moment as the checksum appears.
const pendingMetaFile = SnapshotMetaFile + tmpSuffix

// snapshotMeta is the contents of a SnapshotMetaFile.
type snapshotMeta struct {
	raft.SnapshotMeta
	CRC []byte // the CRC-64 of the state file
}

// snapshotIDs returns the names of the complete snapshots in the snapshot directory dir, which need not exist.
func snapshotIDs(dir string) (ids []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	for _, e := range entries {
		if e.IsDir() && !strings.HasSuffix(e.Name(), tmpSuffix) && !isStray(dir, e.Name()) {
			ids = append(ids, e.Name())
		}
	}
	return ids, nil
}

// isStray reports whether a directory among the snapshots is one that the member did not create: a copy of another one, or
// something like lost+found. A snapshot whose own name was damaged is neither.
func isStray(dir, name string) bool {
	b, err := readSmallFile(filename.Join(dir, name, SnapshotMetaFile), maxJSONFileBytes)
	if err != nil {
		_, stateErr := os.Lstat(filename.Join(dir, name, stateFile))
		return stateErr != nil && !unicode.IsDigit(rune(name[0]))
	}
	var meta struct{ ID string }
	if json.Unmarshal(b, &meta) != nil || meta.ID == name {
		return false
	}
	original, err := readSmallFile(filename.Join(dir, filepath.Base(meta.ID), SnapshotMetaFile), maxJSONFileBytes)
	return err == nil && bytes.Equal(bytes.TrimSpace(original), bytes.TrimSpace(b)) // Only the original may have got its checksum.
}

// checksumPending reports whether the metadata of the snapshot at path is about to get its checksum.
func checksumPending(path string) bool {
	_, err := os.Lstat(filename.Join(path, pendingMetaFile))
	return err == nil
}

// finishedSnapshotMetaFiles returns the paths of the metadata files in the data directory dir that no one is about to replace.
func finishedSnapshotMetaFiles(dir string) (paths []string, err error) {
	ids, err := snapshotIDs(filename.Join(dir, SnapshotDir))
	for _, id := range ids {
		if path := filename.Join(dir, SnapshotDir, id); !checksumPending(path) {
			paths = append(paths, filename.Join(path, SnapshotMetaFile))
		}
	}
	return paths, err
}

// Snapshots returns the directory's snapshot store, which requires checksums whenever the directory does. It adds those that a
// crash left pending, and returns a *StoreError if the name of a snapshot is damaged.
func (s *Store) Snapshots(retain int, logger hclog.Logger) (*SnapFiles, error) {
	snaps, err := NewSnapFiles(s.dir, retain, logger)
	if err != nil {
		return nil, err
	}
	snaps.checksumRequired = s.HasChecksums
	snaps.checkDir = s.CheckDir
	ids, err := snapshotIDs(snaps.dir)
	for _, id := range ids {
		path := filename.Join(snaps.dir, id)
		// The name is the only evidence of how far a snapshot reaches if it cannot be read, so it has to be right.
		if _, err := snaps.readMeta(id); errors.Is(err, errSnapshotName) {
			return nil, err
		}
		if !checksumPending(path) {
			continue
		}
		if err := addFileChecksum(s.files, filename.Join(path, SnapshotMetaFile)); err != nil && !isCleanDiskFull(err) {
			return nil, err
		}
	}
	return snaps, err
}

var errSnapshotName = errors.New("the name of the snapshot does not match its metadata")

// isAnotherName reports whether name differs from original by more than one damaged byte.
func isAnotherName(name, original string) bool {
	for i := range min(len(name), len(original)) {
		if name[i] != original[i] {
			return name[i+1:] != original[i+1:]
		}
	}
	return name != original
}

// readMeta returns the verified metadata of a snapshot.
func (s *SnapFiles) readMeta(id string) (*snapshotMeta, error) {
	path := filename.Join(s.dir, id, SnapshotMetaFile)
	required := s.checksumRequired() && !checksumPending(filename.Dir(path)) // This must be decided before the file is read.
	b, err := readJSONFile(path, required)
	if err != nil {
		return nil, err
	}
	meta := new(snapshotMeta)
	decoder := json.NewDecoder(bytes.NewReader(b))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(meta); err != nil {
		return nil, refuse(ReasonDamaged, path, err, "the file is damaged")
	}
	if isAnotherName(id, meta.ID) && strings.HasPrefix(meta.ID, fmt.Sprintf("%d-%d-", meta.Term, meta.Index)) {
		return nil, refuse(ReasonCopy, filename.Dir(path), errSnapshotName, "the directory is a copy of snapshot %s, which no longer exists", meta.ID)
	}
	if meta.ID != id || !strings.HasPrefix(id, fmt.Sprintf("%d-%d-", meta.Term, meta.Index)) {
		return nil, refuse(ReasonDamaged, path, errSnapshotName, "it describes snapshot %q with term %d and index %d", meta.ID, meta.Term, meta.Index)
	}
	if meta.Version != raft.SnapshotVersionMax || meta.ConfigurationIndex > meta.Index {
		return nil, refuse(ReasonDamaged, path, nil, "the file has version %d and a configuration from index %d", meta.Version, meta.ConfigurationIndex)
	}
	return meta, nil
}

// List returns the snapshots whose metadata is intact, newest first.
func (s *SnapFiles) List() ([]*raft.SnapshotMeta, error) {
	ids, err := snapshotIDs(s.dir)
	var list []*raft.SnapshotMeta
	for _, id := range ids {
		if meta, err := s.readMeta(id); err == nil {
			list = append(list, &meta.SnapshotMeta)
		} else if !errors.Is(err, os.ErrNotExist) {
			s.logger.Warn("failed to read metadata", "name", id, "error", err)
		}
	}
	slices.SortFunc(list, func(a, b *raft.SnapshotMeta) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), cmp.Compare(b.ID, a.ID))
	})
	return list[:min(len(list), s.retain)], err
}

// Check examines the snapshots of a running member without reading their data. missing is an error if no complete snapshot
// reaches the given index, which is 0 if none is needed. misnamed is an error if the name of a directory would stop a start.
func (s *SnapFiles) Check(index uint64) (missing, misnamed error) {
	if missing, misnamed = s.check(index); missing == nil && misnamed == nil {
		return nil, nil
	}
	// The member may have deleted a snapshot after the directory was listed. Its successor exists by then.
	return s.check(index)
}

func (s *SnapFiles) check(index uint64) (missing, misnamed error) {
	ids, err := snapshotIDs(s.dir)
	found := index == 0 || isInconclusive(err)
	for _, id := range ids {
		meta, err := s.readMeta(id)
		switch {
		case errors.Is(err, errSnapshotName):
			misnamed = EvidenceOfDamage(err)
		case err != nil:
			found = found || isInconclusive(err)
		case meta.Index >= index:
			info, err := os.Stat(filename.Join(s.dir, id, stateFile))
			found = found || isInconclusive(err) || err == nil && info.Size() == meta.Size
		}
	}
	if !found {
		missing = fmt.Errorf("%s has no complete snapshot up to entry %d", s.dir, index)
	}
	return missing, misnamed
}

// isInconclusive reports whether err only means that a file cannot be examined at the moment.
func isInconclusive(err error) bool {
	return err != nil && !isMissing(err) && EvidenceOfDamage(err) == nil
}

// Open verifies a snapshot and returns a reader of its data, which verifies it again. Sending a large snapshot takes long
// enough for its pages to be read from the disk a second time.
func (s *SnapFiles) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, err := s.readMeta(id)
	if err != nil {
		return nil, nil, err
	}
	path := filename.Join(s.dir, id, stateFile)
	if info, err := os.Stat(path); err == nil && info.Size() != meta.Size {
		return nil, nil, fmt.Errorf("%s has %d bytes, but %s says %d", path, info.Size(), SnapshotMetaFile, meta.Size)
	}
	_, state, err := s.FileSnapshotStore.Open(id)
	if err != nil {
		return nil, nil, fmt.Errorf("%s cannot be verified against %s: %w", path, SnapshotMetaFile, err)
	}
	sum := crc64.New(crc64.MakeTable(crc64.ECMA))
	return &meta.SnapshotMeta, &verifyingReader{ReadCloser: state, path: path, left: meta.Size, sum: sum, want: meta.CRC}, nil
}

// verifyingReader reads a snapshot's data, and withholds the last bytes if the checksum does not match. A member that
// receives the snapshot then discards it as incomplete. Otherwise it would store the snapshot and drop its own log before it
// found the damage.
type verifyingReader struct {
	io.ReadCloser
	path string
	left int64
	sum  hash.Hash64
	want []byte
}

func (r *verifyingReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	r.sum.Write(p[:n])
	r.left -= int64(n)
	if (r.left <= 0 || err == io.EOF) && !bytes.Equal(r.sum.Sum(nil), r.want) {
		return 0, fmt.Errorf("%s: %w", r.path, errFileChecksum)
	}
	return n, err
}

// Verify reads all snapshots and returns a *StoreError for the first that is damaged.
func (s *SnapFiles) Verify() error {
	ids, err := snapshotIDs(s.dir)
	for _, id := range ids {
		_, state, err := s.Open(id)
		if _, refused := errors.AsType[*StoreError](err); refused {
			return err
		}
		if err != nil {
			return refuse(ReasonDamaged, filename.Join(s.dir, id), err, "the snapshot is damaged")
		}
		if err := state.Close(); err != nil {
			return err
		}
	}
	return err
}
