package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"holt/httpapi/wire"
	"holt/internal/base/background"
	"holt/internal/base/units"
	"holt/internal/service"
	"holt/raftfsm/znode"
)

// MaxUserBodyBytes bounds the JSON that describes an account or a token.
const MaxUserBodyBytes = 16 << 10

// routeUsers registers the endpoints for accounts and tokens. Revoking a client must work while it overloads the member.
func (a *API) routeUsers() {
	consistency := []string{"consistency"}
	a.on("GET", "/v1/users", endpoint{lane: operatorLane, handle: a.getUsers, params: consistency})
	a.on("GET", "/v1/users/{name}", endpoint{handle: a.getUser, params: consistency})
	a.on("PUT", "/v1/users/{name}", endpoint{handle: a.putUser, takesBody: true, preconditions: []string{"If-Match", "If-None-Match"}})
	a.on("DELETE", "/v1/users/{name}", endpoint{lane: operatorLane, handle: a.deleteUser})
	a.on("GET", "/v1/users/{name}/tokens", endpoint{lane: operatorLane, handle: a.getTokens, params: consistency})
	a.on("POST", "/v1/users/{name}/tokens", endpoint{handle: a.postToken, takesBody: true})
	a.on("DELETE", "/v1/users/{name}/tokens/{id}", endpoint{lane: operatorLane, handle: a.deleteToken})
}

// userName returns the user that the URL names.
func (req *request) userName() (string, error) {
	escaped, _, _ := strings.Cut(req.path, "/")
	name, err := url.PathUnescape(escaped)
	if err == nil {
		err = znode.CheckAccountName(name)
	}
	if err != nil {
		return "", badArguments(err.Error())
	}
	return name, nil
}

// getUsers handles GET /v1/users.
func (a *API) getUsers(req *request) error {
	v, err := req.read()
	if err != nil {
		return err
	}
	accounts, err := v.Users()
	if err != nil {
		return a.service.ExplainAccountDenial(&req.caller, err)
	}
	list := wire.Users{Users: make([]wire.User, len(accounts)), Superuser: a.service.Logins().Superuser()}
	list.FileUsers = a.service.Logins().FileUsers()
	for i, account := range accounts {
		list.Users[i] = userOf(account)
	}
	req.setZxid(v.Zxid)
	return req.writeValue(http.StatusOK, &list)
}

// getUser handles GET /v1/users/{name}.
func (a *API) getUser(req *request) error {
	account, err := req.readAccount()
	if err != nil {
		return err
	}
	return req.writeValue(http.StatusOK, userOf(account))
}

func (req *request) readAccount() (*znode.Account, error) {
	name, err := req.userName()
	if err != nil {
		return nil, err
	}
	v, err := req.read()
	if err != nil {
		return nil, err
	}
	req.setZxid(v.Zxid)
	account, err := v.User(name)
	return account, req.api.service.ExplainAccountDenial(&req.caller, err)
}

func userOf(a *znode.Account) wire.User {
	return wire.User{Name: a.Name, Groups: append([]string{}, a.Groups...), HasPassword: a.PasswordHash != "", Tokens: len(unexpiredTokens(a))}
}

// putUser handles PUT /v1/users/{name}.
func (a *API) putUser(req *request) error {
	name, err := req.userName()
	if err != nil {
		return err
	}
	var body wire.UserUpdate
	if err := req.decode(&body, MaxUserBodyBytes, `{"password":"secret","groups":["pay"]}`); err != nil {
		return err
	}
	update := service.UserUpdate{Password: body.Password, Groups: body.Groups}
	if update.MustExist, err = req.wildcardHeader("If-Match"); err != nil {
		return err
	}
	if update.MustBeNew, err = req.wildcardHeader("If-None-Match"); err != nil {
		return err
	}
	res, err := a.service.SetUser(req.writeContext(), &req.caller, name, update)
	if err != nil {
		return accountFailure(err)
	}
	account := &znode.Account{Name: name} // Another request may already have removed the account.
	if now, err := req.current(); err == nil {
		account = cmp.Or(now.Unchecked().Accounts.Get(name), account)
	}
	req.awaitMembers(res.Zxid)
	if res.Ops[0].Created {
		return req.writeValue(http.StatusCreated, userOf(account))
	}
	return req.writeValue(http.StatusOK, userOf(account))
}

// wildcardHeader reports whether a precondition header is present. Its value must be "*".
func (req *request) wildcardHeader(name string) (bool, error) {
	values := req.r.Header[name]
	if len(values) > 1 || len(values) == 1 && strings.TrimSpace(values[0]) != "*" {
		return false, badArguments("an account has no ETag, so " + name + " must be *")
	}
	return len(values) == 1, nil
}

// deleteUser handles DELETE /v1/users/{name}.
func (a *API) deleteUser(req *request) error {
	name, err := req.userName()
	if err != nil {
		return err
	}
	return req.finishRemoval(a.service.RemoveUser(req.writeContext(), &req.caller, name))
}

// getTokens handles GET /v1/users/{name}/tokens.
func (a *API) getTokens(req *request) error {
	account, err := req.readAccount()
	if err != nil {
		return err
	}
	list := wire.Tokens{Tokens: []wire.Token{}}
	for _, token := range unexpiredTokens(account) {
		token.LastUsed = a.service.Logins().LastUsed(&token)
		list.Tokens = append(list.Tokens, tokenOf(&token))
	}
	return req.writeValue(http.StatusOK, &list)
}

func unexpiredTokens(a *znode.Account) []znode.Token {
	now := time.Now().UnixMilli()
	return slices.DeleteFunc(slices.Clone(a.Tokens), func(t znode.Token) bool { return t.Expired(now) })
}

func tokenOf(t *znode.Token) wire.Token {
	described := wire.Token{ID: t.Hash.ID(), Name: t.Name, Created: time.UnixMilli(t.Created).UTC()}
	if t.Expires != 0 {
		described.Expires = time.UnixMilli(t.Expires).UTC()
	}
	if t.LastUsed != 0 {
		described.LastUsed = time.UnixMilli(t.LastUsed).UTC()
	}
	return described
}

// postToken handles POST /v1/users/{name}/tokens. It accepts no idempotency key, because a stored outcome would have to
// contain the secret.
func (a *API) postToken(req *request) error {
	user, err := req.userName()
	if err != nil {
		return err
	}
	var body struct {
		wire.NewToken
		TTL *string `json:"ttl"` // An empty lifetime must not yield a token that never expires.
	}
	if req.hasContent() {
		if err := req.decode(&body, MaxUserBodyBytes, `{"name":"deploy","ttl":"720h"}`); err != nil {
			return err
		}
	}
	var ttl time.Duration
	if body.TTL != nil {
		if ttl, err = units.ParseDuration(*body.TTL); err != nil || ttl <= 0 {
			return badArguments("ttl must be a positive duration, such as 720h, not " + quoted(*body.TTL))
		}
	}
	issued, err := a.service.CreateToken(req.writeContext(), &req.caller, user, body.Name, ttl)
	if err != nil {
		return accountFailure(err)
	}
	req.setZxid(issued.Zxid) // A member that does not know a token looks it up, so there is no need to wait for them.
	return req.writeValue(http.StatusCreated, &wire.IssuedToken{Token: tokenOf(&issued.Token), Secret: issued.Secret})
}

// deleteToken handles DELETE /v1/users/{name}/tokens/{id}.
func (a *API) deleteToken(req *request) error {
	user, err := req.userName()
	if err != nil {
		return err
	}
	id := req.path[strings.LastIndexByte(req.path, '/')+1:]
	return req.finishRemoval(a.service.RevokeToken(req.writeContext(), &req.caller, user, id))
}

func (req *request) finishRemoval(res *znode.Result, err error) error {
	if err != nil {
		return accountFailure(err)
	}
	req.awaitMembers(res.Zxid)
	req.WriteHeader(http.StatusNoContent)
	return nil
}

// accountFailure replaces the usual advice about idempotency keys, which these routes do not accept.
func accountFailure(err error) error {
	if service.ErrorOf(err).Code == service.OutcomeUnknown {
		return newProblem(wire.OutcomeUnknown, "the change may or may not have been applied; read the account and its tokens to find out")
	}
	return err
}

// A change to an account is acknowledged once all reachable members have applied it, but after at most propagationWait.
const (
	propagationWait = time.Second
	propagationPoll = 10 * time.Millisecond
)

// awaitMembers sets the response's zxid, and waits briefly until every reachable member has reached it. Members check
// known logins against their own state, so without the wait, a revoked token could still work on a follower just after
// the revocation was acknowledged.
func (req *request) awaitMembers(z znode.Zxid) {
	req.setZxid(z)
	ctx, cancel := context.WithTimeout(req.r.Context(), propagationWait)
	defer cancel()
	for ctx.Err() == nil {
		lagging := false
		for _, report := range req.api.cfg.Cluster.Reports(ctx) {
			lagging = lagging || report.Ready && report.Zxid < z
		}
		if !lagging {
			return
		}
		background.Sleep(ctx, propagationPoll)
	}
}
