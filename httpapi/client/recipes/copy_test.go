package recipes

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
)

// emptyCopy returns a Copy of the root that follows nothing, and a function that applies one event to it.
func emptyCopy(t *testing.T) (f *Copy, change func(kind, name string)) {
	f = &Copy{znodes: tree{}, changed: make(chan struct{})}
	f.znodes.set("/", []byte{}, false)
	return f, func(kind, name string) {
		m := &client.Message{Kind: client.Changed, Events: []client.Event{{Type: kind, Path: "/" + name, Data: []byte{}}}}
		if err := f.handle(t.Context(), &backlog{}, m); err != nil {
			t.Fatal(err)
		}
	}
}

func TestChildrenStaySortedAfterRandomChanges(t *testing.T) {
	f, change := emptyCopy(t)
	defer f.endDelay()
	model := map[string]bool{}
	random := rand.New(rand.NewPCG(1, 2))
	for step := range 5000 {
		name := fmt.Sprint(random.IntN(20))
		if model[name] {
			delete(model, name)
			change("NodeDeleted", name)
		} else {
			model[name] = true
			change("NodeCreated", name)
		}
		if random.IntN(10) > 0 {
			continue
		}
		if got, want := f.Children("/"), slices.Sorted(maps.Keys(model)); !slices.Equal(got, want) {
			t.Fatalf("after step %d, Children() = %q, want %q", step, got, want)
		}
	}
}

// listDuringBurst lets n members join at 20,000 per second, beside a program that lists them after each Changed. It returns the
// total length of the lists.
func listDuringBurst(t *testing.T, n int) (listed int) {
	synctest.Test(t, func(t *testing.T) {
		f, change := emptyCopy(t)
		group := &Members{f, "/"}
		go func() {
			for i := range n {
				time.Sleep(50 * time.Microsecond)
				change("NodeCreated", fmt.Sprint(i))
			}
		}()
		for {
			changed := group.Changed()
			list := group.List()
			listed += len(list)
			if len(list) == n {
				return
			}
			<-changed
		}
	})
	return listed
}

func TestListingAfterEveryChangeTakesLinearWork(t *testing.T) {
	if small, large := listDuringBurst(t, 400), listDuringBurst(t, 4000); large > 15*small {
		t.Errorf("the lists had %d members in total for 400 joins and %d for 4000, want at most 15 times as many", small, large)
	}
}

// An event omits its data if a later one has superseded it. The list stays until that one arrives, and the wait for it ends
// in time.
func TestAListStaysWhileItsDataIsOmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, change := emptyCopy(t)
		change("NodeCreated", "old")
		var expired atomic.Bool
		pending := &backlog{expire: func() { expired.Store(true) }}
		step := func(want string, wantExpired bool, events ...client.Event) {
			t.Helper()
			must(t, f.handle(t.Context(), pending, &client.Message{Kind: client.Changed, Events: events}))
			time.Sleep(maxSupersededWait * 2 / 5)
			if got := fmt.Sprintf("%s", (&Members{f, "/"}).List()); got != want || expired.Load() != wantExpired {
				t.Fatalf("after %+v, List() = %s and the wait has expired: %t; want %s and %t", events, got, expired.Load(), want, wantExpired)
			}
		}
		omitted := client.Event{Type: "NodeDataChanged", Path: "/new", Superseded: true}
		step("[{old }]", false, client.Event{Type: "NodeDeleted", Path: "/old"}, client.Event{Type: "NodeCreated", Path: "/new", Superseded: true})
		step("[{old }]", false, client.Event{Type: "NodeCreated", Path: "/empty", Data: []byte{}})
		step("[{empty } {new 3}]", false, client.Event{Type: "NodeDataChanged", Path: "/new", Data: []byte("3")})
		step("[{empty } {new 3}]", false, omitted)
		step("[{empty } {new 3}]", false, omitted)
		step("[{empty } {new 3}]", true, omitted)
	})
}

// The changes that were made during a slow read get twice its duration to arrive. An outage before the read does not count,
// and later waits have their usual length.
func TestTheWaitForOmittedDataStartsWellAfterASlowRead(t *testing.T) {
	const readTime = 10 * time.Second
	for idle, want := range map[time.Duration]time.Duration{0: 22 * time.Second, 15 * time.Second: 7 * time.Second, time.Minute: 2 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			f, _ := emptyCopy(t)
			expired := make(chan struct{})
			pending := &backlog{state: tree{}, expire: func() { close(expired) }}
			after := func(pause time.Duration, m client.Message) {
				time.Sleep(pause)
				must(t, f.handle(t.Context(), pending, &m))
			}
			after(time.Hour, client.Message{Kind: client.State, Znode: &wire.Written{Path: "/"}})
			after(readTime, client.Message{Kind: client.State, Znode: &wire.Written{Path: "/a"}})
			after(0, client.Message{Kind: client.Open})
			after(0, client.Message{Kind: client.Changed, Events: []client.Event{{Type: "NodeCreated", Path: "/b", Data: []byte{}}}})
			after(idle, client.Message{Kind: client.Changed, Events: []client.Event{{Type: "NodeDataChanged", Path: "/a", Superseded: true}}})
			began := time.Now()
			<-expired
			if got := time.Since(began); got != want {
				t.Errorf("%v after a read of %v, the wait took %v, want %v", idle, readTime, got, want)
			}
		})
	}
}

// The first request of CatchUp fails. Without a second, a write elsewhere would delay it until the next bookmark.
func TestCatchUpAsksAgainAfterAnOutageAndEndsWithTheCopy(t *testing.T) {
	s, c := cluster(t)
	ctx := testContext(t)
	f, err := Follow(ctx, c, "/tasks")
	must(t, err)
	defer f.Close()
	var asked atomic.Int64
	s.Before(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/changed") && asked.Add(1) == 1 {
			w.WriteHeader(http.StatusNotFound) // A proxy is replacing its routes.
		}
	})
	_, err = c.Put(ctx, "/elsewhere", nil, client.Any())
	must(t, err)
	succeed(t, "CatchUp() after a write elsewhere", f.CatchUp(ctx))
	if n := asked.Load(); n < 2 {
		t.Errorf("CatchUp() asked %d times, want it to ask again after the failure", n)
	}

	_, err = c.CreateAs(ctx, "/tasks/deep/a", []byte("new"), client.Making{Parents: true})
	must(t, err)
	succeed(t, "CatchUp() after a write to the subtree", f.CatchUp(ctx))
	if data, _ := f.Get("/tasks/deep/a"); string(data) != "new" {
		t.Errorf("Get() = %q after CatchUp, want \"new\"", data)
	}

	f.Close()
	if err := f.CatchUp(ctx); !errors.Is(err, errClosed) {
		t.Errorf("CatchUp() after Close = %v, want %v", err, errClosed)
	}
}
