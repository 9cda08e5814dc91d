package certs

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"
)

const (
	// RereadEvery is the interval at which the files are checked for changes.
	RereadEvery = 2 * time.Second
	// Starting warnBefore ahead of a certificate's expiry, a warning is logged every warnEvery.
	warnBefore = 14 * 24 * time.Hour
	warnEvery  = 24 * time.Hour
)

// Kept holds the current contents of a set of certificate files. It is safe for concurrent use.
type Kept struct {
	files    Files
	validate func(*Set) error
	log      *slog.Logger
	now      atomic.Pointer[Set]

	failed string    // the error of the latest reload; empty if it succeeded
	logged bool      // whether that error has been logged
	warned time.Time // when the validity period was last checked
}

// Keep reads the files for the first time. If validate is not nil, it must accept each Set before that Set is used.
func Keep(files Files, validate func(*Set) error, log *slog.Logger) (*Kept, error) {
	k := &Kept{files: files, validate: validate, log: log.With("certificate", files.Cert)}
	s, err := k.read()
	if err != nil {
		return nil, err
	}
	k.now.Store(s)
	return k, nil
}

func (k *Kept) read() (*Set, error) {
	s, err := k.files.Reread(k.Now())
	if err == nil && k.validate != nil {
		err = k.validate(s)
	}
	return s, err
}

// Now returns the current Set.
func (k *Kept) Now() *Set { return k.now.Load() }

// Run reloads the files periodically until ctx is done. If they become unusable, the previous Set stays in effect.
func (k *Kept) Run(ctx context.Context) {
	tick := time.NewTicker(RereadEvery)
	defer tick.Stop()
	for {
		k.warnAboutValidity(time.Now())
		select {
		case <-tick.C:
			k.reload()
		case <-ctx.Done():
			return
		}
	}
}

// reload reads the files once. A certificate and its key cannot be replaced atomically, so an error is logged only if
// it occurs twice in a row.
func (k *Kept) reload() {
	s, err := k.read()
	if err != nil {
		again := err.Error() == k.failed
		if again && !k.logged {
			k.log.Error("the changed certificate files cannot be used; keeping their previous contents", "error", err)
		}
		k.failed, k.logged = err.Error(), again
		return
	}
	k.failed, k.logged = "", false
	if s == k.Now() {
		return
	}
	k.now.Store(s)
	k.warned = time.Time{}
	k.log.Info("reloaded the certificates", "expires", s.Expires())
}

// warnAboutValidity logs a message if the certificate expires soon, has expired, or is not valid yet.
func (k *Kept) warnAboutValidity(now time.Time) {
	s := k.Now()
	if s.Cert == nil || now.Sub(k.warned) < warnEvery {
		return
	}
	k.warned = now
	switch leaf := s.Cert.Leaf; {
	case now.After(leaf.NotAfter):
		k.log.Error("the certificate has expired and will be rejected; replace the files, which are reloaded automatically", "expired", leaf.NotAfter)
	case now.Before(leaf.NotBefore):
		k.log.Error("the certificate is not valid yet and will be rejected; check the system clock", "valid_from", leaf.NotBefore)
	case leaf.NotAfter.Sub(now) < warnBefore:
		k.log.Warn("the certificate expires soon; replace the files, which are reloaded automatically", "expires", leaf.NotAfter)
	}
}
