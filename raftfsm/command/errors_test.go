package command

import (
	"context"
	"errors"
	"fmt"
	"testing"
)

// NotDone and MayRetry classify errors by whether the write was certainly not applied, and whether a retry can help.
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
