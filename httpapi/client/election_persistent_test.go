package client_test

import (
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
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
			t.Fatalf("Leaders() yielded %+v, %v; want the path %q", leader, err, want)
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
	t.Error("Leaders() ended before it reported the candidate")
}

// When the leader is deleted, the observer reads children in order up to the first ephemeral one, and none of the later
// candidates.
func TestLeadersReadsOnlyTheCandidateThatWouldLead(t *testing.T) {
	s, c := serve(t)
	session, err := c.OpenSession(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Leave()
	stand := func(mode client.Mode) string {
		w, err := session.Client().CreateAs(t.Context(), "/a/n-", nil, client.Making{Mode: mode, Parents: true})
		if err != nil {
			t.Fatal(err)
		}
		return w.Path
	}
	first := stand(client.EphemeralSequential)
	want := first
	for leader, err := range c.Leaders(t.Context(), "/a") {
		if err != nil || leader.Path != want {
			t.Fatalf("Leaders() yielded %+v, %v; want the path %q", leader, err, want)
		}
		if want != first {
			break
		}
		stand("persistent_sequential")
		want = stand(client.EphemeralSequential)
		for range 20 {
			stand(client.EphemeralSequential)
		}
		s.Apply(znode.Op{Kind: znode.Delete, Path: znode.MustPath(first)})
	}
	reads := 0
	for _, r := range s.Requests() {
		if strings.HasPrefix(r.URL.Path, "/v1/znodes/a/n-0") {
			reads++
		}
	}
	if reads != 2 {
		t.Errorf("the observer read %d children, want 2: the persistent one and the new leader", reads)
	}
}

func TestLeadersIgnoresAPersistentChildThatIsDeletedBeforeItIsRead(t *testing.T) {
	s, c := serve(t)
	s.Node.SetSettings(znode.Settings{HistoryBytes: 32 << 20})
	session, err := c.OpenSession(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Leave()
	stray := znode.MustPath("/a/item-0000000000")
	want := ""
	for leader, err := range c.Leaders(t.Context(), "/a") {
		if err != nil || leader.Path != want {
			t.Fatalf("Leaders() yielded %+v, %v; want the path %q", leader, err, want)
		}
		if want != "" {
			return
		}
		s.Apply(znode.PutOp(stray.Parent(), ""), znode.PutOp(stray, "data"))
		held, err := session.Election("/a").Campaign(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		want = held.Path
		s.Apply(znode.Op{Kind: znode.Delete, Path: stray})
	}
	t.Error("Leaders() ended before it reported the candidate")
}
