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

// A frozen member still accepts connections. The client may waste one write on it, but must send the next one elsewhere.
func TestTheGoClientAvoidsAFrozenMemberAfterOneWrite(t *testing.T) {
	t.Parallel()
	const timeout = 8 * time.Second // The first write after the freeze uses most of this.
	c := bin.NewCluster(t, 3, nil).Start()
	frozen := c.Followers()[0]
	at := slices.Index(c.Members, frozen)
	cl, err := client.New(client.Config{Endpoints: c.URLs(at), Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if _, err := cl.Put(t.Context(), "/n", nil, client.Any()); err != nil {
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
	_, err = cl.Put(ctx, "/n", nil, client.Any())
	if attempts.Swap(0) == 0 {
		t.Fatalf("the first write did not try the frozen member (error: %v)", err)
	}
	if _, err := cl.Put(ctx, "/n", nil, client.Any()); err != nil || attempts.Load() > 0 {
		t.Errorf("the next write tried the frozen member %d times (error: %v), want success without trying it", attempts.Load(), err)
	}
}
