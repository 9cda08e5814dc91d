package raftfsm

import (
	"io"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"holt/raftfsm/command"
)

// An address in the Raft configuration holds the Raft address, an optional URL and an optional "observer" flag,
// separated by spaces. parseAddress splits it and ignores unknown flags, and encode writes it back in canonical form.
func TestParseAndEncodeRaftAddresses(t *testing.T) {
	for _, tt := range []struct {
		in   raft.ServerAddress
		want address
		out  raft.ServerAddress // "" means the same as in, and "-" means empty
	}{
		{in: "a:7071", want: address{Addr: "a:7071"}},
		{in: "a:7071 http://a:7070", want: address{Addr: "a:7071", URL: "http://a:7070"}},
		{in: "a:7071 http://a:7070 observer", want: address{"a:7071", "http://a:7070", true}},
		{in: "[::1]:7071 http://[::1]:7070", want: address{Addr: "[::1]:7071", URL: "http://[::1]:7070"}},
		{in: "a:7071  observer", want: address{"a:7071", "", true}},
		// This version never writes the following forms.
		{in: "a:7071 http://a witness observer", want: address{"a:7071", "http://a", true}, out: "a:7071 http://a observer"},
		{in: "a:7071 http://a witness", want: address{Addr: "a:7071", URL: "http://a"}, out: "a:7071 http://a"},
		{in: "a:7071 observer", want: address{Addr: "a:7071", URL: "observer"}},
		{in: "a:7071 http://a ", want: address{Addr: "a:7071", URL: "http://a"}, out: "a:7071 http://a"},
		{in: "", want: address{}},
		{in: " ", want: address{}, out: "-"},
		{in: "   observer", want: address{Observer: true}, out: "  observer"},
	} {
		got := parseAddress(tt.in)
		if got != tt.want {
			t.Errorf("parseAddress(%q) = %+v, want %+v", tt.in, got, tt.want)
		}
		switch out := got.encode(); {
		case tt.out == "-":
			tt.out = ""
			fallthrough
		case tt.out != "" || tt.in == " ":
			if out != tt.out {
				t.Errorf("%q is re-encoded as %q, want %q", tt.in, out, tt.out)
			}
		case out != tt.in:
			t.Errorf("%q is re-encoded as %q, want it unchanged", tt.in, out)
		}
	}
}

// FuzzAddress checks that parseAddress accepts any string without a panic, that the parsed fields contain no spaces and
// survive a round trip, and that raftAddress yields the member's name and the parsed Raft address.
func FuzzAddress(f *testing.F) {
	for _, s := range []string{"", " ", "a:7 http://a observer", "a:7  observer", "\xff \x00 observer ", "a:7 u observer observer"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		a := parseAddress(raft.ServerAddress(s))
		if strings.ContainsRune(a.Addr, ' ') || strings.ContainsRune(a.URL, ' ') {
			t.Errorf("parseAddress(%q) = %+v, want no space in any field", s, a)
		}
		if again := parseAddress(a.encode()); again != a {
			t.Errorf("%q parses as %+v, but as %+v after a round trip", s, a, again)
		}
		if d := string(raftAddress("m", raft.ServerAddress(s))); d != "m "+a.Addr {
			t.Errorf("%q is dialed as %q, want the name and %q", s, d, a.Addr)
		}
	})
}

func TestAnInvalidMemberSpecIsRefused(t *testing.T) {
	good := command.MemberSpec{Name: "m", RaftAddr: "m:7071", URL: "http://m:7070", Voter: true}
	if err := checkSpec(good); err != nil {
		t.Errorf("checkSpec() of a valid spec = %v, want nil", err)
	}
	for _, tt := range []struct {
		invalidate func(m *command.MemberSpec)
		wantErr    string
	}{
		{func(m *command.MemberSpec) { m.Name = "" }, "needs a name"},
		{func(m *command.MemberSpec) { m.Name = "a b" }, "must not contain spaces"},
		{func(m *command.MemberSpec) { m.Name = strings.Repeat("n", MaxNameBytes+1) }, "at most 255 bytes"},
		{func(m *command.MemberSpec) { m.RaftAddr = "" }, "needs a raft address"},
		{func(m *command.MemberSpec) { m.RaftAddr = "m:7071 observer" }, "must not contain spaces"},
		{func(m *command.MemberSpec) { m.RaftAddr = "m" }, "host:port"},
		{func(m *command.MemberSpec) { m.RaftAddr = strings.Repeat("h", MaxAddrBytes) + ":1" }, "at most 261 bytes"},
		{func(m *command.MemberSpec) { m.URL = "" }, "needs a URL"},
		{func(m *command.MemberSpec) { m.URL = "http://m\tobserver" }, "must not contain spaces"},
		{func(m *command.MemberSpec) { m.URL = "http://m\x00" }, "must not contain spaces"},
		{func(m *command.MemberSpec) { m.URL = "http://" + strings.Repeat("u", MaxURLBytes) }, "at most 1024 bytes"},
	} {
		m := good
		tt.invalidate(&m)
		err := checkSpec(m)
		if e, ok := err.(*command.ChangeError); !ok || e.Reason != command.ChangeInvalid || !strings.Contains(e.Detail, tt.wantErr) {
			t.Errorf("checkSpec(%+v) = %#v, want reason %d (ChangeInvalid) and a detail containing %q", m, err, command.ChangeInvalid, tt.wantErr)
		}
	}
}

// checkLimits allows up to 9 voters, counting members that await promotion, and up to 63 members. It refuses one more
// of either, and an address that another member uses.
func TestCheckLimitsRefusesExcessMembersAndDuplicateAddresses(t *testing.T) {
	var e edit
	for i := range MaxMembers - 1 {
		s := server{Name: "m" + string(rune('a'+i%26)) + string(rune('a'+i/26)), Voter: i < 5}
		s.Addr = s.Name + ":7"
		s.Observer = i >= 5+3 // three are to be promoted
		e.all = append(e.all, s)
	}
	spec := command.MemberSpec{Name: "new", RaftAddr: "new:7", URL: "http://new", Voter: true}
	if err := e.checkLimits(spec); err != nil {
		t.Errorf("checkLimits() for a ninth voter = %v, want nil", err)
	}
	promoted := spec
	promoted.Name = e.all[20].Name
	if err := e.checkLimits(promoted); err != nil {
		t.Errorf("promoting an observer to be the ninth voter: %v, want nil", err)
	}
	e.all[20].Observer = false
	if err := e.checkLimits(spec); err == nil || !strings.Contains(err.Error(), "at most 9") {
		t.Errorf("adding the tenth voter: %v, want an error about the limit of 9", err)
	}
	if err := e.checkLimits(promoted); err != nil {
		t.Errorf("adding one of the nine voters again: %v, want nil", err)
	}
	spec.Voter = false
	if err := e.checkLimits(spec); err != nil {
		t.Errorf("adding an observer as the 63rd member: %v, want nil", err)
	}
	spec.RaftAddr = e.all[3].Addr
	if err := e.checkLimits(spec); err == nil || !strings.Contains(err.Error(), e.all[3].Name) {
		t.Errorf("adding an address that is taken: %v, want an error that names its owner", err)
	}
	spec.RaftAddr = "new:7"
	e.all = append(e.all, server{Name: "one more", Addr: "more:7", Observer: true})
	if err := e.checkLimits(spec); err == nil || !strings.Contains(err.Error(), "at most 63") {
		t.Errorf("adding a 64th member: %v, want an error about the limit of 63", err)
	}
}

// A transfer is refused at once if its call for an election cannot have arrived. A connection that has ended may have delivered it.
func TestATransferAwaitsAnElectionOnlyIfItsCallMayHaveArrived(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	for _, c := range []struct {
		attempts []error
		want     bool
	}{
		{[]error{refused}, false},
		{[]error{io.EOF, refused}, true},
		{[]error{io.EOF, nil}, true},
	} {
		sent := 0
		err := sendElectionCall(func() error {
			sent++
			return c.attempts[sent-1]
		}, func() bool { return true })
		if got := mayHaveCalledElection(err); got != c.want || sent != len(c.attempts) {
			t.Errorf("after %d of the attempts %v, the transfer waits for a winner = %t, want %t after all", sent, c.attempts, got, c.want)
		}
	}
}
