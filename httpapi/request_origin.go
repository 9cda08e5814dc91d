package httpapi

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"holt/httpapi/wire"
)

// memberHostsAge is the time for which the hosts of the members are cached.
const memberHostsAge = time.Second

// hostList holds the names that are accepted in the Host header.
type hostList struct {
	names   map[string]bool // in lower case, without port
	domains []string        // suffixes that start with a dot
	any     bool
	local   bool // Config.AllowLocalNames
	cluster Cluster
	members atomic.Pointer[memberHosts] // nil until first needed
}

// memberHosts caches the host names and origins of the members' URLs.
type memberHosts struct {
	names   map[string]bool
	origins map[string]bool // in the form in which browsers send them
	read    time.Time
}

// fill initializes the list with the configured names.
func (l *hostList) fill(cfg *Config) {
	l.cluster = cfg.Cluster
	l.local = cfg.AllowLocalNames
	l.names = map[string]bool{"localhost": true}
	l.domains = []string{".localhost"}
	for _, host := range cfg.AllowedHosts {
		switch name := hostName(host); {
		case host == "*":
			l.any = true
		case strings.HasPrefix(name, "*."):
			l.domains = append(l.domains, name[1:])
		default:
			l.names[name] = true
		}
	}
}

// allows reports whether r is addressed to this server. An unknown name is rejected because it is the mark of DNS
// rebinding, by which a web page reaches servers on its visitor's network. Browsers always send a Host header, and an
// IP address cannot be rebound.
func (l *hostList) allows(r *http.Request) bool {
	name := hostName(r.Host)
	if l.any || r.Host == "" || l.names[name] {
		return true
	}
	if _, err := netip.ParseAddr(strings.Trim(name, "[]")); err == nil {
		return true
	}
	if slices.ContainsFunc(l.domains, func(domain string) bool { return strings.HasSuffix(name, domain) }) {
		return true
	}
	return l.local && isLocalName(name) && !isFromBrowser(r) || l.ofMember(name)
}

// isLocalName reports whether name cannot be registered on the internet. A machine on the local network can still forge it.
func isLocalName(name string) bool {
	return !strings.Contains(name, ".") || strings.HasSuffix(name, ".internal")
}

// isFromBrowser reports whether r recognizably comes from a browser. Over plain HTTP, only the user agent identifies a
// page's reads. Sec-Fetch-Mode proves nothing, because Node's fetch sends it too.
func isFromBrowser(r *http.Request) bool {
	return hasBrowserAgent(r) || r.Header["Origin"] != nil || r.Header["Sec-Fetch-Site"] != nil
}

func hasBrowserAgent(r *http.Request) bool {
	return strings.HasPrefix(r.UserAgent(), "Mozilla/") && !strings.Contains(r.UserAgent(), "PowerShell/")
}

// ofMember reports whether name is the host in a member's URL.
func (l *hostList) ofMember(name string) bool { return l.known().names[name] }

// known returns the hosts of the members, and refreshes them if they are older than memberHostsAge.
func (l *hostList) known() *memberHosts {
	m := l.members.Load()
	if m == nil || time.Since(m.read) >= memberHostsAge {
		m = &memberHosts{names: map[string]bool{}, origins: map[string]bool{}, read: time.Now()}
		for _, member := range l.cluster.Status().Members {
			if u, err := url.Parse(member.URL); err == nil && u.Hostname() != "" {
				m.names[hostName(u.Host)] = true
				m.origins[originOf(u)] = true
			}
		}
		l.members.Store(m)
	}
	return m
}

// originOf returns the origin of u, which omits a default port (RFC 6454, 6.2).
func originOf(u *url.URL) string {
	origin := strings.ToLower(u.Scheme + "://" + u.Host)
	if port, ok := map[string]string{"http": ":80", "https": ":443"}[strings.ToLower(u.Scheme)]; ok {
		origin = strings.TrimSuffix(origin, port)
	}
	return origin
}

// hostName returns host in lower case, without a port or a trailing dot.
func hostName(host string) string {
	if i := strings.LastIndexByte(host, ':'); i >= 0 && i > strings.LastIndexByte(host, ']') {
		host = host[:i]
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// foreignPage returns the problem for a write from a page of another origin. It names both the origin and the host,
// because a proxy that rewrites the Host header causes the same rejection.
func foreignPage(r *http.Request) *problem {
	from := "of another origin (Sec-Fetch-Site: " + r.Header.Get("Sec-Fetch-Site") + ")"
	remedy := "list its origin in HOLT_CORS_ORIGINS, or, if the two should be the same, " +
		"make the proxy forward the Host header unchanged (nginx: proxy_set_header Host $http_host)"
	if origin := r.Header.Get("Origin"); origin != "" {
		from = "with the origin " + quoted(origin)
		if _, err := ParseOrigin(origin); err != nil {
			remedy = "that origin identifies no site, as for a local file or a sandboxed frame, so it cannot be allowed; serve the page from a web server"
		}
	}
	return newProblem(wire.CrossOrigin, "a web page "+from+" may not write to the host "+quoted(r.Host)+"; "+remedy)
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

// AnyOrigin in Config.CORSOrigins lets every web page read anonymously.
const AnyOrigin = "*"

// pageAccess is the level of access that the origin of a request has under CORS.
type pageAccess uint8

const (
	// defaultAccess applies to clients that are not browsers, to pages of this origin, and to foreign pages. A browser
	// does not show the response to a foreign page, and http.CrossOriginProtection rejects that page's writes.
	defaultAccess pageAccess = iota
	// anonymousAccess allows reads without any identity.
	anonymousAccess
	// fullAccess allows everything that the caller's credentials allow.
	fullAccess
)

// Header values for CORS. The response headers are listed by name, because browsers ignore a wildcard for a request
// with credentials.
var (
	corsMethods        = []string{"GET, HEAD, PUT, POST, PATCH, DELETE"}
	corsReadMethods    = []string{"GET, HEAD"}
	corsReadHeaders    = "Cache-Control, Holt-Zxid, Holt-Lineage, If-None-Match, Last-Event-ID, Prefer, X-Request-Id, X-Requested-With"
	corsHeaders        = corsReadHeaders + ", Authorization, Content-Type, Holt-Session, Idempotency-Key, If-Match"
	corsExposedHeaders = []string{strings.Join(statHeaders[:], ", ") +
		", Allow, Content-Disposition, Date, Holt-History-Bytes, Holt-Lineage, Holt-Restored, Idempotent-Replayed, Link, Location, Preference-Applied, Retry-After, WWW-Authenticate, X-Request-Id"}
	corsMaxAge = []string{"600"} // seconds for which a browser may cache a preflight response
	wildcard   = []string{"*"}
)

// corsIdentityHeaders lists the request headers that identify a caller, and the wildcard, which would include them.
var corsIdentityHeaders = []string{"authorization", "holt-session", "x-forwarded-for", "*"}

// schemesWithoutPages lists the standard schemes that are never the origin of a request. Listing one is a mistake.
var schemesWithoutPages = []string{"", "ftp", "ws", "wss"}

// ParseOrigin validates an entry of Config.CORSOrigins and returns it in the form in which browsers send it. The scheme
// may be that of an application or a browser extension, as in tauri://localhost.
func ParseOrigin(text string) (string, error) {
	if text == AnyOrigin {
		return text, nil
	}
	u, err := url.Parse(text)
	if err != nil || slices.Contains(schemesWithoutPages, u.Scheme) || u.Hostname() == "" || strings.HasSuffix(u.Host, ":") ||
		strings.ContainsFunc(u.Host, func(r rune) bool { return r == '*' || r > '~' }) ||
		!strings.EqualFold(strings.TrimSuffix(text, "/"), u.Scheme+"://"+u.Host) {
		return "", fmt.Errorf("%s is not an origin: expected a scheme, an ASCII host and an optional port, as in https://app.example:8443, or *", quoted(text))
	}
	return originOf(u), nil
}

// checkOrigin sets the CORS headers of the response and decides the request's access. It reports whether the request
// was a preflight, to which it has responded.
func (req *request) checkOrigin() (preflight bool, err error) {
	preflight = req.r.Method == http.MethodOptions
	switch req.access = req.grantAccess(); {
	case req.access == defaultAccess && req.api.origins.Check(req.r) != nil:
		return false, foreignPage(req.r)
	case req.access == anonymousAccess && (req.endpoint.superOnly || req.endpoint.forOperators):
		return false, newProblem(wire.CrossOrigin, "a page of another origin may not use the superuser's routes unless HOLT_CORS_ORIGINS lists that origin by name")
	case req.access == defaultAccess || !preflight:
		return false, nil
	}
	h := req.Header()
	h["Access-Control-Allow-Methods"] = corsMethods
	if req.access == anonymousAccess {
		h["Access-Control-Allow-Methods"] = corsReadMethods
	}
	h["Access-Control-Max-Age"] = corsMaxAge
	h.Set("Access-Control-Allow-Headers", req.allowedHeaders())
	req.WriteHeader(http.StatusNoContent)
	return true, nil
}

// allowedHeaders returns holt's own request headers and those that a preflight asks for, such as a tracing library's.
// A page with anonymous access may not send the headers that identify a caller.
func (req *request) allowedHeaders() string {
	allowed := []string{corsHeaders}
	if req.access == anonymousAccess {
		allowed = []string{corsReadHeaders}
	}
	for name := range strings.FieldsSeq(strings.ReplaceAll(req.r.Header.Get("Access-Control-Request-Headers"), ",", " ")) {
		if req.access == fullAccess || !slices.Contains(corsIdentityHeaders, strings.ToLower(name)) {
			allowed = append(allowed, name)
		}
	}
	return strings.Join(allowed, ", ")
}

func (req *request) grantAccess() pageAccess {
	origin, allowed, h := req.r.Header["Origin"], req.api.corsOrigins, req.Header()
	if len(allowed) > 0 {
		h["Vary"] = []string{"Origin"}
	}
	switch {
	case len(origin) != 1:
		return defaultAccess
	case allowed[strings.ToLower(origin[0])] && origin[0] != AnyOrigin: // Browsers keep the case of a custom scheme's host.
		h["Access-Control-Allow-Origin"], h["Access-Control-Expose-Headers"] = origin, corsExposedHeaders
		h["Access-Control-Allow-Credentials"] = []string{"true"}
		return fullAccess
	case req.api.hosts.known().origins[origin[0]]: // The web UI of another member fails over to this one.
		h["Access-Control-Allow-Origin"], h["Access-Control-Expose-Headers"], h["Vary"] = origin, wildcard, []string{"Origin"}
		return fullAccess
	case allowed[AnyOrigin] && isAnonymousRead(req.r):
		h["Access-Control-Allow-Origin"], h["Access-Control-Expose-Headers"] = wildcard, wildcard
		return anonymousAccess
	default:
		return defaultAccess
	}
}

// isAnonymousRead reports whether r is a read by a foreign page without credentials, or the preflight for one.
func isAnonymousRead(r *http.Request) bool {
	method := r.Method
	if method == http.MethodOptions {
		method = r.Header.Get("Access-Control-Request-Method")
	}
	return (method == http.MethodGet || method == http.MethodHead) && r.Header.Get("Sec-Fetch-Site") != "same-origin" &&
		r.Header["Authorization"] == nil && r.Header["Holt-Session"] == nil
}
