// Package cleanup lets a deferred call give something up after its context has ended.
package cleanup

import (
	"context"
	"time"
)

// grace is long enough for a healthy cluster, and short enough not to delay a shutdown during an outage.
const grace = 2 * time.Second

// Context returns ctx, or a replacement that lasts for a moment if ctx is already done. The call remains synchronous, so it
// is finished before the program exits or takes the same thing again.
func Context(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Err() == nil {
		return ctx, func() {}
	}
	return context.WithTimeout(context.WithoutCancel(ctx), grace)
}

// Outlast returns a context that ends a moment after ctx does, or a moment from now if ctx is already done.
func Outlast(ctx context.Context) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(grace, cancel) })
	return longer, func() {
		stop()
		cancel()
	}
}
