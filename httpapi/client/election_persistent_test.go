package client_test

import (
	"testing"
	"time"

	"holt/raftfsm/znode"
)

func TestLeadersIgnoresPersistentChildren(t *testing.T) {
	s, c := serve(t)
	session, err := c.OpenSession(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Leave()
	s.Apply(znode.PutOp(znode.MustPath("/a"), ""), znode.PutOp(znode.MustPath("/a/item-0000000000"), ""))
	want := ""
	for leader, err := range c.Leaders(t.Context(), "/a") {
		if err != nil || leader.Path != want {
			t.Fatalf("the leader is %+v, %v; want %q", leader, err, want)
		}
		if want != "" {
			return
		}
		s.Apply(znode.PutOp(znode.MustPath("/a/item-0000000001"), ""))
		held, err := session.Election("/a").Campaign(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		want = held.Path
	}
}
