//go:build !windows

package leash

import (
	"fmt"
	"time"
)

const (
	// settingsVariable passes the settings to the guardian. In the command's environment it holds only the IDs.
	settingsVariable = "HOLT_LEASH"
	// idSeparator joins the IDs of the enclosing commands and that of the command itself.
	idSeparator = "."
)

// settings configure a guardian.
type settings struct {
	length      time.Duration // the duration of the lease, or 0 if there is none
	grace       time.Duration // the time between SIGTERM and SIGKILL if there is no lease
	id          string        // identifies the command's processes by their environment
	sharedGroup bool          // whether the command stays in the holder's process group
	keepOrphans bool
	jobControl  bool // whether the holder resumes a command that the terminal has stopped

	awaitBackground bool
	displaced       displaced
	service         bool
	witnessed       bool // whether the holder replies to "remaining" with "checked"
}

// String encodes the settings. New fields go last, where the guardian of an older release ignores them.
func (s settings) String() string {
	return fmt.Sprint(s.length, " ", s.grace, " ", s.id, " ", s.sharedGroup, " ", s.keepOrphans, " ", s.jobControl,
		" ", s.awaitBackground, " ", s.displaced.byControl, " ", s.displaced.byStatus, " ", s.service, " ", s.witnessed)
}

// parseSettings is the inverse of String. Only the first field is required.
func parseSettings(text string) (s settings, err error) {
	var length, grace string
	_, _ = fmt.Sscan(text, &length, &grace, &s.id, &s.sharedGroup, &s.keepOrphans, &s.jobControl,
		&s.awaitBackground, &s.displaced.byControl, &s.displaced.byStatus, &s.service, &s.witnessed)
	s.grace, _ = time.ParseDuration(grace)
	if s.length, err = time.ParseDuration(length); s.length > 0 {
		s.grace = s.length / termDivisor
	}
	return s, err
}
