package command

import (
	"context"
	"errors"
	"fmt"
	"testing"
)

func TestNotDone(t *testing.T) {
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
			t.Errorf("%v: certain not to be done: %v", tt.err, !tt.notDone)
		}
		if again := tt.notDone && !errors.Is(tt.err, ErrShuttingDown) && !errors.Is(tt.err, ErrDiskFull); MayRetry(tt.err) != again {
			t.Errorf("%v: worth another try: %v", tt.err, !again)
		}
	}
}
