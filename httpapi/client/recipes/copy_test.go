package recipes

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/client"
)

// emptyCopy returns a Copy of the root that follows nothing, and a function that applies one event to it.
func emptyCopy(t *testing.T) (f *Copy, change func(kind, name string)) {
	f = &Copy{znodes: tree{}, changed: make(chan struct{})}
	f.znodes.set("/", []byte{})
	return f, func(kind, name string) {
		m := &client.Message{Kind: client.Changed, Events: []client.Event{{Type: kind, Path: "/" + name, Data: []byte{}}}}
		if _, err := f.handle(t.Context(), nil, m); err != nil {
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
