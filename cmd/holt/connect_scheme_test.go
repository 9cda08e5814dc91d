package main

import (
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/apitest"
	"holt/httpapi/client"
)

// A user who has set a CA expects TLS, so HOST:PORT must not send the password in plaintext.
func TestAnEndpointWithoutASchemeUsesTLSIfThereIsACA(t *testing.T) {
	node := apitest.NewNode()
	t.Cleanup(node.Close)
	api, err := node.Config().NewAPI()
	if err != nil {
		t.Fatal(err)
	}
	secure := httptest.NewTLSServer(api.Handler())
	defer secure.Close()
	plain := httptest.NewServer(api.Handler())
	defer plain.Close()
	ca := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ endpoint, ca, want string }{
		{strings.TrimPrefix(secure.URL, "https://"), ca, secure.URL},
		{strings.TrimPrefix(plain.URL, "http://"), "", plain.URL},
		{plain.URL, ca, plain.URL},
	} {
		t.Setenv("HOLT_ENDPOINTS", tt.endpoint)
		t.Setenv("HOLT_CA", tt.ca)
		mustExit(t, cli.ExitDone, "", "ls", "/")
		mustExit(t, cli.ExitDone, "", "health")

		c, err := client.New(client.Config{Endpoints: []string{tt.endpoint}, CAFile: tt.ca})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Endpoint(); got != tt.want {
			t.Errorf("with the endpoint %s and the CA %q, Endpoint() = %s, want %s", tt.endpoint, tt.ca, got, tt.want)
		}
		c.Close()
	}
}
