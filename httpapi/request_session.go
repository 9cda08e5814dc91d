package httpapi

import (
	"encoding/hex"
	"strings"

	"holt/internal/service"
	"holt/raftfsm/znode"
)

// sessionKey parses a session ID. Errors never repeat the ID, because it may be a real one with a single typo.
func sessionKey(text string) (key znode.SessionKey, err error) {
	if _, ok := znode.ParseOwner(text); ok {
		return key, badArguments(text + " is the public name of a session; this request needs the ID that was returned when the session was opened")
	}
	raw, err := hex.DecodeString(text)
	if err != nil || len(raw) != len(service.SessionID{}) || strings.ToLower(text) != text {
		return key, badArguments("a session ID must be 32 lowercase hexadecimal digits")
	}
	return service.SessionID(raw).Key(), nil
}

// sessionInPath parses the session ID or public name in the URL.
func (req *request) sessionInPath() (service.SessionRef, error) {
	escaped, _, _ := strings.Cut(req.path, "/")
	name, err := unescapePath(escaped)
	if err != nil {
		return service.SessionRef{}, err
	}
	if owner, ok := znode.ParseOwner(name); ok {
		return service.SessionRef{Owner: owner}, nil
	}
	key, err := sessionKey(name)
	if err != nil {
		return service.SessionRef{}, badArguments("expected a session ID of 32 lowercase hexadecimal digits, or a public name such as s17")
	}
	return service.SessionRef{Key: &key}, nil
}

// ownSession parses the session ID in the URL and makes the request part of that session.
func (req *request) ownSession() (znode.SessionKey, error) {
	escaped, _, _ := strings.Cut(req.path, "/")
	name, err := unescapePath(escaped)
	if err != nil {
		return znode.SessionKey{}, err
	}
	key, err := sessionKey(name)
	if err != nil {
		return key, err
	}
	return key, req.actAs(key)
}

// actAs makes the request part of the session with the given key.
func (req *request) actAs(key znode.SessionKey) error {
	if req.caller.Session != nil && *req.caller.Session != key {
		return badArguments("the Holt-Session header and the URL name different sessions")
	}
	req.caller.Session = &key
	return nil
}
