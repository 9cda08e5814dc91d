package guard

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
)

// A value in the stable store ends with the CRC32C of its key and its other bytes, so that a value and its checksum are
// stored in one transaction and a key with a damaged name is noticed. Programs before cluster version 9 read only the first
// eight bytes of a number, and only test whether a flag is empty.
//
// They do read the vote and the store ID to the end, so those two are stored unchanged. The vote contains a checksum, and the
// store ID is compared with the identity file.

// olderValueBytes holds the length of each value that older programs store without a checksum.
var olderValueBytes = map[string]int{keyCurrentTerm: 8, "HoltVoted": 8, "HoltNewborn": 1, "HoltCaughtUp": 1}

func storedUnchanged(key []byte) bool { return string(key) == keyVote || string(key) == keyStore }

func valueChecksum(key, value []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, value)
}

// encodeValue returns the form in which value is stored under key.
func encodeValue(key, value []byte) []byte {
	if storedUnchanged(key) {
		return value
	}
	return binary.BigEndian.AppendUint32(slices.Clip(value), valueChecksum(key, value))
}

// decodeValue is the inverse of encodeValue. For a value that an older program stored, it returns the value together with
// errNoChecksum.
func decodeValue(key, stored []byte) ([]byte, error) {
	if string(key) == keyVote {
		_, _, err := decodeVote(stored)
		return stored, err
	}
	if storedUnchanged(key) {
		return stored, nil
	}
	if size, known := olderValueBytes[string(key)]; known && len(stored) == size {
		return stored, errNoChecksum
	}
	end := len(stored) - crc32.Size
	if end < 0 || binary.BigEndian.Uint32(stored[end:]) != valueChecksum(key, stored[:end]) {
		return nil, errors.New("the checksum of the key and the value does not match")
	}
	return stored[:end], nil
}
