package clients

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
)

// goDriverVariable is the environment variable that turns the test binary into the driver of the Go client.
const goDriverVariable = "HOLT_TEST_DRIVER"

// goDriverPause is the time between two writes, and the time for which a contender holds the lock.
const goDriverPause = 50 * time.Millisecond

// goDriver implements the commands that are described at driver.
type goDriver struct {
	*client.Client
	sessionTimeout time.Duration
	stopped        atomic.Bool
	holding        atomic.Pointer[func() bool]
	joined         atomic.Pointer[client.Session]
	followed       atomic.Pointer[map[string]*goLiveValue]
}

func runGoDriver() {
	timeout, err1 := time.ParseDuration(os.Args[2] + "ms")
	sessionTimeout, err2 := time.ParseDuration(os.Args[3] + "ms")
	c, err3 := client.New(client.Config{
		Endpoints: strings.Split(os.Args[1], ","), Timeout: timeout, SilenceTimeout: timeout * 2 / 3, Logger: slog.Default(),
	})
	if err := errors.Join(err1, err2, err3); err != nil {
		panic(err)
	}
	d := &goDriver{Client: c, sessionTimeout: sessionTimeout}
	commands := map[string]func(context.Context, string) error{
		"session": d.session, "watch": d.watch, "append": d.appendChild, "get": d.get, "write": d.write,
		"lock": d.lock, "held": d.held, "release": d.release, "contend": d.contend, "stop": d.stop, "submit": d.submit,
		"live": d.live, "document": d.document, "register": d.register, "elect": d.elect, "leader": d.leader, "members": d.members, "events": d.events,
		"put": d.put, "remove": d.remove, "join": d.join, "leave": d.leave, "echo": d.echo, "attempt": d.attempt,
		"follow": d.follow, "peek": d.peek, "fresh": d.fresh, "step": d.step, "first": d.peek, "hurry": d.hurry,
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		name, path, _ := strings.Cut(lines.Text(), " ")
		go func() {
			if err := commands[name](context.Background(), path); err != nil {
				fmt.Fprintln(os.Stderr, err)
				say("failed", name, string(client.CodeOf(err)))
			}
		}()
	}
}

func say(words ...any) { fmt.Fprintln(os.Stdout, words...) }

func (d *goDriver) session(ctx context.Context, path string) error {
	s, err := d.OpenSession(ctx, d.sessionTimeout)
	if err != nil {
		return err
	}
	if _, err := s.Client().Create(ctx, path, nil, client.Ephemeral); err != nil {
		return err
	}
	say("session")
	<-s.Lost()
	say("expired", time.Now().Format(time.TimeOnly), s.Err())
	return nil
}

func (d *goDriver) watch(ctx context.Context, path string) error {
	for m, err := range d.Watch(ctx, client.WatchOptions{Paths: []string{path}, Recursive: true}) {
		switch {
		case err != nil:
			return err
		case m.Kind == client.Open:
			say("watching")
		case m.Kind == client.Reset:
			say("reset")
		}
		for _, e := range m.Events {
			if e.Type == "NodeCreated" {
				say("created", e.Path)
			}
		}
	}
	return nil
}

func (d *goDriver) appendChild(ctx context.Context, path string) error {
	created, err := d.Create(ctx, path+"/n-", nil, client.PersistentSequential)
	if err == nil {
		say("appended", created.Path)
	}
	return err
}

func (d *goDriver) submit(ctx context.Context, key string) error {
	if key == "new" {
		key = ""
	}
	_, err := d.Keyed(key).Create(ctx, "/submitted/n-", nil, client.PersistentSequential)
	if failed, ok := errors.AsType[*client.Error](err); ok && failed.Code() == client.OutcomeUnknown {
		say("unsettled", failed.Key)
		return nil
	}
	if err == nil {
		say("submitted")
	}
	return err
}

func (d *goDriver) get(ctx context.Context, path string) error {
	z, err := d.Get(ctx, path, client.Local)
	if err == nil {
		say("got", string(z.Data))
	}
	return err
}

func (d *goDriver) write(ctx context.Context, path string) error {
	for n := 0; !d.stopped.Load(); n++ {
		time.Sleep(goDriverPause)
		created, err := d.Create(ctx, path+"/n-", []byte(strconv.Itoa(n)), client.PersistentSequential)
		if errors.Is(err, client.OutcomeUnknown) {
			say("unknown", n)
		}
		if err != nil {
			continue
		}
		say("wrote", n, created.Path)
		if _, err := d.Get(ctx, created.Path, client.Local); errors.Is(err, client.NoNode) {
			say("stale", n)
		}
	}
	say("stopped")
	return nil
}

func (d *goDriver) lock(ctx context.Context, path string) error {
	s, err := d.OpenSession(ctx, d.sessionTimeout)
	if err != nil {
		return err
	}
	lock, err := s.Lock(ctx, path, client.LockOptions{})
	if err != nil {
		return err
	}
	d.holding.Store(new(func() bool { return s.Err() == nil && lock.Context().Err() == nil }))
	say("held", lock.Token)
	<-lock.Context().Done()
	say("lost", time.Now().UnixMicro(), context.Cause(lock.Context()))
	return nil
}

func (d *goDriver) held(context.Context, string) error {
	say("holding", (*d.holding.Load())())
	return nil
}

func (d *goDriver) release(ctx context.Context, path string) error {
	s, err := d.OpenSession(ctx, d.sessionTimeout)
	if err != nil {
		return err
	}
	lock, err := s.Lock(ctx, path, client.LockOptions{})
	if err == nil {
		say("released", lock.Unlock(ctx))
	}
	return err
}

func (d *goDriver) contend(ctx context.Context, path string) error {
	s, err := d.OpenSession(ctx, d.sessionTimeout)
	if err != nil {
		return err
	}
	for !d.stopped.Load() {
		lock, err := s.Lock(ctx, path, client.LockOptions{})
		if err != nil {
			return err
		}
		start := time.Now().UnixMicro()
		time.Sleep(goDriverPause)
		end := time.Now().UnixMicro()
		if err := s.Err(); err != nil {
			return err
		}
		say("hold", lock.Token, start, end)
		for s.Err() == nil {
			if err := lock.Unlock(ctx); err == nil || errors.Is(err, client.NoNode) {
				break
			}
		}
	}
	say("stopped")
	return nil
}

func (d *goDriver) stop(context.Context, string) error {
	d.stopped.Store(true)
	return nil
}

func (d *goDriver) live(ctx context.Context, path string) error {
	return showValue(recipes.FollowValue(ctx, d.Client, path, func(data []byte) (string, error) { return string(data), nil }))
}

func (d *goDriver) document(ctx context.Context, path string) error {
	return showValue(recipes.LiveDocument(ctx, d.Client, path, func(release struct{ A, B string }) (string, error) {
		say(map[bool]string{true: "parsed", false: "failed"}[release.A == release.B], release.A, release.B)
		_, err := strconv.Atoi(release.A)
		return release.A, err
	}))
}

func showValue(value *recipes.Value[string], err error) error {
	if err != nil {
		return err
	}
	for printed := ""; ; time.Sleep(goDriverPause) {
		state := value.Get() + " current"
		if value.Err() != nil {
			state = value.Get() + " stale"
		}
		if state != printed {
			say("value", state)
			printed = state
		}
	}
}

func (d *goDriver) register(ctx context.Context, path string) error {
	slash := strings.LastIndex(path, "/")
	_, err := recipes.Register(ctx, d.Client, path[:slash], recipes.Member{Name: path[slash+1:]}, "", d.sessionTimeout)
	if err == nil {
		say("registered")
	}
	return err
}

func (d *goDriver) elect(ctx context.Context, path string) error {
	return recipes.Lead(ctx, d.Client, path, client.LockOptions{Data: []byte("go")}, d.sessionTimeout, func(_ context.Context, held *client.Held) error {
		start := time.Now().UnixMicro()
		time.Sleep(goDriverPause)
		say("elected", held.Token, start, time.Now().UnixMicro())
		return nil
	})
}

func (d *goDriver) leader(ctx context.Context, path string) error {
	for leader, err := range d.Leaders(ctx, path) {
		if err != nil {
			return err
		}
		say("leader", leader.Token, string(leader.Data))
	}
	return nil
}

func (d *goDriver) members(ctx context.Context, path string) error {
	group, err := recipes.FollowMembers(ctx, d.Client, path)
	if err != nil {
		return err
	}
	for {
		changed := group.Changed()
		words := []any{"members"}
		for _, m := range group.List() {
			words = append(words, m.Name+"="+string(m.Data))
		}
		say(words...)
		<-changed
	}
}

func (d *goDriver) events(ctx context.Context, path string) error {
	types := map[string]string{"NodeCreated": "created", "NodeDataChanged": "changed", "NodeDeleted": "deleted"}
	for m, err := range d.Watch(ctx, client.WatchOptions{Paths: []string{path}, Recursive: true, Data: true}) {
		switch {
		case err != nil:
			return err
		case m.Kind == client.Open:
			say("subscribed")
		case m.Kind == client.Reset:
			say("event", m.Zxid, "reset")
			continue
		}
		for _, e := range m.Events {
			if e.Data == nil {
				e.Data = []byte("?")
			}
			say("event", m.Zxid, types[e.Type], e.Path, string(e.Data))
		}
	}
	return nil
}

func sayDone(err error) error {
	if err == nil {
		say("done")
	}
	return err
}

func sayIfLate(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		say("late")
		return nil
	}
	return err
}

func (d *goDriver) put(ctx context.Context, arguments string) error {
	path, data, _ := strings.Cut(arguments, " ")
	_, err := d.Put(ctx, path, []byte(data), client.Any())
	return sayDone(err)
}

func (d *goDriver) remove(ctx context.Context, path string) error {
	_, err := d.Delete(ctx, path, client.Any())
	return sayDone(err)
}

func (d *goDriver) join(ctx context.Context, path string) error {
	s, err := d.OpenSession(ctx, d.sessionTimeout)
	if err != nil {
		return err
	}
	d.joined.Store(s)
	_, err = s.Client().Create(ctx, path, nil, client.Ephemeral)
	return sayDone(err)
}

func (d *goDriver) leave(ctx context.Context, _ string) error {
	return sayDone(d.joined.Load().Close(ctx))
}

func (d *goDriver) echo(ctx context.Context, path string) error {
	_, err := recipes.FollowValue(ctx, d.Client, path, func(data []byte) (*client.Written, error) {
		return d.Put(ctx, path+"-echo", data, client.Any())
	})
	return sayDone(err)
}

func (d *goDriver) attempt(ctx context.Context, path string) error {
	s, err := d.OpenSession(ctx, d.sessionTimeout)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	_, err = s.Lock(ctx, path, client.LockOptions{})
	return sayIfLate(err)
}

// goLiveValue is a group, a value or a document of the command "follow".
type goLiveValue struct {
	catchUp func(context.Context) error
	changed func() <-chan struct{}
	text    func() string
	stepped atomic.Pointer[string] // the text at the last step; nil before the first
}

func (d *goDriver) follow(ctx context.Context, path string) error {
	group, err1 := recipes.FollowMembers(ctx, d.Client, path+"/group")
	value, err2 := recipes.FollowValue(ctx, d.Client, path+"/value", func(data []byte) (string, error) { return string(data), nil })
	document, err3 := recipes.LiveDocument(ctx, d.Client, path+"/document", func(keys struct{ A string }) (string, error) { return keys.A, nil })
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	listGroup := func() string {
		var words []string
		for _, m := range group.List() {
			words = append(words, m.Name+"="+string(m.Data))
		}
		return strings.Join(words, " ")
	}
	d.followed.Store(&map[string]*goLiveValue{
		"group":    {catchUp: group.CatchUp, changed: group.Changed, text: listGroup},
		"value":    {catchUp: value.CatchUp, changed: value.Changed, text: value.Get},
		"document": {catchUp: document.CatchUp, changed: document.Changed, text: document.Get},
	})
	return sayDone(nil)
}

func (d *goDriver) liveValue(kind string) *goLiveValue { return (*d.followed.Load())[kind] }

func (d *goDriver) peek(_ context.Context, kind string) error {
	say("shown", d.liveValue(kind).text())
	return nil
}

func (d *goDriver) fresh(ctx context.Context, kind string) error {
	if err := d.liveValue(kind).catchUp(ctx); err != nil {
		return err
	}
	return d.peek(ctx, kind)
}

func (d *goDriver) hurry(ctx context.Context, kind string) error {
	ctx, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	return sayIfLate(d.fresh(ctx, kind))
}

func (d *goDriver) step(ctx context.Context, kind string) error {
	live := d.liveValue(kind)
	for {
		changed := live.changed()
		if last := live.stepped.Load(); last == nil || *last != live.text() {
			break
		}
		<-changed
	}
	if err := live.catchUp(ctx); err != nil {
		return err
	}
	text := live.text()
	live.stepped.Store(&text)
	say("shown", text)
	return nil
}
