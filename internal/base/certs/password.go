package certs

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf16"

	"holt/internal/base/textfile"
)

// MaxPassword is the maximum length of a password in bytes. It allows for a JWT.
const MaxPassword = 16 << 10

// The byte-order marks of UTF-16.
const (
	bomUTF16LE = "\xff\xfe"
	bomUTF16BE = "\xfe\xff"
)

// ReadPasswordFile returns the password in the first line of a file. See ReadPassword.
func ReadPasswordFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	return ReadPassword(f, path)
}

// ReadPassword returns the first line of r, without its byte-order mark and line ending. UTF-16 with a byte-order mark is
// converted to UTF-8. Spaces are part of the password. It reads nothing beyond the first line, so the caller can still
// use the rest of r. Errors refer to r by the given name.
func ReadPassword(r io.Reader, name string) (string, error) {
	line, err := readFirstLine(r)
	if err != nil {
		return "", fmt.Errorf("reading the password from %s: %w", name, err)
	}
	password := strings.TrimSuffix(DecodeSecret(line), "\r")
	switch {
	case password == "":
		return "", fmt.Errorf("%s has no password in its first line", name)
	case len(password) > MaxPassword:
		return "", fmt.Errorf("the password in %s is longer than %d bytes", name, MaxPassword)
	case 3*strings.Count(password, "\x00") >= len(password): // A random binary password may contain a few NUL bytes.
		return "", fmt.Errorf("%s appears to be UTF-16 without a byte-order mark, or UTF-32; save it as UTF-8", name)
	}
	return password, nil
}

// readFirstLine returns the bytes before the first newline, which it reads one code unit at a time. It stops early once the
// line is certainly too long.
func readFirstLine(r io.Reader) (string, error) {
	const maxUnits = len(textfile.ByteOrderMark) + MaxPassword + len("\r")
	var line []byte
	newline := []byte("\n")
	for len(line) <= maxUnits*len(newline) {
		unit := make([]byte, len(newline))
		if _, err := io.ReadFull(r, unit); errors.Is(err, io.EOF) || err == nil && bytes.Equal(unit, newline) {
			break
		} else if err != nil {
			return "", err
		}
		line = append(line, unit...)
		switch string(line) {
		case bomUTF16LE:
			newline = []byte("\n\x00")
		case bomUTF16BE:
			newline = []byte("\x00\n")
		}
	}
	return string(line), nil
}

// DecodeSecret removes the byte-order mark from a password or a secret, and converts UTF-16 with a mark to UTF-8.
//
// A secret may consist of random bytes that happen to begin with a mark, and the result must never change, or its owner would be
// locked out. textfile.Decode is not suitable, because it treats repeated marks and invalid UTF-16 differently.
func DecodeSecret(raw string) string {
	for mark, order := range map[string]binary.ByteOrder{bomUTF16LE: binary.LittleEndian, bomUTF16BE: binary.BigEndian} {
		if rest, ok := bytes.CutPrefix([]byte(raw), []byte(mark)); ok {
			units := make([]uint16, len(rest)/2)
			for i := range units {
				units[i] = order.Uint16(rest[2*i:])
			}
			raw = string(utf16.Decode(units))
		}
	}
	return strings.TrimPrefix(raw, textfile.ByteOrderMark)
}
