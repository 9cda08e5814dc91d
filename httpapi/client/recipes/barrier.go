package recipes

import (
	"context"
	"errors"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/internal/cleanup"
)

// awaitTimeout bounds one wait for a change to the barrier's znode.
const awaitTimeout = 5 * time.Minute

// Barrier blocks every client that waits at it for as long as its znode exists.
type Barrier struct {
	// ACL protects the znodes that the barrier creates. The format is that of client.Making.ACL.
	ACL string

	client *client.Client
	path   string
}

// NewBarrier returns the barrier at a path.
func NewBarrier(c *client.Client, path string) *Barrier { return &Barrier{client: c, path: path} }

// Raise creates the barrier and any missing parents. It succeeds if the barrier is already raised.
func (b *Barrier) Raise(ctx context.Context) error {
	_, err := b.client.CreateAs(ctx, b.path, nil, client.Making{Parents: true, ACL: b.ACL})
	return ignoreCode(err, client.NodeExists)
}

// Lift removes the barrier and releases its waiters. It succeeds if the barrier is not raised.
func (b *Barrier) Lift(ctx context.Context) error {
	ctx, cancel := cleanup.Context(ctx)
	defer cancel()
	_, err := b.client.Delete(ctx, b.path, client.Any())
	return ignoreCode(err, client.NoNode)
}

// Wait blocks until the barrier is lifted.
func (b *Barrier) Wait(ctx context.Context) error {
	z, err := b.client.Get(ctx, b.path, client.Linearizable)
	for err == nil {
		tag := z.Tag
		for z, err = b.client.Await(ctx, b.path, tag, awaitTimeout); errors.Is(err, client.NotModified); {
			z, err = b.client.Await(ctx, b.path, tag, awaitTimeout)
		}
	}
	return ignoreCode(err, client.NoNode)
}

// ignoreCode returns err, or nil if err has the given code.
func ignoreCode(err error, wanted client.Code) error {
	if errors.Is(err, wanted) {
		return nil
	}
	return err
}
