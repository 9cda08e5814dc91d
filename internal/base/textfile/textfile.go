// Package textfile reads the files that an operator provides, such as lists of users and certificates. It limits their size,
// decodes the text that Windows tools write, and reloads them without acting on a file that is being rewritten.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ByteOrderMark is the prefix that some editors add to UTF-8. Decode removes it from the start of a file, but it can also
// begin a value that was copied from a file, or any line of files that were concatenated.
const ByteOrderMark = "\ufeff"

var errTruncated = errors.New("the UTF-16 text ends in the middle of a character; save the file as UTF-8")

// Read returns the contents of a file or a pipe, or an error if there are more than limit bytes.
func Read(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadAll(f, path, limit)
}

// ReadRegular is like Read, but rejects a pipe, which could block forever.
func ReadRegular(path string, limit int64) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	return Read(path, limit)
}

// ReadAll is like Read for an open stream. An error refers to it by the given name.
func ReadAll(r io.Reader, name string, limit int64) ([]byte, error) {
	contents, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(contents)) > limit {
		return nil, fmt.Errorf("%s is larger than %d bytes", name, limit)
	}
	return contents, err
}

// ReadText is like Read, but decodes the contents. It ignores an odd last byte in UTF-16, which results when a tool
// adds or removes the final newline as a single byte.
func ReadText(path string, limit int64) (string, error) {
	contents, err := Read(path, limit)
	text, _ := Decode(contents)
	return text, err
}

// Decode returns contents without leading byte-order marks, and converts them to UTF-8 if the first mark indicates UTF-16. An
// unpaired surrogate becomes U+FFFD. All other contents keep their bytes, even those that are not valid UTF-8.
//
// If UTF-16 has an odd last byte, Decode returns the text before that byte and an error. It fails for no other reason.
func Decode(contents []byte) (string, error) {
	// The decoders never fail. transform.String would need more memory, because it grows its buffer in steps.
	decoded, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), contents)
	text := strings.TrimLeft(string(decoded), ByteOrderMark) // iconv keeps the mark of its input after the one that it adds.
	wasUTF16 := !bytes.HasSuffix(contents, decoded)
	if wasUTF16 && len(contents)%2 != 0 {
		return strings.TrimSuffix(text, "\ufffd"), errTruncated
	}
	return text, nil
}
