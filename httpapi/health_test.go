package httpapi_test

import (
	"net/http"
	"testing"

	"holt/httpapi/apitest"
)

// Probes succeed with wrong credentials. So do scrapes, unless a login is required.
func TestProbesIgnoreCredentials(t *testing.T) {
	for _, required := range []bool{false, true} {
		withClients(t, func(c *apitest.Config) {
			withSuperuser(c)
			c.Login.RequireLogin = required
			c.MetricsHandler = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
		}, func(c *testClients) {
			wrong := basicAuth("root", "wrong")
			c.do(operator, "GET /readyz"+wrong).is(200)
			if !required {
				c.do(operator, "GET /metrics"+wrong).is(200).has("Cache-Control", "no-store, no-transform").has("Vary", "Accept, Accept-Encoding")
			}
		})
	}
}
