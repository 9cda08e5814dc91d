package peer

import (
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/peer/peertest"
)

// A frozen member accepts a connection but never responds. Shutdown must not wait for that handshake to time out.
func TestClosingTheRaftLayerCancelsPendingDials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		if _, err := n.Listen("frozen:7"); err != nil {
			t.Fatal(err)
		}
		layer := member(t, n, "a", nil).RaftLayer("a:7", RequestStallTimeout)
		done := make(chan error, 1)
		go func() {
			_, err := layer.Dial(RaftAddress(at("frozen")), time.Hour)
			done <- err
		}()
		synctest.Wait()
		begun := time.Now()
		layer.Close()
		if err := <-done; err == nil || time.Since(begun) > 0 {
			t.Errorf("Dial() returned %v, %v after Close(), want an immediate error", err, time.Since(begun))
		}
	})
}
