package httpapi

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
