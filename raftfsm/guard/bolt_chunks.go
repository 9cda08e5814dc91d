package guard

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// bbolt keeps up to four values in its last leaf, however large they are, and rewrites that leaf with every append. An entry
// of several MiB would thus be written five times, and raft-boltdb copies it twice more while it encodes it.
//
// From cluster version 9 on, the data of a large entry is therefore cut into chunks, which have a bucket of their own. The
// entry's record in the log has no data, and chunkedType marks its type. A record and its chunks change in the same
// transaction. The chunks need no checksums, because those of the entry cover its data.
const (
	bucketChunks = "data"
	// minChunkedBytes is the size from which the data of an entry is stored in chunks.
	minChunkedBytes = 16 << 10
	// chunkBytes is the size of a full chunk. Two of them fill a leaf of 128 KiB, including its headers and keys.
	chunkBytes = 65500
	// chunkKeyBytes is the size of a chunk's key: the entry's index (8 bytes) and the chunk's number (4), both big-endian.
	chunkKeyBytes = 12

	chunkedType raft.LogType = 0x80
)

// recordFormat is the encoding that raft-boltdb uses for an entry.
var recordFormat = func() *codec.MsgpackHandle {
	format := new(codec.MsgpackHandle)
	format.TimeNotBuiltin = true
	return format
}()

func entryKey(index uint64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 0, chunkKeyBytes), index)
}

func needsChunks(e *raft.Log) bool { return len(e.Data) >= minChunkedBytes }

// storeWithChunks stores entries of any size.
func storeWithChunks(tx *bbolt.Tx, entries []*raft.Log) error {
	chunks, err := tx.CreateBucketIfNotExists([]byte(bucketChunks))
	if err != nil {
		return err
	}
	logs, encoder := tx.Bucket([]byte(bucketLogs)), codec.NewEncoderBytes(new([]byte), recordFormat)
	for _, e := range entries {
		record := *e
		if needsChunks(e) {
			if err := replaceChunks(chunks, e); err != nil {
				return err
			}
			record.Type, record.Data = e.Type|chunkedType, nil
		}
		var encoded []byte // bbolt keeps a reference to it until the commit.
		encoder.ResetBytes(&encoded)
		if err := encoder.Encode(&record); err != nil {
			return err
		}
		if err := logs.Put(entryKey(e.Index), encoded); err != nil {
			return err
		}
	}
	return nil
}

// replaceChunks stores the data of e in place of any chunks that its index had before.
func replaceChunks(chunks *bbolt.Bucket, e *raft.Log) error {
	if err := deleteIndexes(chunks, e.Index, e.Index); err != nil {
		return err
	}
	var number uint32
	for chunk := range slices.Chunk(e.Data, chunkBytes) {
		if err := chunks.Put(binary.BigEndian.AppendUint32(entryKey(e.Index), number), chunk); err != nil {
			return err
		}
		number++
	}
	return nil
}

// readWithChunks reads an entry of any size.
func readWithChunks(tx *bbolt.Tx, index uint64, out *raft.Log) error {
	encoded := tx.Bucket([]byte(bucketLogs)).Get(entryKey(index))
	if encoded == nil {
		return raft.ErrLogNotFound
	}
	*out = raft.Log{}
	if err := codec.NewDecoder(bytes.NewReader(encoded), recordFormat).Decode(out); err != nil || out.Type&chunkedType == 0 {
		return err
	}
	chunks := tx.Bucket([]byte(bucketChunks))
	if chunks == nil {
		return errors.New("the data of the entry is missing")
	}
	var parts [][]byte
	for _, chunk := range withIndexes(chunks, index, index) {
		parts = append(parts, chunk)
	}
	out.Type, out.Data = out.Type&^chunkedType, bytes.Join(parts, nil)
	return nil
}

// deleteWithChunks deletes the entries from lo to hi, inclusive, whatever their size.
func deleteWithChunks(tx *bbolt.Tx, lo, hi uint64) error {
	if chunks := tx.Bucket([]byte(bucketChunks)); chunks != nil {
		if err := deleteIndexes(chunks, lo, hi); err != nil {
			return err
		}
	}
	return deleteIndexes(tx.Bucket([]byte(bucketLogs)), lo, hi)
}

// withIndexes returns the keys and values of a bucket whose keys start with an index from lo to hi, inclusive.
func withIndexes(bucket *bbolt.Bucket, lo, hi uint64) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		cursor := bucket.Cursor()
		key, value := cursor.Seek(entryKey(lo))
		for key != nil && binary.BigEndian.Uint64(key) <= hi && yield(key, value) {
			key, value = cursor.Next()
		}
	}
}

// deleteIndexes collects the keys before it deletes them, because a cursor may skip the key after a deleted one.
func deleteIndexes(bucket *bbolt.Bucket, lo, hi uint64) error {
	var keys [][]byte
	for key := range withIndexes(bucket, lo, hi) {
		keys = append(keys, key)
	}
	for _, key := range slices.Backward(keys) { // Deleting from the end of a leaf moves no other element.
		if err := bucket.Delete(key); err != nil {
			return err
		}
	}
	return nil
}
