package service

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"time"

	"holt/raftfsm/znode"
)

// SessionID is the secret with which a client acts as a session. The state stores only its Key.
type SessionID [16]byte

// Key returns the hash under which the state knows the session.
func (id SessionID) Key() znode.SessionKey { return sha256.Sum256(id[:]) }

// OpenSession opens a session with an optional name for operators. The timeout is clamped to the configured range,
// and 0 selects the default. key and the result are as for Write; the ID is valid if the result's code is OK.
func (s *Service) OpenSession(ctx context.Context, c *Caller, key, name string, timeout time.Duration) (SessionID, *znode.Result, error) {
	var id SessionID
	_, _ = rand.Read(id[:]) // never fails
	op := znode.OpenSessionOp(id.Key(), s.clampSessionTimeout(timeout).Milliseconds())
	var err error
	if op.Session.Label, err = s.label(c, name); err != nil {
		return id, nil, err
	}
	if key != "" {
		op.Session.Seal = seal(key, id)
	}
	op.Session.Login = s.loginOf(c)
	res, err := s.writeOpenSession(ctx, c, key, op)
	if err == nil && res.Code == znode.OK && key != "" {
		// An earlier request with the same key may have opened the session, under another ID.
		opened := &res.Ops[0]
		if id = unseal(key, opened.Seal); id.Key() != opened.Session.Key {
			err = errors.New("the sealed ID does not belong to session " + opened.Session.Owner.String())
		}
	}
	return id, res, err
}

// label returns the label of a new session. Until every member supports labels, the address is left out silently and
// a name is an error.
func (s *Service) label(c *Caller, name string) (znode.Label, error) {
	l := znode.Label{Name: name}
	if c.Address.IsValid() {
		l.From = c.Address.String()
	}
	if err := l.Validate(); err != nil {
		return l, &Error{Code: BadArguments, Detail: err.Error()}
	}
	err := s.RequireRules("a session name", znode.SixthRules)
	if err != nil && name == "" {
		return znode.Label{}, nil
	}
	return l, err
}

// EndSession closes a session that is named by its ID. Ending one by its public name needs the superuser. key and the
// result are as for Write.
func (s *Service) EndSession(ctx context.Context, c *Caller, key string, ref SessionRef) (*znode.Result, error) {
	op := znode.KillSessionOp(ref.Owner)
	if ref.Key != nil {
		op = znode.CloseSessionOp(*ref.Key)
	} else if err := s.RequireSuperuser(c); err != nil {
		return nil, err
	}
	res, err := s.Write(ctx, c, key, op)
	if err == nil && res.Code == znode.SessionExpired {
		e := s.SessionEnded(ref, res.Zxid)
		e.Replayed = res.Replayed
		return nil, e
	}
	return res, err
}

// sealNonceBytes is the length of the random prefix of a seal. The encrypted ID follows it.
const sealNonceBytes = len(znode.Seal{}) - len(SessionID{})

// seal encrypts a session ID with an idempotency key, so that a repeated request can recover the ID from the stored
// outcome. The state holds only a hash of the key, so it does not reveal the ID.
func seal(key string, id SessionID) (sealed znode.Seal) {
	_, _ = rand.Read(sealed[:sealNonceBytes]) // never fails
	subtle.XORBytes(sealed[sealNonceBytes:], id[:], sealPad(key, sealed))
	return sealed
}

func unseal(key string, sealed znode.Seal) (id SessionID) {
	subtle.XORBytes(id[:], sealed[sealNonceBytes:], sealPad(key, sealed))
	return id
}

func sealPad(key string, sealed znode.Seal) []byte {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write(sealed[:sealNonceBytes])
	return mac.Sum(nil)[:len(SessionID{})]
}
