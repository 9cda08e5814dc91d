package client

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// plaintextCheckPath has no route, so a member responds at once, and needs no login. Unlike /livez, it passes a proxy
// that forwards only the API.
const plaintextCheckPath = "/v1/"

// assumedPlaintext holds the endpoints on other machines that were given without a scheme, and whether each has shown
// that it serves plaintext. Until then it gets no login, because the user may have meant TLS. The keys never change.
type assumedPlaintext map[string]*atomic.Bool

// check sends a request without a login, unless the endpoint of r may receive one. If it returns a response or an error,
// r must not be sent, and has that result.
func (a assumedPlaintext) check(r *http.Request, next http.RoundTripper, limit time.Duration) (*http.Response, error) {
	if len(a) == 0 {
		return nil, nil
	}
	endpoint := r.URL.Scheme + "://" + r.URL.Host
	confirmed := a[endpoint]
	if confirmed == nil || confirmed.Load() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(untraced{r.Context()}, limit)
	defer cancel()
	anonymous, err := http.NewRequestWithContext(ctx, http.MethodGet, endpoint+plaintextCheckPath, nil)
	if err != nil {
		return nil, notSentError{err}
	}
	anonymous.Close = true // If r reused the connection, net/http would hide its breaking by sending r again.
	res, err := next.RoundTrip(anonymous)
	if err != nil {
		return nil, notSentError{err}
	}
	defer res.Body.Close()
	// A server that requires TLS refuses in plaintext too, so only a member's response or a request for a login counts.
	switch {
	case sentByMember(res.Header), res.StatusCode == http.StatusUnauthorized:
		confirmed.Store(true)
		return nil, nil
	case res.StatusCode == http.StatusMisdirectedRequest, res.StatusCode >= http.StatusInternalServerError:
		// A member explains that it requires TLS, or a proxy reports an outage, which the call must outlast like any other.
		problem, _ := io.ReadAll(io.LimitReader(res.Body, maxProblem))
		refusal := *res
		refusal.Body = io.NopCloser(bytes.NewReader(problem))
		return &refusal, nil
	}
	return nil, notSentError{fmt.Errorf("the login was not sent, because a plaintext request got status %d "+
		"instead of a member's response; write https:// or http:// before %s", res.StatusCode, r.URL.Host)}
}

// notSentError is the failure of a check that precedes a request. The request itself was not sent.
type notSentError struct{ error }

func (e notSentError) Unwrap() error { return e.error }

// untraced hides the trace of a context, so that a sendTracker does not take another request for its write.
type untraced struct{ context.Context }

func (c untraced) Value(key any) any {
	value := c.Context.Value(key)
	if _, isTrace := value.(*httptrace.ClientTrace); isTrace {
		return nil
	}
	return value
}
