package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/internal/cleanup"
	"holt/httpapi/wire"
)

const (
	itemPrefix  = "item-"  // begins the name of every item
	claimSuffix = "/taken" // the child of an item that is claimed or held back
	// itemPageSize is how many items are listed per request.
	itemPageSize = 100
	// itemWait is how long one call waits for an item, before the next takes its place.
	itemWait = time.Hour
	// waitPerDeniedItem shortens the wait of a consumer that has tried items in vain, because a change of their permissions may
	// not end it. The rate of its requests thus does not grow with their number.
	waitPerDeniedItem = 2 * time.Second
	// maxExpiredClaims is how many claims may expire on their way before Take fails. Each of them uses up an attempt.
	maxExpiredClaims = 2
)

// Queue delivers each item to one worker, roughly in the order in which the items were added.
//
// An item is a znode named item-NNNNNNNNNN below the queue's path. A worker claims it by creating the child "taken" with
// a TTL. When that child expires, the item becomes available again. A new item wakes one idle worker on each member.
// The version of an item's znode counts its earlier attempts.
type Queue struct {
	// Try makes Take and TakeOnce return ErrEmpty instead of waiting.
	Try bool
	// ACL protects the znodes that the queue creates. The format is that of client.Making.ACL.
	ACL string
	// RequiredSession, if not empty, is the public name of another session, such as one that holds a lock. Once it has
	// ended, Take and TakeOnce fail with SessionExpired instead of taking an item.
	RequiredSession string
	// Worker is the label that operators see on the claims of Take. The default is the host name and the process ID.
	Worker string
	// CallerRenews keeps Take from renewing a claim whose response was late. It is for a worker that always calls Item.Extend
	// before it starts to work.
	CallerRenews bool

	session *client.Session
	path    string
	idle    *atomic.Bool // whether the last claim found no item; the next take then begins with a wait, which writes nothing
}

var defaultWorker = sync.OnceValue(func() string {
	host, _ := os.Hostname() // The label is only for display.
	return fmt.Sprintf("%s:%d", host, os.Getpid())
})

// NewQueue returns the queue at a path, to be used through the given session.
func NewQueue(s *client.Session, path string) *Queue {
	return &Queue{session: s, path: strings.TrimSuffix(path, "/"), idle: new(atomic.Bool)}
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
	item, err := Enqueue(ctx, c, path, data, acl)
	return item.Path, err
}

// Enqueue is like PutWithACL, and also returns the item's UID, after which its result can be named. acl may be empty.
func Enqueue(ctx context.Context, c *client.Client, path string, data []byte, acl string) (wire.Enqueued, error) {
	how := client.Making{Mode: client.PersistentSequential, Parents: true, ACL: acl}
	w, err := c.CreateAs(ctx, strings.TrimSuffix(path, "/")+"/"+itemPrefix, data, how)
	if err != nil {
		return wire.Enqueued{}, err
	}
	return wire.Enqueued{Path: w.Path, ID: w.Stat.Czxid, UID: wire.ItemUID(w.Stat.Czxid, w.Path)}, nil
}

// Take waits for an item and claims it for the given time. Unless Item.Done or Item.Extend is called within that time,
// another worker can take the item, so each item is processed at least once. Take skips the items that the caller lacks a
// permission to finish, and fails with NoAuth if the permissions of the queue rule out all of them.
//
// The claim has nearly all of its time when Take returns. If a late response has used up more than a tenth of it, and more
// than 100 ms, Take first renews the claim. If that does not help, or ctx ends meanwhile, Take returns the claim with the time
// that it has left. If the claim has expired, Take claims once more, and fails with ErrTaken if that claim expires too.
func (q *Queue) Take(ctx context.Context, within time.Duration) (*Item, error) {
	for claims := 1; ; claims++ {
		i, err := q.claim(ctx, within)
		if err != nil || q.CallerRenews {
			return i, err
		}
		switch err := i.restoreTime(ctx, within); {
		case err == nil:
			return i, nil
		case !errors.Is(err, ErrTaken):
			_ = i.Return(ctx) // Otherwise the claim expires.
			return nil, err
		case claims == maxExpiredClaims:
			return nil, fmt.Errorf("the responses arrive too late for a claim of %s: %w", within, err)
		}
	}
}

// Adopt makes an item that was taken from the same path use the session of q. A claim outlasts the session that has made it,
// so a worker that has lost its session can keep its item.
func (q *Queue) Adopt(i *Item) { i.queue = q }

// claim is like Take, but a late response may have used up any part of the claim's time.
func (q *Queue) claim(ctx context.Context, within time.Duration) (*Item, error) {
	if q.RequiredSession == "" {
		return q.takeWhenReady(ctx, q.idle.Load(), func(*nextWait) (*Item, error) { return q.requestClaim(ctx, within) })
	}
	return q.take(ctx, func(i *Item) error {
		if err := cmp.Or(q.require(ctx, q.path, "", "d"), q.require(ctx, i.Path, "cd", "cd")); err != nil {
			return err
		}
		// If this were cancelled halfway, the item would be blocked until the claim expires.
		ctx, c := context.WithoutCancel(ctx), q.session.Client()
		var err error
		i.claimedAt = time.Now()
		if i.Token, err = q.createClaim(ctx, i.Path+claimSuffix, within); err != nil {
			return err
		}
		z, err := c.Get(ctx, i.Path, client.Local)
		if err != nil {
			return err
		}
		i.load(z)
		i.Attempt = countAttempt(ctx, c, z)
		return nil
	})
}

// require returns an error with the code NoAuth if the policy or the ACL of a znode denies one of the given permissions. If
// the member cannot say, it leaves the decision to the write that follows.
func (q *Queue) require(ctx context.Context, path, inPolicy, inACL string) error {
	me, err := q.session.Client().WhoAmIAt(ctx, path, client.Local)
	if err != nil {
		return nil
	}
	if list := me.Access.ACL; list != nil && list.Path != path { // The znode is gone, and this is the ACL of an ancestor.
		me.Access.ACL = nil
	}
	return cmp.Or(denial(path, "policy", me.Access.Policy, inPolicy), denial(path, "acl", me.Access.ACL, inACL))
}

// denial returns the error for the permissions that a grant lacks, or nil. A nil grant restricts nothing.
func denial(path, by string, grant *wire.Grant, needed string) error {
	for letter := range strings.SplitSeq(needed, "") {
		if grant != nil && !strings.Contains(grant.May, letter) {
			return &client.Error{Op: "take", Problem: wire.Problem{
				Code: wire.NoAuth, Path: path, Denial: &wire.Denial{Missing: letter, By: by, Path: grant.Path},
				Detail: fmt.Sprintf("permission denied: a worker needs the permission %q in the %s of %s", letter, by, grant.Path),
			}}
		}
	}
	return nil
}

// nextWait describes the wait that follows a look at the queue.
type nextWait struct {
	since uint64 // as in Client.AwaitItemSince
	limit time.Duration
}

// takeWhenReady calls claim until it returns an item: whenever one is ready, and after each wait. With idle, it waits first.
func (q *Queue) takeWhenReady(ctx context.Context, idle bool, claim func(*nextWait) (*Item, error)) (*Item, error) {
	for next := (nextWait{q.session.Client().Zxid(), itemWait}); ctx.Err() == nil; idle = true {
		if idle {
			if err := q.awaitReady(ctx, next); err != nil {
				return nil, err
			}
		}
		next = nextWait{q.session.Client().Zxid(), itemWait} // Other calls of the client may see a new item before the next wait begins.
		i, err := claim(&next)
		q.idle.Store(i == nil && err == nil)
		if i != nil || err != nil {
			return i, err
		}
		if q.Try {
			return nil, q.emptyError()
		}
	}
	return nil, context.Cause(ctx)
}

func (q *Queue) emptyError() error { return fmt.Errorf("%s: %w", q.path, ErrEmpty) }

// awaitReady waits until an item is ready, the limit has elapsed, or the session is lost. With Try, it returns ErrEmpty instead
// of waiting.
func (q *Queue) awaitReady(ctx context.Context, next nextWait) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-q.session.Lost():
			cancel()
		case <-ctx.Done():
		}
	}()
	wait := next.limit
	if q.Try {
		wait = 0
	}
	for {
		end := time.Now().Add(wait)
		switch ready, err := q.session.Client().AwaitItemSince(ctx, q.path, next.since, wait); {
		case !q.Try && client.IsOutage(err) && time.Now().After(end): // The worker outlasts every outage that its session does.
		case err != nil:
			return cmp.Or(q.session.Err(), context.Cause(ctx), err)
		case q.Try && !ready:
			return q.emptyError()
		default:
			return nil
		}
	}
}

// requestClaim asks a member for an item, and returns nil if there is none. The request is never cancelled, because its item
// would be blocked until the claim expires. If it outlasts ctx by more than a moment, its item is returned in the background.
func (q *Queue) requestClaim(ctx context.Context, ttl time.Duration) (*Item, error) {
	var item *Item
	done := make(chan error, 1)
	how := client.ClaimOptions{TTL: ttl, Worker: cmp.Or(q.Worker, defaultWorker()), ACL: q.ACL}
	go func() {
		sent := time.Now()
		claim, err := q.session.Client().ClaimItem(context.WithoutCancel(ctx), q.path, how)
		if claim != nil {
			item = &Item{Path: claim.Path, ID: claim.ID, UID: claim.UID, Data: claim.Data, Attempt: claim.Attempt, Token: claim.Token, queue: q}
			item.claimedAt = sent
		}
		done <- ignoreCode(err, client.NoNode) // The claim expired before its response was repeated.
	}()
	select {
	case err := <-done:
		return item, err
	case <-ctx.Done():
	}
	grace, cancel := cleanup.Context(ctx)
	defer cancel()
	select {
	case err := <-done:
		return item, err
	case <-grace.Done():
	}
	go func() {
		if <-done == nil && item != nil {
			_ = item.Return(context.WithoutCancel(ctx)) // Otherwise the claim expires.
		}
	}()
	return nil, context.Cause(ctx)
}

// countAttempt returns the number of the attempt for an item that has just been claimed. From the second attempt on, it
// rewrites the item to increase its version. Counting at the start includes attempts whose worker crashed.
func countAttempt(ctx context.Context, c *client.Client, item *client.Znode) int {
	if item.Stat.Cversion <= item.Stat.NumChildren { // no earlier claim has been deleted
		return 1
	}
	// An attempt changes the item's children at most four times. That gives a lower bound for workers without
	// permission to write the item.
	const maxChildChanges = 4
	earlier := max(1, item.Stat.Cversion/maxChildChanges)
	if w, err := c.Put(ctx, item.Path, item.Data, client.Tag(item.Tag)); err == nil {
		earlier = w.Stat.Version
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
		i.load(z)
		remove := client.DeleteOp(i.Path, client.Tag(z.Tag))
		switch {
		case z.Stat.NumChildren > 0:
			remove.Recursive = true
			_, err = q.applyIfAlive(ctx, client.CheckOp(i.Path+claimSuffix, client.CreateOnly()), remove)
		case q.RequiredSession != "":
			_, err = q.applyIfAlive(ctx, remove)
		default:
			_, err = q.session.Client().Delete(ctx, i.Path, client.Tag(z.Tag))
		}
		return err
	})
}

// createClaim creates the znode that claims an item, and returns its fencing token.
func (q *Queue) createClaim(ctx context.Context, path string, ttl time.Duration) (uint64, error) {
	done, err := q.applyIfAlive(ctx, client.CreateOp(path, nil, client.Making{Mode: client.PersistentWithTTL, TTL: ttl, ACL: q.ACL}))
	if err != nil {
		return 0, err
	}
	return done.Zxid, nil
}

// applyIfAlive applies ops in one transaction with the check of RequiredSession, if there is one.
func (q *Queue) applyIfAlive(ctx context.Context, ops ...wire.Op) (*client.TxnDone, error) {
	if q.RequiredSession != "" {
		ops = append(ops, wire.Op{Op: "check_session", Owner: q.RequiredSession})
	}
	return q.session.Client().Txn(ctx, ops)
}

// isConflict reports whether a request failed because another worker changed the item first.
func isConflict(err error) bool {
	return errors.Is(err, client.NoNode) || errors.Is(err, client.NodeExists) || errors.Is(err, client.BadVersion) ||
		errors.Is(err, client.NotEmpty)
}

// isDenied reports whether a request failed because of the permissions of one item, as opposed to those of its queue.
func isDenied(err error, item string) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && e.Problem.Denial != nil && strings.HasPrefix(e.Problem.Denial.Path+"/", item+"/")
}

// take returns the first item for which claim succeeds, and waits if there is none.
func (q *Queue) take(ctx context.Context, claim func(*Item) error) (*Item, error) {
	return q.takeWhenReady(ctx, false, func(next *nextWait) (*Item, error) {
		denied := 0
		i, err := q.claimFirst(ctx, func(i *Item) error {
			err := claim(i)
			if isDenied(err, i.Path) {
				denied++
			}
			return err
		})
		if denied == 0 {
			next.since = 1 // Any readable item is new to this consumer.
		} else {
			next.limit = min(time.Duration(denied)*waitPerDeniedItem, itemWait)
		}
		return i, err
	})
}

// claimFirst returns the first item for which claim succeeds, or nil.
func (q *Queue) claimFirst(ctx context.Context, claim func(*Item) error) (*Item, error) {
	query := client.ChildrenQuery{Prefix: itemPrefix, WithStat: true, Limit: itemPageSize}
	for conflicts := 0; ; {
		page, err := q.session.Client().Children(ctx, q.path, query)
		if err != nil {
			return nil, ignoreCode(err, client.NoNode)
		}
		free, next, err := q.readyItems(ctx, page, query.After)
		if err != nil {
			return nil, err
		}
		for len(free) > 0 {
			// Workers that lost a race spread out, so that they do not collide again at the next item.
			n := rand.IntN(min(len(free), 1+2*conflicts))
			i := &Item{Path: free[n], queue: q}
			if ctx.Err() != nil {
				return nil, context.Cause(ctx)
			}
			switch err := claim(i); {
			case err == nil:
				return i, nil
			case isConflict(err):
				conflicts++
			case !isDenied(err, i.Path):
				return nil, err
			}
			free = slices.Delete(free, n, n+1)
		}
		query.After = next
		if next == "" {
			return nil, nil
		}
	}
}

// readyItems returns the paths of the unclaimed items in a page that follows after, and the name that the next page follows.
// Only the status of the queue can tell a claim from the other children of an item without a request for each.
func (q *Queue) readyItems(ctx context.Context, page *client.Page, after string) (paths []string, next string, err error) {
	for _, child := range page.Children {
		if child.Stat != nil && child.Stat.NumChildren == 0 {
			paths = append(paths, q.path+"/"+child.Name)
		}
	}
	if len(paths) == len(page.Children) {
		return paths, page.Next, nil
	}
	status, err := q.session.Client().QueueStatus(ctx, q.path, after, client.Local)
	if err != nil {
		return nil, "", err
	}
	paths = nil
	for _, item := range status.Items {
		if item.State == "ready" {
			paths = append(paths, item.Path)
		}
	}
	return paths, status.Next, nil
}
