package httpapi

import (
	"strings"

	"holt/httpapi/wire"
	"holt/internal/service/login"
)

// MemberProofHeader carries the result of login.SignMemberProof when one member calls another.
const MemberProofHeader = "Holt-Member-Proof"

// basicChallenge is the WWW-Authenticate header of a 401 response (RFC 9110, 11.6.1). Scripts in a browser get
// scriptChallenge instead, because the browser would respond to Basic by showing its own login dialog.
var (
	basicChallenge  = []string{`Basic realm="holt", charset="UTF-8"`}
	scriptChallenge = []string{`Page realm="holt"`}
)

// authenticate fills in the caller's addresses and identity. It rejects wrong credentials, and anonymous callers if a
// login is required.
func (req *request) authenticate() error {
	caller := &req.caller
	needsNoIdentity := req.endpoint.anyQuery || req.endpoint.uncounted
	if needsNoIdentity && (req.endpoint.allowAnonymous || req.api.service.RequireLogin(caller) == nil) {
		return nil
	}
	return req.identify()
}

// identify is like authenticate, for any endpoint.
func (req *request) identify() error {
	caller, peer := &req.caller, req.peer()
	caller.Identity.Peer, caller.Address = peer, peer.Unmap().WithZone("")
	if client := req.api.forwardedFor(req.r); client.IsValid() {
		caller.Address = client.WithZone("")
	}
	if req.access == anonymousAccess { // A foreign page must not borrow the address or the certificate of its visitor.
		caller.Identity = login.Identity{}
	} else if err := req.readCredentials(); err != nil {
		return err
	}
	if req.endpoint.allowAnonymous {
		return nil
	}
	return req.api.service.RequireLogin(caller)
}

func (req *request) readCredentials() error {
	logins, id := req.api.service.Logins(), &req.caller.Identity
	if s := req.r.TLS; s != nil && len(s.VerifiedChains) > 0 {
		if err := logins.Certificate(id, s.VerifiedChains[0][0]); err != nil {
			return err
		}
	}
	if values, ok := req.r.Header["Authorization"]; ok {
		return req.readAuthorization(values)
	}
	if proof := req.r.Header[MemberProofHeader]; len(proof) > 0 {
		return logins.MemberProof(id, proof[0])
	}
	return nil
}

// readAuthorization verifies the Authorization header, unless the previous request on the connection had the same.
func (req *request) readAuthorization(values []string) error {
	logins, id := req.api.service.Logins(), &req.caller.Identity
	if len(values) != 1 {
		return errAuthorization()
	}
	if last := req.connection.lastLogin.Load(); last != nil && last.header == values[0] && logins.StillValid(&last.identity) {
		*id = last.identity
		return nil
	}
	if err := req.logIn(values[0]); err != nil {
		return err
	}
	if !req.isDiagnostic() {
		id.Who() // Later requests then share the cached digests.
		req.connection.lastLogin.Store(&acceptedLogin{values[0], *id})
	}
	return nil
}

// logIn verifies the password or the token in an Authorization header.
func (req *request) logIn(header string) error {
	ctx, logins, id := req.r.Context(), req.api.service.Logins(), &req.caller.Identity
	if scheme, token, _ := strings.Cut(header, " "); strings.EqualFold(scheme, "Bearer") {
		return logins.Token(ctx, id, strings.TrimSpace(token))
	}
	user, password, ok := req.r.BasicAuth()
	switch {
	case !ok:
		return errAuthorization()
	case req.isDiagnostic():
		return logins.DiagnosticPassword(ctx, id, user, password, req.caller.Address)
	default:
		return logins.Password(ctx, id, user, password, req.caller.Address)
	}
}

// isDiagnostic reports whether the request must work while the member is catching up. Its login is not reused for
// other requests, because it may have been checked without the accounts.
func (req *request) isDiagnostic() bool {
	return req.endpoint.uncounted || req.endpoint.forOperators || req.endpoint.route == "/v1/cluster"
}

// explainAnonymous adds to a denial that the request had no credentials. Some programs hold a password back until they
// get a 401, so their users believe that it was sent.
func (req *request) explainAnonymous(err error) error {
	hasCertificate := req.r.TLS != nil && len(req.r.TLS.VerifiedChains) > 0
	if hasCertificate || len(req.r.Header["Authorization"]) > 0 || req.caller.Identity.IsMember() {
		return err
	}
	p := *problemOf(err)
	if p.Code != wire.NoAuth {
		return err
	}
	p.Detail += wire.HTTPAdvice + "no credentials arrived: send them without waiting for a 401, as wget does with --auth-no-challenge"
	return &p
}

func errAuthorization() error {
	return &login.Error{Detail: "there must be one Authorization header, of the scheme Basic (curl -u user:password) or Bearer"}
}

// watchLogin returns a channel that receives an error once the caller's credentials are no longer valid. Every request
// that can stay open for long must end when it does. The channel is nil for an anonymous caller.
func (req *request) watchLogin() (revoked <-chan error, stop func()) {
	if !req.caller.Identity.Revocable() {
		return nil, func() {}
	}
	c := make(chan error, 1)
	return c, req.api.service.OnRevoked(&req.caller, func(err error) { c <- err })
}

// checkLogin returns an error if the caller's credentials are no longer valid. A request that has waited calls it
// before it reveals anything new, because the channel of watchLogin may lag by service.RevocationInterval.
func (req *request) checkLogin() error { return req.api.service.Logins().Check(&req.caller.Identity) }
