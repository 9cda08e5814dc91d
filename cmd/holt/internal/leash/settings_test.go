//go:build !windows

package leash

import (
	"strings"
	"testing"
	"time"
)

// holt passes settings as one string to the guardian, its supervising process, which may be of another release.
// parseSettings accepts the shorter string of an older release and ignores unknown trailing fields, and String only
// appends new fields.
func TestGuardianSettingsAreCompatibleWithOtherReleases(t *testing.T) {
	const older = "30s 10s ID true false true"
	want := settings{length: 30 * time.Second, grace: 10 * time.Second, id: "ID", sharedGroup: true, jobControl: true}
	if got, err := parseSettings(older); got != want || err != nil {
		t.Errorf("parseSettings(%q) = %v, %v, want %v", older, got, err, want)
	}
	want.awaitBackground = true
	want.displaced = displaced{byControl: 7, byStatus: 8}
	if !strings.HasPrefix(want.String(), older+" ") {
		t.Errorf("String() = %q, want it to begin with %q", want, older)
	}
	newer := want.String() + " unknown"
	if got, err := parseSettings(newer); got != want || err != nil {
		t.Errorf("parseSettings(%q) = %v, %v, want %v", newer, got, err, want)
	}
}
