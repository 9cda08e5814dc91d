//go:build !windows

package runcmd

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/cmd/holt/internal/leash"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/internal/base/background"
)

const (
	// maxRegisterConflicts bounds how often in a row a write is repeated because another client changed the znode first.
	maxRegisterConflicts = 10
	// rewatchInterval is the pause before a watch that has failed is opened again.
	rewatchInterval = 5 * time.Second
	// deniedPause is the time after which a registration asks again for a watch that was denied.
	deniedPause = time.Minute
	// unwatchedInterval is how often a registration that may not read its znode tries to create it.
	unwatchedInterval = 5 * time.Second
	// maxWithdrawalWait bounds the time by which an outage can prolong --drain.
	maxWithdrawalWait = 2 * time.Second
)

// A registration keeps an ephemeral znode in existence while a server is healthy.
//
// Two instances of a server may use the same path at once, during a restart or after a crash. The newer one wins: an
// instance replaces the znode of another session only until it has registered once. After that it waits for such a
// znode to disappear, and it never deletes one.
type registration struct {
	client *client.Client
	path   string
	data   []byte
	acl    string
	log    func(error)
	// OpenSession replaces a lost session. If it is nil, the registration ends with its session.
	openSession func(context.Context) (*client.Session, error)

	healthy atomic.Bool
	changed chan struct{} // receives a value when the health or the znode may have changed

	watchDenied atomic.Bool // whether the watch was denied within deniedPause, so that a read would be denied too

	draining  atomic.Bool   // whether the znode must stay away regardless of the health
	withdrawn chan struct{} // receives a value when a draining registration has no znode

	// The remaining fields are used by one goroutine at a time.
	session    *client.Session // nil while there is none
	lastOwner  string          // the session that last registered, or "" before the first registration
	czxid      uint64          // the zxid at which this instance last created the znode
	readDenied bool            // whether the last reconciliation had to do without a read
}

// setHealthy records the verdict of the health check.
func (r *registration) setHealthy(healthy bool) {
	if r.healthy.Swap(healthy) != healthy {
		r.wake()
	}
}

// withdraw ends the registration for good, and waits briefly for the deletion. The attempts continue in the background.
func (r *registration) withdraw(ctx context.Context) {
	r.beginWithdrawal()
	select {
	case <-r.withdrawn:
	case <-time.After(maxWithdrawalWait):
	case <-ctx.Done():
	}
}

// withdrawOnExit is an option for runProgram. It deletes the znode of a server that has exited, while the session remains
// for the processes that the server left behind.
func (r *registration) withdrawOnExit(c *leash.Command) {
	c.OnRemaining = append(c.OnRemaining, r.beginWithdrawal)
}

func (r *registration) beginWithdrawal() {
	r.draining.Store(true)
	r.wake()
}

func (r *registration) wake() {
	select {
	case r.changed <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// watchZnode requests a reconciliation whenever the znode may have been created or deleted.
func (r *registration) watchZnode(ctx context.Context) {
	for {
		for m, err := range r.client.Watch(ctx, client.WatchOptions{Paths: []string{r.path}, Only: "data"}) {
			r.watchDenied.Store(errors.Is(err, client.NoAuth))
			if err != nil || m.Kind != client.Bookmark {
				r.wake()
			}
		}
		pause := rewatchInterval
		if r.watchDenied.Load() {
			pause = deniedPause
		}
		if !background.Sleep(ctx, pause) {
			return
		}
	}
}

// reconcileOnChange reconciles after every change and retries after errors. It logs only the first of consecutive
// errors with the same code.
func (r *registration) reconcileOnChange(ctx context.Context) {
	var lastErr error
	for {
		draining := r.draining.Load()
		err := r.reconcile(ctx)
		if draining && err == nil && len(r.withdrawn) == 0 {
			r.withdrawn <- struct{}{}
		}
		if ctx.Err() != nil || r.openSession == nil && r.session.Err() != nil {
			return
		}
		var retry <-chan time.Time
		var lost <-chan struct{}
		if err == nil {
			lost = r.session.Lost()
		} else {
			retry = time.After(reconnectInterval)
			if lastErr == nil || client.CodeOf(err) != client.CodeOf(lastErr) {
				r.log(err)
			}
		}
		if r.readDenied && (err == nil || errors.Is(err, client.NoAuth)) {
			retry = time.After(unwatchedInterval) // Even an open watch omits the deletion of an unreadable znode.
		}
		lastErr = err
		select {
		case <-r.changed:
		case <-retry:
		case <-lost:
		case <-ctx.Done():
			return
		}
	}
}

// reconcile makes sure that there is a session, and creates or deletes the znode to match the server's health.
func (r *registration) reconcile(ctx context.Context) (err error) {
	if err := r.ensureSession(ctx); err != nil {
		return err
	}
	for range maxRegisterConflicts {
		err = r.updateZnode(ctx)
		if !errors.Is(err, client.NodeExists) && !errors.Is(err, client.NoNode) && !errors.Is(err, client.BadVersion) {
			break
		}
	}
	return err
}

func (r *registration) ensureSession(ctx context.Context) (err error) {
	if r.openSession == nil {
		return nil
	}
	if r.session != nil && r.session.Err() != nil {
		r.log(fmt.Errorf("the session was lost; the command keeps running, and %s will be registered again: %s", r.path, r.session.Err().Error()))
		r.session.Leave()
		r.session = nil
	}
	if r.session == nil {
		r.session, err = r.openSession(ctx)
	}
	return err
}

// updateZnode reads the znode and makes at most one write, which is conditional on what it read.
func (r *registration) updateZnode(ctx context.Context) error {
	c, healthy := r.session.Client(), r.healthy.Load() && !r.draining.Load()
	if r.readDenied = r.watchDenied.Load(); r.readDenied {
		return r.updateUnreadableZnode(ctx, healthy)
	}
	var ops []wire.Op
	switch z, err := c.Stat(ctx, r.path, client.Local); {
	case errors.Is(err, client.NoNode):
	case errors.Is(err, client.NoAuth):
		r.readDenied = true
		return r.updateUnreadableZnode(ctx, healthy)
	case err != nil:
		return err
	case z.Stat.EphemeralOwner == "" && healthy:
		problem := wire.Problem{Code: wire.NodeExists, Title: "Znode exists", Path: r.path, Detail: "the znode exists and is not ephemeral"}
		return cli.WithAdvice(&client.Error{Op: "register", Problem: problem}, "delete it or use a different path")
	case z.Stat.EphemeralOwner == "":
		return nil
	case z.Stat.EphemeralOwner == r.session.Owner && healthy:
		r.lastOwner = r.session.Owner
		return nil
	case z.Stat.EphemeralOwner == r.session.Owner, z.Stat.EphemeralOwner == r.lastOwner, healthy && r.lastOwner == "":
		ops = append(ops, client.DeleteOp(r.path, client.Tag(z.Tag)))
	default:
		return nil // the znode belongs to another instance
	}
	if healthy {
		ops = append(ops, client.CreateOp(r.path, r.data, client.Making{Mode: client.Ephemeral, Parents: true, ACL: r.acl}))
	}
	if len(ops) == 0 {
		return nil
	}
	done, err := c.Txn(ctx, ops)
	if err == nil && healthy {
		r.lastOwner, r.czxid = r.session.Owner, done.Zxid
	}
	return err
}

// updateUnreadableZnode is for a caller that may create and delete the znode but not read it. It cannot see who owns
// the znode, so it deletes only the one that it created.
func (r *registration) updateUnreadableZnode(ctx context.Context, healthy bool) (err error) {
	c := r.session.Client()
	if r.czxid != 0 && (!healthy || r.lastOwner != r.session.Owner) {
		_, err = c.Txn(ctx, []wire.Op{{Op: "delete", Path: r.path, Czxid: &r.czxid}})
		if err == nil || errors.Is(err, client.NoNode) || errors.Is(err, client.BadVersion) {
			r.czxid, err = 0, nil
		}
	}
	if !healthy {
		return err
	}
	// Even if the deletion has failed, the znode of a lost session disappears with that session.
	w, err := c.CreateAs(ctx, r.path, r.data, client.Making{Mode: client.Ephemeral, Parents: true, ACL: r.acl})
	switch {
	case err == nil:
		r.lastOwner, r.czxid = r.session.Owner, w.Zxid
	case errors.Is(err, client.NodeExists) && r.lastOwner == "":
		return cli.LocalProblem(wire.NoAuth, r.path, "%s already exists, and replacing an earlier instance needs the read permission on it", r.path)
	case errors.Is(err, client.NodeExists):
		return nil // The znode belongs to this instance or to a newer one.
	}
	return err
}
