package login

import (
	"context"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"unicode/utf8"

	"holt/raftfsm/acl"
)

// logInAgain is logIn for a protocol whose clients send all their earlier logins again on each new connection, and give up
// for good if one fails. An expired JWT adds no login, and is not an error. A client that has run for months sends thousands.
func (a *Authenticator) logInAgain(ctx context.Context, id *Identity, p presented, from netip.Addr) error {
	if a.cfg.JWTs == nil || !IsJWT(p.token) {
		return a.logIn(ctx, id, p, from, false)
	}
	if !claimsToHaveExpired(p.token) {
		err := a.addJWT(ctx, id, p.token)
		if rejection, ok := errors.AsType[*Error](err); !ok || !rejection.Expired { // It may have expired meanwhile.
			return a.countFailure(err)
		}
	}
	id.sentExpiredJWT = true
	return nil
}

// HasOnlyExpiredJWTs reports whether ZooKeeperDigest has ignored an expired JWT, and the client has no verified identity.
func (id *Identity) HasOnlyExpiredJWTs() bool { return id.sentExpiredJWT && !id.Verified() }

// AwaitsLogin reports whether a login has been tolerated only because a valid one may follow, and none has yet.
func (id *Identity) AwaitsLogin() bool { return id.HasOnlyExpiredJWTs() || id.postponed != nil }

// unusualDigest describes a digest login that is not a valid name, a colon and a password. It is zero for other logins.
type unusualDigest struct {
	oddDigest  string // ZooKeeper's digest ID, which differs from that of the user and the password
	quotedUser bool   // whether the user is a substitute for a name that is not valid
}

// ZooKeeperDigest is logInAgain for the credentials of a digest login on the ZooKeeper port. They normally have
// the form user:password, but ZooKeeper accepts any bytes: there may be no colon, no user name or no valid UTF-8. Wherever
// an unknown user may log in, such a login succeeds and proves the identity that ZooKeeper derives from it.
func (a *Authenticator) ZooKeeperDigest(ctx context.Context, id *Identity, credentials string, from netip.Addr) error {
	user, password, hasColon := strings.Cut(credentials, ":")
	p := a.classify(user, password)
	validUser := acl.CheckUser(p.user) == ""
	if p.token != "" || validUser && hasColon && utf8.ValidString(password) {
		return a.logInAgain(ctx, id, p, from)
	}
	p.unusualDigest = unusualDigest{oddDigest: zooKeeperDigestOf(credentials), quotedUser: !validUser}
	if len(p.oddDigest) > acl.MaxIDBytes {
		return &Error{Detail: fmt.Sprintf("the user name and its hash must fit into %d bytes", acl.MaxIDBytes)}
	}
	if !validUser {
		p.user = fmt.Sprintf("%+.40q", user) // This name is valid, and safe to log.
	}
	return a.logInAgain(ctx, id, p, from)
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
