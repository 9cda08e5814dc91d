package testutil

import (
	"context"
	"io"
	"sync/atomic"
	"time"
)

// SlowLink imitates a link whose downloads share its bandwidth equally. It is meant for virtual time. The zero value is
// ready to use.
type SlowLink struct{ downloads atomic.Int64 }

// Carry returns a body that arrives after d if it has the link to itself. Reading it fails once ctx has ended.
func (l *SlowLink) Carry(ctx context.Context, body io.ReadCloser, d time.Duration) io.ReadCloser {
	return &slowBody{ReadCloser: body, ctx: ctx, link: l, left: d}
}

type slowBody struct {
	io.ReadCloser
	ctx  context.Context
	link *SlowLink
	left time.Duration
}

func (b *slowBody) Read(p []byte) (int, error) {
	const step = 50 * time.Millisecond
	b.link.downloads.Add(1)
	defer b.link.downloads.Add(-1)
	for b.left > 0 {
		select {
		case <-time.After(step):
			b.left -= step / time.Duration(b.link.downloads.Load())
		case <-b.ctx.Done():
			return 0, b.ctx.Err()
		}
	}
	return b.ReadCloser.Read(p)
}
