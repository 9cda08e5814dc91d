package httpapi

import (
	_ "embed"
	"net/http"
)

// openAPI is a copy of the top-level openapi.yaml, which is out of reach of go:embed. A test checks that they are
// equal.
//
//go:embed openapi.yaml
var openAPI []byte

// getOpenAPI handles /openapi.yaml.
func (a *API) getOpenAPI(req *request) error {
	req.setOwnZxid()
	return req.writeWhole(http.StatusOK, typeYAML, openAPI)
}
