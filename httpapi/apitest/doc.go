// Package apitest provides a fake cluster member for tests of the HTTP API and its clients. The member keeps its state
// in memory and replicates nothing. Tests can inject the failures of a real member.
package apitest
