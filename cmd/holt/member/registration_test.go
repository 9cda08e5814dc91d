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

// known is a node that knows of these members.
type known struct {
	mu      sync.Mutex // guards what follows
	members []raftfsm.MemberStatus
	out     bool
}

func (k *known) Status() raftfsm.Status {
	k.mu.Lock()
	defer k.mu.Unlock()
	return raftfsm.Status{Name: "n2", Members: slices.Clone(k.members)}
}

func (k *known) IsMember() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return !k.out && slices.ContainsFunc(k.members, func(m raftfsm.MemberStatus) bool { return m.Name == "n2" })
}

func (k *known) AddMember(_ context.Context, m command.MemberSpec) error {
	k.learn(raftfsm.MemberStatus{Member: raftfsm.Member{Name: m.Name, RaftAddr: m.RaftAddr, URL: m.URL}, Voter: m.Voter})
	return nil
}

func (*known) CheckSeat() error { return nil }

func (*known) CheckAddress(context.Context, string) error { return nil }

func (k *known) learn(members ...raftfsm.MemberStatus) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.members = members
}

func n2At(addr string, voter bool) raftfsm.MemberStatus {
	return raftfsm.MemberStatus{Member: raftfsm.Member{Name: "n2", RaftAddr: addr, URL: "http://n2:7070"}, Voter: voter}
}

// otherMember is a member that can be asked.
func otherMember(t *testing.T) *clienttest.Server {
	t.Helper()
	before := goleak.IgnoreCurrent()
	t.Cleanup(func() { goleak.VerifyNone(t, before) })
	s := clienttest.New()
	t.Cleanup(s.Close)
	return s
}

// One that joins is made a member, over and over until it knows that it is one, and never again after that.
func TestOneThatJoinsIsIntroducedUntilItIsAMember(t *testing.T) {
	s := otherMember(t)
	node, mark := &known{}, filepath.Join(t.TempDir(), joinedFile)
	begin := func() *registration {
		_, err := os.Stat(mark)
		i := &registration{node: node, self: n2At("n2:7071", false).Member, voter: true, joinedFile: mark, urls: []string{"", s.URL},
			log: slog.New(slog.DiscardHandler), client: client.New}
		i.joining.Store(os.IsNotExist(err))
		return i
	}
	s.Node.Fail(apitest.Faults{Change: command.ErrNoLeader})
	asked := 0
	s.Before(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" { // After a refusal, the client checks that a member responds.
			return
		}
		if asked++; r.Method != http.MethodPost || r.URL.Path != "/v1/cluster/members" {
			t.Errorf("%s %s", r.Method, r.URL)
		}
		switch asked {
		case 2:
			s.Node.Fail(apitest.Faults{})
		case 3: // it was made one, and its log has not told it yet: its history was without it
			node.learn(raftfsm.MemberStatus{Member: raftfsm.Member{Name: "n1"}})
		case 4:
			node.learn(raftfsm.MemberStatus{Member: raftfsm.Member{Name: "n1"}}, n2At("n2:7071", false))
		}
	})
	i := begin()
	if ok, detail := i.check(); ok || !strings.Contains(detail, "joining") {
		t.Errorf("%v, %s", ok, detail)
	}
	i.run(t.Context())
	if ok, _ := i.check(); !ok || asked != 4 {
		t.Errorf("member: %v, asked %d times", ok, asked)
	}
	st := s.Node.Status()
	if want := (httpapi.Member{ID: "n2", RaftAddr: "n2:7071", URL: "http://n2:7070", Voter: true}); !slices.Contains(st.Members, want) {
		t.Errorf("the members are %+v", st.Members)
	}
	begin().run(t.Context()) // a restart
	node.learn()             // removed
	i = begin()
	i.run(t.Context())
	if ok, detail := i.check(); ok || !strings.Contains(detail, "removed") {
		t.Errorf("%v, %s", ok, detail)
	}
	if asked != 4 {
		t.Errorf("asked again, %d times in all", asked)
	}
}

// A member that has moved tells that once; whatever an operator says afterwards stays.
func TestOneThatHasMovedTellsItsNewAddress(t *testing.T) {
	for _, voter := range []bool{true, false} {
		s := otherMember(t)
		observer := n2At("old:7071", voter)
		observer.Observer = !voter
		node := &known{members: []raftfsm.MemberStatus{observer, {Member: raftfsm.Member{Name: "n1", URL: s.URL}}}}
		s.Before(func(http.ResponseWriter, *http.Request) { node.learn(n2At("new:7071", voter)) })
		i := &registration{node: node, self: raftfsm.Member{Name: "n2", RaftAddr: "new:7071"}, log: slog.New(slog.DiscardHandler), client: client.New}
		i.run(t.Context())
		want := httpapi.Member{ID: "n2", RaftAddr: "new:7071", URL: "http://n2:7070", Voter: voter, Observer: !voter}
		if st := s.Node.Status(); !slices.Contains(st.Members, want) {
			t.Errorf("the members are %+v, want %+v", st.Members, want)
		}
	}
}

// Even one that is known by an address that nobody else could reach it at.
func TestOneThatIsAloneTellsItself(t *testing.T) {
	node := &known{members: []raftfsm.MemberStatus{n2At("0.0.0.0:7071", true)}}
	i := &registration{node: node, self: raftfsm.Member{Name: "n2", URL: "http://elsewhere"}, log: slog.New(slog.DiscardHandler), client: client.New}
	i.run(t.Context())
	i.self = raftfsm.Member{Name: "n2", RaftAddr: ":7072", URL: "http://0.0.0.0:7070"} // where it listens says nothing
	i.run(t.Context())
	if is := node.Status().Members[0]; is.URL != "http://elsewhere" || is.RaftAddr != "0.0.0.0:7071" || !is.Voter {
		t.Errorf("it is known as %+v", is)
	}
}

// Why it does not come about is shown where an operator looks, and it can be stopped while it is tried.
func TestAnIntroductionThatIsRefusedSaysWhy(t *testing.T) {
	s := otherMember(t)
	s.Node.Fail(apitest.Faults{Change: command.Refuse(command.ChangeInvalid, "there are 63 members already")})
	ctx, cancel := context.WithCancel(t.Context())
	i := &registration{node: &known{}, self: n2At("n2:7071", false).Member, urls: []string{s.URL}, log: slog.New(slog.DiscardHandler), client: client.New}
	i.joining.Store(true)
	done := make(chan struct{})
	go func() { i.run(ctx); close(done) }()
	look := time.NewTicker(time.Millisecond)
	defer look.Stop()
	for i.failure.Load() == nil {
		select {
		case <-look.C:
		case <-done:
			t.Fatal("it has ended")
		}
	}
	if ok, detail := i.check(); ok || !strings.Contains(detail, "63 members already") {
		t.Errorf("%v, %s", ok, detail)
	}
	cancel()
	<-done
}

func TestAMemberDoesNotAskItselfToRegister(t *testing.T) {
	r := &registration{node: emptyCluster{}, urls: []string{"http://a:7070/", "http://b:7070"}}
	r.self.URL = "http://a:7070"
	if got := r.endpoints(); len(got) != 1 || got[0] != "http://b:7070" {
		t.Errorf("the member asks %q", got)
	}
}

// emptyCluster is a registrar that knows no members.
type emptyCluster struct{ registrar }

func (emptyCluster) Status() raftfsm.Status { return raftfsm.Status{} }
