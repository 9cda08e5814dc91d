package client_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
)

// Delayed duplicates of an earlier Lock and Unlock neither release the next hold nor leave an orphaned entry.
func TestDelayedLockRequestsChangeNothing(t *testing.T) {
	s, c := serve(t)
	session, err := c.OpenSession(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Leave()
	first, err := session.Mutex("/a").TryLock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := first.Unlock(t.Context()); err != nil {
		t.Fatal(err)
	}
	earlier := s.Requests()
	second, err := session.Mutex("/a").TryLock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	duplicates := 0
	for _, r := range earlier {
		if !strings.HasPrefix(r.URL.Path, "/v1/locks/") {
			continue
		}
		duplicates++
		duplicate := r.Clone(t.Context())
		duplicate.Body = http.NoBody
		s.ServeHTTP(httptest.NewRecorder(), duplicate)
		if _, err := c.Stat(t.Context(), second.Path, client.Local); err != nil || queueLength(s) != 1 {
			t.Errorf("after a duplicate %s, the queue has %d entries and Stat() of the holder's = %v, want 1 and nil", r.Method, queueLength(s), err)
		}
	}
	if duplicates != 2 {
		t.Errorf("found %d lock requests to duplicate, want 2: those of TryLock() and Unlock()", duplicates)
	}
}
