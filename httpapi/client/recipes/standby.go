package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"holt/httpapi/client"
	"holt/internal/base/background"
)

// Lead waits until this program leads the election at path, calls work, and steps down. The context of work is canceled
// if the leadership is lost, and Lead then returns the reason.
//
// Unlike Election.Campaign, Lead opens its own session with the given timeout, and queues again with a new one if an
// outage or a restore ends it. A client that has never reached the cluster fails instead, because its address may be wrong.
func Lead(ctx context.Context, c *client.Client, path string, how client.LockOptions, sessionTimeout time.Duration,
	work func(context.Context, *client.Held) error) error {
	var outage error // why the last session ended or could not be opened
	for {
		var held *client.Held
		err := withSession(ctx, c, sessionTimeout, func(ctx context.Context, s *client.Session) (err error) {
			if held, err = s.Lock(ctx, path, how); err != nil {
				return err
			}
			ctx, cancel := context.WithCancelCause(ctx)
			defer cancel(nil)
			defer context.AfterFunc(held.Context(), func() { cancel(context.Cause(held.Context())) })()
			// The loss of the session can reach ctx before it reaches the context of the lock.
			return errors.Join(work(ctx, held), cmp.Or(context.Cause(held.Context()), s.Err()))
		})
		if held != nil || how.Try || c.Zxid() == 0 || !client.IsOutage(err) {
			return err
		}
		if outage == nil || ctx.Err() == nil && !errors.Is(err, context.DeadlineExceeded) {
			outage = err
		}
		switch {
		case pause(ctx):
		case errors.Is(ctx.Err(), context.DeadlineExceeded):
			return fmt.Errorf("%w: the last error was %s", context.Cause(ctx), outage.Error())
		default:
			return context.Cause(ctx)
		}
	}
}

// withSession calls use with a new session and a context that ends when the session is lost.
func withSession(ctx context.Context, c *client.Client, timeout time.Duration, use func(context.Context, *client.Session) error) error {
	s, err := c.OpenSession(ctx, timeout)
	if err != nil {
		return err
	}
	defer func() { _ = s.Close(context.WithoutCancel(ctx)) }() // During an outage, it continues in the background.
	return whileAlive(ctx, s, use)
}

// whileAlive calls use with a context that ends when the session is lost.
func whileAlive(ctx context.Context, s *client.Session, use func(context.Context, *client.Session) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-s.Lost():
			cancel(s.Err())
		case <-ctx.Done():
		}
	}()
	return use(ctx, s)
}

// pause waits before a failed step is repeated. It returns false if ctx is done.
func pause(ctx context.Context) bool { return background.Sleep(ctx, rewatchInterval) }
