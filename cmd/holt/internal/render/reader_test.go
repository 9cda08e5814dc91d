package render

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
)

// numbered repeats text n times, and replaces each # with the number of the repetition.
func numbered(text string, n int) string {
	var all strings.Builder
	for i := range n {
		all.WriteString(strings.ReplaceAll(text, "#", strconv.Itoa(i)))
	}
	return all.String()
}

// restrictToBob makes a znode unreadable for all other users.
func restrictToBob(t *testing.T, s *clienttest.Server, path string) {
	t.Helper()
	entries, _ := client.ParseACL("auth::cdrwa")
	if _, err := connect(t, s, "bob").SetACL(t.Context(), path, entries, client.Any()); err != nil {
		t.Errorf("restricting %s to bob: %v", path, err)
	}
}

func countRequests(s *clienttest.Server, prefix string) int {
	return len(slices.DeleteFunc(slices.Clone(s.Requests()), func(r *http.Request) bool { return !strings.HasPrefix(r.URL.Path, prefix) }))
}

func downloadedSubtree(s *clienttest.Server, path string) bool {
	return slices.ContainsFunc(s.Requests(), func(r *http.Request) bool {
		return r.URL.Query().Has("recursive") && slices.Contains(r.URL.Query()["path"], path)
	})
}

// Each template repeats one action 50 times. Render must produce the right text within the case's maximum numbers of watch
// streams and read requests.
func TestRenderLimitsItsRequests(t *testing.T) {
	const n = 50
	for _, c := range []struct {
		name, action, want string
		streams, reads     int // the maximum numbers of requests
	}{
		{"constants", `{{get "/n#" | parseInt}}`, "#", 2, 0},
		{"piped constants", `{{"/n#" | get | parseInt}}`, "#", 2, 0},
		{"defaults", `{{get "/unset#" "x"}}`, "x", 2, n},
		{"one repeated default", `{{get "/unset" "x"}}`, "x", 1, 1},
		{"constants in branches", `{{if exists "/d#"}}{{get "/n#"}}{{else}}{{get "/unset#"}}{{end}}`, "#", 3, 0},
		{"defaults and listings", `{{get "/unset#" "x"}}{{range ls "/d#"}}{{.}}{{end}}`, "xk", 3, n},
		{"documents", `{{(document "/d#").k}}`, "#", 1, n},
		{"computed defaults", `{{get (print "/unset" #) "x"}}`, "x", 2, n},
		{"paths from the data", `{{get (print "/d" (get "/n#") "/k")}}`, "#", 3, 0},
		{"computed values that cannot be guessed", `{{get (print "/n" #) | parseInt}}{{get (print "/unset" #) "x"}}`, "#x", 2, n},
		{"computed documents", `{{(document (print "/d" #)).k}}{{get "/unset#" "x"}}`, "#x", 2, 2 * n},
		{"optional listings", `{{if exists "/d#"}}{{ls "/d#"}}{{end}}`, "[k]", 2, 0},
		{"computed listings", `{{range print "/d" # | ls}}{{.}}{{end}}`, "k", 1, 0},
		{"variables", `{{$v := get "/n#" | parseInt}}{{$v}}`, "#", 2, 0},
		{"computed variables in blocks", `{{with print "/d" #}}{{$v := ls .}}{{$v}}{{end}}`, "[k]", 1, 0},
		{"assignments", `{{$v := ""}}{{$v = get (print "/n" #)}}{{$v}}`, "#", 2, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, caller := newServer(t, strings.Fields(numbered("/n#=# /d#= /d#/k=# ", n))...)
			if got, want := textOf(t, caller, mustParse(t, numbered(c.action, n))), numbered(c.want, n); got != want {
				t.Errorf("Render() = %q, want %q", got, want)
			}
			streams := countRequests(s, "/v1/watch")
			reads := countRequests(s, "/v1/znodes") + countRequests(s, "/v1/documents")
			if streams > c.streams || reads > c.reads {
				t.Errorf("Render() used %d streams and %d reads, want at most %d and %d", streams, reads, c.streams, c.reads)
			}
		})
	}
}

func TestRenderSendsZnodeAndDocumentReadsConcurrently(t *testing.T) {
	const early, n = 1 + 2 + 4, 8 // the sizes of the first batches
	for _, action := range []string{`{{exists "/unset#"}}`, `{{(document "/d#").k}}`, `{{$d := document "/d#"}}`} {
		s, c := newServer(t, strings.Fields(numbered("/d#= /d#/k=# ", early+n))...)
		allArrived := make(chan struct{})
		var arrived atomic.Int64
		var paths sync.Map // A retry does not count.
		s.Before(func(_ http.ResponseWriter, r *http.Request) {
			if !strings.HasPrefix(r.URL.Path, "/v1/znodes") && !strings.HasPrefix(r.URL.Path, "/v1/documents") {
				return
			}
			if _, seen := paths.LoadOrStore(r.URL.Path, true); !seen && arrived.Add(1) == early+n {
				close(allArrived)
			}
			if arrived.Load() > early {
				select {
				case <-allArrived:
				case <-r.Context().Done():
				}
			}
		})
		if _, err := mustParse(t, numbered(action, early+n)).Render(t.Context(), c, client.Local); err != nil {
			t.Errorf("Render(%s) = %v, want success from a server that responds once the last %d reads have arrived", action, err, n)
		}
	}
}

// slowDocuments is a transport on which each document takes seven seconds if it has the link to itself. One
// attempt after the first concurrent batch stalls, as if it had reached a silent member.
type slowDocuments struct {
	server http.Handler
	link   testutil.SlowLink
	reads  atomic.Int64
}

func (d *slowDocuments) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithTimeout(r.Context(), time.Millisecond) // This ends a watch after its initial state.
	defer cancel()
	w := httptest.NewRecorder()
	d.server.ServeHTTP(w, httptest.NewRequestWithContext(ctx, r.Method, r.URL.String(), nil))
	response := w.Result()
	response.Request = r
	response.Header["Etag"] = response.Header["ETag"] //nolint:staticcheck // A real transport canonicalizes the name.
	if strings.HasPrefix(r.URL.Path, "/v1/documents") {
		duration := 7 * time.Second
		if d.reads.Add(1) == 4 {
			duration = time.Hour
		}
		response.Body = d.link.Carry(r.Context(), response.Body, duration)
	}
	return response, nil
}

func TestRenderReadsDocumentsOnASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 8
		node := apitest.NewNode()
		defer node.Close()
		api, err := node.Config().NewAPI()
		if err != nil {
			t.Fatal(err)
		}
		transport := &slowDocuments{server: api.Handler()}
		c, err := client.New(client.Config{Endpoints: []string{"127.0.0.1:1"}, HTTP: &http.Client{Transport: transport}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		for z := range strings.FieldsSeq(numbered("/d#= /d#/k=# ", n)) {
			if _, err := node.Propose(t.Context(), &znode.Txn{Ops: []znode.Op{create(z)}}); err != nil {
				t.Fatal(err)
			}
		}
		if got, want := textOf(t, c, mustParse(t, numbered(`{{(document "/d#").k}}`, n))), numbered("#", n); got != want {
			t.Errorf("Render() = %q, want %q", got, want)
		}
	})
}

// countDownloads returns the number of snapshots and previews that have named a path.
func countDownloads(s *clienttest.Server, path string) int {
	return len(slices.DeleteFunc(slices.Clone(s.Requests()), func(r *http.Request) bool { return !slices.Contains(r.URL.Query()["path"], path) }))
}

// A template lists twenty znodes, each after a document read that it must wait for. Render produces the right text, and
// does not download the first subtree again for each later listing.
func TestTwentySequentialListingsDownloadTheFirstSubtreeAtMostFourTimes(t *testing.T) {
	const n = 20
	s, c := newServer(t, strings.Fields(numbered("/d#= /d#/k=# ", n))...)
	got := textOf(t, c, mustParse(t, `{{$v := ""}}`+numbered(`{{$v = document (print "/d" #)}}{{$v.k}}{{ls (print "/d" #)}}`, n)))
	if want := numbered("#[k]", n); got != want {
		t.Errorf("Render() = %q, want %q", got, want)
	}
	if got := countDownloads(s, "/d0"); got > 4 {
		t.Errorf("Render() downloaded the first subtree %d times, want at most 4", got)
	}
}

func TestValuesInABranchThatIsNotTakenAreNotDownloaded(t *testing.T) {
	s, c := newServer(t, "/env=dev", "/big=")
	got := textOf(t, c, mustParse(t, `{{if ne (get "/env") "dev"}}{{get "/big"}}{{end}}ok`))
	if downloads := countDownloads(s, "/big"); got != "ok" || downloads > 0 {
		t.Errorf("Render() = %q after %d downloads of /big, want ok after none", got, downloads)
	}
}

// A template lists a missing znode and then one that the caller may not read. Render must report the first error, no_node.
func TestALaterDenialDoesNotReplaceTheFirstError(t *testing.T) {
	s, c := newServer(t, "/secret=", "/secret/open=")
	restrictToBob(t, s, "/secret")
	tmpl := mustParse(t, `{{ls "/secret/open"}}{{ls "/unset"}}{{ls "/secret"}}`)
	if _, err := tmpl.Render(t.Context(), c, client.Local); !errors.Is(err, client.NoNode) {
		t.Errorf("Render() = %v, want no_node for /unset", err)
	}
}

// Render fails with no_auth at the first znode that the caller may not read. It neither checks the later unreadable znodes
// nor downloads the subtree of a later path.
func TestRenderStopsAtTheFirstDenial(t *testing.T) {
	const n = 20
	s, c := newServer(t, strings.Fields("/a= /dir= "+numbered("/secret#= ", n))...)
	for p := range strings.FieldsSeq(numbered("/secret# ", n)) {
		restrictToBob(t, s, p)
	}
	tmpl := mustParse(t, `{{get "/a"}}{{ls "/dir"}}`+numbered(`{{get "/secret#" ""}}`, n)+`{{exists "/"}}`)
	if _, err := tmpl.Render(t.Context(), c, client.Local); !errors.Is(err, client.NoAuth) || !strings.Contains(err.Error(), "/secret0") {
		t.Errorf("Render() = %v, want no_auth for /secret0", err)
	}
	if later := countRequests(s, "/v1/znodes/secret") - countRequests(s, "/v1/znodes/secret0"); later > 0 {
		t.Errorf("Render() checked later paths %d times, want no check after the denial", later)
	}
	if downloadedSubtree(s, "/") {
		t.Error("Render() downloaded the subtree of a path that follows the denial")
	}
}

// A path in a part of the template that is not executed causes no error, even if it is invalid or unreadable. Its subtree is
// not downloaded, and it is not recorded for Wait to watch.
func TestABranchThatIsNotTakenHasNoEffect(t *testing.T) {
	for name, branch := range map[string]string{
		"a znode with descendants": `{{if exists "/unset"}}{{get "/big"}}{{end}}`,
		"a subtree":                `{{if exists "/a"}}{{else}}{{tree "/big"}}{{document "/big"}}{{end}}`,
		"the default of a path":    `{{$_ := ls (get "/link" "/big")}}`,
		"a skipped argument":       `{{$_ := or (get "/a") (ls "/big")}}{{$_ := and false (ls "/big")}}`,
		"the rest of a loop":       `{{range 1}}{{$_ := ls "/a"}}{{if true}}{{break}}{{end}}{{ls "/big"}}{{end}}`,
		"an assigned condition":    `{{$v := true}}{{if not (ls "/dir")}}{{$v = false}}{{end}}{{if $v}}{{ls "/big"}}{{end}}`,
		"a computed break":         `{{range 1}}{{if not (ls "/dir")}}{{break}}{{end}}{{ls "/big"}}{{end}}`,
		"an unused definition":     `{{define "unused"}}{{ls "/big"}}{{get "/big"}}{{end}}`,
		"an unreadable znode":      `{{if false}}{{get "/secret"}}{{end}}`,
		"invalid paths":            `{{if false}}{{get "big"}}{{get "/holt/x"}}{{ls "//"}}{{end}}`,
		"too many paths":           `{{if false}}` + numbered(`{{get "/unset#"}}`, 5*MaxPaths) + `{{end}}`,
	} {
		t.Run(name, func(t *testing.T) {
			s, c := newServer(t, "/a=1", "/b=2", "/link=/dir", "/dir=", "/big=", "/big/child=", "/secret=")
			restrictToBob(t, s, "/secret")
			tmpl := mustParse(t, `{{get "/a"}}`+branch+`{{ls "/dir"}}{{get "/b"}}`)
			if got := textOf(t, c, tmpl); got != "1[]2" {
				t.Errorf("Render() = %q, want 1[]2", got)
			}
			if downloadedSubtree(s, "/big") {
				t.Error("Render() downloaded the subtree /big, which the template does not read")
			}
			if tmpl.used["/big"] != 0 || tmpl.used["/secret"] != 0 || tmpl.skipUnreadable {
				t.Errorf("Wait would watch %v with skipUnreadable=%t, want only the paths that were read", tmpl.used, tmpl.skipUnreadable)
			}
		})
	}
}

// If a template's condition calls exists on an unreadable znode, Render fails with no_auth. It does not download the subtree
// that the template would read if the znode were missing.
func TestAnUnreadableZnodeDoesNotSelectABranch(t *testing.T) {
	s, c := newServer(t, "/a=", "/secret=", "/big=")
	restrictToBob(t, s, "/secret")
	s.Before(func(http.ResponseWriter, *http.Request) { s.Apply(set("/a", "")) }) // Each request sees another zxid.
	tmpl := mustParse(t, `{{get "/unset" ""}}`+"\n"+`{{if not (exists "/secret")}}{{tree "/big"}}{{end}}`)
	for range 2 {
		if _, err := tmpl.Render(t.Context(), c, client.Local); !errors.Is(err, client.NoAuth) || !strings.Contains(err.Error(), "t:2:") {
			t.Errorf("Render() = %v, want no_auth in line 2", err)
		}
	}
	if downloadedSubtree(s, "/big") {
		t.Error("Render() downloaded the subtree /big, as if /secret were missing")
	}
}

// A znode that was missing is created with a restrictive ACL during Render. Render must fail with no_auth instead of using
// the default value.
func TestAMissingZnodeIsCheckedAgainForALaterSnapshot(t *testing.T) {
	s, c := newServer(t, "/dir=")
	var once sync.Once
	s.Before(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("recursive") {
			once.Do(func() {
				s.Apply(create("/late="))
				restrictToBob(t, s, "/late")
			})
		}
	})
	if _, err := mustParse(t, `{{get "/late" ""}}{{ls "/dir"}}`).Render(t.Context(), c, client.Local); !errors.Is(err, client.NoAuth) {
		t.Errorf("Render() = %v, want no_auth for the znode that was created before the last snapshot", err)
	}
}

// All rendered values belong to the zxid that Render reports, although the znodes change before each of its watch requests.
func TestAResultContainsNoDataFromEarlierRequests(t *testing.T) {
	s, c := newServer(t, "/a=0", "/b=0", "/doc=", "/doc/n=0")
	s.Before(func(_ http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/watch") {
			next := fmt.Sprint(uint64(s.State().Zxid) + 1)
			s.Apply(set("/a", next), set("/b", next), set("/doc/n", next))
		}
	})
	result, err := mustParse(t, `{{(document "/doc").n}} {{get "/a"}} {{get "/b"}}`).Render(t.Context(), c, client.Local)
	if err != nil {
		t.Fatalf("while the znodes change, Render() = %v, want nil", err)
	}
	if want := fmt.Sprintf("%d %[1]d %[1]d", result.Zxid); string(result.Text) != want {
		t.Errorf("Render() = %q, want %q", result.Text, want)
	}
}

// The server rejects every watch request that names a certain path. Render still succeeds, because the template reads
// that path only in a branch that is not taken.
func TestRenderSucceedsIfAnUnneededPathIsRejected(t *testing.T) {
	s, c := newServer(t, "/a=1", "/b=2")
	s.Before(func(w http.ResponseWriter, r *http.Request) {
		if slices.Contains(r.URL.Query()["path"], "/rejected") {
			w.WriteHeader(http.StatusRequestURITooLong)
		}
	})
	if got := textOf(t, c, mustParse(t, `{{get "/a"}}{{get "/b"}}{{if false}}{{get "/rejected"}}{{end}}`)); got != "12" {
		t.Errorf("Render() = %q, want 12", got)
	}
}

// A template that reads MaxPaths separate paths is rendered, and one that reads one more fails with an error about the
// limit.
func TestRenderReadsAtMostMaxPaths(t *testing.T) {
	_, c := newServer(t, strings.Fields(numbered("/n#= ", MaxPaths+1))...)
	if got := textOf(t, c, mustParse(t, numbered(`{{get "/n#"}}`, MaxPaths))); got != "" {
		t.Errorf("with MaxPaths paths, Render() = %q, want an empty text", got)
	}
	if got := textOf(t, c, mustParse(t, numbered(`{{get "/n#"}}`, MaxPaths+1))); !strings.Contains(got, "more than 1024 separate paths") {
		t.Errorf("with one more path, Render() = %q, want an error about the limit", got)
	}
}
