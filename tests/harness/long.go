package harness

import "os"

// Long says whether stories are told at their full size, as make test-long asks.
func Long() bool { return os.Getenv("HOLT_TEST_LONG") != "" }
