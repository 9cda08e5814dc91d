package service

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"holt/internal/service/login"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// The codes of the errors about accounts.
const (
	NoUser  Code = "no_user"
	NoToken Code = "no_token"
	// UserExists is the code for an account that must be new and is not.
	UserExists Code = "user_exists"
	// TooManyAccounts is the code for reaching a limit on accounts or tokens.
	TooManyAccounts Code = "quota_exceeded"
)

// MaxTokenTTL bounds the lifetime of a token that expires.
const MaxTokenTTL = 100 * 365 * 24 * time.Hour

// accountReader implements login.Accounts.
type accountReader struct{ reader Reader }

func (r accountReader) Current() (*znode.Accounts, error) { return accountsOf(r.reader.State()) }

func (r accountReader) Latest(ctx context.Context) (*znode.Accounts, error) {
	return accountsOf(r.reader.Linearizable(ctx))
}

func accountsOf(state *znode.State, err error) (*znode.Accounts, error) {
	if err != nil {
		return nil, err
	}
	return state.Accounts, nil
}

// Users returns all accounts, sorted by name. Only a superuser may list them.
func (v View) Users() ([]*znode.Account, error) {
	if !v.caller.Identity.IsSuperuser() {
		return nil, v.caller.notSuperuser("list the users")
	}
	return slices.Collect(v.state.Accounts.All()), nil
}

// ExplainAccountDenial returns the error of View.Users or View.User. On a member without a superuser, it replaces a denial
// with one that says how to configure one.
func (s *Service) ExplainAccountDenial(c *Caller, err error) error {
	if err == nil || s.logins.HasSuperuser() || ErrorOf(err).Code != NoAuth {
		return err
	}
	return s.missingSuperuser(c, SuperuserRole, "reading the accounts of other users requires a superuser")
}

// User returns an account. Only its own user and a superuser may read it.
func (v View) User(name string) (*znode.Account, error) {
	if id := &v.caller.Identity; !id.IsSuperuser() && !id.Who().IsUser(name) {
		return nil, v.caller.notSuperuser("access the account of another user")
	}
	if a := v.state.Accounts.Get(name); a != nil {
		return a, nil
	}
	return nil, noUser(name).at(v.Zxid)
}

func noUser(name string) *Error {
	return &Error{Code: NoUser, Detail: fmt.Sprintf("user %.100q has no account", acl.MaskTokens(name))}
}

// UserUpdate describes a new account or a change to one. A nil field keeps its value.
type UserUpdate struct {
	Password *string
	Groups   []string
	// MustExist and MustBeNew are preconditions.
	MustExist, MustBeNew bool
}

// SetUser creates or changes an account. The result's only op reports whether the account was created.
func (s *Service) SetUser(ctx context.Context, c *Caller, name string, u UserUpdate) (*znode.Result, error) {
	change := znode.AccountChange{Action: znode.SetUser, User: name, MustExist: u.MustExist, MustBeNew: u.MustBeNew}
	if u.Groups != nil {
		change.SetGroups, change.Groups = true, slices.Compact(slices.Sorted(slices.Values(u.Groups)))
	}
	if _, err := s.authorizeAccountChange(ctx, c, &change, u.Password != nil); err != nil {
		return nil, err
	}
	if err := CheckNewUserName(name, s.logins.Superuser()); err != nil {
		return nil, err
	}
	if u.Password != nil {
		err := login.CheckPassword(*u.Password)
		if err != nil {
			return nil, &Error{Code: BadArguments, Detail: err.Error()}
		}
		if change.PasswordHash, err = s.logins.HashPassword(ctx, *u.Password); err != nil {
			return nil, err
		}
	}
	return s.changeAccount(ctx, c, &change)
}

// CheckNewUserName rejects reserved names, and names that are hard to tell apart or to use in a URL or an ACL. Apply
// does not check this, because the result depends on the configuration and on the version of Unicode. superuser is the
// name in HOLT_SUPER.
func CheckNewUserName(name, superuser string) error {
	awkward := func(r rune) bool { return !unicode.IsPrint(r) || r == ' ' || r == ',' || r == '/' }
	switch {
	case name == login.MemberUser:
		return &Error{Code: BadArguments, Detail: fmt.Sprintf("the name %q is reserved for the members", name)}
	case name == superuser:
		return &Error{Code: BadArguments, Detail: fmt.Sprintf("the name %q is reserved for the superuser; to change that password, "+
			"set HOLT_SUPER to the output of 'holt digest' and restart each member", name)}
	case acl.ContainsToken(name):
		return &Error{Code: BadArguments, Detail: "the name of an account must not have the form of a token or a JWT"}
	case strings.ContainsFunc(name, awkward) || name == "." || name == "..":
		return &Error{Code: BadArguments, Detail: `the name of an account must not be "." or "..", or contain a space, a comma, a slash or an invisible character`}
	}
	return nil
}

// RemoveUser removes an account and its tokens. ACLs and policies that name the user are not changed.
func (s *Service) RemoveUser(ctx context.Context, c *Caller, name string) (*znode.Result, error) {
	change := znode.AccountChange{Action: znode.RemoveUser, User: name}
	if _, err := s.authorizeAccountChange(ctx, c, &change, false); err != nil {
		return nil, err
	}
	return s.changeAccount(ctx, c, &change)
}

// IssuedToken is a token that has just been created.
type IssuedToken struct {
	znode.Token
	// Secret is the token itself. It is not stored anywhere.
	Secret string
	Zxid   znode.Zxid
}

// CreateToken adds a token to an account. A ttl of 0 asks for the longest lifetime, which is unlimited unless
// Settings.TokenTTLMax is set.
func (s *Service) CreateToken(ctx context.Context, c *Caller, user, label string, ttl time.Duration) (*IssuedToken, error) {
	longest := min(s.settings.TokenTTLMax, MaxTokenTTL)
	ttl = cmp.Or(ttl, longest)
	if longest != 0 && ttl > longest {
		return nil, &Error{Code: BadArguments, Detail: fmt.Sprintf("the ttl of a token must be at most %s (HOLT_TOKEN_TTL_MAX), not %s", longest, ttl)}
	}
	if ttl != 0 && (ttl < time.Millisecond || ttl > MaxTokenTTL) {
		return nil, &Error{Code: BadArguments, Detail: fmt.Sprintf("the ttl of a token must be from 1ms to %.0fh", MaxTokenTTL.Hours())}
	}
	secret, hash := login.NewToken()
	change := znode.AccountChange{Action: znode.CreateToken, User: user, Token: znode.Token{Hash: hash, Name: label}}
	if _, err := s.authorizeAccountChange(ctx, c, &change, true); err != nil {
		return nil, err
	}
	change.Token.Created = time.Now().UnixMilli()
	if ttl != 0 {
		change.Token.Expires = change.Token.Created + ttl.Milliseconds()
	}
	res, err := s.changeAccount(ctx, c, &change)
	if err != nil {
		return nil, err
	}
	return &IssuedToken{change.Token, secret, res.Zxid}, nil
}

// RevokeToken removes the token with the given ID from an account.
func (s *Service) RevokeToken(ctx context.Context, c *Caller, user, id string) (*znode.Result, error) {
	change := znode.AccountChange{Action: znode.RevokeToken, User: user}
	account, err := s.authorizeAccountChange(ctx, c, &change, false)
	if err != nil {
		return nil, err
	}
	for _, t := range account.Tokens {
		if t.Hash.ID() == id {
			change.Token.Hash = t.Hash
			return s.changeAccount(ctx, c, &change)
		}
	}
	return nil, noToken(user)
}

// noToken does not repeat the ID, because the client may have sent the token's secret by mistake.
func noToken(user string) *Error {
	return &Error{Code: NoToken, Detail: fmt.Sprintf("user %q has no token with this ID", user)}
}

// authorizeAccountChange checks a change against the latest accounts, before any password is hashed, and returns the
// account. It returns nil only for a SetUser. issuesCredential says whether the change sets a password or adds a token.
func (s *Service) authorizeAccountChange(ctx context.Context, c *Caller, change *znode.AccountChange, issuesCredential bool) (*znode.Account, error) {
	if err := change.Validate(); err != nil {
		return nil, &Error{Code: BadArguments, Detail: strings.ReplaceAll(err.Error(), "\n", "; ")}
	}
	v, err := s.Latest(ctx, c) // A credential that was just revoked must not be able to issue another.
	if err != nil {
		return nil, err
	}
	id, account := &c.Identity, v.state.Accounts.Get(change.User)
	switch own := id.Who().IsUser(change.User); {
	case !s.logins.HasSuperuser() && !v.state.Accounts.Any():
		return nil, &Error{Code: NoAuth, Detail: "the first account requires a superuser: " + superuserSetup}
	case !id.IsSuperuser() && own && account == nil:
		return nil, c.notSuperuser("create an account; this user is only in the users file")
	case !id.IsSuperuser() && !(own && change.Permitted(account)):
		return nil, c.notSuperuser("add and remove users, change groups, or change the account of another user")
	case issuesCredential && id.UsesToken():
		return nil, &Error{Code: NoAuth, Detail: "permission denied for " + id.String() + ": a token cannot set passwords or create tokens; log in with a password"}
	case account == nil && change.Action != znode.SetUser:
		return nil, noUser(change.User).at(v.Zxid)
	}
	return account, nil
}

// changeAccount applies a change, and converts a rejection to an error.
func (s *Service) changeAccount(ctx context.Context, c *Caller, change *znode.AccountChange) (*znode.Result, error) {
	res, err := s.Write(ctx, c, "", change.Op())
	if err != nil {
		return nil, err
	}
	var rejection *Error
	switch {
	case res.Code == znode.OK:
		return res, nil
	case res.Code == znode.NoNode && change.Action == znode.RevokeToken:
		rejection = noToken(change.User)
	case res.Code == znode.NoNode:
		rejection = noUser(change.User)
	case res.Code == znode.NodeExists:
		rejection = &Error{Code: UserExists, Detail: fmt.Sprintf("user %q already has an account", change.User)}
	case res.Code == znode.QuotaExceeded && res.Ops[0].Limit == znode.ShareLimit:
		rejection = &Error{Code: TooManyAccounts, Detail: s.QuotaDetail(&res.Ops[0])}
	case res.Code == znode.QuotaExceeded && change.Action == znode.CreateToken:
		rejection = &Error{Code: TooManyAccounts, Detail: fmt.Sprintf("an account can have %d tokens, and all accounts together %d; revoke one first",
			znode.MaxAccountTokens, znode.MaxTokens)}
	case res.Code == znode.QuotaExceeded:
		rejection = &Error{Code: TooManyAccounts, Detail: fmt.Sprintf("a cluster can have %d accounts, including removed ones", znode.MaxAccounts)}
	default:
		rejection = c.notSuperuser("make this change")
	}
	rejection.audited = true
	return nil, rejection.at(res.Zxid)
}

const (
	// TokenUseInterval is how often a member records the uses of tokens in the replicated state, if there are any.
	TokenUseInterval = 5 * time.Second
	// TokenUsePrecision is by how much the recorded use of a token may lag before it is recorded again.
	TokenUsePrecision = time.Minute
)

// RecordTokenUses replicates when tokens were last used on this member, until ctx is done. A request writes nothing for
// this: the uses of all tokens are collected in memory and written together.
func (s *Service) RecordTokenUses(ctx context.Context) {
	tick := time.NewTicker(TokenUseInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if err := s.recordTokenUses(ctx); err != nil {
				s.log.Debug("failed to record the use of tokens; will retry", "error", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

func (s *Service) recordTokenUses(ctx context.Context) error {
	uses := s.logins.TokenUses(TokenUsePrecision)
	if len(uses) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.settings.WriteWait)
	defer cancel()
	for chunk := range slices.Chunk(uses, znode.MaxTokenUses) {
		if _, err := s.proposer.ProposeAllUntil(ctx, newTxn([]znode.Op{znode.RecordTokenUseOp(chunk)}), nil); err != nil {
			return err
		}
	}
	return nil
}
