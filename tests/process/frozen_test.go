package process

import (
	"net/http/httptrace"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
)

// A frozen member still takes connections. A client may lose one write to it, but not all that follow.
func TestTheGoClientLeavesAMemberThatDoesNotAnswer(t *testing.T) {
	t.Parallel()
	const patience = 8 * time.Second // of which the first write takes most
	c := bin.NewCluster(t, 3, nil).Start()
	frozen := c.Followers()[0]
	at := slices.Index(c.Members, frozen)
	one, err := client.New(client.Config{Endpoints: c.URLs(at), Timeout: patience})
	if err != nil {
		t.Fatal(err)
	}
	defer one.Close()
	if _, err := one.Put(t.Context(), "/n", nil, client.Any()); err != nil {
		t.Fatal(err)
	}
	frozen.Signal(syscall.SIGSTOP)
	defer frozen.Signal(syscall.SIGCONT)
	var attempts atomic.Int64 // on the frozen member
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GetConn: func(addr string) {
		if addr == frozen.HTTPAddr {
			attempts.Add(1)
		}
	}})
	if _, err := one.Put(ctx, "/n", nil, client.Any()); attempts.Swap(0) == 0 {
		t.Fatalf("the first write did not try the frozen member (error: %v)", err)
	}
	if _, err := one.Put(ctx, "/n", nil, client.Any()); err != nil || attempts.Load() > 0 {
		t.Errorf("the next write tried the frozen member %d times (error: %v)", attempts.Load(), err)
	}
}
