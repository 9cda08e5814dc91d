package server

import (
	"holt/internal/service"
	"holt/internal/zookeeper/jute"
)

// sasl handles one step of a SASL login. As with an auth request, a failure closes the connection and leaves the session
// alive, and the zxid of every response is 0.
func (x *executor) sasl(r *request) error {
	c := x.c
	var token []byte
	var done bool
	err := x.service.LogIn(c.ctx, &c.caller, func() (err error) {
		token, done, err = x.service.Logins().SASL(&c.sasl, &c.caller.Identity, []byte(r.data), c.caller.Address)
		return err
	})
	if err != nil {
		x.recordFailure(r, err)
		if service.ErrorOf(err).Code != service.AuthFailed {
			return err // A client gives up for good after codeAuthFailed, so a transient error must only disconnect it.
		}
		c.warn("rejected the SASL login of a ZooKeeper client", "error", err) // The protocol cannot carry the reason.
		return x.refuseSASL(r.xid, codeAuthFailed)
	}
	if done {
		c.loggedIn()
	}
	x.beginSASL(r.xid, codeOK, token)
	return x.end()
}

// refuseSASL answers a SASL request with an error and closes the connection.
func (x *executor) refuseSASL(xid int32, result code) error {
	x.beginSASL(xid, result, nil)
	return x.endAndClose()
}

// beginSASL appends the response to a SASL request. Even an error has a token: the Java client decodes the token before
// it looks at the code, and reconnects forever if the token is missing.
func (x *executor) beginSASL(xid int32, result code, token []byte) {
	x.start = len(x.out)
	x.out = beginFrame(x.out, xid, 0, result)
	x.c.server.countResult(result)
	if token == nil {
		x.out = jute.AppendNull(x.out)
	} else {
		x.out = jute.AppendText(x.out, string(token))
	}
}
