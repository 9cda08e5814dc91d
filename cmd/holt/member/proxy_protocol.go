package member

import (
	"errors"
	"net"

	"holt/sessions/proxyproto"
)

// checkProxyProtocol validates HOLT_PROXY_PROTOCOL.
func (c Config) checkProxyProtocol() error {
	if c.ProxyProtocol && len(c.TrustedProxies) == 0 {
		return errors.New("HOLT_PROXY_PROTOCOL requires HOLT_TRUSTED_PROXIES, the addresses of the load balancers")
	}
	return nil
}

// withProxyProtocol makes the listener of a client port accept the PROXY protocol, if that is enabled.
func (m *member) withProxyProtocol(l net.Listener) net.Listener {
	if !m.cfg.ProxyProtocol {
		return l
	}
	trusted, _ := m.cfg.trustedProxies() // The configuration has been checked.
	return proxyproto.Listen(l, trusted, m.log)
}
