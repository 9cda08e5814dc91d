//go:build !windows

package leash

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// endedBySignal attributes the program's exit to a SIGTERM or SIGINT of a second ago, but not to a signal of an hour
// ago or to SIGHUP.
func TestEndedBySignalRequiresARecentStopSignal(t *testing.T) {
	for _, test := range []struct {
		signal syscall.Signal
		ago    time.Duration
		want   bool
	}{
		{syscall.SIGTERM, time.Second, true},
		{syscall.SIGINT, time.Second, true},
		{syscall.SIGINT, time.Hour, false},
		{syscall.SIGHUP, time.Second, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var g guardian
			g.noteSignal(test.signal)
			time.Sleep(test.ago)
			if got := g.endedBySignal(); got != test.want {
				t.Errorf("%v after %q: endedBySignal() = %t, want %t", test.ago, test.signal, got, test.want)
			}
		})
	}
}

// With the service setting, endedBySignal attributes the program's exit to a SIGTERM, SIGINT or SIGQUIT even an hour
// later, but not to SIGHUP.
func TestEndedBySignalAcceptsAnOldStopSignalForAService(t *testing.T) {
	for sig, want := range map[syscall.Signal]bool{syscall.SIGTERM: true, syscall.SIGINT: true, syscall.SIGQUIT: true, syscall.SIGHUP: false} {
		synctest.Test(t, func(t *testing.T) {
			s, err := parseSettings(settings{id: "ID", service: true}.String())
			if err != nil {
				t.Fatalf("parsing the settings of a service failed: %v, want it to succeed", err)
			}
			g := guardian{settings: s}
			g.noteSignal(sig)
			time.Sleep(time.Hour)
			if got := g.endedBySignal(); got != want {
				t.Errorf("an hour after %q: endedBySignal() = %t, want %t", sig, got, want)
			}
		})
	}
}

// An enclosing guardian's request stands in for one SIGTERM from the holder, in whichever order the two arrive. The
// holder's next SIGTERM is the user's, and is delivered.
func TestAnEnclosingStopCoversOneSIGTERMFromTheHolder(t *testing.T) {
	for _, holderIsFirst := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var g guardian
			if holderIsFirst {
				g.acceptSignal(syscall.SIGTERM)
			}
			g.termSwept = true // as after the sweep that the request causes
			if !holderIsFirst && g.acceptSignal(syscall.SIGTERM) {
				t.Error("acceptSignal() = true for the SIGTERM that accompanies the request, want false")
			}
			if !g.acceptSignal(syscall.SIGTERM) {
				t.Errorf("acceptSignal() = false for a second SIGTERM, want true; the holder was first: %t", holderIsFirst)
			}
		})
	}
}
