package sasl

import (
	"cmp"
	"crypto/md5"
	"crypto/rand"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"unicode"

	"holt/internal/service/login"
)

// DIGEST-MD5 is specified in RFC 2831. The server sends a nonce, the client responds with a hash of the nonce and its
// password, and the server responds with a second hash, which shows that it knows the password too.

const (
	// ZooKeeper and its clients use these constants in place of a real realm and host.
	digestRealm = "zk-sasl-md5"
	digestURI   = "zookeeper/" + digestRealm

	// maxDigestResponseBytes is the limit that RFC 2831 sets on a client's response.
	maxDigestResponseBytes = 4096
)

// challengeDigest is the first step of DIGEST-MD5. The nonce is used only once, so a response cannot be replayed.
func (e *exchange) challengeDigest() (login.SASLStep, error) {
	nonce := rand.Text()
	e.next = func(token []byte) (login.SASLStep, error) { return e.server.verifyDigest(token, nonce) }
	return login.SASLStep{Token: fmt.Appendf(nil, `realm="%s",nonce="%s",charset=utf-8,algorithm=md5-sess`, digestRealm, nonce)}, nil
}

// verifyDigest is the second and last step of DIGEST-MD5.
func (s *Server) verifyDigest(token []byte, nonce string) (login.SASLStep, error) {
	response, err := parseDigestResponse(token)
	if err == nil {
		err = response.check(nonce)
	}
	if err != nil {
		return login.SASLStep{}, fmt.Errorf("the DIGEST-MD5 response is invalid: %w", err)
	}
	user := response["username"]
	password, known := s.secrets.Load().passwords[user]
	step := login.SASLStep{Name: user, Known: known}
	// The RFC hashes a name or password in ISO 8859-1 if it can be written in it, as Java does. kazoo always uses UTF-8.
	for _, encode := range []func(string) string{latin1IfPossible, strings.Clone} {
		secret := md5.Sum([]byte(encode(user) + ":" + response["realm"] + ":" + encode(password)))
		if subtle.ConstantTimeCompare([]byte(response["response"]), []byte(response.hash(secret, "AUTHENTICATE"))) == 1 && known {
			step.Token = []byte("rspauth=" + response.hash(secret, ""))
			step.Valid = func() bool { return s.secrets.Load().passwords[user] == password }
			return step, nil
		}
	}
	return step, errors.New("unknown user or wrong password")
}

// digestResponse holds the directives of a client's response, by their names in lower case.
type digestResponse map[string]string

// parseDigestResponse parses a list of directives such as name=value and name="value", separated by commas.
func parseDigestResponse(token []byte) (digestResponse, error) {
	if len(token) > maxDigestResponseBytes {
		return nil, fmt.Errorf("it is longer than %d bytes", maxDigestResponseBytes)
	}
	const space = " \t\r\n"
	response := digestResponse{}
	for text := strings.TrimLeft(string(token), space+","); text != ""; text = strings.TrimLeft(text, space+",") {
		name, rest, hasValue := strings.Cut(text, "=")
		name = strings.ToLower(strings.TrimRight(name, space))
		value, rest, closed := cutDigestValue(strings.TrimLeft(rest, space))
		text = strings.TrimLeft(rest, space)
		if _, repeated := response[name]; repeated {
			return nil, errors.New("a directive is repeated")
		}
		if !hasValue || !closed || text != "" && text[0] != ',' {
			return nil, errors.New("a directive is malformed")
		}
		response[name] = value
	}
	return response, nil
}

// cutDigestValue splits off the value at the start of text. ok is false if a closing quote is missing.
func cutDigestValue(text string) (value, rest string, ok bool) {
	if !strings.HasPrefix(text, `"`) {
		if end := strings.IndexAny(text, ", \t\r\n"); end >= 0 {
			return text[:end], text[end:], true
		}
		return text, "", true
	}
	var unquoted []byte
	for i := 1; i < len(text); i++ {
		if text[i] == '"' {
			return string(unquoted), text[i+1:], true
		}
		if text[i] == '\\' && i+1 < len(text) {
			i++
		}
		unquoted = append(unquoted, text[i])
	}
	return "", "", false
}

// check returns an error unless r responds to the challenge with this nonce.
func (r digestResponse) check(nonce string) error {
	switch {
	case r["username"] == "" || r["cnonce"] == "" || r["response"] == "":
		return errors.New("username, cnonce or response is missing")
	case r["nonce"] != nonce || r["nc"] != "00000001":
		return errors.New("it belongs to another exchange")
	case r["realm"] != digestRealm || !strings.EqualFold(r["digest-uri"], digestURI):
		return fmt.Errorf("the realm must be %s, and the digest-uri %s", digestRealm, digestURI)
	case cmp.Or(r["qop"], "auth") != "auth":
		return errors.New("it requests a security layer, which is not offered")
	}
	return CheckName(r["username"])
}

// hash computes the client's response for the method AUTHENTICATE, and the server's for the empty method. The
// authorization ID is part of the hash, but it has no effect on the identity.
func (r digestResponse) hash(secret [md5.Size]byte, method string) string {
	session := []string{string(secret[:]), r["nonce"], r["cnonce"]}
	if id, ok := r["authzid"]; ok {
		session = append(session, id)
	}
	return hexMD5(hexMD5(session...), r["nonce"], r["nc"], r["cnonce"], "auth", hexMD5(method, r["digest-uri"]))
}

// hexMD5 hashes its arguments, joined by colons.
func hexMD5(parts ...string) string {
	sum := md5.Sum([]byte(strings.Join(parts, ":")))
	return hex.EncodeToString(sum[:])
}

// latin1IfPossible converts s to ISO 8859-1, unless it has a character that this encoding lacks.
func latin1IfPossible(s string) string {
	var latin1 []byte
	for _, r := range s {
		if r > unicode.MaxLatin1 {
			return s
		}
		latin1 = append(latin1, byte(r))
	}
	return string(latin1)
}
