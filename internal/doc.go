// Package internal has no code. Its directories hold the packages that several top-level directories share, and that
// applications cannot import:
//
//	member     the server behind holt serve, which connects all other packages
//	zookeeper  ZooKeeper's client protocol, and the import and export of its data
//	service    the rules for what a caller may do, which hold for both protocols
//	document   a subtree as JSON or YAML
//	base       code that knows nothing about znodes, Raft or clients
//
// A package with a single user belongs below that user. docs/design/README.md#packages shows the layers.
package internal
