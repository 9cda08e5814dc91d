package member

import (
	"context"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/raftfsm"
	"holt/raftfsm/command"
)

// fakeRegistrar is the registrar of the member n2, with a member list that the test controls.
type fakeRegistrar struct {
	mu      sync.Mutex // guards the fields below
	members []raftfsm.MemberStatus
	out     bool
}

func (k *fakeRegistrar) Status() raftfsm.Status {
	k.mu.Lock()
	defer k.mu.Unlock()
	return raftfsm.Status{Name: "n2", Members: slices.Clone(k.members)}
}

func (k *fakeRegistrar) IsMember() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return !k.out && slices.ContainsFunc(k.members, func(m raftfsm.MemberStatus) bool { return m.Name == "n2" })
}

func (k *fakeRegistrar) AddMember(_ context.Context, m command.MemberSpec) error {
	k.setMembers(raftfsm.MemberStatus{Name: m.Name, RaftAddr: m.RaftAddr, URL: m.URL, Voter: m.Voter})
	return nil
}

func (*fakeRegistrar) CheckSeat() error { return nil }

func (*fakeRegistrar) CheckAddress(context.Context, string) error { return nil }

func (k *fakeRegistrar) setMembers(members ...raftfsm.MemberStatus) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.members = members
}

func n2At(addr string, voter bool) raftfsm.MemberStatus {
	return raftfsm.MemberStatus{Name: "n2", RaftAddr: addr, URL: "http://n2:7070", Voter: voter}
}

// otherMember starts a server that receives the registration requests.
func otherMember(t *testing.T) *clienttest.Server {
	t.Helper()
	before := goleak.IgnoreCurrent()
	t.Cleanup(func() { goleak.VerifyNone(t, before) })
	s := clienttest.New()
	t.Cleanup(s.Close)
	return s
}

// A joining member repeats its registration until its own member list includes it. After that it does not register
// again, even after a restart or its removal. Its health check fails while it is joining and once it has been removed.
func TestAJoiningMemberRegistersUntilItIsListed(t *testing.T) {
	s := otherMember(t)
	node, mark := &fakeRegistrar{}, filepath.Join(t.TempDir(), joinedFile)
	begin := func() *registration {
		_, err := os.Stat(mark)
		i := &registration{node: node, self: n2At("n2:7071", false).Member, voter: true, urls: []string{"", s.URL},
			log: slog.New(slog.DiscardHandler), client: client.New,
			markJoined: func() error { return os.WriteFile(mark, nil, 0o600) }}
		i.joining.Store(os.IsNotExist(err))
		return i
	}
	s.Node.Fail(apitest.Faults{Change: command.ErrNoLeader})
	requests := 0
	s.Before(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" { // After a refusal, the client checks that a member responds.
			return
		}
		requests++
		if r.Method != http.MethodPost || r.URL.Path != "/v1/cluster/members" {
			t.Errorf("got the request %s %s, want POST /v1/cluster/members", r.Method, r.URL)
		}
		switch requests {
		case 2:
			s.Node.Fail(apitest.Faults{})
		case 3: // The member was added, but has so far applied only an older configuration.
			node.setMembers(raftfsm.MemberStatus{Name: "n1"})
		case 4:
			node.setMembers(raftfsm.MemberStatus{Name: "n1"}, n2At("n2:7071", false))
		}
	})
	i := begin()
	if ok, detail := i.check(); ok || !strings.Contains(detail, "joining") {
		t.Errorf("before the registration, check() = %v, %q; want false and joining", ok, detail)
	}
	i.run(t.Context())
	if ok, _ := i.check(); !ok || requests != 4 {
		t.Errorf("check() = %v after %d requests, want true after 4", ok, requests)
	}
	st := s.Node.Status()
	if want := (httpapi.Member{ID: "n2", RaftAddr: "n2:7071", URL: "http://n2:7070", Voter: true}); !slices.Contains(st.Members, want) {
		t.Errorf("the members are %+v, want them to include %+v", st.Members, want)
	}
	begin().run(t.Context()) // a restart
	node.setMembers()        // removed
	i = begin()
	i.run(t.Context())
	if ok, detail := i.check(); ok || !strings.Contains(detail, "removed") {
		t.Errorf("after the removal, check() = %v, %q; want false and removed", ok, detail)
	}
	if requests != 4 {
		t.Errorf("got %d requests after the restart and the removal, want still 4", requests)
	}
}

func TestAMovedMemberRegistersItsNewAddressAndKeepsItsRole(t *testing.T) {
	for _, voter := range []bool{true, false} {
		s := otherMember(t)
		observer := n2At("old:7071", voter)
		observer.Observer = !voter
		node := &fakeRegistrar{members: []raftfsm.MemberStatus{observer, {Name: "n1", URL: s.URL}}}
		s.Before(func(http.ResponseWriter, *http.Request) { node.setMembers(n2At("new:7071", voter)) })
		i := &registration{node: node, self: raftfsm.Member{Name: "n2", RaftAddr: "new:7071"}, log: slog.New(slog.DiscardHandler), client: client.New}
		i.run(t.Context())
		want := httpapi.Member{ID: "n2", RaftAddr: "new:7071", URL: "http://n2:7070", Voter: voter, Observer: !voter}
		if st := s.Node.Status(); !slices.Contains(st.Members, want) {
			t.Errorf("the members are %+v, want them to include %+v", st.Members, want)
		}
	}
}

// The only member of a cluster records its new URL, even if its recorded Raft address is a wildcard. A new URL or Raft
// address that is itself a wildcard is not recorded.
func TestASingleMemberUpdatesItsOwnURL(t *testing.T) {
	node := &fakeRegistrar{members: []raftfsm.MemberStatus{n2At("0.0.0.0:7071", true)}}
	i := &registration{node: node, self: raftfsm.Member{Name: "n2", URL: "http://elsewhere"}, log: slog.New(slog.DiscardHandler), client: client.New}
	i.run(t.Context())
	i.self = raftfsm.Member{Name: "n2", RaftAddr: ":7072", URL: "http://0.0.0.0:7070"} // Wildcard addresses must not be registered.
	i.run(t.Context())
	if got := node.Status().Members[0]; got.URL != "http://elsewhere" || got.RaftAddr != "0.0.0.0:7071" || !got.Voter {
		t.Errorf("the member is recorded as %+v, want a voter with the new URL and the old Raft address", got)
	}
}

// The health check shows why the registration was rejected. The retries continue until the context is cancelled.
func TestARejectedRegistrationReportsItsReason(t *testing.T) {
	s := otherMember(t)
	s.Node.Fail(apitest.Faults{Change: command.Refuse(command.ChangeInvalid, "there are 63 members already")})
	ctx, cancel := context.WithCancel(t.Context())
	i := &registration{node: &fakeRegistrar{}, self: n2At("n2:7071", false).Member, urls: []string{s.URL}, log: slog.New(slog.DiscardHandler), client: client.New}
	i.joining.Store(true)
	done := make(chan struct{})
	go func() { i.run(ctx); close(done) }()
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()
	for i.failure.Load() == nil {
		select {
		case <-ticker.C:
		case <-done:
			t.Fatal("run returned before its context was cancelled")
		}
	}
	if ok, detail := i.check(); ok || !strings.Contains(detail, "63 members already") {
		t.Errorf("check() = %v, %q; want false and the reason for the rejection", ok, detail)
	}
	cancel()
	<-done
}

// The endpoints to which a member sends its registration omit its own URL, even if that is listed with a trailing
// slash.
func TestAMemberDoesNotAskItselfToRegister(t *testing.T) {
	r := &registration{node: emptyCluster{}, urls: []string{"http://a:7070/", "http://b:7070"}}
	r.self.URL = "http://a:7070"
	if got := r.endpoints(); len(got) != 1 || got[0] != "http://b:7070" {
		t.Errorf("endpoints() = %q, want only http://b:7070", got)
	}
}

// emptyCluster is a registrar that knows no members.
type emptyCluster struct{ registrar }

func (emptyCluster) Status() raftfsm.Status { return raftfsm.Status{} }
