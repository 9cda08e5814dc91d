package recipes

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"holt/httpapi/client"
)

// If its session expires, Lead returns session_expired or no_node, even though the callback returns nil. Two goroutines
// race to report the loss, so the test runs 50 leaders to see both orders.
func TestLeadReportsALostSession(t *testing.T) {
	s, c := cluster(t)
	var leading, running sync.WaitGroup
	for range 50 {
		leading.Add(1)
		started := sync.OnceFunc(leading.Done)
		running.Go(func() {
			defer started()
			err := Lead(testContext(t), c, "/leader", client.LockOptions{Shared: true}, time.Second, func(ctx context.Context, _ *client.Held) error {
				started()
				<-ctx.Done()
				return nil
			})
			if !errors.Is(err, client.SessionExpired) && !errors.Is(err, client.NoNode) {
				t.Errorf("Lead() = %v, want the loss of the session or of its queue entry", err)
			}
		})
	}
	leading.Wait()
	s.Advance(time.Hour)
	running.Wait()
}
