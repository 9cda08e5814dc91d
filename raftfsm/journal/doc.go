// Package journal implements a raft.LogStore that makes an append durable with one sync. It is a write-ahead log in
// front of another LogStore, the backing store (Config.Below), which needs two syncs per write. Entries are first
// written to a preallocated file of fixed size, and later moved to the backing store in large batches.
//
// An append that returned without an error survives a process kill and a power loss, and so does every entry that Open
// recovered. If acknowledged entries cannot be read, Open reports damage rather than dropping them. The file never
// grows.
//
// # Appends and other changes
//
// The journal holds only entries that extend the log. Truncation, replacement of entries and appends larger than half
// the journal are applied directly to the backing store in one transaction, after the journal has been flushed and its
// marks record that. Replaying the journal is therefore always safe: at worst it stores identical entries again.
// Journaling deletions would require replaying them in order against a store that may already be ahead of the journal.
//
// Entries that are not yet in the backing store are also held in memory. A background goroutine flushes them once they
// fill a quarter of the journal. If it cannot keep up, appends wait for space. If the backing store's disk is full, the
// append fails with that error and stores nothing.
//
// # File layout
//
// The file consists of 4 KiB blocks: the marks, followed by a ring of records. Each append is one record.
// docs/design/format-journal.md gives the exact format.
//
// A position counts all bytes ever written to the ring and never decreases; modulo the capacity it is an offset in the
// ring. Each record contains its own position, and its checksum is chained to that of the previous record.
//
// No write touches a block that holds synced data that is still needed, because a power loss during a write may make
// the whole block unreadable.
//
// # Stale records
//
// Older records remain after the end of the log. A record from an earlier lap around the ring has the wrong position. A
// record whose predecessor was lost in a power failure has the right position, and may later have a new predecessor.
// However, each Open restarts the checksum chain from a random value, so its checksum does not match. The same protects
// against entry data that looks like a record.
//
// # Marks
//
// The marks are the journal's header. They hold two positions: the backing store has every record before "filled", and
// every record before "sealed" had been synced when the marks were written. Recovery starts at filled. An unreadable
// record before sealed is damage. An unreadable record after sealed ends the log, because that is how an unacknowledged
// append looks after a power loss. Marks older than SealEvery are rewritten with the next append's sync, or with their
// own sync when appends pause. An acknowledged append is therefore sealed within 2 × SealEvery plus one sync. After a
// sync that took longer than SealEvery, only a gap of that length, or of maxSealPause, counts as a pause.
//
// The marks also record the backing store's last index, so that Open notices if that store has lost the end of its log.
//
// New marks overwrite the oldest generation, and only after the previous marks are durable, so a power loss always
// leaves a valid generation. Each generation has two copies in case one is corrupted. The space before filled is reused
// only after the marks that release it are durable.
//
// # Recovery
//
// After a kill or a failed sync, reads come from the page cache and may return data that is not on the disk. Open
// therefore stores every recovered entry in the backing store, which syncs it, and starts with an empty journal. The
// marks that it read may not be on the disk either, so it writes its own to a different slot.
//
// If the backing store's disk is full, the entries stay in the journal and the unsealed records are rewritten in place.
// This is the only case in which blocks that may hold acknowledged entries are written, and their content does not
// change.
package journal
