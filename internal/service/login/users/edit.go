package users

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"golang.org/x/crypto/bcrypt"

	"holt/internal/base/atomicfile"
	"holt/internal/base/textfile"
	"holt/raftfsm/acl"
)

// ErrNoUser indicates that the file does not list a user.
var ErrNoUser = errors.New("the user is not in the file")

// Set sets a user's password, creating the file if necessary. All other lines are preserved.
func Set(path, user, password string) (added bool, err error) {
	if why := acl.CheckUser(user); why != "" {
		return false, errors.New(why)
	}
	if strings.TrimSpace(user) != user || strings.HasPrefix(user, "#") || strings.HasPrefix(user, textfile.ByteOrderMark) {
		return false, errors.New("a user name must not start with # or have leading or trailing spaces")
	}
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
	if errors.Is(err, bcrypt.ErrPasswordTooLong) {
		return false, fmt.Errorf("a password must not be longer than %d bytes", MaxPasswordBytes)
	}
	if err != nil {
		return false, err
	}
	text, hashes, err := load(path, readFile)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return false, err
	}
	return hashes[user] == "", save(path, replace(text, user, user+":"+string(hash)+"\n"))
}

// Remove deletes a user's line. The error wraps ErrNoUser if there is none.
func Remove(path, user string) error {
	text, err := loadWith(path, user)
	if err != nil {
		return err
	}
	return save(path, replace(text, user, ""))
}

// Require returns an error that wraps ErrNoUser if the file does not list the user.
func Require(path, user string) error {
	_, err := loadWith(path, user)
	return err
}

// Names returns the users in the file, sorted by name.
func Names(path string) ([]string, error) {
	_, hashes, err := load(path, readFile)
	return slices.Sorted(maps.Keys(hashes)), err
}

// loadWith returns the text of a file that must list the user.
func loadWith(path, user string) ([]byte, error) {
	text, hashes, err := load(path, readFile)
	if err == nil && hashes[user] == "" {
		err = fmt.Errorf("%q in %s: %w", user, path, ErrNoUser)
	}
	return text, err
}

func save(path string, text []byte) error {
	return atomicfile.Write(path, func(w io.Writer) error { _, err := w.Write(text); return err })
}

// replace puts line in place of the user's lines, or appends it if the user is new.
func replace(text []byte, user, line string) (out []byte) {
	for old := range bytes.Lines(text) {
		if name, _, ok := splitLine(old); ok && name == user {
			out, line = append(out, line...), ""
		} else {
			out = append(out, old...)
		}
	}
	if line != "" && len(out) > 0 && out[len(out)-1] != '\n' {
		out = append(out, '\n')
	}
	return append(out, line...)
}
