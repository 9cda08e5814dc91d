package certs

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"
)

const (
	// RereadEvery is how soon a change of the files counts.
	RereadEvery = 2 * time.Second
	// warnBefore is how long before the end of a certificate the log says so, every warnEvery.
	warnBefore = 14 * 24 * time.Hour
	warnEvery  = 24 * time.Hour
)

// Kept is the Set that is in files now. Its methods may be called at the same time.
type Kept struct {
	files Files
	fits  func(*Set) error
	log   *slog.Logger
	now   atomic.Pointer[Set]

	failed string    // why the files could not be used at the last look; "" if they could
	said   bool      // whether that was logged
	warned time.Time // when the log was last told of the end of the certificate
}

// Keep reads files for the first time. fits judges a Set before it counts; nil takes any.
func Keep(files Files, fits func(*Set) error, log *slog.Logger) (*Kept, error) {
	k := &Kept{files: files, fits: fits, log: log.With("certificate", files.Cert)}
	s, err := k.read()
	if err != nil {
		return nil, err
	}
	k.now.Store(s)
	return k, nil
}

func (k *Kept) read() (*Set, error) {
	s, err := k.files.Reread(k.Now())
	if err == nil && k.fits != nil {
		err = k.fits(s)
	}
	return s, err
}

// Now is what counts now.
func (k *Kept) Now() *Set { return k.now.Load() }

// Run reads the files again and again, until ctx ends. What cannot be used leaves in force what there was.
func (k *Kept) Run(ctx context.Context) {
	tick := time.NewTicker(RereadEvery)
	defer tick.Stop()
	for {
		k.warn(time.Now())
		select {
		case <-tick.C:
			k.look()
		case <-ctx.Done():
			return
		}
	}
}

// look reads the files once. A certificate and its key are two files, of which one may be replaced already: so what does not fit together is
// worth a line only when it is so twice in a row.
func (k *Kept) look() {
	s, err := k.read()
	if err != nil {
		again := err.Error() == k.failed
		if again && !k.said {
			k.log.Error("the certificate's files have changed and cannot be used: what was in them before goes on", "error", err)
		}
		k.failed, k.said = err.Error(), again
		return
	}
	k.failed, k.said = "", false
	if s == k.Now() {
		return
	}
	k.now.Store(s)
	k.warned = time.Time{}
	k.log.Info("read certificates again", "expires", s.Expires())
}

// warn tells the log when the certificate is near its end, or not valid.
func (k *Kept) warn(now time.Time) {
	s := k.Now()
	if s.Cert == nil || now.Sub(k.warned) < warnEvery {
		return
	}
	k.warned = now
	switch leaf := s.Cert.Leaf; {
	case now.After(leaf.NotAfter):
		k.log.Error("the certificate has expired: others refuse it. Replace the files, they are read again", "expired", leaf.NotAfter)
	case now.Before(leaf.NotBefore):
		k.log.Error("the certificate is not valid yet: others refuse it. See the clock", "valid_from", leaf.NotBefore)
	case leaf.NotAfter.Sub(now) < warnBefore:
		k.log.Warn("the certificate expires soon: replace the files, they are read again", "expires", leaf.NotAfter)
	}
}
