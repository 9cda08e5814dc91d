package ui

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/httpapi/wire"
	"holt/tests/harness"
)

// site is a member, and the user who works in its subtree /app.
type site struct {
	*harness.Member
	t    *testing.T
	user string        // "" on an open cluster
	jobs *atomic.Int64 // finished by the application; nil if none runs
}

// securedSite starts a member that requires logins, and whose policies give the user ann nothing but /app.
func securedSite(t *testing.T) site {
	t.Helper()
	m := serveWithAccounts(t, harness.Env{"HOLT_REQUIRE_LOGIN": "true"})
	send(t, m, "root", "PUT", "/v1/users/ann", `{"password":"secret-of-ann","groups":["pay"]}`)
	send(t, m, "root", "PUT", "/v1/policies/", `{"acl":[{"scheme":"group","id":"ops","perms":"cdrwa"}]}`)
	send(t, m, "root", "PUT", "/v1/policies/app", `{"acl":[{"scheme":"group","id":"pay","perms":"cdrw"}]}`)
	return site{Member: m, t: t, user: "ann"}
}

// onEachSite runs a scenario on an open and quiet cluster, and as a team member beside an application on a secured one.
// The long tier also runs it with a keyboard on a phone.
func onEachSite(t *testing.T, scenario func(t *testing.T, s site, o Options)) {
	byMouseAndKeyboard(t, func(t *testing.T, o Options) { scenario(t, site{Member: serve(t, nil), t: t}, o) })
	t.Run("secured", func(t *testing.T) {
		s := securedSite(t)
		s.startApplication()
		scenario(t, s, Options{})
	})
}

// startApplication writes, locks and works on a queue in /app/tasks until the test ends.
func (s *site) startApplication() {
	t, ctx := s.t, s.t.Context()
	c, err := client.New(client.Config{Endpoints: []string{s.URL}, User: s.user, Password: "secret-of-" + s.user})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	session, err := c.OpenSession(ctx, 5*time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(session.Leave)
	s.jobs = new(atomic.Int64)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for ctx.Err() == nil {
			if err := runJob(ctx, session, s.jobs.Load()); err != nil && ctx.Err() == nil {
				t.Errorf("the application failed: %v", err)
				return
			}
			s.jobs.Add(1)
		}
	})
	s.awaitJob()
}

func runJob(ctx context.Context, session *client.Session, number int64) error {
	const workTime = 200 * time.Millisecond
	queue := recipes.NewQueue(session, "/app/tasks/jobs")
	if _, err := queue.Put(ctx, []byte("sweep")); err != nil {
		return err
	}
	item, err := queue.Take(ctx, time.Minute)
	if err != nil {
		return err
	}
	lock, err := session.Lock(ctx, "/app/tasks/lock", client.LockOptions{})
	if err != nil {
		return err
	}
	<-time.After(workTime)
	_, err = session.Client().Put(ctx, "/app/tasks/count", fmt.Append(nil, number), client.Any())
	return errors.Join(err, lock.Unlock(ctx), item.Done(ctx))
}

// awaitJob waits until the application, if there is one, has begun and finished another job.
func (s site) awaitJob() {
	s.t.Helper()
	if s.jobs == nil {
		return
	}
	want := s.jobs.Load() + 2
	harness.Eventually(s.t, Patience, "the application finishes a job", func() bool { return s.jobs.Load() >= want })
}

// open shows a znode to the site's user.
func (s site) open(path string, o Options) *Page {
	s.t.Helper()
	p := chromium.Open(s.t, s.URL+"/ui/#/tree"+path, o)
	if s.user != "" {
		p.See("This cluster requires a login")
		signInAs(p, s.user)
	}
	return p
}

func (s site) send(method, target, body string) string {
	s.t.Helper()
	return send(s.t, s.Member, s.user, method, target, body)
}

func (s site) put(path, data string) {
	s.t.Helper()
	s.send("PUT", "/v1/znodes"+path+"?parents=true", data)
}

func (s site) wantData(path, want string) {
	s.t.Helper()
	if got := s.send("GET", "/v1/znodes"+path, ""); got != want {
		s.t.Fatalf("%s has the data %q, want %q", path, got, want)
	}
}

func (s site) wantDocument(path, want string) {
	s.t.Helper()
	if got := s.send("GET", "/v1/documents"+path, ""); got != want+"\n" {
		s.t.Fatalf("the document %s is %s, want %s", path, got, want)
	}
}

// mzxid returns the zxid of the last write to a znode.
func (s site) mzxid(path string) string {
	s.t.Helper()
	var z struct{ Stat wire.Stat }
	if err := json.Unmarshal([]byte(s.send("GET", "/v1/znodes"+path+"?format=json", "")), &z); err != nil {
		s.t.Fatal(err)
	}
	return fmt.Sprint(z.Stat.Mzxid)
}
