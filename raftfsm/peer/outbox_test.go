package peer

import (
	"bufio"
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// In a connection's send queue, a small message that would fit must not overtake a large one that waits for space, or
// the large one could starve. Messages are written in order. Once the queue has failed, its writer and put return the
// error.
func TestWaitingMessageIsNotOvertaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutbox()
		put := func(id uint64, size int) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return o.put(ctx, id, 0, make([]byte, size))
		}
		if err := put(1, QueueBytes-1000); err != nil {
			t.Fatal(err)
		}
		large := make(chan error, 1)
		go func() { large <- o.put(t.Context(), 2, 0, make([]byte, QueueBytes/2)) }()
		synctest.Wait()
		if err := put(3, 10); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("put() of a small message = %v, want DeadlineExceeded", err)
		}

		r, w := io.Pipe()
		ended := make(chan error)
		go func() { ended <- o.run(w) }()
		frames := bufio.NewReader(r)
		for want := uint64(1); want <= 4; want++ {
			if want == 3 {
				if err := <-large; err != nil {
					t.Errorf("put() of the large message failed: %v", err)
				}
				for id := uint64(3); id <= 4; id++ {
					if err := put(id, 10); err != nil {
						t.Errorf("put() of a small message failed: %v", err)
					}
				}
			}
			if id, _, _, err := readFrame(frames); id != want || err != nil {
				t.Errorf("readFrame() = message %d, %v; want message %d", id, err, want)
			}
		}
		o.fail(ErrClosed)
		if err := <-ended; !errors.Is(err, ErrClosed) {
			t.Errorf("the writer ended with %v, want ErrClosed", err)
		}
		if err := put(5, 10); !errors.Is(err, ErrClosed) {
			t.Errorf("put() after fail() = %v, want ErrClosed", err)
		}
	})
}
