// Package diagnosis tells an operator what is wrong with a cluster and what to do about it.
//
// Each member keeps a Recorder of what has recently happened to it, from which it reports its Facts. A Doctor collects the
// facts and the status reports of all members over the peer connections, and runs one list of checks on them. Nothing here
// needs a leader, a quorum or the log, and no result is replicated. The checks are pure functions of an Examination.
//
// A Collector keeps the timeline of the cluster and the recent load of all members in a Memory, over the same connections.
//
// The package also writes the bundle for bug reports. It does not decide who may see a result; package service does.
package diagnosis
