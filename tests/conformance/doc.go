// Package conformance checks every client rule against every way in which a client can read or write, over HTTP and
// over ZooKeeper's protocol. It runs in one process and in virtual time, on the real protocol servers and the real
// service, above the in-memory cluster of package apitest.
//
// The rows of the table are requests (http_rows_test.go and zookeeper_rows_test.go), and its columns are rules
// (rules_test.go). Each cell starts from the same tree, which fixture_test.go describes.
//
// A row is first sent by a caller that may do everything it needs, and must succeed. The effects of that run decide
// which rules apply: a request that stores data must obey the data limit, one that grows the tree must obey quotas, and
// so on. A row therefore declares only the facts that cannot be observed, and is subject to every rule that it is not exempt from.
//
// coverage_test.go fails if a route or a transaction op in openapi.yaml, or an opcode that the server implements, has
// no row.
//
// progress_test.go fills the member's pools, and checks that its clients still finish and that a bystander
// (bystander_test.go) is still served. order_test.go has a client that matches responses by their order.
package conformance
