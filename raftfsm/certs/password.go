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
)

// MaxPassword is the maximum length of a password in bytes. It allows for a JWT.
const MaxPassword = 16 << 10

// Byte-order marks, which Windows editors and PowerShell put at the start of a text file.
const (
	bomUTF8    = "\xef\xbb\xbf"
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
	password := strings.TrimSuffix(strings.TrimPrefix(line, bomUTF8), "\r")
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

// readFirstLine reads one byte at a time up to the first newline. It stops early once the line is certainly too long.
func readFirstLine(r io.Reader) (string, error) {
	var line []byte
	for b := make([]byte, 1); len(line) <= len(bomUTF8)+MaxPassword+len("\r"); {
		if _, err := io.ReadFull(r, b); errors.Is(err, io.EOF) || err == nil && b[0] == '\n' {
			break
		} else if err != nil {
			return "", err
		}
		switch line = append(line, b[0]); {
		case bytes.Equal(line, []byte(bomUTF16LE)):
			return readUTF16Line(r, binary.LittleEndian)
		case bytes.Equal(line, []byte(bomUTF16BE)):
			return readUTF16Line(r, binary.BigEndian)
		}
	}
	return string(line), nil
}

func readUTF16Line(r io.Reader, order binary.ByteOrder) (string, error) {
	var line []uint16
	for b := make([]byte, 2); len(line) <= MaxPassword+len("\r"); line = append(line, order.Uint16(b)) {
		if _, err := io.ReadFull(r, b); errors.Is(err, io.EOF) || err == nil && order.Uint16(b) == '\n' {
			break
		} else if err != nil {
			return "", err
		}
	}
	return string(utf16.Decode(line)), nil
}
