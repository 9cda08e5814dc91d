package httpapi

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"holt/httpapi/wire"
)

// foreignPage returns the problem for a write from a page of another origin. It names both the origin and the host,
// because a proxy that rewrites the Host header causes the same rejection.
func foreignPage(r *http.Request) *problem {
	from := "of another origin (Sec-Fetch-Site: " + r.Header.Get("Sec-Fetch-Site") + ")"
	if origin := r.Header.Get("Origin"); origin != "" {
		from = "with the origin " + quoted(origin)
	}
	return newProblem(wire.CrossOrigin, "a web page "+from+" may not write to the host "+quoted(r.Host)+"; list its origin in HOLT_CORS_ORIGINS, "+
		"or, if the two should be the same, make the proxy forward the Host header unchanged (nginx: proxy_set_header Host $http_host)")
}

// forwardedFor returns the client's address as reported by trusted proxies, or the zero Addr if the request did not come
// through one. X-Forwarded-For is read from the end, because each entry is only as reliable as the hop that added it.
func (a *API) forwardedFor(r *http.Request) (client netip.Addr) {
	if len(a.cfg.TrustedProxies) == 0 {
		return client
	}
	if peer, err := netip.ParseAddrPort(r.RemoteAddr); err != nil || !a.isTrustedProxy(peer.Addr()) {
		return client
	}
	for _, hop := range slices.Backward(strings.Split(strings.Join(r.Header["X-Forwarded-For"], ","), ",")) {
		ip, err := netip.ParseAddr(strings.TrimSpace(hop))
		if err != nil {
			break
		}
		if client = ip.Unmap(); !a.isTrustedProxy(client) {
			break
		}
	}
	return client
}

func (a *API) isTrustedProxy(ip netip.Addr) bool {
	return slices.ContainsFunc(a.cfg.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(ip.Unmap().WithZone("")) })
}

// needsHTTP11 rejects an HTTP/1.0 request for a response of unknown length. Without chunks or trailers, a truncated
// response would look complete.
func (req *request) needsHTTP11(what string) error {
	if req.r.ProtoAtLeast(1, 1) {
		return nil
	}
	return badArguments("downloading " + what + " requires HTTP/1.1, because HTTP/1.0 cannot detect a truncated response (nginx: proxy_http_version 1.1)")
}
