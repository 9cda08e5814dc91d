package login

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/bcrypt"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// plainUsers is a users file whose hashes are the passwords themselves.
type plainUsers map[string]string

func (u plainUsers) Hash(user string) string         { return u[user] }
func (u plainUsers) Fits(hash, password string) bool { return hash != "" && hash == password }
func (u plainUsers) Names() []string                 { return slices.Sorted(maps.Keys(u)) }

// testMember is an Authenticator with fake accounts, SASL and JWTs. It knows the superuser root, the account ann and the
// file user fay, whose passwords are all "pw".
type testMember struct {
	*Authenticator
	t       *testing.T
	users   plainUsers
	machine *znode.Machine

	local       *znode.Accounts // returned by Current
	behind      error           // returned by Current
	noQuorum    bool            // Latest waits for its context to end
	issued      map[string]*JWT
	saslRevoked bool

	rejections  []string // the users that were passed to OnRejection
	rateLimited int
}

// withMember runs a test in virtual time. The options change the member's configuration.
func withMember(t *testing.T, test func(*testMember), options ...func(*Config)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		m := &testMember{t: t, users: plainUsers{"fay": "pw"}, machine: znode.NewMachine(), issued: map[string]*JWT{}}
		m.machine.SetRules(znode.NewestRules)
		cfg := Config{
			Super: acl.DigestOf("root", "pw").Name, MemberPassword: "pw", HashCost: bcrypt.MinCost,
			Accounts: m, Users: m.users, JWTs: m, SASL: m,
			OnRejection: func(user string) { m.rejections = append(m.rejections, user) },
			OnFailure: func(rateLimited bool) {
				if rateLimited {
					m.rateLimited++
				}
			},
		}
		for _, option := range options {
			option(&cfg)
		}
		m.Authenticator = must(New(cfg))
		m.setPassword("ann", "pw")
		test(m)
	})
}

func withoutUsersFile(c *Config) { c.Users = nil }
func withoutSuperuser(c *Config) { c.Super = "" }

func (m *testMember) Current() (*znode.Accounts, error) { return m.local, m.behind }

func (m *testMember) Latest(ctx context.Context) (*znode.Accounts, error) {
	if m.noQuorum {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return m.machine.State().Accounts, ctx.Err()
}

func (m *testMember) Verify(_ context.Context, token string) (*JWT, error) {
	if jwt := m.issued[token]; jwt != nil {
		return jwt, nil
	}
	return nil, &Error{Transient: true, Detail: "the issuer is down"}
}

func (m *testMember) Begin() SASLMechanism    { return m }
func (m *testMember) IsSuperuser(string) bool { return false }

// Step completes a SASL exchange whose only token is name:password.
func (m *testMember) Step(token []byte) (SASLStep, error) {
	name, password, _ := strings.Cut(string(token), ":")
	if password != "pw" {
		return SASLStep{Name: name, Known: true}, &Error{Transient: password == "undecided", Detail: password}
	}
	return SASLStep{Name: name, Known: true, Valid: func() bool { return !m.saslRevoked }}, nil
}

func (m *testMember) change(c znode.AccountChange) {
	m.t.Helper()
	txn := &znode.Txn{Who: must(acl.NewWho(acl.ID{Scheme: acl.Super})), Ops: []znode.Op{c.Op()}}
	if r := m.machine.Apply(txn); r.Code != znode.OK {
		m.t.Fatalf("Apply(%+v) = %s, want ok", c, r.Code)
	}
	m.local = m.machine.State().Accounts
}

func (m *testMember) setPassword(user, password string) {
	m.change(znode.AccountChange{Action: znode.SetUser, User: user, PasswordHash: must(m.HashPassword(m.t.Context(), password))})
}

// newToken returns a token that is valid for an hour.
func (m *testMember) newToken(user string) string {
	secret, hash := NewToken()
	token := znode.Token{Hash: hash, Expires: time.Now().Add(time.Hour).UnixMilli()}
	m.change(znode.AccountChange{Action: znode.CreateToken, User: user, Token: token})
	return secret
}

// jwtHeader is the first part of a JWT, with its dot.
const jwtHeader = "eyJhbGciOiJFUzI1NiJ9."

func (m *testMember) newJWT(jwt JWT) string {
	token := fmt.Sprint(jwtHeader, "e30.", len(m.issued))
	jwt.Withdrawn = func() bool { return false }
	m.issued[token] = &jwt
	return token
}

func certificateOf(name string, life time.Duration) *x509.Certificate {
	return &x509.Certificate{RawSubject: must(asn1.Marshal(pkix.Name{CommonName: name}.ToRDNSequence())), NotAfter: time.Now().Add(life)}
}

// present adds a login to id: "token USER", "jwt USER", "certificate NAME", "sasl NAME:PASSWORD" or "USER:PASSWORD". The first
// three are valid for an hour.
func (m *testMember) present(id *Identity, login string) error {
	switch kind, name, _ := strings.Cut(login, " "); kind {
	case "token":
		return m.Token(m.t.Context(), id, m.newToken(name))
	case "jwt":
		return m.Token(m.t.Context(), id, m.newJWT(JWT{User: name, Expires: time.Now().Add(time.Hour)}))
	case "certificate":
		return m.Certificate(id, certificateOf(name, time.Hour))
	case "sasl":
		_, _, err := m.SASL(new(SASLExchange), id, []byte(name), loopback)
		return err
	}
	return m.ZooKeeperDigest(m.t.Context(), id, login, loopback)
}

// identity returns the identity of a client with the given logins, all of which must be accepted.
func (m *testMember) identity(logins ...string) *Identity {
	m.t.Helper()
	id := new(Identity)
	for _, login := range logins {
		m.want(login, m.present(id, login), "accepted")
	}
	return id
}

// want checks that the outcome of a login is "accepted", "failed", "throttled" or "transient".
func (m *testMember) want(what string, err error, want string) {
	m.t.Helper()
	got := "accepted"
	switch e, _ := errors.AsType[*Error](err); {
	case err == nil:
	case e.Throttled:
		got = "throttled"
	case IsFailure(err):
		got = "failed"
	default:
		got = "transient"
	}
	if got != want {
		m.t.Errorf("%.60q: the outcome is %s (%v), want %s", what, got, err, want)
	}
}

func (m *testMember) wantLogin(login, want string) {
	m.t.Helper()
	m.want(login, m.present(new(Identity), login), want)
}

func TestTheSettingsDecideWhichLoginsAreAccepted(t *testing.T) {
	rotating := func(c *Config) { c.FormerMemberPassword = "old" }
	required := func(c *Config) { c.RequireLogin = true }
	for _, tt := range []struct {
		option      func(*Config)
		login, want string
	}{
		{rotating, MemberUser + ":old", "accepted"},
		{rotating, MemberUser + ":wrong", "failed"},
		{required, MemberUser + ":", "failed"},
		{func(c *Config) { *c = Config{Users: c.Users} }, MemberUser + ":", "failed"},
		{func(c *Config) { *c = Config{Accounts: c.Accounts, RequireLogin: true} }, "stranger:pw", "failed"},
		{func(c *Config) { *c = Config{RequireLogin: true} }, "stranger:pw", "accepted"},
		{func(c *Config) { c.Super = acl.DigestOf("ann", "pw").Name }, "token ann", "failed"},
		{func(c *Config) { c.JWTs = nil }, "jwt sso:ann", "failed"},
		{withoutUsersFile, strings.Repeat("n", acl.MaxIDBytes) + ":pw", "failed"},
	} {
		withMember(t, func(m *testMember) { m.wantLogin(tt.login, tt.want) }, tt.option)
	}
}

func TestInvalidNamesAndExpiredCertificatesAreRejected(t *testing.T) {
	withMember(t, func(m *testMember) {
		m.want("a control character", m.Password(m.t.Context(), new(Identity), "a\nb", "pw", loopback), "failed")
		m.want("an expired certificate", m.Certificate(new(Identity), certificateOf("web", -time.Second)), "failed")
	}, withoutUsersFile)
}

// Each login with wrong or expired credentials is reported with its user. One that the member cannot decide is not.
func TestFailedLoginsAreReported(t *testing.T) {
	withMember(t, func(m *testMember) {
		token := m.newToken("ann")
		time.Sleep(2 * time.Hour)
		m.wantLogin("ann:"+token, "failed")
		m.wantLogin("fay:wrong", "failed")
		m.wantLogin("sasl kafka:wrong", "failed")
		m.want("a member's proof", m.MemberProof(new(Identity), "?"), "failed")
		m.change(znode.AccountChange{Action: znode.SetUser, User: "billing"})
		m.wantLogin("billing:wrong", "failed")
		m.wantLogin("sasl kafka:undecided", "transient")
		m.wantLogin("x:"+jwtHeader, "transient")
		if want := []string{"ann", "fay", "sasl:kafka", MemberUser, "billing"}; !slices.Equal(m.rejections, want) {
			m.t.Errorf("the reported users are %q, want %q", m.rejections, want)
		}
	}, func(c *Config) { c.MemberCAs = x509.NewCertPool })
}

// After ten wrong guesses, an address can log in only with the correct password of a user that has logged in there before.
func TestGuessesAreRateLimitedForPasswordsAndSASL(t *testing.T) {
	for _, kind := range []string{"", "sasl "} {
		withMember(t, func(m *testMember) {
			m.wantLogin(kind+"fay:pw", "accepted")
			for i := range MaxFailedLogins {
				m.wantLogin(fmt.Sprint(kind, i, ":wrong"), "failed")
			}
			m.wantLogin(kind+"ann:pw", "throttled")
			m.wantLogin(kind+"fay:wrong", "throttled")
			m.wantLogin(kind+"fay:pw", "accepted")
			if m.rateLimited != 2 {
				m.t.Errorf("%d %slogins were reported as rate-limited, want 2", m.rateLimited, kind)
			}
		})
	}
}

func TestSASLFailuresWithoutANameDoNotLockOutTheAddress(t *testing.T) {
	withMember(t, func(m *testMember) {
		for range MaxFailedLogins {
			m.wantLogin("sasl :malformed", "failed")
		}
		m.wantLogin("sasl kafka:pw", "accepted")
	})
}

// Neither an account nor a digest can take the name under which members call each other.
func TestTheNameOfTheMembersIsReserved(t *testing.T) {
	withMember(t, func(m *testMember) {
		m.want(MemberUser, m.present(m.identity("fay:pw"), MemberUser+":pw"), "failed")
		if !m.IsReserved(MemberUser) {
			m.t.Errorf("IsReserved(%q) = false, want true", MemberUser)
		}
	}, func(c *Config) { c.MemberPassword = "" })
}

// A wrong password does not reveal that it is the one in the users file, which the account overrides.
func TestAnAccountOverridesTheUsersFile(t *testing.T) {
	withMember(t, func(m *testMember) {
		m.setPassword("fay", "new")
		if err := m.present(new(Identity), "fay:pw"); err == nil || !strings.HasSuffix(err.Error(), "wrong password") {
			m.t.Errorf("a login with the file's password = %v, want a wrong password", err)
		}
		if got := m.FileUsers(); !slices.Equal(got, []string{"fay"}) {
			m.t.Errorf("FileUsers() = %q, want fay", got)
		}
	})
}

// bcrypt ignores everything after 72 bytes, but a login does not.
func TestTheLongestPasswordMustMatchExactly(t *testing.T) {
	withMember(t, func(m *testMember) {
		password := strings.Repeat("p", MaxPasswordBytes)
		if err := CheckPassword(password); err != nil {
			m.t.Errorf("CheckPassword() = %v, want nil", err)
		}
		m.setPassword("ann", password)
		m.wantLogin("ann:"+password, "accepted")
		m.wantLogin("ann:"+password+"x", "failed")
	})
}
