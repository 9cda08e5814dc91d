package command

import (
	"context"
	"errors"
	"fmt"
	"testing"
)

// NotDone is true for errors after which the write was certainly not applied, and false for ErrUnknown, a timeout and
// nil. MayRetry is the same, except that it is also false for ErrShuttingDown and ErrDiskFull.
func TestNotDoneAndMayRetryClassifyErrors(t *testing.T) {
	for _, tt := range []struct {
		err     error
		notDone bool
	}{
		{ErrNoLeader, true}, {ErrBehind, true}, {ErrShuttingDown, true}, {ErrThrottled, true},
		{ErrDiskFull, true}, {fmt.Errorf("at: %w", ErrNoLeader), true},
		{ErrUnknown, false}, {errors.Join(ErrNoLeader, ErrUnknown), false},
		{context.DeadlineExceeded, false}, {nil, false},
	} {
		if NotDone(tt.err) != tt.notDone {
			t.Errorf("NotDone(%v) = %v, want %v", tt.err, !tt.notDone, tt.notDone)
		}
		if again := tt.notDone && !errors.Is(tt.err, ErrShuttingDown) && !errors.Is(tt.err, ErrDiskFull); MayRetry(tt.err) != again {
			t.Errorf("MayRetry(%v) = %v, want %v", tt.err, !again, again)
		}
	}
}
