// Package jwt verifies the JWTs of OIDC providers, Kubernetes service accounts and SPIFFE workloads, following RFC 8725.
//
// An issuers file says which issuers are trusted, for which audiences, and where their public keys are. A JWT only
// selects among those: the package never uses a key or a URL that a JWT contains. Keys are fetched in the background,
// so a JWT that was signed with a known key never waits for its issuer.
//
// Package login turns a verified JWT into identities, caches the result and ends its logins when it expires.
package jwt

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"holt/internal/base/background"
	"holt/internal/base/filename"
	"holt/internal/base/textfile"
)

// reloadInterval is the time between two reads of the issuers file, and of a file of keys.
const reloadInterval = time.Second

// Verifier verifies JWTs according to an issuers file. It implements login.JWTVerifier, and is safe for concurrent use.
type Verifier struct {
	path     string
	log      *slog.Logger
	issuers  atomic.Pointer[map[string]*issuer] // by the value of the claim iss; the map is immutable
	reloader *textfile.Reloader
}

// issuer is one entry of the issuers file, with its keys.
type issuer struct {
	issuerConfig
	keys     *keySet
	replaced atomic.Bool // whether the entry has since been changed or removed
}

// Open reads an issuers file and the files that it names. It does not contact any issuer, so that a member starts while
// they are down. The caller must call Run.
func Open(path string, log *slog.Logger) (*Verifier, error) {
	v := &Verifier{path: path, log: log}
	v.issuers.Store(new(map[string]*issuer))
	var err error
	if v.reloader, err = textfile.NewReloader(readFile, v.apply); err != nil {
		return nil, err
	}
	return v, nil
}

// Run keeps the issuers and their keys up to date until ctx is done.
func (v *Verifier) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	running := map[*keySet]context.CancelFunc{}
	syncKeySets := func() {
		unused := running
		running = map[*keySet]context.CancelFunc{}
		for _, iss := range *v.issuers.Load() {
			stop := unused[iss.keys]
			if stop == nil {
				stop = startKeySet(ctx, &wg, iss.keys)
			}
			running[iss.keys] = stop
			delete(unused, iss.keys)
		}
		for _, stop := range unused {
			stop()
		}
	}
	syncKeySets()
	task := background.Task{Name: "jwt_issuers_file", Problem: "cannot reload the JWT issuers; keeping the previous ones", Action: textfile.FixAction}
	v.reloader.Run(ctx, reloadInterval, background.Track(v.log, task), func(reloaded bool) {
		if reloaded {
			v.log.Info("reloaded the JWT issuers", "issuers", len(*v.issuers.Load()))
			syncKeySets()
		}
	})
}

func startKeySet(ctx context.Context, wg *sync.WaitGroup, keys *keySet) (stop context.CancelFunc) {
	ctx, stop = context.WithCancel(ctx)
	wg.Go(func() { keys.run(ctx) })
	return stop
}

// apply puts the contents of an issuers file into effect, or changes nothing and returns an error. Unchanged entries
// keep their logins, and entries with an unchanged source of keys keep their keys.
func (v *Verifier) apply(read textfile.ReadFunc) error {
	text, err := read(v.path)
	if err != nil {
		return err
	}
	configs, err := parseIssuers(text, filename.Dir(v.path))
	if err != nil {
		return fmt.Errorf("%s: %w", v.path, err)
	}
	previous, next := *v.issuers.Load(), map[string]*issuer{}
	for _, cfg := range configs {
		switch old := previous[cfg.source.issuer]; {
		case old != nil && old.equal(&cfg):
			next[cfg.source.issuer] = old
		case old != nil && old.source == cfg.source:
			next[cfg.source.issuer] = &issuer{issuerConfig: cfg, keys: old.keys}
		default:
			keys, err := cfg.source.open(v.log)
			if err != nil {
				return fmt.Errorf("%s: the issuer %q: %w", v.path, cfg.source.issuer, err)
			}
			next[cfg.source.issuer] = &issuer{issuerConfig: cfg, keys: keys}
		}
	}
	v.issuers.Store(&next)
	for name, old := range previous {
		old.replaced.Store(next[name] != old)
	}
	return nil
}
