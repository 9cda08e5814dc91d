package member

import (
	"errors"
	"os"
	"regexp"
	"testing"
	"testing/synctest"
	"time"
)

func TestNobodyWaitsForWhatDoesNotEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hangs, failed := make(chan struct{}), errors.New("failed")
		begun := time.Now()
		if ended, err := runWithTimeout(closeTime, func() error { <-hangs; return nil }); ended || err != nil || time.Since(begun) != closeTime {
			t.Errorf("what hangs has ended: %v, %v, after %v", ended, err, time.Since(begun))
		}
		close(hangs)
		if ended, err := runWithTimeout(closeTime, func() error { return failed }); !ended || !errors.Is(err, failed) {
			t.Errorf("what fails: %v, %v", ended, err)
		}
	})
}

func TestComposeGivesAMemberTimeToStop(t *testing.T) {
	b, err := os.ReadFile("../../../docker-compose.yml")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`(?m)^ *stop_grace_period: (\S+)$`).FindSubmatch(b)
	if found == nil {
		t.Fatal("it says nothing of it")
	}
	if grace, err := time.ParseDuration(string(found[1])); err != nil || grace <= transferTimeout+drainTime+closeTime {
		t.Errorf("%v, %v; it may take %v", grace, err, transferTimeout+drainTime+closeTime)
	}
}
