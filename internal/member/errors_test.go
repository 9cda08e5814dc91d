package member

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"syscall"
	"testing"

	"holt/raftfsm/guard"
)

// An unavailable address, a failed DNS lookup and a full disk are Transient start errors. A denied mkdir is
// Misconfigured, a denied listen is Other, and an error of the store is Unusable.
func TestStartErrorsAreClassifiedAsTransientOrPermanent(t *testing.T) {
	listening := func(err error) error { return &net.OpError{Op: "listen", Err: err} }
	for _, c := range []struct {
		err  error
		kind Kind
	}{
		{configError{fmt.Errorf("HOLT_HTTP_ADDR: %w", listening(syscall.EADDRINUSE))}, Transient},
		{errors.Join(listening(syscall.EADDRNOTAVAIL), nil), Transient},
		{listening(&net.DNSError{Err: "no such host", Name: "n1", IsNotFound: true}), Transient},
		{configError{&fs.PathError{Op: "mkdir", Err: syscall.ENOSPC}}, Transient},
		{configError{&fs.PathError{Op: "mkdir", Err: syscall.EACCES}}, Misconfigured},
		{listening(syscall.EACCES), Other},
		{&guard.StoreError{Err: syscall.EAGAIN}, Unusable},
	} {
		if got := KindOf(startError(c.err)); got != c.kind {
			t.Errorf("KindOf(startError(%v)) = %d, want %d (Other is %d, Misconfigured %d, Transient %d and Unusable %d)",
				c.err, got, c.kind, Other, Misconfigured, Transient, Unusable)
		}
	}
}
