package migrate

import (
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"iter"
	"slices"
	"strings"

	"holt/internal/base/textfile"
	guard "holt/raftfsm/acl"
)

// Passwords maps user names to their passwords. ZooKeeper has no accounts, so clients may share a name and still have
// different passwords.
type Passwords map[string][]string

// ParsePasswords parses lines of the form user:password. It ignores empty lines and those that start with #. A space at
// either end of a password is an error, because it is more likely a slip that would lock the user out. An error never
// contains the text of a line.
func ParsePasswords(text string) (Passwords, error) {
	passwords := Passwords{}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	number := 0
	for line := range strings.SplitSeq(text, "\n") {
		number++
		line = strings.TrimLeft(line, textfile.ByteOrderMark+" \t")
		if line == "" || line[0] == '#' {
			continue
		}
		user, password, _ := strings.Cut(line, ":")
		if password == "" || guard.CheckUser(user) != "" || user != strings.TrimSpace(user) {
			return nil, fmt.Errorf("line %d is not user:password", number)
		}
		if password != strings.TrimSpace(password) {
			return nil, fmt.Errorf("the password in line %d begins or ends with a space", number)
		}
		passwords[user] = append(passwords[user], password)
	}
	return passwords, nil
}

// digestsFor returns the SHA-1 digests that replace an identity, or nil if its password is not known.
func (p Passwords) digestsFor(id guard.ID) (digests []guard.ID) {
	user, _, _ := strings.Cut(id.Name, ":")
	for _, password := range p[user] {
		if id == (guard.ID{Scheme: guard.User, Name: user}) || id == guard.DigestOf(user, password) {
			digests = append(digests, guard.ID{Scheme: guard.Digest, Name: guard.OldDigestOf(user, password).Name})
		}
	}
	return digests
}

// exportACL is an ACL as ZooKeeper gets it.
type exportACL struct {
	number  int64         // by which the znodes of a snapshot refer to it
	entries []guard.Entry // never empty, because an empty ACL allows everything in ZooKeeper
	dropped []guard.Entry

	// These are set by findLosses.
	lost   string // the entries that do not work in ZooKeeper, or ""
	locked bool   // entries are lost, and the others grant nothing
}

// exportACLs is the table of the distinct ACLs in an export.
type exportACLs struct {
	passwords Passwords
	byList    map[guard.List]*exportACL
	ordered   []*exportACL

	hasSHA1, hasSHA256, hasSASL, hasIPv6 bool
}

func newExportACLs(passwords Passwords) *exportACLs {
	return &exportACLs{passwords: passwords, byList: map[guard.List]*exportACL{{}: {number: openACLNumber}}}
}

// add converts a list unless the table has it, and returns its number. The result never grants more than the list.
func (t *exportACLs) add(l guard.List) int64 {
	if a := t.byList[l]; a != nil {
		return a.number
	}
	a := &exportACL{number: int64(len(t.ordered)) + 1}
	for e := range l.Entries() {
		ids := t.convert(e.ID)
		if ids == nil {
			a.dropped = append(a.dropped, e)
		}
		for _, id := range ids {
			if converted := (guard.Entry{ID: id, Perms: e.Perms}); !slices.Contains(a.entries, converted) {
				a.entries = append(a.entries, converted)
			}
		}
	}
	if a.entries == nil {
		a.entries = []guard.Entry{{Scheme: guard.World, Name: guard.Anyone}}
	}
	t.byList[l], t.ordered = a, append(t.ordered, a)
	return a.number
}

// convert returns ZooKeeper's identities for one of holt's, or nil if there is none.
func (t *exportACLs) convert(id guard.ID) []guard.ID {
	if digests := t.passwords.digestsFor(id); digests != nil {
		t.hasSHA1 = true
		return digests
	}
	switch {
	case isSHA256Digest(id):
		t.hasSHA256 = true
	case id.Scheme == guard.Digest:
		t.hasSHA1 = true
	case id.Scheme == guard.SASL:
		t.hasSASL = true
	case id.Scheme == guard.IP:
		t.hasIPv6 = t.hasIPv6 || strings.Contains(id.Name, ":")
	case id.Scheme != guard.World && id.Scheme != guard.X509:
		return nil
	}
	return []guard.ID{id}
}

func isSHA256Digest(id guard.ID) bool {
	_, hash, _ := strings.Cut(id.Name, ":")
	return id.Scheme == guard.Digest && len(hash) != base64.StdEncoding.EncodedLen(sha1.Size)
}

// usesSHA256Only reports whether the servers have to hash passwords with SHA-256.
func (t *exportACLs) usesSHA256Only() bool { return t.hasSHA256 && !t.hasSHA1 }

// findLosses describes the entries of each ACL that do not work, and reports whether there are any. A server hashes with
// one algorithm, so in a tree that has both kinds of digest, those with SHA-256 are exported but match no client.
func (t *exportACLs) findLosses() (found bool) {
	for _, a := range t.ordered {
		lost, granted := a.dropped, guard.Perms(0)
		for _, e := range a.entries {
			if t.hasSHA1 && isSHA256Digest(e.ID) {
				lost = append(lost, e)
			} else {
				granted |= e.Perms
			}
		}
		if lost != nil {
			a.lost, a.locked, found = maskedEntries(slices.Values(lost)), granted == 0, true
		}
	}
	return found
}

// maskedEntries formats ACL entries without their password hashes.
func maskedEntries(entries iter.Seq[guard.Entry]) string {
	var texts []string
	for e := range entries {
		e.ID = e.Masked()
		texts = append(texts, e.String())
	}
	return strings.Join(texts, ",")
}
