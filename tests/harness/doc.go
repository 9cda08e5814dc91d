// Package harness runs holt processes for the black-box tests. Each member has its own data directory and addresses.
// Members run alone or in a cluster, and can be killed, stopped and restarted.
//
// The harness kills only processes that it started, and none of them outlives the test binary, however that exits.
// Every wait has a deadline. When a test fails, the logs of its processes are printed.
//
// The harness interacts with holt only through environment variables, exit statuses and the HTTP API. It requires
// Linux.
package harness
