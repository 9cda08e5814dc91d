package httpapi

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"holt/httpapi/wire"
)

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
	corsMethods        = []string{"GET, HEAD, PUT, POST, DELETE"}
	corsReadMethods    = []string{"GET, HEAD"}
	corsReadHeaders    = []string{"Cache-Control, Holt-Zxid, If-None-Match, Last-Event-ID, Prefer, X-Request-Id, X-Requested-With"}
	corsHeaders        = []string{corsReadHeaders[0] + ", Authorization, Content-Type, Holt-Session, Idempotency-Key, If-Match"}
	corsExposedHeaders = []string{strings.Join(statHeaders[:], ", ") +
		", Allow, Content-Disposition, Idempotent-Replayed, Link, Location, Preference-Applied, Retry-After, WWW-Authenticate, X-Request-Id"}
	corsMaxAge = []string{"600"} // seconds for which a browser may cache a preflight response
	wildcard   = []string{"*"}
)

// ParseOrigin validates an entry of Config.CORSOrigins and returns it in the form in which browsers send it.
func ParseOrigin(text string) (string, error) {
	if text == AnyOrigin {
		return text, nil
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || strings.HasSuffix(u.Host, ":") ||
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
	h["Access-Control-Allow-Methods"], h["Access-Control-Allow-Headers"], h["Access-Control-Max-Age"] = corsMethods, corsHeaders, corsMaxAge
	if req.access == anonymousAccess {
		h["Access-Control-Allow-Methods"], h["Access-Control-Allow-Headers"] = corsReadMethods, corsReadHeaders
	}
	req.WriteHeader(http.StatusNoContent)
	return true, nil
}

func (req *request) grantAccess() pageAccess {
	origin, allowed, h := req.r.Header["Origin"], req.api.corsOrigins, req.Header()
	if len(allowed) > 0 {
		h["Vary"] = []string{"Origin"}
	}
	switch {
	case len(origin) != 1:
		return defaultAccess
	case allowed[origin[0]] && origin[0] != AnyOrigin:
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
