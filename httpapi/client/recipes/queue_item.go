package recipes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/internal/cleanup"
	"holt/httpapi/wire"
)

// Item is an item that was taken from a queue. Its methods apply only to an item from Queue.Take, and must not be called
// concurrently.
type Item struct {
	Path string
	Data []byte
	// Attempt counts how often Queue.Take has delivered the item, including this time. It is 0 after Queue.TakeOnce.
	Attempt int

	queue    *Queue
	claimTag string // the ETag of the znode that holds this worker's claim
}

// ErrTaken means that the claim on an item has expired, so another worker may be processing it or may have done so.
var ErrTaken = errors.New("the claim on this item has expired")

// Done removes the item from its queue. If the claim has expired, it returns ErrTaken and leaves the item alone.
func (i *Item) Done(ctx context.Context) error {
	_, err := i.releaseWith(ctx, client.DeleteOp(i.Path, client.Any()))
	return err
}

// Extend renews the claim for the time that was passed to Queue.Take.
func (i *Item) Extend(ctx context.Context) error {
	w, err := i.queue.session.Client().Put(ctx, i.Path+claimSuffix, nil, client.Tag(i.claimTag))
	if err == nil {
		i.claimTag = w.Tag
	}
	return i.claimError(err)
}

// Return makes the item available again at once, at its old position. For an item that failed, use ReturnAfter.
func (i *Item) Return(ctx context.Context) error {
	ctx, cancel := cleanup.Context(ctx)
	defer cancel()
	_, err := i.queue.session.Client().Delete(ctx, i.Path+claimSuffix, client.Tag(i.claimTag))
	return i.claimError(err)
}

// ReturnAfter gives up the claim and makes the item available again after a delay. Workers take later items in the
// meantime, so an item that keeps failing does not block the queue.
func (i *Item) ReturnAfter(ctx context.Context, delay time.Duration) error {
	if delay < time.Millisecond {
		return i.Return(ctx)
	}
	ctx, cancel := cleanup.Context(ctx)
	defer cancel()
	hold := client.Making{Mode: client.PersistentWithTTL, TTL: delay.Truncate(time.Millisecond), ACL: i.queue.ACL}
	_, err := i.releaseWith(ctx, client.CreateOp(i.Path+claimSuffix, nil, hold))
	return err
}

// MoveTo atomically moves the item to the end of another queue, such as a dead-letter queue, and returns its new path.
// Its attempts are counted from 1 again. The item keeps its ACL. If the caller cannot copy the ACL, because password
// hashes are hidden from callers without admin permission, the item becomes accessible only to the caller.
func (i *Item) MoveTo(ctx context.Context, queue string) (string, error) {
	c, queue := i.queue.session.Client(), strings.TrimSuffix(queue, "/")
	acl, err := c.ACL(ctx, i.Path, client.Local)
	if err != nil {
		return "", i.claimError(err)
	}
	ops, err := i.ensureQueue(ctx, queue)
	if err != nil {
		return "", err
	}
	ops = append(ops, client.DeleteOp(i.Path, client.Any()))
	create := client.CreateOp(queue+"/"+itemPrefix, i.Data, client.Making{Mode: client.PersistentSequential})
	if create.ACL, err = json.Marshal(acl.ACL); err != nil {
		return "", err
	}
	done, err := i.releaseWith(ctx, append(ops, create)...)
	if errors.Is(err, client.InvalidACL) {
		create.ACL = json.RawMessage(`[{"scheme":"auth","id":"","perms":"cdrwa"}]`)
		done, err = i.releaseWith(ctx, append(ops, create)...)
	}
	if err != nil {
		return "", err
	}
	return done.Results[len(done.Results)-1].Path, nil
}

// ensureQueue creates a queue unless it exists. The queue has an op of its own, so that it does not get the item's ACL. If
// a quota is full, ensureQueue returns that op instead, for the transaction that frees the space of the claim.
func (i *Item) ensureQueue(ctx context.Context, queue string) (deferred []wire.Op, err error) {
	c, how := i.queue.session.Client(), client.Making{Parents: true, ACL: i.queue.ACL}
	if _, err := c.Stat(ctx, queue, client.Local); !errors.Is(err, client.NoNode) {
		return nil, nil // Any other error recurs in the transaction, if it matters.
	}
	_, err = c.CreateAs(ctx, queue, nil, how)
	if errors.Is(err, client.QuotaExceeded) {
		return []wire.Op{client.CreateOp(queue, nil, how)}, nil
	}
	return nil, ignoreCode(err, client.NodeExists)
}

// releaseWith deletes the claim and applies ops in the same transaction.
func (i *Item) releaseWith(ctx context.Context, ops ...wire.Op) (*client.TxnDone, error) {
	release := client.DeleteOp(i.Path+claimSuffix, client.Tag(i.claimTag))
	done, err := i.queue.session.Client().Txn(ctx, append([]wire.Op{release}, ops...))
	return done, i.claimError(err)
}

// claimError turns a conflict into ErrTaken.
func (i *Item) claimError(err error) error {
	if isConflict(err) {
		return fmt.Errorf("%s: %w", i.Path, ErrTaken)
	}
	return err
}
