package raftfsm

import (
	"testing"

	"github.com/hashicorp/raft"

	"holt/raftfsm/peer"
)

// A member that restarts in a busy cluster can receive entries before it has a state machine. The transport keeps such
// an append until Raft reads it.
func TestAnAppendMayArriveBeforeRaftStarts(t *testing.T) {
	members := threeMembers()
	self := members[0]
	folder, err := open(t, FolderConfig{Dir: t.TempDir(), Name: self.Name, Members: members})
	if err != nil {
		t.Fatal(err)
	}
	defer folder.Close()
	mux, err := peer.Listen(peer.Config{Name: self.Name, Cluster: folder.Cluster, LoopbackOnly: true, BindAddr: "127.0.0.1:0", Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	defer mux.Close()
	n := newNode(Config{Name: self.Name, Members: members, RaftAdvertise: self.RaftAddr, Storage: &folder.Storage, Mux: mux, Logger: quiet}.withDefaults())
	defer n.cancel()
	if err := n.openTransport(); err != nil {
		t.Fatalf("openTransport() = %v, want nil", err)
	}
	defer n.trans.Close()

	if err := n.trans.Inject(&raft.AppendEntriesRequest{Term: 2}); err != nil {
		t.Fatalf("injecting an append before Raft starts failed: %v, want success", err)
	}
	rpc := <-n.trans.Consumer()
	if req, ok := rpc.Command.(*raft.AppendEntriesRequest); !ok || req.Term != 2 {
		t.Errorf("Raft received %+v, want the append of term 2", rpc.Command)
	}
}
