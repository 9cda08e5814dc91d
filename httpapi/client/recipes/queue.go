package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/internal/cleanup"
	"holt/httpapi/wire"
)

const (
	itemPrefix    = "item-"  // begins the name of every item
	claimSuffix   = "/taken" // the child of an item that is claimed or held back
	waitersSuffix = "/line"  // the lock at which workers wait for an item
	// itemPageSize is how many items are listed per request.
	itemPageSize = 100
)

// Queue delivers each item to one worker, roughly in the order in which the items were added.
//
// An item is a znode named item-NNNNNNNNNN below the queue's path. A worker claims it by creating the child "taken" with
// a TTL. When that child expires, the item becomes available again. Idle workers wait at the lock "line", so a new item
// wakes only the first of them. The version of an item's znode counts its earlier attempts.
type Queue struct {
	// Try makes Take and TakeOnce return ErrEmpty instead of waiting.
	Try bool
	// ACL protects the znodes that the queue creates. The format is that of client.Making.ACL.
	ACL string
	// RequiredSession, if not empty, is the public name of another session, such as one that holds a lock. Once it has
	// ended, Take and TakeOnce fail with SessionExpired instead of taking an item.
	RequiredSession string

	session *client.Session
	path    string
}

// NewQueue returns the queue at a path, to be used through the given session.
func NewQueue(s *client.Session, path string) *Queue {
	return &Queue{session: s, path: strings.TrimSuffix(path, "/")}
}

// ErrEmpty means that the queue has no item that is available.
var ErrEmpty = errors.New("the queue is empty")

// Put adds an item to the end of the queue and returns its path. Retries never add it twice.
func (q *Queue) Put(ctx context.Context, data []byte) (string, error) {
	return PutWithACL(ctx, q.session.Client(), q.path, data, q.ACL)
}

// Put is like Queue.Put but does not need a session.
func Put(ctx context.Context, c *client.Client, path string, data []byte) (string, error) {
	return PutWithACL(ctx, c, path, data, "")
}

// PutWithACL is like Put, and protects the item and any missing parents with an ACL in the format of client.Making.ACL.
func PutWithACL(ctx context.Context, c *client.Client, path string, data []byte, acl string) (string, error) {
	how := client.Making{Mode: client.PersistentSequential, Parents: true, ACL: acl}
	w, err := c.CreateAs(ctx, strings.TrimSuffix(path, "/")+"/"+itemPrefix, data, how)
	if err != nil {
		return "", err
	}
	return w.Path, nil
}

// Take waits for an item and claims it for the given time. Unless Item.Done or Item.Extend is called within that time,
// another worker can take the item, so each item is processed at least once.
func (q *Queue) Take(ctx context.Context, within time.Duration) (*Item, error) {
	return q.take(ctx, func(i *Item) error {
		// If this were cancelled halfway, the item would be blocked until the claim expires.
		ctx, c := context.WithoutCancel(ctx), q.session.Client()
		var err error
		if i.claimTag, err = q.createClaim(ctx, i.Path+claimSuffix, within); err != nil {
			return err
		}
		z, err := c.Get(ctx, i.Path, client.Local)
		if err != nil {
			return err
		}
		i.Data = z.Data
		i.Attempt = countAttempt(ctx, c, z)
		return nil
	})
}

// countAttempt returns the number of the attempt for an item that has just been claimed. From the second attempt on, it
// rewrites the item to increase its version. Counting at the start includes attempts whose worker crashed.
func countAttempt(ctx context.Context, c *client.Client, item *client.Znode) int {
	if item.Stat.Cversion <= 1 { // this claim is the first child that the item has had
		return 1
	}
	// An attempt changes the item's children at most four times. That gives a lower bound for workers without
	// permission to write the item.
	const maxChildChanges = 4
	earlier := max(1, item.Stat.Cversion/maxChildChanges)
	if w, err := c.Put(ctx, item.Path, item.Data, client.Tag(item.Tag)); err == nil {
		earlier = max(earlier, w.Stat.Version)
	}
	return int(earlier) + 1
}

// TakeOnce waits for an item and removes it. Each item is processed at most once, and is lost if its worker dies.
func (q *Queue) TakeOnce(ctx context.Context) (*Item, error) {
	return q.take(ctx, func(i *Item) error {
		ctx := context.WithoutCancel(ctx) // if this were cancelled halfway, the item would be lost
		z, err := q.session.Client().Get(ctx, i.Path, client.Local)
		if err != nil {
			return err
		}
		i.Data = z.Data
		if q.RequiredSession == "" {
			_, err = q.session.Client().Delete(ctx, i.Path, client.Tag(z.Tag))
		} else {
			_, err = q.applyIfAlive(ctx, client.DeleteOp(i.Path, client.Tag(z.Tag)))
		}
		return err
	})
}

// createClaim creates the znode that claims an item, and returns its ETag.
func (q *Queue) createClaim(ctx context.Context, path string, ttl time.Duration) (string, error) {
	how := client.Making{Mode: client.PersistentWithTTL, TTL: ttl, ACL: q.ACL}
	if q.RequiredSession == "" {
		w, err := q.session.Client().CreateAs(ctx, path, nil, how)
		if err != nil {
			return "", err
		}
		return w.Tag, nil
	}
	done, err := q.applyIfAlive(ctx, client.CreateOp(path, nil, how))
	if err != nil {
		return "", err
	}
	return (&wire.Stat{Czxid: done.Zxid}).Tag(), nil
}

// applyIfAlive applies op in one transaction with the check of RequiredSession.
func (q *Queue) applyIfAlive(ctx context.Context, op wire.Op) (*client.TxnDone, error) {
	return q.session.Client().Txn(ctx, []wire.Op{op, {Op: "check_session", Owner: q.RequiredSession}})
}

// isConflict reports whether a request failed because another worker changed the item first.
func isConflict(err error) bool {
	return errors.Is(err, client.NoNode) || errors.Is(err, client.NodeExists) || errors.Is(err, client.BadVersion) ||
		errors.Is(err, client.NotEmpty)
}

// take returns the first item for which claim succeeds, and waits if there is none.
func (q *Queue) take(ctx context.Context, claim func(*Item) error) (*Item, error) {
	i, _, err := q.claimFirst(ctx, claim)
	if i != nil || err != nil {
		return i, err
	}
	if q.Try {
		return nil, fmt.Errorf("%s: %w", q.path, ErrEmpty)
	}
	for i == nil && err == nil {
		i, err = q.takeInTurn(ctx, claim)
	}
	return i, err
}

// takeInTurn waits behind the other workers and then for an item. It returns neither an item nor an error if it loses its
// turn. If the session has ended, the next request reveals why.
func (q *Queue) takeInTurn(ctx context.Context, claim func(*Item) error) (*Item, error) {
	turn, err := q.session.Lock(ctx, q.path+waitersSuffix, client.LockOptions{ACL: q.ACL})
	if err != nil {
		return nil, cmp.Or(q.session.Err(), err) // once the session is lost, the outcome of the request no longer matters
	}
	defer func() {
		ctx, cancel := cleanup.Context(ctx)
		defer cancel()
		_ = turn.Unlock(ctx) // After an error, the release continues in the background.
	}()
	for {
		i, zxid, err := q.claimFirst(ctx, claim)
		if i != nil || err != nil {
			return i, err
		}
		if err := q.awaitItem(ctx, turn.Context(), zxid); err != nil {
			if turn.Context().Err() != nil {
				return nil, context.Cause(ctx)
			}
			return nil, err
		}
	}
}

// claimFirst returns the first item for which claim succeeds. If there is none, it returns the zxid at which it looked.
func (q *Queue) claimFirst(ctx context.Context, claim func(*Item) error) (*Item, uint64, error) {
	query := client.ChildrenQuery{Prefix: itemPrefix, WithStat: true, Limit: itemPageSize}
	zxid, conflicts := uint64(0), 0
	for {
		page, err := q.session.Client().Children(ctx, q.path, query)
		switch {
		case errors.Is(err, client.NoNode):
			return nil, q.session.Client().Zxid(), nil
		case err != nil:
			return nil, 0, err
		case zxid == 0:
			zxid = page.Zxid
		}
		free := slices.DeleteFunc(page.Children, func(c client.Child) bool { return c.Stat.NumChildren > 0 })
		for len(free) > 0 {
			// Workers that lost a race spread out, so that they do not collide again at the next item.
			n := rand.IntN(min(len(free), 1+2*conflicts))
			i := &Item{Path: q.path + "/" + free[n].Name, queue: q}
			if ctx.Err() != nil {
				return nil, 0, context.Cause(ctx)
			}
			switch err := claim(i); {
			case err == nil:
				return i, 0, nil
			case !isConflict(err):
				return nil, 0, err
			}
			conflicts++
			free = slices.Delete(free, n, n+1)
		}
		if query.After = page.Next; page.Next == "" {
			return nil, zxid, nil
		}
	}
}

// awaitItem waits until an item may have become available after the given zxid, or until the turn is lost.
func (q *Queue) awaitItem(ctx, turn context.Context, since uint64) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(turn, func() { cancel(context.Cause(turn)) })()
	options := client.WatchOptions{Paths: []string{q.path}, Recursive: true, Since: &since}
	for m, err := range q.session.Client().Watch(ctx, options) {
		if err != nil {
			return err
		}
		if m.Kind == client.Reset {
			return nil
		}
		for _, e := range m.Events {
			name, child, _ := strings.Cut(strings.TrimPrefix(e.Path, q.path+"/"), "/")
			added, released := e.Type == "NodeCreated" && child == "", e.Type == "NodeDeleted" && child != ""
			if strings.HasPrefix(name, itemPrefix) && (added || released) {
				return nil
			}
		}
	}
	return context.Cause(ctx)
}
