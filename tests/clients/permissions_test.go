package clients

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
)

// unreadableHold is a part of the warning of a holder that may not read its queue entry.
const unreadableHold = "lacks the read permission"

// rootDigest is the digest of the user root with the password root.
const rootDigest = "root:hQGiqqixK7L/dR10Eg82ID1r0ekqL0aINabgHUTzfCE="

// grantor gives the anonymous drivers their permissions.
type grantor struct {
	*client.Client // logs in as the superuser
	t              *testing.T
}

func (g grantor) grant(path, perms string) {
	g.t.Helper()
	_, err := g.SetPolicy(g.t.Context(), path, []wire.ACLEntry{{Scheme: "world", ID: "anyone", Perms: perms}})
	check(g.t, err)
}

// deleteHolder deletes the only entry of a lock, as an operator would.
func (g grantor) deleteHolder(lock string) {
	g.t.Helper()
	queue, err := g.Children(g.t.Context(), lock, client.ChildrenQuery{})
	check(g.t, err)
	if len(queue.Children) != 1 {
		g.t.Fatalf("the lock %s has %d entries, want 1", lock, len(queue.Children))
	}
	_, err = g.Delete(g.t.Context(), lock+"/"+queue.Children[0].Name, client.Any())
	check(g.t, err)
}

// In each client, a lock holder without the read permission warns once, and notices that its entry is deleted. A deleted
// registration is recreated without that permission. Both repeat a denied read at most once a minute. After a single denial or a
// rejected login, a holder does not warn, and still notices that its lock has been deleted.
func TestLocksAndRegistrationsWithoutTheReadPermission(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewCluster(t, 1, harness.Env{"HOLT_SUPER": rootDigest}).Start().Members[0]
	root, err := client.New(client.Config{Endpoints: []string{m.URL}, User: "root", Password: "root"})
	check(t, err)
	t.Cleanup(root.Close)
	// The subtests mostly sleep, so they run concurrently and count as one parallel test.
	var subtests sync.WaitGroup
	defer subtests.Wait()
	for _, language := range implementations {
		for name, scenario := range map[string]func(*driver, grantor, string){
			"lock": holderWithoutReadWarns, "interruption": holderOutlastsABriefDenial, "registration": registrationNeedsNoRead,
			"login": holderOutlastsARejectedLogin,
		} {
			run := func(t *testing.T) {
				scenario(startDriver(t, language, []*harness.Member{m}, callTimeout, steadySession), grantor{root, t}, "/"+language+"-"+name)
			}
			subtests.Go(func() { t.Run(language+" "+name, run) })
		}
	}
}

// A lock whose release is denied for a while becomes free afterwards, although its session stays open. The client waits
// longer after each denial.
func TestADeniedReleaseIsRepeated(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	forEachLanguage(t, func(t *testing.T, language string) {
		const denials = 3
		path := "/" + language
		d := startDriver(t, language, []*harness.Member{m}, time.Minute, 10*time.Minute)
		var attempts atomic.Int64
		times := make(chan time.Time, denials+1)
		d.proxies.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if r.Method == http.MethodDelete {
				n := attempts.Add(1)
				if n <= denials+1 {
					times <- time.Now()
				}
				if n <= denials {
					refuse(w, http.StatusForbidden, "no_auth", "")
					return
				}
			}
			next.ServeHTTP(w, r)
		})
		d.send("release", path)
		d.await("released", 1)
		d.eventually("has left the queue", func() bool {
			_, _, entries := m.Get("/v1/children" + path)
			return !strings.Contains(entries, "-lock-")
		})
		for range denials - 1 {
			<-times
		}
		lastDenial := <-times
		if pause := (<-times).Sub(lastDenial); pause < 1900*time.Millisecond {
			t.Errorf("the release was repeated %v after its denial number %d, want at least 2 s", pause, denials)
		}
	})
}

// countReads counts the driver's reads and watches of a subtree from now on.
func (d *driver) countReads(path string) *atomic.Int64 {
	var reads atomic.Int64
	d.proxies.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
		if isRead && strings.Contains(r.URL.Path+r.URL.Query().Get("path"), path) {
			reads.Add(1)
		}
		next.ServeHTTP(w, r)
	})
	return &reads
}

// requireRareReads checks that a driver which was denied at the given time repeats each of its reads at most once a minute.
func (d *driver) requireRareReads(reads *atomic.Int64, each int64, since time.Time) {
	d.t.Helper()
	time.Sleep(steadySession + 2*time.Second) // After other errors, a client asks again within the session timeout.
	if got, most := reads.Load(), each*(1+int64(time.Since(since)/time.Minute)); got > most {
		d.t.Errorf("%d reads were denied within %v, want at most %d", got, time.Since(since), most)
	}
}

func holderWithoutReadWarns(d *driver, root grantor, path string) {
	root.grant(path, "cd")
	began := time.Now()
	reads := d.countReads(path)
	locks := []string{path + "/a", path + "/b"}
	if d.language == "command" { // Each subcommand is a client of its own.
		locks = locks[:1]
	}
	for i, lock := range locks {
		d.send("lock", lock)
		d.await("held", i+1)
	}
	d.eventually("has warned", func() bool { return d.log.Has(unreadableHold) && reads.Load() >= int64(len(locks)) })
	d.requireRareReads(reads, int64(len(locks)), began)
	if n := strings.Count(d.log.String(), unreadableHold); n != 1 {
		d.t.Errorf("the client warned %d times, want once", n)
	}
	root.deleteHolder(locks[len(locks)-1]) // This also shows that the holder's probes have released nothing.
	d.await("lost", 1)
}

// brokenAfterOpen breaks a stream once it has started, and passes any other response on.
type brokenAfterOpen struct{ http.ResponseWriter }

func (w brokenAfterOpen) Write(p []byte) (int, error) {
	n, err := w.ResponseWriter.Write(p)
	if strings.Contains(string(p), "event: open") {
		_ = http.NewResponseController(w.ResponseWriter).Flush() // The client then reconnects in any case.
		return n, io.ErrClosedPipe
	}
	return n, err
}

func holderOutlastsABriefDenial(d *driver, root grantor, path string) {
	root.grant(path, "crd")
	var served, denied atomic.Bool
	d.proxies.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		isRead := r.Method == http.MethodGet && strings.Contains(r.URL.Path+r.URL.Query().Get("path"), path)
		switch {
		case isRead && !served.Swap(true):
			next.ServeHTTP(brokenAfterOpen{w}, r)
		case isRead && !denied.Swap(true):
			refuse(w, http.StatusForbidden, "no_auth", "")
		default:
			next.ServeHTTP(w, r)
		}
	})
	d.requireNoticedDeletion(root, path, &denied)
}

// A 403 that follows a 401 does not show that the holder lacks a permission, because its credentials may be changing.
func holderOutlastsARejectedLogin(d *driver, root grantor, path string) {
	root.grant(path, "crd")
	var rejected, denied atomic.Bool
	d.proxies.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		isRead := r.Method == http.MethodGet && strings.Contains(r.URL.Path+r.URL.Query().Get("path"), path)
		switch {
		case isRead && !rejected.Swap(true):
			refuse(w, http.StatusUnauthorized, "auth_failed", "")
		case isRead && !denied.Swap(true):
			refuse(w, http.StatusForbidden, "no_auth", "")
		default:
			next.ServeHTTP(w, r)
		}
	})
	d.requireNoticedDeletion(root, path, &denied)
}

// requireNoticedDeletion takes a lock, and deletes its queue entry once a read was denied. The holder must notice that
// without a warning.
func (d *driver) requireNoticedDeletion(root grantor, path string, denied *atomic.Bool) {
	d.send("lock", path)
	d.await("held", 1)
	d.eventually("was denied", denied.Load)
	root.deleteHolder(path)
	d.await("lost", 1)
	if d.log.Has(unreadableHold) {
		d.t.Error("after a single denial, the holder warned that it lacks the read permission, want no warning")
	}
}

func registrationNeedsNoRead(d *driver, root grantor, path string) {
	root.grant(path, "cd")
	instance := path + "/instance"
	exists := func() bool {
		_, err := root.Stat(d.t.Context(), instance, client.Local)
		return err == nil
	}
	d.send("register", instance)
	d.await("registered", 1)
	d.eventually("has registered", exists)
	_, err := root.Delete(d.t.Context(), instance, client.Any())
	check(d.t, err)
	d.eventually("has registered again", exists)
	d.requireRareReads(d.countReads(path), 1, time.Now())
}
