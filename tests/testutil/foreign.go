package testutil

import (
	"io"
	"net/http"
)

// ForeignResponse is a response that a gateway or another service sends in place of a member. No client may trust it.
type ForeignResponse struct {
	Name   string
	Status int
	Header map[string]string
	Body   string
}

// ServeHTTP sends the response, whatever the request is.
func (f ForeignResponse) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.Header().Set("Content-Type", "application/json")
	for name, value := range f.Header {
		w.Header().Set(name, value)
	}
	w.WriteHeader(f.Status)
	_, _ = io.WriteString(w, f.Body)
}

// plausibleBody has the fields of a member's responses about znodes, sessions and locks.
const plausibleBody = `{"id":"0123456789abcdef0123456789abcdef","owner":"s1","timeout_ms":60000,"expires_in_ms":60000,` +
	`"path":"/a","data":"x","encoding":"utf8","stat":{},"zxid":1,"fencing_token":1}`

// ForeignSuccesses are the responses that could be mistaken for a member's confirmation.
var ForeignSuccesses = []ForeignResponse{
	{"maintenance notice", http.StatusOK, nil, `{"status":"maintenance"}`},
	{"web page", http.StatusOK, map[string]string{"Content-Type": "text/html"}, "<html>Back soon</html>"},
	{"plausible body", http.StatusOK, map[string]string{"ETag": `"0.1"`}, plausibleBody},
	{"invalid zxid", http.StatusOK, map[string]string{"Holt-Zxid": "-"}, plausibleBody},
	{"event stream", http.StatusOK, map[string]string{"Content-Type": "text/event-stream"}, "event: open\nid: 1\ndata: {\"zxid\":1}\n\n"},
	{"created", http.StatusCreated, nil, plausibleBody},
	{"accepted", http.StatusAccepted, nil, "{}"},
	{"no content", http.StatusNoContent, nil, ""},
	{"not modified", http.StatusNotModified, nil, ""},
}

// ForeignErrors are the responses that could be mistaken for a member's rejection.
var ForeignErrors = []ForeignResponse{
	{"missing page", http.StatusNotFound, nil, `{"status":404,"code":"no_node"}`},
	{"expired login", http.StatusUnauthorized, nil, `{"status":401,"code":"session_expired"}`},
}
