package httpapi

import "holt/sessions/limits"

// LimitsOf returns the pools of an API.
func LimitsOf(a *API) *limits.Table { return a.limits }

// ExemptFromAdmission makes all routes as uncounted as /livez, which also skips the caller's address and some header
// checks. A comparison with such an API therefore overstates the cost of admission.
func ExemptFromAdmission(a *API) {
	for _, e := range a.endpoints {
		e.uncounted = true
	}
}
