package raftfsm_test

import (
	"context"
	"fmt"
	"testing"

	"holt/raftfsm/raftfsmtest"
)

// Any member can fetch the diagnosis of any other.
func TestInspectReturnsTheReportOfTheNamedMember(t *testing.T) {
	cfg := raftfsmtest.Config{Attach: func(i int) (a raftfsmtest.Attachment) {
		a.Inspect = func(_ context.Context, topic string) ([]byte, error) { return fmt.Append(nil, topic, i), nil }
		return a
	}}
	withCluster(t, cfg, func(t *testing.T, c *raftfsmtest.Cluster) {
		for i, want := range []string{"topic0", "topic1"} {
			if got, err := c.Node(0).Inspect(t.Context(), c.Name(i), "topic"); err != nil || string(got) != want {
				t.Errorf("Inspect(%s) = %q, %v, want %q", c.Name(i), got, err, want)
			}
		}
	})
}
