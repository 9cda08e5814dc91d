package client

import "context"

// Mutex is an exclusive lock.
type Mutex struct {
	session *Session
	path    string
}

// Mutex returns the exclusive lock at path for this session.
func (s *Session) Mutex(path string) *Mutex { return &Mutex{s, path} }

// Lock waits until the lock is acquired. See Session.Lock.
func (m *Mutex) Lock(ctx context.Context) (*Held, error) {
	return m.session.Lock(ctx, m.path, LockOptions{})
}

// TryLock is like Lock, but fails with Locked instead of waiting.
func (m *Mutex) TryLock(ctx context.Context) (*Held, error) {
	return m.session.Lock(ctx, m.path, LockOptions{Try: true})
}

// RWMutex is a lock that has either one exclusive holder or any number of shared holders.
type RWMutex struct{ Mutex }

// RWMutex returns the reader/writer lock at path for this session.
func (s *Session) RWMutex(path string) *RWMutex { return &RWMutex{Mutex{s, path}} }

// RLock waits until the lock is acquired in shared mode. Exclusive requests that were queued earlier are granted first.
func (m *RWMutex) RLock(ctx context.Context) (*Held, error) {
	return m.session.Lock(ctx, m.path, LockOptions{Shared: true})
}

// Semaphore is a lock with a limited number of simultaneous holders.
type Semaphore struct {
	session *Session
	path    string
	limit   int
}

// Semaphore returns the semaphore at path for this session. All of its users must pass the same limit.
func (s *Session) Semaphore(path string, limit int) *Semaphore { return &Semaphore{s, path, limit} }

// Acquire waits until the session is one of the semaphore's holders.
func (m *Semaphore) Acquire(ctx context.Context) (*Held, error) {
	return m.session.Lock(ctx, m.path, LockOptions{Shared: true, Limit: m.limit})
}
