package migrate

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zookeeper/zk"
)

// roundTrip is the virtual time that a request to a simulatedEnsemble takes.
const roundTrip = time.Second

// simulatedEnsemble is a znodeReader with a fixed latency.
type simulatedEnsemble struct {
	paths      []string // in the order of a walk
	children   map[string][]string
	dataLength int32
	failures   map[string]error // returned for the data of these paths

	mu                    sync.Mutex // guards the fields below
	inFlight, maxInFlight int
	dataReads             int
}

// newSimulatedEnsemble returns a tree in which every znode at depth i has fanOut[i] children.
func newSimulatedEnsemble(fanOut ...int) *simulatedEnsemble {
	e := &simulatedEnsemble{children: map[string][]string{}}
	e.add("/", fanOut)
	return e
}

func (e *simulatedEnsemble) add(parent string, fanOut []int) {
	e.paths = append(e.paths, parent)
	if len(fanOut) == 0 {
		return
	}
	for i := range fanOut[0] {
		name := fmt.Sprintf("%05d", i)
		e.children[parent] = append(e.children[parent], name)
		e.add(path.Join(parent, name), fanOut[1:])
	}
	slices.Reverse(e.children[parent])
}

func (e *simulatedEnsemble) request(s *liveZnode) {
	e.mu.Lock()
	e.inFlight++
	e.maxInFlight = max(e.maxInFlight, e.inFlight)
	e.mu.Unlock()
	time.Sleep(roundTrip)
	s.setStat(&zk.Stat{NumChildren: int32(len(e.children[s.path])), DataLength: e.dataLength})
	e.mu.Lock()
	e.inFlight--
	e.mu.Unlock()
}

func (e *simulatedEnsemble) readACL(_ context.Context, s *liveZnode) error {
	e.request(s)
	return nil
}

func (e *simulatedEnsemble) readChildren(_ context.Context, s *liveZnode) error {
	e.request(s)
	s.names = slices.Clone(e.children[s.path])
	return nil
}

func (e *simulatedEnsemble) readData(_ context.Context, s *liveZnode) error {
	e.request(s)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.dataReads++
	return e.failures[s.path]
}

// For wide and for deep trees, walk visits all znodes in order and overlaps its requests. It needs at most one round trip
// for every 12 znodes, and has at most walkWindow requests in flight.
func TestWalkPipelinesTreesOfAnyShape(t *testing.T) {
	for _, fanOut := range [][]int{{3000}, {1000, 1, 1}, {50, 60}, {2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2}, {1, 1, 1, 3, 1000}} {
		for _, withData := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				e, start := newSimulatedEnsemble(fanOut...), time.Now()
				var visited []string
				err := walk(t.Context(), e, "/", withData, func(s *liveZnode) (bool, error) {
					visited = append(visited, s.path)
					return true, nil
				})
				if err != nil || !slices.Equal(visited, e.paths) {
					t.Fatalf("fan-out %v, data %t: walk() = %v after %d znodes (sorted: %t), want all %d in order",
						fanOut, withData, err, len(visited), slices.IsSorted(visited), len(e.paths))
				}
				if trips, limit := int(time.Since(start)/roundTrip), len(e.paths)/12; trips > limit {
					t.Errorf("fan-out %v, data %t: %d znodes took %d round trips, want at most %d", fanOut, withData, len(e.paths), trips, limit)
				}
				if e.maxInFlight > walkWindow {
					t.Errorf("fan-out %v, data %t: %d requests were in flight, want at most %d", fanOut, withData, e.maxInFlight, walkWindow)
				}
			})
		}
	}
}

// A walk reads ahead by at most walkWindowBytes of data. With znodes of a quarter of that size, it holds the data of at
// most four that it has not yet visited.
func TestWalkLimitsTheDataThatItHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newSimulatedEnsemble(20, 3, 10)
		e.dataLength = walkWindowBytes / 4
		visited := 0
		err := walk(t.Context(), e, "/", true, func(*liveZnode) (bool, error) {
			if held := e.dataReads - visited; held > 4 {
				return false, fmt.Errorf("the walk holds the data of %d znodes, want at most 4", held)
			}
			visited++
			return true, nil
		})
		if err != nil {
			t.Errorf("walk() = %v, want nil", err)
		}
	})
}

// A walk ignores a read error in a subtree that the visitor skips, and a znode that has been deleted. It stops at any other
// error.
func TestWalkReportsOnlyTheErrorsOfZnodesThatItReaches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		denied := errors.New("denied")
		e := newSimulatedEnsemble(4, 1)
		e.failures = map[string]error{"/00000/00000": errors.New("in a skipped subtree"), "/00001": zk.ErrNoNode, "/00003": denied}
		var visited []string
		err := walk(t.Context(), e, "/", true, func(s *liveZnode) (bool, error) {
			visited = append(visited, s.path)
			return s.path != "/00000", nil
		})
		if got, want := strings.Join(visited, " "), "/ /00000 /00002 /00002/00000"; got != want || !errors.Is(err, denied) {
			t.Errorf("walk() = %v after visiting %s, want %v after %s", err, got, denied, want)
		}
	})
}
