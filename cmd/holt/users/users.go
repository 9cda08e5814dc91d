// Package users reads and writes the users file, which has one name:hash line for each user who may log in. The hashes
// use bcrypt, so htpasswd -B can write the file too. Empty lines and lines that start with # are ignored.
//
// Lookups check the file for changes, at most once per second. If the changed file cannot be read, the previous users
// stay in effect.
package users

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/bcrypt"

	"holt/cmd/holt/atomicfile"
	"holt/raftfsm/acl"
)

// Limits of the users file.
const (
	// MaxFileBytes is the maximum size of the file.
	MaxFileBytes = 16 << 20
	// MaxPasswordBytes is the maximum length of a password. bcrypt would ignore any further bytes.
	MaxPasswordBytes = 72
	// MaxCost is the highest bcrypt cost allowed. Each step doubles the time: cost 10, which new hashes use, takes
	// about 50 ms, and cost 14 about a second.
	MaxCost = 14

	// reloadInterval is the minimum interval between checks of the file for changes.
	reloadInterval = time.Second
)

// List holds the contents of a users file. It is safe for concurrent use.
type List struct {
	path string
	log  *slog.Logger

	mu      sync.Mutex // guards the fields below
	hashes  map[string]string
	file    os.FileInfo // the file as it was when last read
	checked time.Time
}

// Open reads a users file. Later reloads are reported to log.
func Open(path string, log *slog.Logger) (*List, error) {
	l := &List{path: path, log: log, checked: time.Now()}
	info, err := os.Stat(path)
	if err == nil {
		err = l.read(info)
	}
	return l, err
}

// read loads the file. The caller holds mu, unless l is not shared yet.
func (l *List) read(info os.FileInfo) error {
	text, err := readFile(l.path)
	if err != nil {
		return err
	}
	hashes, err := parse(text)
	if err != nil {
		return fmt.Errorf("%s, %w", l.path, err)
	}
	l.hashes, l.file = hashes, info
	return nil
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, MaxFileBytes+1))
	if err == nil && len(text) > MaxFileBytes {
		err = fmt.Errorf("%s is larger than %d bytes", path, MaxFileBytes)
	}
	return text, err
}

// parse maps user names to hashes. Its errors give a line number but never the contents of the line.
func parse(text []byte) (map[string]string, error) {
	hashes := make(map[string]string)
	n := 0
	for line := range bytes.Lines(text) {
		n++
		name, hash, ok := splitLine(line)
		if !ok {
			continue
		}
		cost, err := bcrypt.Cost([]byte(hash))
		switch {
		case acl.CheckUser(name) != "":
			return nil, fmt.Errorf("line %d: %s", n, acl.CheckUser(name))
		case err != nil:
			return nil, fmt.Errorf("line %d: the name is not followed by a bcrypt hash; create one with 'holt user add' or 'htpasswd -B'", n)
		case cost > MaxCost:
			return nil, fmt.Errorf("line %d: the bcrypt cost %d exceeds the limit of %d", n, cost, MaxCost)
		case hashes[name] != "":
			return nil, fmt.Errorf("line %d: the user is listed twice", n)
		}
		hashes[name] = hash
	}
	return hashes, nil
}

// splitLine returns the name and hash on a line. ok is false for an empty line or a comment.
func splitLine(line []byte) (name, hash string, ok bool) {
	text := strings.TrimSpace(string(line))
	if text == "" || text[0] == '#' {
		return "", "", false
	}
	name, hash, _ = strings.Cut(text, ":")
	return name, hash, true
}

// Hash returns the user's password hash, or "" if there is no such user.
func (l *List) Hash(user string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.checked) >= reloadInterval {
		l.reloadIfChanged()
		l.checked = time.Now()
	}
	return l.hashes[user]
}

// reloadIfChanged reads the file again if it has changed. The caller holds mu.
func (l *List) reloadIfChanged() {
	info, err := os.Stat(l.path)
	if err == nil && os.SameFile(info, l.file) && info.ModTime().Equal(l.file.ModTime()) && info.Size() == l.file.Size() {
		return
	}
	before := len(l.hashes)
	if err == nil {
		err = l.read(info)
	}
	if err != nil {
		l.log.Warn("cannot reload the users file; keeping the previous users", "error", err)
		return
	}
	l.log.Info("reloaded the users file", "users", len(l.hashes), "before", before)
}

// dummyHash is compared in place of an unknown user's hash, only to take the same amount of time.
var dummyHash = sync.OnceValue(func() []byte {
	hash, err := bcrypt.GenerateFromPassword([]byte("nobody"), bcrypt.DefaultCost)
	if err != nil {
		panic("users: " + err.Error())
	}
	return hash
})

// Fits reports whether password matches hash. The empty hash of an unknown user matches no password but takes as long
// as a real one, so that timing does not reveal which users exist.
func (l *List) Fits(hash, password string) bool {
	if hash == "" {
		_ = bcrypt.CompareHashAndPassword(dummyHash(), []byte(password))
		return false
	}
	return len(password) <= MaxPasswordBytes && bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) == nil
}

// Set sets a user's password, creating the file if necessary. All other lines are preserved.
func Set(path, user, password string) (added bool, err error) {
	if why := acl.CheckUser(user); why != "" {
		return false, errors.New(why)
	}
	if strings.TrimSpace(user) != user || strings.HasPrefix(user, "#") {
		return false, errors.New("a user name must not start with # or have leading or trailing spaces")
	}
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
	if errors.Is(err, bcrypt.ErrPasswordTooLong) {
		return false, fmt.Errorf("a password must not be longer than %d bytes", MaxPasswordBytes)
	}
	if err != nil {
		return false, err
	}
	text, err := readFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return false, err
	}
	if _, err := parse(text); err != nil {
		return false, fmt.Errorf("%s, %w", path, err)
	}
	text, added = replace(text, user, user+":"+string(hash)+"\n")
	return added, atomicfile.Write(path, func(w io.Writer) error { _, err := w.Write(text); return err })
}

// replace replaces the user's line, or appends the line if the user is new.
func replace(text []byte, user, line string) (out []byte, added bool) {
	added = true
	for old := range bytes.Lines(text) {
		if name, _, ok := splitLine(old); ok && name == user {
			out, added = append(out, line...), false
			continue
		}
		out = append(out, old...)
	}
	if !added {
		return out, false
	}
	if len(out) > 0 && out[len(out)-1] != '\n' {
		out = append(out, '\n')
	}
	return append(out, line...), true
}
