package clients

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// A program starts while the only running member refuses plain reads. Its live values get that member's last state.
func TestLiveValuesStartWithoutAQuorum(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	cluster := bin.NewCluster(t, 3, nil).Start()
	survivor := cluster.Members[0]
	c := survivor.Client()
	_, err := c.PutDocument(t.Context(), "/document", map[string]any{"a": 1, "b": 1}, client.DocumentOptions{})
	check(t, err)
	put(t, c, "/value", "last")
	session, err := c.OpenSession(t.Context(), 10*time.Minute)
	check(t, err)
	_, err = session.Lock(t.Context(), "/election", client.LockOptions{Data: []byte("first")})
	check(t, err)
	for _, m := range cluster.Members[1:] {
		m.Kill()
	}
	harness.Eventually(t, harness.SettleTime, "the member refuses a plain read", func() bool {
		return survivor.Status("/v1/znodes/value") == http.StatusServiceUnavailable
	})
	forEachLanguage(t, func(t *testing.T, language string) {
		d := startDriver(t, language, []*harness.Member{survivor}, 15*time.Second, steadySession)
		for _, live := range []struct{ command, path, line, want string }{
			{"document", "/document", "value", "1"},
			{"live", "/value", "value", "last"},
			{"leader", "/election", "leader", "first"},
		} {
			d.send(live.command, live.path)
			d.eventually("has the last state of "+live.path, func() bool { return strings.Contains(fmt.Sprint(d.printed(live.line)), live.want) })
		}
	})
}
