package jwt

import "context"

// FetchKeysWith makes fetch stand in for the network. It must be called before Run.
func (v *Verifier) FetchKeysWith(fetch func(context.Context) ([]byte, error)) {
	for _, iss := range *v.issuers.Load() {
		iss.keys.fetch = fetch
	}
}
