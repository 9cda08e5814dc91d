package crossing

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/go-zookeeper/zk"

	"holt/httpapi/client"
)

// outcome is the result of a row in a cell. All outcomes but kept are errors.
type outcome string

const (
	kept     outcome = "keeps its promises"
	refused  outcome = "is refused"
	vanished outcome = "loses an acknowledged write"
	lapsed   outcome = "loses its protection"
	repeated outcome = "repeats a number"
	confused outcome = "mistakes another znode for its own"
	leftOver outcome = "leaves its znode behind"
	broken   outcome = "stops working"
)

func (o outcome) Error() string { return string(o) }

// phase is a moment in the life of a cell.
type phase string

const (
	// bothStarted is for the last step of a row that has two. An error there is a refusal, like one at the start.
	bothStarted phase = "once both have started"
	inUse       phase = "during use"
	stopping    phase = "at the end of its use"
	// The checks of reaped and restarted must not write, or they could recreate what the other row has lost.
	reaped    phase = "after the reaper"
	restarted phase = "after a restart"
	usedAgain phase = "at its next use"
)

// ledger records what the two rows of a cell have done, because the later write legitimately replaces the earlier one.
type ledger struct {
	values    map[string]string // the last acknowledged data at each path
	numbers   map[string]int64  // the highest sequence number below each path
	items     map[string]bool   // the items of queues that have not been claimed yet
	needed    map[string]bool   // the znodes that a row depends on
	ofLocks   map[string]bool   // the znodes and the entries of locks
	protected bool              // whether a row keeps strangers out of some path
}

func newLedger() *ledger {
	return &ledger{
		values: map[string]string{}, numbers: map[string]int64{}, items: map[string]bool{}, needed: map[string]bool{}, ofLocks: map[string]bool{},
	}
}

// actor is a row that is running in a cell.
type actor struct {
	*world
	*ledger
	ctx   context.Context
	path  string
	steps map[phase][]func() error

	outcome outcome
	detail  string // when and how the outcome came about
}

// at adds a step to a phase. An error that wraps no outcome counts as broken.
func (a *actor) at(p phase, step func() error) { a.steps[p] = append(a.steps[p], step) }

// always adds a check that must pass from now on. It must not write.
func (a *actor) always(check func() error) {
	for _, p := range []phase{inUse, reaped, restarted} {
		a.at(p, check)
	}
}

// promiseZnode promises that the znode that is now at path stays.
func (a *actor) promiseZnode(path string) {
	a.needed[path] = true
	was := a.znode(path)
	a.always(func() error {
		if now := a.znode(path); was == nil || now == nil || now.Czxid() != was.Czxid() {
			return fmt.Errorf("%w: %s has been deleted", vanished, path)
		}
		return nil
	})
}

// promiseValue promises that path keeps an acknowledged value until it is written again.
func (a *actor) promiseValue(path, data string) {
	a.values[path] = data
	a.promiseZnode(path)
	a.always(func() error { return a.checkValue(path) })
}

// checkValue reads path over both protocols. It does so as a stranger if nothing in the cell is protected.
func (a *actor) checkValue(path string) error {
	overHTTP, overZooKeeper := a.stranger, a.zkStranger
	if a.protected {
		overHTTP, overZooKeeper = a.http, a.zk
	}
	first, _, httpErr := overHTTP.GetData(a.ctx, path, client.Local)
	second, _, zkErr := overZooKeeper.Get(path)
	if err := errors.Join(httpErr, zkErr); err != nil {
		return err
	}
	if want := a.values[path]; string(first) != want || string(second) != want {
		return fmt.Errorf("%w: %s has %q over HTTP and %q over ZooKeeper's protocol, want %q", vanished, path, first, second, want)
	}
	return nil
}

// promiseSecrecy promises that strangers cannot read path.
func (a *actor) promiseSecrecy(path string) {
	a.protected = true
	a.always(func() error { return a.checkSecrecy(path) })
}

func (a *actor) checkSecrecy(path string) error {
	_, _, httpErr := a.stranger.GetData(a.ctx, path, client.Local)
	_, _, zkErr := a.zkStranger.Get(path)
	if !errors.Is(httpErr, client.NoAuth) || !errors.Is(zkErr, zk.ErrNoAuth) {
		return fmt.Errorf("%w: a stranger's reads of %s returned %v and %v, want denials", lapsed, path, httpErr, zkErr)
	}
	return nil
}

// checkClosed fails if a stranger may add a child to path, such as an item, a key or the entry of a lock. It leaves no child behind.
func (a *actor) checkClosed(path string) error {
	intruder := path + "/intruder"
	_, err := a.stranger.Create(a.ctx, intruder, nil, client.Persistent)
	if errors.Is(err, client.NoAuth) {
		return nil
	}
	_, _ = a.http.Delete(a.ctx, intruder, client.Any())
	return fmt.Errorf("%w: a stranger's create below %s returned %v, want a denial", lapsed, path, err)
}

// checkRemoval fails if the actor's znode still exists although it has no children.
func (a *actor) checkRemoval() error {
	if n := a.znode(a.path); n != nil && n.Stat().NumChildren == 0 {
		return fmt.Errorf("%w: %s still exists, with the mode %s", leftOver, a.path, n.Mode())
	}
	return nil
}

// promiseNumbers calls next, which returns the path of a new sequential child, and promises that a later call gets a higher number.
func (a *actor) promiseNumbers(next func() (string, error)) error {
	a.needed[a.path] = true
	draw := func() error {
		path, err := next()
		if err != nil {
			return err
		}
		const digits = 10
		number, err := strconv.ParseInt(path[len(path)-digits:], 10, 64)
		if last, ok := a.numbers[a.path]; ok && err == nil && number <= last {
			return fmt.Errorf("%w: %s follows the number %d", repeated, path, last)
		}
		a.numbers[a.path] = number
		return err
	}
	a.at(usedAgain, draw)
	return draw()
}

// openSession opens a session that lasts until the actor stops.
func (a *actor) openSession() *client.Session {
	s, err := a.http.OpenSession(a.ctx, patience)
	a.check(err)
	a.t.Cleanup(s.Leave)
	a.at(stopping, func() error { return s.Close(a.ctx) })
	return s
}

// withSession calls f with a new session, and closes that.
func (a *actor) withSession(f func(*client.Session) error) error {
	s, err := a.http.OpenSession(a.ctx, patience)
	a.check(err)
	return errors.Join(f(s), s.Close(a.ctx))
}
