// Package guard wraps everything that hashicorp/raft v1.8.0 depends on: the network (Transport), the disk (Logs, Stable
// and Snaps) and the member's data directory (OpenStore).
//
// The wrappers give three guarantees. They work around known bugs in the library, which the comments identify by their
// hashicorp/raft issue numbers. They stop reading from a disk after an error has left its state unknown. And a member
// whose log is missing, is damaged or belongs to another member refuses to start, because it could vote twice in a
// term.
//
// The library itself is not modified. This package knows nothing about commands or znodes; Config.CheckEntry validates
// the contents of entries. The package never exits the process. It calls Config.Fatal instead, at most once.
//
// A member uses the parts in this order:
//
//	CheckInChild                 reads all of raft.db in a child process, because damage can crash the reader
//	OpenStore → Store            verifies that the identity file, raft.db and the journal belong together
//	Store.AddChecksums           covers what an older program has written; RefuseOlderPrograms follows at cluster version 9
//	NewStores → Logs, Stable     Logs: checksums, snapshot boundary (#697) → cache → disk (errors, stalls, checks) → raw store
//	                             Stable: atomic vote record (#661) → disk → raw store
//	ReapTmp, NewSnaps → Snaps    reports each durable snapshot to Logs
//	NewTransport → Transport     serializes heartbeats (#695), withholds appends during a disk stall (#503), injects RPCs
package guard

// MaxRPCsInFlight is the only safe value of raft.NetworkTransportConfig.MaxRPCsInFlight (#612). A larger value enables
// pipelined replication. A follower that rejects one pipelined append may then never receive entries again, while
// successful heartbeats hide the problem. With a value of 1, Raft waits for the response to each append.
const MaxRPCsInFlight = 1
