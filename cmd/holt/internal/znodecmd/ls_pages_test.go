package znodecmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/internal/service/limits"
	"holt/tests/testutil"
)

const roundTrip = 80 * time.Millisecond

// distantTree is a transport that lists the children of a generated tree at /t after one round trip of virtual time.
type distantTree struct {
	fanOut   []int                   // the number of children of a znode at each level
	problems map[string]wire.Problem // the responses for particular paths
	// perPage, unless it is nil, returns the time that a page below /t takes if it has the link to itself.
	perPage func(dir string) time.Duration
	link    testutil.SlowLink

	mu                              sync.Mutex // guards the counts
	requests, inFlight, maxInFlight int
}

func (d *distantTree) numChildren(path string) int {
	if level := strings.Count(path, "/") - 1; level < len(d.fanOut) {
		return d.fanOut[level]
	}
	return 0
}

func (d *distantTree) countRequest() (done func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.requests++
	d.inFlight++
	d.maxInFlight = max(d.maxInFlight, d.inFlight)
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.inFlight--
	}
}

func (d *distantTree) RoundTrip(r *http.Request) (*http.Response, error) {
	defer d.countRequest()()
	select {
	case <-time.After(roundTrip):
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	dir := strings.TrimPrefix(r.URL.Path, "/v1/children")
	if problem, ok := d.problems[dir]; ok {
		return jsonResponse(r, problem.Status, "application/problem+json", problem)
	}
	after, _ := strconv.Atoi(r.URL.Query().Get("after"))
	limit, _ := strconv.Atoi(r.URL.Query().Get("limit"))
	last := min(after+cmp.Or(limit, client.DefaultPage), d.numChildren(dir))
	var children []any
	for i := after + 1; i <= last; i++ {
		children = append(children, map[string]any{"name": strconv.Itoa(i), "stat": wire.Stat{NumChildren: int64(d.numChildren(dir + "/"))}})
	}
	page := map[string]any{"path": dir, "stat": wire.Stat{}, "children": children}
	if last < d.numChildren(dir) {
		page["next"] = strconv.Itoa(last)
	}
	response, err := jsonResponse(r, http.StatusOK, "application/json", page)
	if d.perPage != nil && dir != "/t" {
		response.Body = d.link.Carry(r.Context(), response.Body, d.perPage(dir))
	}
	return response, err
}

func jsonResponse(r *http.Request, status int, contentType string, body any) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Holt-Zxid", "1")
	w.WriteHeader(status)
	err := json.NewEncoder(w).Encode(body)
	response := w.Result()
	response.Request = r
	return response, err
}

// listing returns the expected output of holt ls -R.
func (d *distantTree) listing(dir string) string {
	var lines strings.Builder
	for i := range d.numChildren(dir) {
		path := fmt.Sprint(dir, "/", i+1)
		lines.WriteString(path + "\n" + d.listing(path))
	}
	return lines.String()
}

// list runs holt ls -R, and returns the number of consecutive round trips that it took.
func (d *distantTree) list(t *testing.T, at string, out io.Writer) (roundTrips int, err error) {
	synctest.Test(t, func(t *testing.T) {
		var c *client.Client
		if c, err = client.New(client.Config{Endpoints: []string{"127.0.0.1:1"}, HTTP: &http.Client{Transport: d}}); err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		cmd := &Ls{Path: "/t", Recursive: true}
		cmd.At = at
		start := time.Now()
		err = cmd.Run(t.Context(), &cli.Console{Out: out, Err: out}, c)
		roundTrips = int(time.Since(start) / roundTrip)
	})
	return roundTrips, err
}

// holt ls -R prints the tree in order while it sends requests concurrently: on average at least six per round trip, or
// two with --at. It stays below a member's limit of concurrent tree reads.
func TestRecursiveListingOverlapsItsRequests(t *testing.T) {
	for name, fanOut := range map[string][]int{
		"many parents":     {500, 1},
		"a binary tree":    {2, 2, 2, 2, 2, 2, 2, 2},
		"long chains":      {40, 1, 1, 1, 1, 1, 1, 1, 1},
		"pages of parents": {2, client.DefaultPage + 1, 1},
	} {
		for at, overlap := range map[string]int{"": 6, "1": 2} {
			t.Run(name+" at="+at, func(t *testing.T) {
				tree := &distantTree{fanOut: fanOut}
				var out strings.Builder
				roundTrips, err := tree.list(t, at, &out)
				if want := tree.listing("/t"); err != nil || out.String() != want {
					t.Fatalf("Run() = %v with the output %.200q, want %.200q", err, &out, want)
				}
				if want := tree.requests / overlap; roundTrips > want {
					t.Errorf("%d requests took %d round trips, want at most %d", tree.requests, roundTrips, want)
				}
				if tree.maxInFlight >= limits.MaxTreeReads {
					t.Errorf("%d requests were in flight, want fewer than a member's %d tree reads", tree.maxInFlight, limits.MaxTreeReads)
				}
			})
		}
	}
}

// If each page would arrive in time by itself, the listing is complete, and hardly slower than one page after another.
func TestRecursiveListingSucceedsOnASlowLink(t *testing.T) {
	const parents = 8
	for _, tt := range []struct {
		name            string
		children        int
		perPage, wasted time.Duration
	}{
		{"full pages", client.DefaultPage, 2 * time.Second, time.Second},
		{"few children with long names", 10, 2 * time.Second, 4 * time.Second},
		{"pages that need almost a whole attempt", 10, 7 * time.Second, 4 * time.Second},
		{"almost full pages", client.DefaultPage - 1, 7 * time.Second, time.Second},
	} {
		tree := &distantTree{fanOut: []int{parents, tt.children}, perPage: func(string) time.Duration { return tt.perPage }}
		var out strings.Builder
		roundTrips, err := tree.list(t, "", &out)
		if want := tree.listing("/t"); err != nil || out.String() != want {
			t.Errorf("%s: Run() = %v with the output %.80q, want %.80q", tt.name, err, &out, want)
		}
		if took, want := time.Duration(roundTrips)*roundTrip, parents*tt.perPage+tt.wasted; took > want {
			t.Errorf("%s: the listing took %v of virtual time, want at most %v", tt.name, took, want)
		}
	}
}

// Reading ahead leaves a page both of the client's attempts, of which a silent member can take one.
func TestRecursiveListingGivesAPageAFreshTimeout(t *testing.T) {
	var requests atomic.Int64
	tree := &distantTree{fanOut: []int{4, 10}, perPage: func(dir string) time.Duration {
		if dir == "/t/1" && requests.Add(1) == 2 {
			return time.Hour
		}
		return 6 * time.Second
	}}
	if _, err := tree.list(t, "", io.Discard); err != nil {
		t.Errorf("Run() = %v, want nil", err)
	}
}

// After the link has stalled for a while, the requests overlap again.
func TestRecursiveListingReadsAheadAgainAfterAStall(t *testing.T) {
	tree := &distantTree{fanOut: []int{900, 1}, perPage: func(dir string) time.Duration {
		if dir == "/t/1" || dir == "/t/2" {
			return 3 * time.Second
		}
		return 0
	}}
	if roundTrips, err := tree.list(t, "", io.Discard); err != nil || roundTrips > 300 {
		t.Errorf("Run() = %v after %d round trips, want nil after at most 300", err, roundTrips)
	}
}

// The listing reads ahead for a fifth of the timeout, and then gives one page the whole timeout.
func TestRecursiveListingReportsAFrozenMemberInTime(t *testing.T) {
	tree := &distantTree{fanOut: []int{50, 1}, perPage: func(string) time.Duration { return time.Hour }}
	roundTrips, err := tree.list(t, "", io.Discard)
	if took := time.Duration(roundTrips-1) * roundTrip; !errors.Is(err, client.Unreachable) || took > 18*time.Second {
		t.Errorf("Run() = %v after %v, want unreachable within 18s", err, took)
	}
}

// A recursive listing with --at sends one request for each parent, and uses at most a fifth of a member's concurrent
// tree reads.
func TestListingThePastLeavesCapacityForOtherListings(t *testing.T) {
	const listings = 5
	tree := &distantTree{fanOut: []int{10, client.DefaultPage + 1}}
	if _, err := tree.list(t, "1", io.Discard); err != nil {
		t.Fatalf("with --at, Run() = %v, want nil", err)
	}
	if want := limits.MaxTreeReads / listings; tree.requests != 11 || tree.maxInFlight > want {
		t.Errorf("11 parents took %d requests, %d at once; want 11, and at most %d at once", tree.requests, tree.maxInFlight, want)
	}
}

// The listing continues past a znode that was deleted meanwhile. At an unreadable one it fails, after printing exactly
// the paths up to that znode.
func TestRecursiveListingSkipsADeletedZnodeAndFailsInOrder(t *testing.T) {
	tree := &distantTree{fanOut: []int{50, 1}, problems: map[string]wire.Problem{
		"/t/1": {Status: http.StatusNotFound, Code: wire.NoNode},
		"/t/3": {Status: http.StatusForbidden, Code: wire.NoAuth},
	}}
	var out strings.Builder
	const want = "/t/1\n/t/2\n/t/2/1\n/t/3\n"
	if _, err := tree.list(t, "", &out); !errors.Is(err, client.NoAuth) || out.String() != want {
		t.Errorf("Run() = %v with the output %q, want no_auth after %q", err, &out, want)
	}
}

// stalledPipe accepts some lines, then blocks for a minute, and then fails as if its reader had exited.
type stalledPipe struct{ lines int }

func (p *stalledPipe) Write(line []byte) (int, error) {
	if p.lines == 0 {
		time.Sleep(time.Minute)
		return 0, io.ErrClosedPipe
	}
	p.lines--
	return len(line), nil
}

// While its output is blocked, holt ls -R sends only a bounded number of requests ahead. When the write fails, it
// returns that error and leaves no request in flight.
func TestRecursiveListingStopsReadingWhenItsOutputStalls(t *testing.T) {
	tree := &distantTree{fanOut: []int{900, 1}}
	if _, err := tree.list(t, "", &stalledPipe{lines: 10}); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("Run() = %v, want the error of the output", err)
	}
	if tree.requests > 50 || tree.inFlight > 0 {
		t.Errorf("10 lines took %d requests, of which %d are in flight; want at most 50 and none", tree.requests, tree.inFlight)
	}
}
