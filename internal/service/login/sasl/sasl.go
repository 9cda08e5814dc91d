// Package sasl verifies SASL logins with the mechanisms that ZooKeeper's clients use: DIGEST-MD5, and GSSAPI with
// Kerberos. It is configured by the JAAS file of a ZooKeeper server.
//
// An exchange turns a client's tokens into a verified name. The package does not know how tokens are transported, and
// leaves identities and the rate limits on failed logins to package login. It offers no security layer, so the traffic
// after a login is neither signed nor encrypted.
package sasl

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"holt/internal/base/background"
	"holt/internal/base/textfile"
	"holt/internal/service/login"
)

const (
	// MaxTokenBytes limits a client's token. The largest tickets of Active Directory have 48,000 bytes.
	MaxTokenBytes = 64 << 10
	// ReloadInterval is the time within which a change of the JAAS file or a keytab takes effect, which takes two reads.
	ReloadInterval = time.Second
)

// Config configures a Server. JAASFile and Logger are required.
type Config struct {
	// JAASFile is the path of a JAAS file with a section named Server.
	JAASFile string
	// Superusers are the names that bypass all ACLs.
	Superusers []string
	// Names applies to Kerberos only. The name of a DIGEST-MD5 login is the name of its user.
	Names  Names
	Logger *slog.Logger
}

// Server implements login.SASL. It is safe for concurrent use.
type Server struct {
	cfg      Config
	secrets  atomic.Pointer[secrets]
	replays  replayCache
	reloader *textfile.Reloader
}

// Open reads the JAAS file and the keytabs that it names. An error names the line at fault and contains no secret.
func Open(cfg Config) (*Server, error) {
	s := &Server{cfg: cfg, replays: replayCache{limit: MaxRememberedLogins, clients: map[string]*clientLogins{}}}
	var err error
	if s.reloader, err = textfile.NewReloader(readFile, s.apply); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Server) apply(read textfile.ReadFunc) error {
	loaded, err := loadSecrets(s.cfg.JAASFile, read)
	if err != nil {
		return err
	}
	message := "reloaded the JAAS file"
	if s.secrets.Swap(loaded) == nil {
		message = "loaded the JAAS file"
	}
	s.cfg.Logger.Info(message, "file", s.cfg.JAASFile, "digest_users", len(loaded.passwords), "kerberos_keys", len(loaded.keys))
	return nil
}

// Run reloads the files when they change, until ctx is done. If they become unusable, their previous contents stay in effect.
func (s *Server) Run(ctx context.Context) {
	status := background.Track(s.cfg.Logger, background.Task{
		Name: "jaas_file", Problem: "the changed JAAS file or keytab cannot be used; keeping the previous users and keys",
		Action: textfile.FixAction, Severe: true,
	})
	s.reloader.Run(ctx, ReloadInterval/2, status, nil)
}

// IsSuperuser implements login.SASL.
func (s *Server) IsSuperuser(name string) bool { return slices.Contains(s.cfg.Superusers, name) }

// Begin implements login.SASL.
func (s *Server) Begin() login.SASLMechanism {
	e := &exchange{server: s}
	e.next = e.chooseMechanism
	return e
}

// exchange is the state of one login.
type exchange struct {
	server *Server
	// next handles the client's next token. A step that expects another token sets it again.
	next func(token []byte) (login.SASLStep, error)
}

// Step implements login.SASLMechanism.
func (e *exchange) Step(token []byte) (login.SASLStep, error) {
	handle := e.next
	e.next = nil
	switch {
	case handle == nil:
		return login.SASLStep{}, errors.New("the exchange has already ended")
	case len(token) > MaxTokenBytes:
		return login.SASLStep{}, fmt.Errorf("the token is larger than %d bytes", MaxTokenBytes)
	}
	step, err := handle(token)
	if err != nil {
		e.next = nil
	}
	return step, err
}

// chooseMechanism recognizes the mechanism by its first token, because ZooKeeper's clients do not name it.
func (e *exchange) chooseMechanism(token []byte) (login.SASLStep, error) {
	switch offered := e.server.secrets.Load(); {
	case len(token) == 0 && len(offered.passwords) == 0:
		return login.SASLStep{}, errors.New("the client uses DIGEST-MD5, but the JAAS file defines no users")
	case len(token) == 0:
		return e.challengeDigest()
	case token[0] != gssapiTag:
		return login.SASLStep{}, errors.New("the first token belongs to neither DIGEST-MD5 nor Kerberos")
	case len(offered.keys) == 0:
		return login.SASLStep{}, errors.New("the client uses Kerberos, but the JAAS file names no keytab")
	}
	return e.acceptTicket(token)
}
