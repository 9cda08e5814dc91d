package httpapi

import (
	"net/http"
	"strings"

	"holt/httpapi/wire"
)

// UI serves the static files of the web UI.
type UI interface {
	// Serve responds to a GET or HEAD for the named file below /ui/, where "" is the main page. If there is no such
	// file, it writes nothing and returns false.
	Serve(w http.ResponseWriter, r *http.Request, name string) bool
}

// uiPath is the redirect target for / and /ui. It is relative, because a proxy may serve holt below a path prefix.
const uiPath = "ui/"

// etagSpeller is a ResponseWriter that spells the ETag header as RFC 9110 does, rather than as http.Header.Set does.
type etagSpeller struct{ *request }

func (w etagSpeller) WriteHeader(status int) {
	h := w.Header()
	if tag, ok := h["Etag"]; ok {
		delete(h, "Etag")
		h["ETag"] = tag
	}
	w.request.WriteHeader(status)
}

// getUI handles /ui/ and the paths below it.
func (a *API) getUI(req *request) error {
	if a.cfg.UI == nil {
		return newProblem(wire.NotImplemented, "this server has no web UI")
	}
	req.setOwnZxid()
	name, ok := strings.CutPrefix(req.path, "/")
	if !ok {
		return req.redirect(http.StatusPermanentRedirect, uiPath)
	}
	if !a.cfg.UI.Serve(etagSpeller{req}, req.r, name) {
		return newProblem(wire.NoRoute, "the web UI has no file "+quoted(name)+"; it starts at /"+uiPath)
	}
	return nil
}

// getRoot handles /, and redirects browsers to the web UI.
func (a *API) getRoot(req *request) error {
	req.Header().Add("Vary", "Accept")
	if a.cfg.UI == nil || !strings.Contains(strings.Join(req.r.Header["Accept"], ","), "text/html") {
		return noRoute("/", routeAdvice)
	}
	req.setOwnZxid()
	return req.redirect(http.StatusSeeOther, uiPath)
}

func (req *request) redirect(status int, to string) error {
	h := req.Header()
	h["Location"] = []string{to}
	h["Cache-Control"] = noStore
	h["Content-Length"] = []string{"0"}
	req.WriteHeader(status)
	return nil
}
