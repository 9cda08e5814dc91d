package login

import (
	"context"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode/utf8"

	"holt/raftfsm/acl"
)

// ZooKeeperDigest is like ResentPassword, for the credentials of a digest login on the ZooKeeper port. They normally have
// the form user:password, but ZooKeeper accepts any bytes: there may be no colon, no user name or no valid UTF-8. Wherever
// an unknown user may log in, such a login succeeds and proves the identity that ZooKeeper derives from it.
func (a *Authenticator) ZooKeeperDigest(ctx context.Context, id *Identity, credentials string, from netip.Addr) error {
	user, password, hasColon := strings.Cut(credentials, ":")
	validUser := acl.CheckUser(user) == ""
	ordinary := validUser && hasColon && utf8.ValidString(password)
	if ordinary || a.jwtIn(user, password) != "" {
		return a.ResentPassword(ctx, id, user, password, from)
	}
	digest := zooKeeperDigestOf(credentials)
	if len(digest) > acl.MaxIDBytes {
		return &Error{Detail: fmt.Sprintf("the user name and its hash must fit into %d bytes", acl.MaxIDBytes)}
	}
	if !validUser {
		user = fmt.Sprintf("%+.40q", user) // This name is valid, and safe to log.
	}
	next := *id
	if err := a.Password(ctx, &next, user, password, from); err != nil {
		return err
	}
	next.logins, next.who = slices.Clone(next.logins), ""
	added := next.find(func(c *credential) bool { return c.role == roleUnverified && c.user == user && c.password == password })
	if added != nil {
		added.oddDigest, added.quotedUser = digest, !validUser
	}
	return id.replace(next)
}

// zooKeeperDigestOf returns the ID that ZooKeeper's DigestAuthenticationProvider derives from credentials.
func zooKeeperDigestOf(credentials string) string {
	text := decodeAsJava(credentials)
	user, _, _ := strings.Cut(text, ":")
	sum := sha1.Sum([]byte(text))
	return user + ":" + base64.StdEncoding.EncodeToString(sum[:])
}

// decodeAsJava replaces invalid UTF-8 as Java does. Unlike in Go, a truncated sequence becomes a single U+FFFD.
func decodeAsJava(s string) string {
	var text strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		for r == utf8.RuneError && size < len(s) && !utf8.FullRuneInString(s[:size+1]) {
			size++
		}
		text.WriteRune(r)
		s = s[size:]
	}
	return text.String()
}
