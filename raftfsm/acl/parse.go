package acl

import (
	"errors"
	"fmt"
	"strings"
)

// Parse parses comma-separated scheme:id:perms entries, as ZooKeeper's command line does. Certificate subjects contain
// commas, so a comma only starts a new entry if a scheme follows it.
func Parse(s string) (entries []Entry, err error) {
	for s != "" {
		end := len(s)
		for i := range len(s) {
			if s[i] == ',' && beginsEntry(s[i+1:]) {
				end = i
				break
			}
		}
		e, err := parseEntry(s[:end])
		if err != nil {
			return nil, err
		}
		if entries = append(entries, e); len(entries) > MaxEntries {
			return nil, fmt.Errorf("the ACL has more than %d entries", MaxEntries)
		}
		if end == len(s) {
			return entries, nil
		}
		s = s[end+1:]
	}
	return nil, errors.New("an ACL needs at least one entry of the form scheme:id:perms, such as world:anyone:r")
}

func beginsEntry(s string) bool {
	name, _, ok := strings.Cut(s, ":")
	if !ok {
		return false
	}
	_, err := ParseScheme(name)
	return err == nil
}

func parseEntry(s string) (e Entry, err error) {
	scheme, rest, _ := strings.Cut(s, ":")
	last := strings.LastIndexByte(rest, ':')
	if e.Scheme, err = ParseScheme(scheme); err != nil {
		return e, err
	}
	if last < 0 {
		return e, errors.New("an entry must have the form scheme:id:perms, such as world:anyone:r or auth::cdrwa")
	}
	e.Name = rest[:last]
	e.Perms, err = ParsePerms(rest[last+1:])
	return e, err
}

// ErrNobody indicates that the auth scheme cannot be expanded, because the caller has neither logged in nor presented a
// certificate.
var ErrNobody = errors.New("the scheme auth stands for the caller, but the request has neither a login nor a client certificate")

// Expand replaces each Auth entry with the caller's digests, SASL name and certificate subject. The caller's IP
// address is not included.
func Expand(entries []Entry, who Who) ([]Entry, error) {
	var ids []ID
	for id := range who.IDs() {
		if id.Scheme == Digest || id.Scheme == X509 || id.Scheme == SASL {
			ids = append(ids, id)
		}
	}
	return ExpandTo(entries, ids)
}

// ExpandTo replaces each Auth entry with one entry for each of the given identities.
func ExpandTo(entries []Entry, ids []ID) ([]Entry, error) {
	var all []Entry
	for _, e := range entries {
		if e.Scheme != Auth {
			all = append(all, e)
			continue
		}
		if len(ids) == 0 {
			return nil, ErrNobody
		}
		for _, id := range ids {
			all = append(all, Entry{id, e.Perms})
		}
	}
	return all, nil
}
