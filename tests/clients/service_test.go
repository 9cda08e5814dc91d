package clients

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/tests/harness"
	"holt/tests/testutil"
)

const (
	// goServiceVariable is the environment variable that turns the test binary into a service that uses the Go client.
	goServiceVariable = "HOLT_TEST_SERVICE"
	// defaultSession is the default timeout of a session in every implementation.
	defaultSession = 30 * time.Second
)

// roles are the things that only one instance of a service may hold at a time.
var roles = []string{"election", "lock", "claim"}

// lockRoles are the roles that have a lock queue.
var lockRoles = roles[:2]

// An instance is a process of a service that uses one implementation with its default settings. Its arguments are a root
// znode and its name. Until its input ends, it uses these znodes below the root:
//
//	election, lock  It waits for each, prints "began ROLE", holds it until it is lost, prints "ended ROLE", and starts again.
//	claim           It does the same with the only item of this queue.
//	instances/NAME  It keeps this registration.
//	config          It follows the value, and prints "value DATA".
//	jobs            It finishes every item of this queue.
//
// Each line begins with the microseconds since the Unix epoch.
type instance struct {
	implementation string
	name           string
	queuedAt       time.Time // when it was first seen in the lock queues
	diedAt         time.Time // zero while the instance runs

	t      testing.TB
	cmd    *exec.Cmd
	output testutil.Buffer
}

// startInstance starts an instance whose root is named after its implementation. It sees resolvConf as /etc/resolv.conf.
func startInstance(t testing.TB, implementation, name string, endpoints []string, resolvConf string) *instance {
	t.Helper()
	self, err := os.Executable()
	check(t, err)
	program := map[string][]string{
		"go":         {self},
		"python":     {python(), "service.py"},
		"asyncio":    {python(), "service_async.py"},
		"typescript": {"node", "service.js"},
		"command":    {"bash", "service.sh"},
	}[implementation]
	const script = `mount --make-rprivate / && mount --bind "$0" /etc/resolv.conf && exec "$@"`
	args := append([]string{"-c", script, resolvConf}, program...)
	env := []string{goServiceVariable + "=1", "HOLT=" + bin.Path, "HOLT_ENDPOINTS=" + strings.Join(endpoints, ",")}

	in := &instance{implementation: implementation, name: name, t: t}
	in.cmd = command(t, env, "sh", append(args, in.path(""), name)...)
	in.cmd.SysProcAttr = harness.Namespaces(harness.MountNamespace)
	in.cmd.SysProcAttr.Setpgid = true
	in.cmd.Cancel = func() error { return syscall.Kill(-in.cmd.Process.Pid, syscall.SIGKILL) }
	in.cmd.WaitDelay = time.Minute
	log := harness.NewLog(t, in.String())
	in.cmd.Stdout = io.MultiWriter(&in.output, log)
	in.cmd.Stderr = log
	_, err = in.cmd.StdinPipe()
	check(t, err)
	check(t, in.cmd.Start())
	t.Cleanup(func() { _ = in.cmd.Wait() }) // It reports that the instance was killed.
	return in
}

func (in *instance) String() string { return in.implementation + "-" + in.name }

// path returns the path of a znode below the root.
func (in *instance) path(name string) string {
	return strings.TrimSuffix("/"+in.implementation+"/"+name, "/")
}

// die stops the instance as the failure of its machine would, which closes no connection.
func (in *instance) die() {
	in.t.Helper()
	check(in.t, syscall.Kill(-in.cmd.Process.Pid, syscall.SIGSTOP))
	in.diedAt = time.Now()
}

// times returns each time at which the instance has printed the text.
func (in *instance) times(text string) (times []time.Time) {
	for line := range strings.Lines(in.output.String()) {
		if micros, rest, _ := strings.Cut(line, " "); rest == text+"\n" {
			times = append(times, time.UnixMicro(number(in.t, micros)))
		}
	}
	return times
}

// goService is the instance that uses the Go client.
type goService struct {
	client *client.Client
	root   string
}

func runGoService() {
	ctx := context.Background()
	c, err := client.New(client.Config{Endpoints: strings.Split(os.Getenv("HOLT_ENDPOINTS"), ",")})
	if err != nil {
		panic(err)
	}
	g := goService{client: c, root: os.Args[1]}
	if _, err := recipes.Register(ctx, c, g.root+"/instances", recipes.Member{Name: os.Args[2]}, "", 0); err != nil {
		panic(err)
	}
	_, err = recipes.FollowValue(ctx, c, g.root+"/config", func(data []byte) (string, error) {
		say(time.Now().UnixMicro(), "value", string(data))
		return string(data), nil
	})
	if err != nil {
		panic(err)
	}
	for _, step := range []func(context.Context) error{g.lead, g.inSession(g.lock), g.inSession(g.claim), g.inSession(g.work)} {
		go func() {
			for {
				fmt.Fprintln(os.Stderr, step(ctx))
				time.Sleep(time.Second)
			}
		}()
	}
	_, _ = io.Copy(io.Discard, os.Stdin) // An error ends the input too.
}

// announce prints that a role has begun, and returns a function that prints its end.
func announce(role string) (end func()) {
	say(time.Now().UnixMicro(), "began", role)
	return func() { say(time.Now().UnixMicro(), "ended", role) }
}

func (g goService) inSession(step func(context.Context, *client.Session) error) func(context.Context) error {
	return func(ctx context.Context) error {
		s, err := g.client.OpenSession(ctx, 0)
		if err != nil {
			return err
		}
		err = step(ctx, s)
		return errors.Join(err, s.Close(ctx))
	}
}

func (g goService) lead(ctx context.Context) error {
	return recipes.Lead(ctx, g.client, g.root+"/election", client.LockOptions{}, 0, func(ctx context.Context, _ *client.Held) error {
		defer announce("election")()
		<-ctx.Done()
		return nil
	})
}

func (g goService) lock(ctx context.Context, s *client.Session) error {
	held, err := s.Lock(ctx, g.root+"/lock", client.LockOptions{})
	if err != nil {
		return err
	}
	defer announce("lock")()
	<-held.Context().Done()
	return context.Cause(held.Context())
}

func (g goService) claim(ctx context.Context, s *client.Session) error {
	job, err := recipes.NewQueue(s, g.root+"/claim").Take(ctx, defaultSession)
	if err != nil {
		return err
	}
	defer announce("claim")()
	for err == nil {
		time.Sleep(defaultSession / 3)
		err = job.Extend(ctx)
	}
	return err
}

func (g goService) work(ctx context.Context, s *client.Session) error {
	queue := recipes.NewQueue(s, g.root+"/jobs")
	for {
		job, err := queue.Take(ctx, defaultSession)
		if err != nil {
			return err
		}
		if err := job.Done(ctx); err != nil {
			return err
		}
	}
}
