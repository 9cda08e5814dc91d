package process

import (
	"context"
	"net/http"
	"sync"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/raftfsm/znode"
	"holt/tests/harness"
)

const (
	// shortTTL is the TTL of most znodes in these tests.
	shortTTL = 3 * time.Second
	// refreshedTTL is the TTL of the znode that is kept alive. It exceeds the time for which a killed or frozen member
	// delays writes.
	refreshedTTL = 2 * shortTTL
)

// expiringZnode is a TTL or container znode that the cluster is expected to delete.
type expiringZnode struct {
	path string
	set  time.Time // taken just before the last write was sent
}

func createWithTTL(t *testing.T, c *client.Client, path string, ttl time.Duration) expiringZnode {
	t.Helper()
	m := expiringZnode{path: path, set: time.Now()}
	if _, err := c.CreateAs(t.Context(), path, nil, client.Making{Mode: client.PersistentWithTTL, TTL: ttl}); err != nil {
		t.Fatalf("creating %s with a TTL of %v failed: %v, want it to succeed", path, ttl, err)
	}
	return m
}

// keepRefreshing sets the znode's data through each member in turn until ctx is canceled.
func (m *expiringZnode) keepRefreshing(ctx context.Context, t *testing.T, c *harness.Cluster) {
	for i := 0; ctx.Err() == nil; i++ {
		begun := time.Now()
		status, body := send(t.Context(), http.MethodPost, c.Members[i%len(c.Members)].URL+"/v1/txn", "", `{"ops":[{"op":"set","path":"`+m.path+`","data":""}]}`)
		switch status {
		case http.StatusOK:
			m.set = begun
			<-time.After(shortTTL / 10)
		case http.StatusNotFound:
			t.Errorf("the znode expired although it was being refreshed: %s", body)
			return
		default:
			<-time.After(keyedPause)
		}
	}
}

// awaitDeletion waits for the znode's deletion, and checks that it came at least ttl after the last write. Like the
// members, it counts the milliseconds of the wall clock, which can be set forward while the test runs.
func (m expiringZnode) awaitDeletion(t *testing.T, f *harness.Follower, ttl time.Duration) {
	t.Helper()
	deletion := f.Await(ttl+endTime, "the deletion of "+m.path, hasEvent("NodeDeleted", m.path))
	lifetime := time.Duration(deletion.At.UnixMilli()-m.set.UnixMilli()) * time.Millisecond
	if lifetime < ttl {
		t.Errorf("%s was deleted after %v, want at least %v", m.path, lifetime, ttl)
	}
	t.Logf("%s lived %v", m.path, lifetime)
}

// A znode with a TTL is deleted once it has no children and has not been written for that long. A killed leader, a frozen
// leader or a full restart never makes it expire early.
func TestATTLZnodeExpiresButNeverEarly(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	cl := c.Client(0)
	if _, err := cl.Create(t.Context(), "/t", nil, client.Persistent); err != nil {
		t.Fatal(err)
	}
	f := c.Follow(1, "/v1/watch/t?recursive=true").Open()
	quiet := createWithTTL(t, cl, "/t/quiet", shortTTL)
	parent := createWithTTL(t, cl, "/t/parent", shortTTL)
	if _, err := cl.Create(t.Context(), "/t/parent/child", nil, client.Persistent); err != nil {
		t.Fatal(err)
	}
	refreshed := createWithTTL(t, cl, "/t/kept", refreshedTTL)
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { refreshed.keepRefreshing(ctx, t, c) })
	quiet.awaitDeletion(t, f, shortTTL)

	leader := c.Leader()
	duringKill := createWithTTL(t, cl, "/t/dying", shortTTL)
	leader.Kill()
	duringKill.awaitDeletion(t, f, shortTTL)
	leader.Start().Ready()

	frozen := c.Leader()
	duringFreeze := createWithTTL(t, cl, "/t/frosty", shortTTL)
	frozen.Signal(syscall.SIGSTOP)
	duringFreeze.awaitDeletion(t, f, shortTTL)
	frozen.Signal(syscall.SIGCONT)
	frozen.Ready()

	if _, err := cl.Stat(t.Context(), "/t/parent", client.Linearizable); err != nil {
		t.Errorf("Stat() of a TTL znode with a child = %v, want it to exist", err)
	}
	parent.set = time.Now()
	if _, err := cl.Delete(t.Context(), "/t/parent/child", client.Any()); err != nil {
		t.Fatal(err)
	}
	parent.awaitDeletion(t, f, 0) // Without its child, the znode may be deleted at once.

	stop()
	wg.Wait()
	duringRestart := createWithTTL(t, cl, "/t/down", shortTTL)
	for _, m := range c.Members {
		m.Kill()
	}
	c.Start()
	refreshed.awaitDeletion(t, f, refreshedTTL)
	duringRestart.awaitDeletion(t, f, shortTTL)
	c.Equal()
}

// A container is deleted no sooner than ContainerLinger after its last child, and its parent container follows even if
// the leader is killed. A container that gets a new child, or has not had one yet, remains.
func TestEmptiedContainersAreDeletedAcrossALeaderKill(t *testing.T) {
	t.Parallel()
	const linger = znode.ContainerLinger * time.Millisecond
	c := bin.NewCluster(t, 3, nil).Start()
	cl := c.Client(0)
	for _, p := range []string{"/c", "/c/outer", "/c/outer/inner", "/c/used", "/c/unused"} {
		mode := client.Container
		if p == "/c" {
			mode = client.Persistent
		}
		if _, err := cl.Create(t.Context(), p, nil, mode); err != nil {
			t.Fatal(err)
		}
	}
	f := c.Follow(1, "/v1/watch/c?recursive=true").Open()
	s, err := cl.OpenSession(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range []string{"/c/outer/inner/here", "/c/used/here"} {
		if _, err := s.Client().Create(t.Context(), p, nil, client.Ephemeral); err != nil {
			t.Fatal(err)
		}
	}
	inner := expiringZnode{path: "/c/outer/inner", set: time.Now()}
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := cl.Create(t.Context(), "/c/used/again", nil, client.Persistent); err != nil {
		t.Fatalf("creating a child in the container that was just emptied failed: %v, want the container to still exist", err)
	}
	inner.awaitDeletion(t, f, linger)
	outer := expiringZnode{path: "/c/outer", set: inner.set.Add(linger)}
	leader := c.Leader()
	leader.Kill()
	outer.awaitDeletion(t, f, linger)
	leader.Start().Ready()
	for _, p := range []string{"/c/used", "/c/unused"} {
		if _, err := cl.Stat(t.Context(), p, client.Linearizable); err != nil {
			t.Errorf("Stat(%q) = %v, want a reused or still unused container to exist", p, err)
		}
	}
	c.Equal()
}
