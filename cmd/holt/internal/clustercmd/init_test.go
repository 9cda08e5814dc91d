package clustercmd

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
)

// fallingSilent is a member that refuses to initialize its cluster until a given time, and then no longer responds.
type fallingSilent struct{ at time.Time }

func (m fallingSilent) RoundTrip(r *http.Request) (*http.Response, error) {
	if time.Now().After(m.at) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/problem+json")
	w.Header().Set("Holt-Zxid", "0")
	w.WriteHeader(http.StatusConflict)
	w.WriteString(`{"status":409,"code":"reconfig_unsafe","detail":"n2 has not caught up"}`)
	response := w.Result()
	response.Request = r
	return response, nil
}

func TestAllAttemptsOfInitShareOneTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 15 * time.Second
		begun := time.Now()
		member := fallingSilent{at: begun.Add(timeout - 2*time.Second)}
		c, err := client.New(client.Config{Endpoints: []string{"http://n1.test"}, Timeout: timeout,
			HTTP: &http.Client{Transport: member}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		var cmd clusterInitCmd
		cmd.Timeout = timeout
		err = cmd.Run(t.Context(), &cli.Console{Out: io.Discard, Err: io.Discard}, c)
		if took := time.Since(begun); took < timeout || took > timeout+initGrace ||
			!errors.Is(err, client.ReconfigUnsafe) {
			t.Errorf("Run() = %v after %v, want the member's refusal after %v", err, took, timeout)
		}
	})
}
