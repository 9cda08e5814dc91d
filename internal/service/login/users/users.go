// Package users reads and writes the users file, which has one name:hash line for each user who may log in. The hashes
// use bcrypt, so htpasswd -B can write the file too. Empty lines and lines that start with # are ignored, and so are
// byte-order marks. The file may be in UTF-8 or UTF-16.
//
// If a changed file cannot be read, the previous users stay in effect.
package users

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/bcrypt"

	"holt/internal/base/background"
	"holt/internal/base/textfile"
	"holt/internal/service/login"
	"holt/raftfsm/acl"
)

// Limits of the users file.
const (
	// MaxFileBytes is the maximum size of the file.
	MaxFileBytes = 16 << 20
	// MaxPasswordBytes is the maximum length of a password. bcrypt would ignore any further bytes.
	MaxPasswordBytes = login.MaxPasswordBytes
	// MaxCost is the highest bcrypt cost allowed. Each step doubles the time: cost 10, which new hashes use, takes
	// about 50 ms, and cost 14 about a second.
	MaxCost = 14

	// reloadInterval is the time between two reads of the file. A change takes effect after two reads.
	reloadInterval = 500 * time.Millisecond
)

// List holds the contents of a users file. It is safe for concurrent use.
type List struct {
	path   string
	log    *slog.Logger
	status *background.Status

	polling  sync.Mutex // guards reloader and polled; Run holds it throughout
	reloader *textfile.Reloader
	polled   time.Time

	mu        sync.Mutex // guards the fields below
	hashes    map[string]string
	superuser string // the name that WarnAboutSuperuser was given
}

// Open reads a users file. Later reloads are reported to log.
func Open(path string, log *slog.Logger) (l *List, err error) {
	task := background.Task{Name: "users_file", Problem: "cannot reload the users file; keeping the previous users", Action: textfile.FixAction}
	l = &List{path: path, log: log, status: background.Track(log, task), polled: time.Now()}
	l.reloader, err = textfile.NewReloader(readFile, l.apply)
	return l, err
}

// Run reloads the file when it changes, until ctx is done. Without Run, lookups do so, and wait for a change to settle.
func (l *List) Run(ctx context.Context) {
	l.polling.Lock()
	defer l.polling.Unlock()
	l.reloader.Run(ctx, reloadInterval, l.status, nil)
}

// refresh reloads a changed file, unless Run or another lookup is responsible for that.
func (l *List) refresh() {
	if !l.polling.TryLock() {
		return
	}
	defer l.polling.Unlock()
	if time.Since(l.polled) >= reloadInterval {
		l.status.Report(l.reloader.Refresh(reloadInterval))
		l.polled = time.Now()
	}
}

// apply puts the file into effect.
func (l *List) apply(read textfile.ReadFunc) error {
	_, hashes, err := load(l.path, read)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	previous := l.hashes
	l.hashes = hashes
	if previous != nil {
		l.log.Info("reloaded the users file", "users", len(hashes), "before", len(previous))
	}
	l.checkSuperuser(previous[l.superuser])
	return nil
}

// load returns the text of a users file in UTF-8, and the hash of each user.
func load(path string, read textfile.ReadFunc) (text []byte, hashes map[string]string, err error) {
	if text, err = read(path); err != nil {
		return nil, nil, err
	}
	if !bytes.HasPrefix(text, []byte(textfile.ByteOrderMark)) { // parse needs the mark of UTF-8, and an edit preserves it.
		decoded, err := textfile.Decode(text)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", path, err)
		}
		text = []byte(decoded)
	}
	if !bytes.Contains(text, []byte("\n")) {
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	if hashes, err = parse(text); err != nil {
		return nil, nil, fmt.Errorf("%s, %w", path, err)
	}
	return text, hashes, nil
}

func readFile(path string) ([]byte, error) { return textfile.Read(path, MaxFileBytes) }

// parse maps user names to hashes. Its errors give a line number but never the contents of the line.
func parse(text []byte) (map[string]string, error) {
	hashes := make(map[string]string)
	marked := make(map[string]bool) // the users whose line begins with a byte-order mark
	n := 0
	for line := range bytes.Lines(text) {
		n++
		name, hash, ok := splitLine(line)
		if !ok {
			continue
		}
		cost, err := bcrypt.Cost([]byte(hash))
		hasMark := bytes.HasPrefix(line, []byte(textfile.ByteOrderMark))
		switch {
		case bytes.ContainsRune(line, 0):
			return nil, fmt.Errorf("line %d: the file appears to be UTF-16 without a byte-order mark; save it as UTF-8", n)
		case acl.CheckUser(name) != "":
			return nil, fmt.Errorf("line %d: %s", n, acl.CheckUser(name))
		case err != nil:
			return nil, fmt.Errorf("line %d: the name is not followed by a bcrypt hash; create one with 'holt user add' or 'htpasswd -B'", n)
		case cost > MaxCost:
			return nil, fmt.Errorf("line %d: the bcrypt cost %d exceeds the limit of %d", n, cost, MaxCost)
		case hashes[name] != "" && marked[name] == hasMark:
			return nil, fmt.Errorf("line %d: the user is listed twice", n)
		case hashes[name] != "" && hasMark:
			// A tool that takes the mark for part of the name, such as htpasswd, adds a second line, which must prevail.
			continue
		}
		hashes[name], marked[name] = hash, hasMark
	}
	return hashes, nil
}

// splitLine returns the name and hash on a line. ok is false for an empty line or a comment.
func splitLine(line []byte) (name, hash string, ok bool) {
	text := strings.TrimSpace(strings.TrimLeft(string(line), textfile.ByteOrderMark))
	if text == "" || text[0] == '#' {
		return "", "", false
	}
	name, hash, _ = strings.Cut(text, ":")
	return strings.TrimSpace(name), strings.TrimSpace(hash), true
}

// Hash returns the user's password hash, or "" if there is no such user.
func (l *List) Hash(user string) string {
	l.refresh()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hashes[user]
}

var _ login.UserLister = (*List)(nil)

// Names returns the names of all users, sorted.
func (l *List) Names() []string {
	l.refresh()
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.hashes))
}

// Fits reports whether password matches hash. See login.MatchesHash.
func (l *List) Fits(hash, password string) bool { return login.MatchesHash(hash, password) }

// SuperuserIgnored explains that the file does not apply to the superuser.
const SuperuserIgnored = "the users file has no effect on the superuser, whose password is set by HOLT_SUPER; " +
	"to change it, set HOLT_SUPER to the output of 'holt digest' and restart each member"

// WarnAboutSuperuser logs a warning if the file lists the superuser, and again whenever that entry changes.
func (l *List) WarnAboutSuperuser(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.superuser = name
	l.checkSuperuser("")
}

// checkSuperuser logs a warning if the superuser has an entry other than the previous one. The caller holds mu.
func (l *List) checkSuperuser(previous string) {
	if hash := l.hashes[l.superuser]; hash != "" && hash != previous {
		l.log.Warn(SuperuserIgnored, "user", l.superuser, "file", l.path)
	}
}
