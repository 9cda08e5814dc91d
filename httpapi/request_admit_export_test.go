package httpapi

import (
	"net/http"

	"github.com/go-chi/chi/v5"

	"holt/internal/service/limits"
)

// LimitsOf returns the pools of an API.
func LimitsOf(a *API) *limits.Table { return a.limits }

// ExemptFromAdmission makes all routes skip admission control, and nothing else.
func ExemptFromAdmission(a *API) {
	endpoints := map[*endpoint]bool{} // An endpoint may have two patterns.
	_ = chi.Walk(a.mux, func(_, _ string, h http.Handler, _ ...func(http.Handler) http.Handler) error {
		endpoints[h.(*endpoint)] = true
		return nil
	})
	for exempt := range endpoints {
		e := new(*exempt)
		exempt.uncounted = true // This also skips the steps that the handler below makes up for.
		exempt.handle = func(req *request) error {
			req.endpoint = e
			if err := req.authenticate(); err != nil {
				return err
			}
			if err := req.checkHeaders(); err != nil {
				return err
			}
			return e.handle(req)
		}
	}
}
