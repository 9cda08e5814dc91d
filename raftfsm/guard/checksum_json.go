package guard

import (
	"bytes"
	"encoding/json"
	"errors"
	"hash/crc32"
	"os"
)

// A JSON file ends with a line that holds the CRC32C of everything before it, most significant bit first, with a space
// for 0 and a tab for 1.
//
// White space is the only place that programs before cluster version 9 ignore in every file, and that they drop when they
// rewrite one. They reject an unknown field in the identity file, and they would keep an outdated field in a snapshot's
// metadata. A separate file could not be replaced atomically together with the one that it describes.
const (
	checksumLineBytes = 32 + 1
	jsonWhiteSpace    = " \t\r\n"
)

// maxJSONFileBytes limits the JSON files of a data directory, which hold at most a list of members.
const maxJSONFileBytes = 1 << 20

var errFileChecksum = errors.New("the checksum does not match")

// appendChecksumLine appends the checksum line for the JSON text b.
func appendChecksumLine(b []byte) []byte {
	sum := crc32.Checksum(b, castagnoli)
	for bit := 31; bit >= 0; bit-- {
		b = append(b, " \t"[sum>>bit&1])
	}
	return append(b, '\n')
}

// verifyJSON verifies the contents of a JSON file. It returns errNoChecksum if they are valid JSON that ends with at most a
// line break. No damage to a few bytes can make a file with a checksum look like that.
func verifyJSON(b []byte) error {
	if len(b)-len(bytes.TrimRight(b, jsonWhiteSpace)) <= len("\r\n") {
		if err := json.Unmarshal(b, new(json.RawMessage)); err != nil {
			return err
		}
		return errNoChecksum
	}
	text := b[:max(0, len(b)-checksumLineBytes)]
	if !bytes.Equal(appendChecksumLine(bytes.Clone(text)), b) {
		return errFileChecksum
	}
	return nil
}

// readJSONFile returns the verified contents of the JSON file at path. Damage causes a *StoreError, and so does a missing
// checksum if one is required.
func readJSONFile(path string, checksumRequired bool) ([]byte, error) {
	b, err := readSmallFile(path, maxJSONFileBytes)
	if err != nil {
		return nil, err
	}
	err = verifyJSON(b)
	if err == nil || (errors.Is(err, errNoChecksum) && !checksumRequired) {
		return b, nil
	}
	return nil, refuse(ReasonDamaged, path, err, "the file is damaged or was edited")
}

// ReadJSON returns the verified contents of a file that was written by WriteJSON or by an older program. Damage causes a
// *StoreError.
func (s *Store) ReadJSON(path string) ([]byte, error) { return readJSONFile(path, s.HasChecksums()) }

// addFileChecksum adds a checksum to the JSON file at path, unless the file has one, is damaged or does not exist.
func addFileChecksum(names files, path string) error {
	b, err := readSmallFile(path, maxJSONFileBytes)
	if errors.Is(err, os.ErrNotExist) || EvidenceOfDamage(err) != nil {
		return nil
	}
	if err != nil || !errors.Is(verifyJSON(b), errNoChecksum) {
		return err
	}
	return writeFile(names, path, appendChecksumLine(b))
}
