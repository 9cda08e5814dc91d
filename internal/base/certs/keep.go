package certs

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"holt/internal/base/background"
	"holt/internal/base/textfile"
)

const (
	// RereadEvery is the time within which a change of the files takes effect, which takes two reads.
	RereadEvery = 2 * time.Second
	// A warning is logged every warnEvery in the last quarter of a certificate's life, but no earlier than warnBefore ahead of
	// its expiry.
	warnBefore = 14 * 24 * time.Hour
	warnEvery  = 24 * time.Hour
)

// Kept holds the current contents of a set of certificate files. It is safe for concurrent use.
type Kept struct {
	files    Files
	validate func(*Set) error
	log      *slog.Logger
	now      atomic.Pointer[Set]

	reloader  *textfile.Reloader
	nextCheck time.Time // when to check the validity period again
}

// Keep reads the files for the first time. If validate is not nil, it must accept each Set before that Set is used.
func Keep(files Files, validate func(*Set) error, log *slog.Logger) (*Kept, error) {
	k := &Kept{files: files, validate: validate, log: log.With("certificate", files.Cert)}
	var err error
	if k.reloader, err = textfile.NewReloader(readFile, k.apply); err != nil {
		return nil, err
	}
	return k, nil
}

func (k *Kept) apply(read textfile.ReadFunc) error {
	s, err := k.files.load(nil, read)
	if err == nil && k.validate != nil {
		err = k.validate(s)
	}
	if last := k.Now(); err == nil && last != nil { // A start accepts every flaw, because the quorum may need this member.
		err = k.checkReplacement(last, s)
	}
	if err == nil {
		k.now.Store(s)
	}
	return err
}

// checkReplacement returns an error if the certificate of next has a flaw that the one of last does not have. It ignores the
// validity of intermediates, which a client may not need, and accepts a certificate that is not valid yet, which soon will be.
func (k *Kept) checkReplacement(last, next *Set) error {
	if next.Cert == nil {
		return nil
	}
	leaf := next.Cert.Leaf
	if err := IsMembers(leaf); err != nil && IsMembers(last.Cert.Leaf) == nil {
		return fmt.Errorf("%s: %w", k.files.Cert, err)
	}
	return k.files.checkNewDamage(last, next)
}

// Now returns the current Set.
func (k *Kept) Now() *Set { return k.now.Load() }

// Run reloads the files periodically until ctx is done. If they become unusable, the previous Set stays in effect.
func (k *Kept) Run(ctx context.Context) {
	k.warnAboutValidity(time.Now())
	status := background.Track(k.log, background.Task{
		Name: "certificate_files", Problem: "the changed certificate files cannot be used; keeping their previous contents",
		Action: "correct the files, which take effect without a restart; until then, a restart would fail or use the bad certificate",
		Severe: true,
	})
	k.reloader.Run(ctx, RereadEvery/2, status, func(reloaded bool) {
		if reloaded {
			k.nextCheck = time.Time{}
			k.log.Info("reloaded the certificates", "expires", k.Now().Expires())
		}
		k.warnAboutValidity(time.Now())
	})
}

// warnAboutValidity logs a message if the certificate or its chain expires soon or has expired, or if it is not valid yet.
func (k *Kept) warnAboutValidity(now time.Time) {
	s := k.Now()
	if s.Cert == nil || now.Before(k.nextCheck) {
		return
	}
	first := s.FirstToExpire()
	warnAt := first.NotAfter.Add(-min(warnBefore, first.NotAfter.Sub(first.NotBefore)/4))
	k.nextCheck = now.Add(warnEvery)
	for _, change := range []time.Time{warnAt, first.NotAfter} {
		if change.After(now) && change.Before(k.nextCheck) {
			k.nextCheck = change
		}
	}
	switch {
	case !now.Before(first.NotAfter):
		k.log.Error("the certificate has expired and will be rejected; replace the files, which are reloaded automatically",
			"expired", first.NotAfter, "subject", first.Subject.String())
	case now.Before(s.Cert.Leaf.NotBefore):
		k.log.Error("the certificate is not valid yet and will be rejected; check the system clock", "valid_from", s.Cert.Leaf.NotBefore)
	case !now.Before(warnAt):
		k.log.Warn("the certificate expires soon; replace the files, which are reloaded automatically",
			"expires", first.NotAfter, "subject", first.Subject.String())
	}
}
