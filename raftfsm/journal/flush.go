package journal

import (
	"errors"
	"slices"

	"github.com/hashicorp/raft"
)

// fill moves the oldest appends down, in one transaction, once they are durable. filling is held.
func (l *Log) fill() error {
	some := l.oldest()
	if len(some) == 0 {
		return nil
	}
	if err := l.syncTo(some[len(some)-1].end.at); err != nil {
		return err
	}
	err := l.cfg.Below.StoreLogs(entriesOf(some))
	if err != nil && len(some) > 1 && l.cfg.Passing(err) {
		some = some[:1] // for which there may be room
		err = l.cfg.Below.StoreLogs(entriesOf(some))
	}
	if err != nil {
		return l.judge("move log out of the journal", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.filled = some[len(some)-1].end // before the next line, which moves what some points to
	l.pending = slices.Delete(l.pending, 0, len(some))
	return nil
}

func entriesOf(some []appended) (all []*raft.Log) {
	for _, a := range some {
		for i := range a.entries {
			all = append(all, &a.entries[i])
		}
	}
	return all
}

// oldest are so many of the appends as go down in one transaction. They stay as they are while filling is held.
func (l *Log) oldest() []appended {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, entries := 0, 0
	for n < len(l.pending) && entries < FillEntries && (n == 0 || l.pending[n-1].end.at-l.filled.at < l.ring.share()) {
		entries += len(l.pending[n].entries)
		n++
	}
	return l.pending[:n]
}

// settle moves down what is pending when it is called, and has marks say so durably: after the next start, none of it is stored below
// again. filling is held.
func (l *Log) settle() error {
	l.mu.Lock()
	end := l.tail.at
	l.mu.Unlock()
	for {
		l.mu.Lock()
		filled, marked, err := l.filled.at, l.marked.filled.at, l.failed
		l.mu.Unlock()
		switch {
		case err != nil || marked >= end:
			return err
		case filled >= end:
			err = l.mark()
		default:
			err = l.fill()
		}
		if err != nil {
			return err
		}
	}
}

// directly changes the store below otherwise than by moving appends down. changing is held.
func (l *Log) directly(change func() error) error {
	l.filling.take()
	defer l.filling.give()
	if err := l.settle(); err != nil {
		return err
	}
	err := change()
	first, err1 := l.cfg.Below.FirstIndex()
	last, err2 := l.cfg.Below.LastIndex()
	if err1 == nil && err2 == nil {
		l.mu.Lock()
		l.first, l.last = first, last
		l.mu.Unlock()
	}
	return l.judge("change the log behind the journal", errors.Join(err, err1, err2))
}

// DeleteRange deletes entries from lo to hi, both included, at once and durably. Appends go on meanwhile, unless it cuts
// the end of the log.
func (l *Log) DeleteRange(lo, hi uint64) error {
	if done, err := l.deleteOld(lo, hi); done || err != nil {
		return err
	}
	l.changing.take()
	defer l.changing.give()
	return l.directly(func() error { return l.cfg.Below.DeleteRange(lo, hi) })
}

// deleteOld is DeleteRange where the store below keeps something behind hi, once it has all. It says whether that is so.
func (l *Log) deleteOld(lo, hi uint64) (done bool, err error) {
	l.filling.take()
	defer l.filling.give()
	if err := l.settle(); err != nil {
		return false, err
	}
	const doing = "delete old log"
	if last, err := l.cfg.Below.LastIndex(); err != nil || last <= hi {
		return false, l.judge(doing, err)
	}
	if err := l.cfg.Below.DeleteRange(lo, hi); err != nil {
		return false, l.judge(doing, err)
	}
	first, err := l.cfg.Below.FirstIndex()
	if err != nil {
		return false, l.judge(doing, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.first = first
	return true, nil
}
