package client

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"holt/httpapi/wire"
	"holt/internal/base/certs"
	"holt/raftfsm/acl"
)

const (
	usersPrefix  = "/v1/users"
	tokensSuffix = "/tokens"
)

// Users lists the accounts, sorted by name. It requires a superuser.
func (c *Client) Users(ctx context.Context) ([]wire.User, error) {
	list, err := c.UserList(ctx)
	if err != nil {
		return nil, err
	}
	return list.Users, nil
}

// UserList is like Users, but returns the whole response.
func (c *Client) UserList(ctx context.Context) (*wire.Users, error) {
	return doJSON[wire.Users](ctx, c, &call{method: http.MethodGet, prefix: usersPrefix, limit: maxUsersResponse})
}

// maxUsersResponse bounds the JSON of the largest list of accounts.
const maxUsersResponse = 256 << 20

// User reads an account. It returns NoUser if there is none.
func (c *Client) User(ctx context.Context, name string) (*wire.User, error) {
	return doUserCall[wire.User](ctx, c, &call{method: http.MethodGet, id: name})
}

// SetUser creates an account, or changes its password or groups. The precondition is Any, Exists or CreateOnly. A user who
// is not a superuser can change only their own password, and a token cannot set a password.
func (c *Client) SetUser(ctx context.Context, name string, update wire.UserUpdate, when Precondition) (*wire.User, error) {
	header := when.addHeader(map[string]string{})
	repeatable := header["If-None-Match"] == "" // A repeated creation would be rejected although the first succeeded.
	return doUserCall[wire.User](ctx, c.Keyless(), &call{method: http.MethodPut, id: name, jsonBody: &update, header: header, write: true, idempotent: repeatable})
}

// RemoveUser removes an account and its tokens. It returns NoUser if there is no such account.
func (c *Client) RemoveUser(ctx context.Context, name string) error {
	return c.removeFromAccounts(ctx, &call{id: name}, NoUser)
}

// CreateToken creates a token for a user. name is an optional label, and a ttl of 0 asks for the longest lifetime.
// The secret is returned only once. After OutcomeUnknown, a token whose secret is lost may exist; Tokens lists it.
func (c *Client) CreateToken(ctx context.Context, user, name string, ttl time.Duration) (*wire.IssuedToken, error) {
	request := wire.NewToken{Name: name}
	if ttl != 0 {
		request.TTL = ttl.String()
	}
	return doUserCall[wire.IssuedToken](ctx, c.Keyless(), &call{method: http.MethodPost, id: user, suffix: tokensSuffix, jsonBody: &request, write: true})
}

// Tokens lists the tokens of a user that have not expired, oldest first.
func (c *Client) Tokens(ctx context.Context, user string) ([]wire.Token, error) {
	list, err := doUserCall[wire.Tokens](ctx, c, &call{method: http.MethodGet, id: user, suffix: tokensSuffix})
	if err != nil {
		return nil, err
	}
	return list.Tokens, nil
}

// RevokeToken revokes the token with the given ID. It returns NoToken if the user has no such token.
func (c *Client) RevokeToken(ctx context.Context, user, id string) error {
	q := &call{id: user, suffix: tokensSuffix, path: "/" + id}
	if id == "" || strings.Contains(id, "/") || strings.HasPrefix(id, tokenPrefix) {
		return argumentError(&call{method: http.MethodDelete, prefix: usersPrefix, id: user, suffix: tokensSuffix},
			"a token is revoked by its ID, as shown in the list of tokens, and not by its secret")
	}
	return c.removeFromAccounts(ctx, q, NoToken)
}

// completeUserCall fills in the parts that all calls about one user share.
func completeUserCall(q *call) error {
	q.prefix, q.limit = usersPrefix, MaxJSONAnswer
	q.checkFirst = !q.repeatable()
	if q.id == "" {
		return argumentError(q, "the user name is empty")
	}
	return nil
}

func doUserCall[T any](ctx context.Context, c *Client, q *call) (*T, error) {
	if err := completeUserCall(q); err != nil {
		return nil, err
	}
	return doJSON[T](ctx, c, q)
}

// removeFromAccounts sends a DELETE. missing is the error that a repetition gets if the first attempt succeeded.
func (c *Client) removeFromAccounts(ctx context.Context, q *call, missing Code) error {
	q.method, q.write, q.idempotent = http.MethodDelete, true, true
	if err := completeUserCall(q); err != nil {
		return err
	}
	_, err := c.do(ctx, q)
	if removedEarlier(err, missing) {
		return nil
	}
	return err
}

// tokenPrefix is the beginning of every token.
const tokenPrefix = "holt_"

// ReadTokenFile returns the token or the JWT in the first line of a file. It ignores a byte-order mark and surrounding spaces.
func ReadTokenFile(path string) (string, error) {
	line, err := certs.ReadPasswordFile(path)
	if unreadable, ok := errors.AsType[*fs.PathError](err); ok { // Any other error means that the line is not a token.
		if acl.ContainsToken(path) {
			return "", fmt.Errorf("cannot read the token file: %w; give the name of a file, and not the token itself", unreadable.Err)
		}
		return "", fmt.Errorf("cannot read the token file: %w", unreadable)
	}
	token := strings.TrimSpace(line)
	if !looksLikeToken(token) {
		return "", fmt.Errorf("the first line of %s is not a token; it must contain only a JWT or the output of 'holt token create', which begins with %s, in UTF-8", path, tokenPrefix)
	}
	return token, nil
}

func looksLikeToken(s string) bool {
	return (strings.HasPrefix(s, tokenPrefix) && validKey(s)) || looksLikeJWT(s)
}

// usesToken reports whether the client logs in with a token.
func (cfg Config) usesToken() bool { return cfg.Token != "" || cfg.TokenFile != "" }

func (cfg Config) validateToken() error {
	switch {
	case cfg.Token != "" && cfg.TokenFile != "":
		return errors.New("Token and TokenFile cannot both be set")
	case cfg.usesToken() && (cfg.User != "" || cfg.Password != "" || cfg.PasswordFile != ""):
		return errors.New("a token cannot be combined with a user and a password")
	case cfg.Token != "" && !looksLikeToken(cfg.Token):
		return fmt.Errorf("Token is malformed; a token is a JWT or begins with %s, and contains no spaces", tokenPrefix)
	}
	return nil
}
