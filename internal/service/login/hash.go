package login

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/crypto/bcrypt"
)

// MaxPasswordBytes is the maximum length of a password that is stored as a bcrypt hash. bcrypt would ignore any further
// bytes.
const MaxPasswordBytes = 72

// dummyHash is compared in place of an unknown user's hash, only to take the same amount of time.
var dummyHash = sync.OnceValue(func() []byte {
	hash, err := bcrypt.GenerateFromPassword([]byte("nobody"), bcrypt.DefaultCost)
	if err != nil {
		panic("login: " + err.Error())
	}
	return hash
})

// MatchesHash reports whether password matches a bcrypt hash. The empty hash of an unknown user matches no password but
// takes as long as a real one, so that timing does not reveal which users exist.
func MatchesHash(hash, password string) bool {
	if hash == "" {
		_ = bcrypt.CompareHashAndPassword(dummyHash(), []byte(password))
		return false
	}
	return len(password) <= MaxPasswordBytes && bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) == nil
}

// CheckPassword returns an error if an account cannot have this password.
func CheckPassword(password string) error {
	switch {
	case password == "" || len(password) > MaxPasswordBytes:
		return fmt.Errorf("a password must be 1 to %d bytes long", MaxPasswordBytes)
	case IsToken(password):
		return errors.New("a password must not have the form of a token")
	}
	return nil
}

// HashPassword returns the slow hash of a password that CheckPassword accepts. It shares the limits on CPU use with the
// verification of logins.
func (a *Authenticator) HashPassword(ctx context.Context, password string) (string, error) {
	release, ok := a.passwords.acquireSlot(ctx)
	if !ok {
		return "", errOverloaded
	}
	defer release()
	hash, err := bcrypt.GenerateFromPassword([]byte(password), a.cfg.HashCost)
	return string(hash), err
}

var errOverloaded = &Error{Throttled: true, Detail: fmt.Sprintf("this member is already checking %d passwords; retry later", MaxPasswordChecks)}
