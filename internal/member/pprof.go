package member

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"holt/internal/base/setting"
)

// profileHeaderTime limits the time to read the headers of a profile request.
const profileHeaderTime = 10 * time.Second

// profiles serves net/http/pprof on a separate address. Profiles can reveal data and are expensive to collect, so the
// server is disabled by default and listens only on loopback.
type profiles struct {
	server *http.Server
	served chan error
}

// checkLoopback returns an error if other machines can reach addr.
func checkLoopback(addr string) error {
	if err := setting.CheckAddr(addr); err != nil {
		return err
	}
	if host, _, _ := net.SplitHostPort(addr); !isLoopbackHost(host) {
		return fmt.Errorf("%q can be reached from other machines; use 127.0.0.1 or localhost", addr)
	}
	return nil
}

// serveProfiles starts the profile server on addr. It returns nil if addr is "".
func serveProfiles(addr string, log *slog.Logger) (*profiles, error) {
	if addr == "" {
		return nil, nil
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("HOLT_PPROF_ADDR: %w", err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	p := &profiles{served: make(chan error, 1), server: &http.Server{
		Handler: requireLoopbackHost(mux), ReadHeaderTimeout: profileHeaderTime, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}}
	go func() { p.served <- p.server.Serve(l) }()
	log.Info("serving profiles", "pprof", l.Addr().String())
	return p, nil
}

// requireLoopbackHost rejects requests whose Host header is not a loopback name. This prevents DNS rebinding from a web
// page in a local browser.
func requireLoopbackHost(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, err := net.SplitHostPort(r.Host)
		if err != nil {
			host = r.Host
		}
		if !isLoopbackHost(host) {
			http.Error(w, "the Host header must be 127.0.0.1 or localhost", http.StatusMisdirectedRequest)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// close stops the server and waits for its goroutine. Profiles in progress are aborted.
func (p *profiles) close() error {
	if p == nil {
		return nil
	}
	err := p.server.Close()
	if served := <-p.served; !errors.Is(served, http.ErrServerClosed) {
		err = errors.Join(err, served)
	}
	return err
}
