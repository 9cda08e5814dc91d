package client_test

import (
	"slices"
	"testing"

	"holt/httpapi/client"
	"holt/raftfsm/znode"
)

func TestAllChildrenCanBeIteratedTwice(t *testing.T) {
	s, c := serve(t)
	want := []string{"a", "b", "c"}
	for _, name := range want {
		s.Apply(znode.CreateOp(znode.MustPath("/"+name), "", znode.Persistent))
	}
	children := c.AllChildren(t.Context(), "/", client.ChildrenQuery{Limit: 2})
	for pass := 1; pass <= 2; pass++ {
		var got []string
		for child, err := range children {
			if err != nil {
				t.Fatalf("pass %d yielded the error %v, want none", pass, err)
			}
			got = append(got, child.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("pass %d yielded %q, want %q", pass, got, want)
		}
	}
}
