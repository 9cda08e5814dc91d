package raftfsm_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"holt/raftfsm"
	"holt/raftfsm/raftfsmtest"
)

// Any member can fetch the diagnosis of any other, and recognizes a release that offers none.
func TestInspectReturnsTheReportOfTheNamedMember(t *testing.T) {
	const older = 2
	cfg := raftfsmtest.Config{Attach: func(i int) (a raftfsmtest.Attachment) {
		if i != older {
			a.Inspect = func(_ context.Context, topic string) ([]byte, error) { return fmt.Append(nil, topic, i), nil }
		}
		return a
	}}
	withCluster(t, cfg, func(t *testing.T, c *raftfsmtest.Cluster) {
		for i, want := range []string{"topic0", "topic1"} {
			if got, err := c.Node(0).Inspect(t.Context(), c.Name(i), "topic"); err != nil || string(got) != want {
				t.Errorf("Inspect(%s) = %q, %v, want %q", c.Name(i), got, err, want)
			}
		}
		if _, err := c.Node(0).Inspect(t.Context(), c.Name(older), "topic"); !errors.Is(err, raftfsm.ErrCannotInspect) {
			t.Errorf("Inspect() of an older member = %v, want ErrCannotInspect", err)
		}
	})
}
