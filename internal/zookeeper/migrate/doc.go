// Package migrate migrates a ZooKeeper tree to holt. Read converts a snapshot file, a data directory (a snapshot and
// the later transaction logs) or a live ensemble to the format of PUT /v1/tree: one znode per line, parents first.
//
// The output is one consistent state of the tree, or else the Report explains why it may not be. The source is never
// modified. A damaged file causes an error, not a panic or an allocation much larger than its contents.
//
// Paths, data, modes, ACLs and sequence counters are preserved. Versions, times and the distinction between null and
// empty data are preserved on request. Zxids, sessions and quotas are not. An ACL entry that holt cannot represent is an
// error, unless the options allow dropping it. The Report lists all of these losses.
//
// Files are loaded into memory first because their znodes are unordered, which takes about 200 bytes per znode plus its
// data. A live ensemble is traversed with a bounded number of buffered responses.
//
// Export is the way back: it writes a state of holt as a data directory from which ZooKeeper starts. Live reads a running
// ensemble for a comparison.
package migrate
