package httpapi

import (
	"net"
	"net/http"
	"net/netip"
	"strings"

	"holt/httpapi/wire"
)

// foreignPage refuses a change by a page of another origin, and says what was compared: where the two ought to be the same, something in
// between has changed one of them.
func foreignPage(r *http.Request) *problem {
	from := "which does not say its own (Sec-Fetch-Site: " + r.Header.Get("Sec-Fetch-Site") + ")"
	if origin := r.Header.Get("Origin"); origin != "" {
		from = "with the origin " + quoted(origin)
	}
	return refuse(wire.CrossOrigin, "a page "+from+" may not change anything here, where the host is "+quoted(r.Host)+
		"; a proxy must pass on Host as it came (nginx: proxy_set_header Host $http_host)")
}

// clientOf is the address that the access log names: the peer's, or the one that a trusted proxy says it asked for. What a request says of
// itself counts only as far as each hop is trusted, so the list is read from its end.
func (a *API) clientOf(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil || !a.trusts(host) {
		return ""
	}
	client := ""
	hops := strings.Split(strings.Join(r.Header["X-Forwarded-For"], ","), ",")
	for i := len(hops) - 1; i >= 0; i-- {
		ip, err := netip.ParseAddr(strings.TrimSpace(hops[i]))
		if err != nil {
			break
		}
		if client = ip.Unmap().String(); !a.trusts(client) {
			break
		}
	}
	return client
}

// clientAddr is the address of the client, for people and for limits, never for ACLs. It is not valid if there is none.
func (req *request) clientAddr() netip.Addr {
	addr, err := netip.ParseAddr(req.api.clientOf(req.r))
	if err != nil {
		peer, _ := netip.ParseAddrPort(req.r.RemoteAddr)
		addr = peer.Addr()
	}
	return addr.Unmap().WithZone("")
}

// trusts says whether an address is that of a trusted proxy.
func (a *API) trusts(host string) bool {
	if len(a.cfg.TrustedProxies) == 0 {
		return false
	}
	ip, err := netip.ParseAddr(host)
	for _, p := range a.cfg.TrustedProxies {
		if err == nil && p.Contains(ip.Unmap().WithZone("")) {
			return true
		}
	}
	return false
}

// needsHTTP11 refuses HTTP/1.0 an answer of unknown length: it has neither chunks nor a trailer, so that half of one looks like all of it.
func (req *request) needsHTTP11(what string) error {
	if req.r.ProtoAtLeast(1, 1) {
		return nil
	}
	return badArguments("over HTTP/1.0 nobody could tell half of " + what + " from all of it: ask with HTTP/1.1 (nginx: proxy_http_version 1.1)")
}
