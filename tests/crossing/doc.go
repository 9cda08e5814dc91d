// Package crossing checks that features keep their promises when they share a path.
//
// The rows of the table (features_test.go) are holt's features and ordinary writes, over HTTP and over ZooKeeper's protocol. A
// cell starts two of them, one after the other: at one path, or with the second at a child or at the parent of the first. Each
// row states its promises to its user (promises_test.go), and the table checks them while both are in use, after the
// reaper has run, and after a restart.
//
// No acknowledged write may vanish, no protection may lapse, no number may repeat, and no row may be refused, except in the cells
// that exceptions_test.go lists with a reason. That list is exact, so a listed cell that behaves differently fails too.
//
// The cells run on the real protocol servers and the real service, above the in-memory cluster of package apitest, whose clock
// moves only when the test advances it. The rows use the Go client and its recipes, and run holt for the subcommands that have
// logic of their own. Curator and kazoo are represented by the requests that their locks send.
package crossing
