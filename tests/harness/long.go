package harness

import "os"

// Long reports whether tests should run at their full size, as requested by "make test-long".
func Long() bool { return os.Getenv("HOLT_TEST_LONG") != "" }

// Size returns long if tests run at their full size, and short otherwise.
func Size[T any](short, long T) T {
	if Long() {
		return long
	}
	return short
}
