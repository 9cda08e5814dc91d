package client

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
)

// SetUpHoltAccess creates an account in a group, and a policy on the root that admits only that group. It logs in with the
// superuser's "user:password", and returns a token of the account. It may be repeated after an error.
func SetUpHoltAccess(addr string, options Options, superuser, user string) (token string, err error) {
	s, err := dialSocket(addr, options, "http/1.1")
	if err != nil {
		return "", err
	}
	defer s.conn.Close()
	c := &httpConn{socket: s}
	headers := jsonHeader + "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(superuser)) + "\r\n"
	var response []byte
	for _, r := range []struct{ method, target, body string }{
		{"PUT", "/v1/users/" + user, `{"groups":["services"]}`},
		{"PUT", "/v1/policies", `{"acl":[{"scheme":"group","id":"services","perms":"cdrw"}]}`},
		{"POST", "/v1/users/" + user + "/tokens", `{}`},
	} {
		if response, err = c.do(r.method, r.target, headers, []byte(r.body)); err != nil {
			return "", fmt.Errorf("%s: %w", r.target, err)
		}
	}
	var issued struct{ Token string }
	err = json.Unmarshal(response, &issued)
	return issued.Token, err
}
