package httpapi

import "holt/sessions/limits"

// LimitsOf returns the pools of an API.
func LimitsOf(a *API) *limits.Table { return a.limits }

// ExemptFromAdmission makes all routes skip admission control, and nothing else.
func ExemptFromAdmission(a *API) {
	for key, e := range a.endpoints {
		exempt := *e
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
		a.endpoints[key] = &exempt
	}
}
