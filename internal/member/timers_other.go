//go:build !linux

package member

// relaxTimers does nothing, because only Linux has timer slack.
func relaxTimers() {}
