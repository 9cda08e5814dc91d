// Package testutil holds helpers that the tests of several packages share. It imports only the standard library, so any
// test can use it. It is not part of holt's stable API.
package testutil
