package server

import (
	"cmp"
	"errors"
	"strings"

	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/internal/service/login"
	"holt/internal/zookeeper/jute"
	"holt/raftfsm/acl"
)

// login handles an auth request. As in ZooKeeper, a failure closes the connection and leaves the session alive, unless
// it is provisional.
func (x *executor) login(r *request) error {
	err := x.service.LogIn(x.c.ctx, &x.c.caller, func() error { return x.c.addLogin(r.path, r.data, r.null) })
	if err == nil {
		// The zxid is 0, as in ZooKeeper. A client that reconnects logs in before it restores its watches, and must not
		// conclude from this response that it has seen the events up to the current state.
		x.start = len(x.out)
		x.out = beginFrame(x.out, r.xid, 0, codeOK)
		return x.end()
	}
	x.recordFailure(r, err)
	if service.ErrorOf(err).Code != service.AuthFailed {
		return err // A client gives up for good after codeAuthFailed, so a transient error must only disconnect it.
	}
	return x.respondAndClose(r.xid, codeAuthFailed)
}

func (c *conn) addLogin(scheme, credentials string, null bool) error {
	switch {
	case scheme == "ip", scheme == "x509" && c.hasCertificate():
		return nil // The connection has had these identities from the start.
	case scheme != "digest":
		return &login.Error{Detail: "only the scheme digest is supported for a login, and x509 with a client certificate"}
	case null:
		return &login.Error{Detail: "the credentials of a digest login must not be null"}
	}
	if err := c.server.service.Logins().ZooKeeperDigest(c.ctx, &c.caller.Identity, credentials, c.caller.Address); err != nil {
		return err
	}
	c.loggedIn()
	return nil
}

// loggedIn applies a new login to the accounting of the connection, and watches it for revocation.
func (c *conn) loggedIn() {
	c.chargeClient()
	limits.ConnOf(c.socket).TryAssign(&c.claim)
	c.closeOnRevocation()
}

func (c *conn) hasCertificate() bool {
	for id := range c.caller.Identity.Who().IDs() {
		if id.Scheme == acl.X509 {
			return true
		}
	}
	return false
}

// closeOnRevocation arranges for the connection to be closed when one of its current credentials becomes invalid.
func (c *conn) closeOnRevocation() {
	if c.stopRevocation != nil {
		c.stopRevocation()
	}
	c.stopRevocation = c.server.service.OnRevoked(&c.caller, func(err error) { go c.failAfterRevocation(err) })
}

// failAfterRevocation is fail for an error that may be a revocation. The session must be waiting for a login before its
// client can reconnect.
func (c *conn) failAfterRevocation(err error) {
	c.server.service.NoteRevocation(&c.caller, err)
	c.fail(err)
}

// rejectAnonymous answers a request that needed a login first.
func (x *executor) rejectAnonymous(r *request, err error) error {
	x.recordFailure(r, err)
	if x.c.caller.Identity.HasOnlyExpiredJWTs() {
		// A client gives up for good after codeLoginRequired, but this one may be about to add its next JWT.
		x.c.warn("disconnected a ZooKeeper client whose JWTs have all expired")
		return cmp.Or(x.flush(), errFinalResponse)
	}
	x.c.warn("rejected a ZooKeeper client that did not log in, because HOLT_REQUIRE_LOGIN is set")
	return x.respondAndClose(r.xid, codeLoginRequired)
}

// recordFailure records a denial or a failed login.
func (x *executor) recordFailure(r *request, err error) {
	x.refused = x.refused || service.ErrorOf(err).Code == service.AuthFailed
	var reason any = err
	if r.opcode == opAuth || r.opcode == opSASL {
		x.c.server.stats.failedLogins.Add(1)
		if failed, ok := errors.AsType[*login.Error](err); ok && failed.User == "" {
			reason = service.ErrorOf(err).Code // The error may repeat an unknown name, which could be a misplaced password.
		}
	}
	x.c.server.log.Debug("denied a ZooKeeper request", "remote", x.c.remote.String(), "request", r.opcode.String(), "error", reason)
	x.service.AuditFailure(&x.c.caller, service.Request{Name: r.opcode.String(), Writes: r.opcode.writes()}, err)
}

// whoAmI lists the identities of the connection, without password hashes.
func (x *executor) whoAmI(r *request) error {
	if err := x.begin(r.xid, x.view.Zxid, codeOK); err != nil {
		return err
	}
	start, count := len(x.out), int32(0)
	x.out = jute.AppendInt(x.out, 0)
	for id := range x.c.caller.Identity.Who().IDs() {
		if id.Scheme == acl.Digest {
			id.Name, _, _ = strings.Cut(id.Name, ":")
		}
		x.out = jute.AppendText(jute.AppendText(x.out, id.Scheme.String()), id.Name)
		count++
	}
	jute.PutInt(x.out[start:], count)
	return x.end()
}
