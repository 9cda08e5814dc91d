package ensemble

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The ports on which the servers of a Quorum talk to each other. Each server has a loopback IP of its own, and these
// ports are below the range that the system assigns.
const quorumPort, electionPort = 2888, 3888

// Quorum is a replicated ZooKeeper ensemble.
type Quorum struct {
	Servers []*Server
}

// NewQuorum returns n servers that have not been started, so that a test can fill their data directories first. The
// properties are those of Start.
func NewQuorum(t testing.TB, n int, properties ...string) *Quorum {
	t.Helper()
	q := &Quorum{}
	var peers strings.Builder
	peers.WriteString("initLimit=120\nsyncLimit=120\n") // in ticks; generous, so that a busy machine causes no election
	for i := range n {
		s := New(t, properties...)
		s.id = i + 1
		host, _, _ := strings.Cut(s.Addr, ":")
		fmt.Fprintf(&peers, "server.%d=%s:%d:%d\n", s.id, host, quorumPort, electionPort)
		q.Servers = append(q.Servers, s)
	}
	for _, s := range q.Servers {
		s.peers = peers.String()
	}
	return q
}

// Start starts or restarts all servers, and waits until each opens sessions.
func (q *Quorum) Start() *Quorum {
	q.Kill()
	for _, s := range q.Servers {
		s.launch()
	}
	for _, s := range q.Servers {
		s.awaitServing()
	}
	return q
}

// Kill kills all servers.
func (q *Quorum) Kill() {
	for _, s := range q.Servers {
		s.Kill()
	}
}

// Addrs returns the client addresses of all servers.
func (q *Quorum) Addrs() (addrs []string) {
	for _, s := range q.Servers {
		addrs = append(addrs, s.Addr)
	}
	return addrs
}

// ConnectString returns Addrs in the form that ZooKeeper clients take.
func (q *Quorum) ConnectString() string { return strings.Join(q.Addrs(), ",") }

// writeID writes the file myid.
func (s *Server) writeID() {
	s.t.Helper()
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		s.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(s.Dir, "myid"), fmt.Appendln(nil, s.id), 0o600); err != nil {
		s.t.Fatal(err)
	}
}
