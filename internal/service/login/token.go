package login

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"holt/raftfsm/znode"
)

// A token is tokenPrefix followed by tokenBytes random bytes in hexadecimal. The prefix lets a secret scanner find it,
// and distinguishes it from a password. A token cannot be guessed, so a fast hash is enough, and failures need no rate
// limit.
const (
	tokenPrefix = "holt_"
	tokenBytes  = 24
)

// NewToken returns the secret of a new token and its hash.
func NewToken() (string, znode.TokenHash) {
	var random [tokenBytes]byte
	_, _ = rand.Read(random[:]) // never fails
	token := tokenPrefix + hex.EncodeToString(random[:])
	return token, sha256.Sum256([]byte(token))
}

// IsToken reports whether s has the form of a token.
func IsToken(s string) bool {
	random, ok := strings.CutPrefix(s, tokenPrefix)
	return ok && len(random) == 2*tokenBytes && strings.Trim(random, "0123456789abcdef") == ""
}

// Token verifies a token or a JWT and adds its user to id. The error is an *Error, and then id is unchanged.
func (a *Authenticator) Token(ctx context.Context, id *Identity, token string) error {
	return a.tokenOf(ctx, id, "", token)
}

// tokenOf is like Token, but also requires that an account's token belongs to user, unless user is "".
func (a *Authenticator) tokenOf(ctx context.Context, id *Identity, user, token string) error {
	if IsJWT(token) {
		return a.countFailure(a.addJWT(ctx, id, token))
	}
	if !IsToken(token) {
		return a.failed("", fmt.Sprintf("the token is malformed; a token is a JWT, or %q followed by %d hexadecimal digits", tokenPrefix, 2*tokenBytes))
	}
	hash := znode.TokenHash(sha256.Sum256([]byte(token)))
	accounts, err := a.cfg.Accounts.Current()
	if err != nil || accounts.ByToken(hash) == nil { // The token may have just been created through another member.
		if accounts, err = a.latestAccounts(ctx); err != nil {
			return &Error{Transient: true, Detail: "this member does not know the token, and cannot reach a quorum to look it up"}
		}
	}
	account := accounts.ByToken(hash)
	switch {
	case account == nil || a.IsReserved(account.Name):
		return a.failed("", "the token is unknown or has been revoked")
	case user != "" && user != account.Name:
		return a.failed(account.Name, fmt.Sprintf("the token does not belong to user %.100q", user))
	}
	c := credential{role: roleToken, user: account.Name, groups: account.Groups, account: account, token: account.Token(hash), table: accounts}
	c.use = a.tokenUses.findOrAdd(hash)
	if err := c.acceptUnlessExpired(); err != nil {
		a.countRejection(c.user)
		return err
	}
	return id.add(c)
}

// acceptUnlessExpired is the last step of every check of a token. It notes the use of a token that it accepts.
func (c *credential) acceptUnlessExpired() error {
	if t := c.token; t.Expires != 0 && t.Expired(time.Now().UnixMilli()) {
		return &Error{User: c.user, Token: t.Hash.ID(), Detail: fmt.Sprintf("the token %s of user %q expired at %s", t.Hash.ID(), c.user,
			time.UnixMilli(t.Expires).UTC().Format(time.RFC3339))}
	}
	c.use.touch()
	return nil
}
