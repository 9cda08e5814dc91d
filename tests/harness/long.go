package harness

import "os"

// Long reports whether tests should run at their full size, as requested by "make test-long".
func Long() bool { return os.Getenv("HOLT_TEST_LONG") != "" }
