//go:build !windows

package demo

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"holt/httpapi/client"
	"holt/internal/base/filename"
)

const (
	members = 3
	// startTries limits the attempts to start the members, which fail if another process takes one of the chosen ports.
	startTries = 5
	// readyTime limits the wait for the members to become ready.
	readyTime = time.Minute
)

// system is the set of running processes: holt members, masters and workers.
type system struct {
	program    string
	dir        string
	starter    starter
	transcript *transcript
	holt       *client.Client

	cluster string            // HOLT_CLUSTER
	addrs   []string          // HTTP addresses of the members
	proxies map[string]*proxy // by worker name

	mu      sync.Mutex // guards running
	running map[string]*process
}

func newSystem(program string, b *transcript) (*system, error) {
	dir, err := os.MkdirTemp("", "holt-demo-")
	if err != nil {
		return nil, err
	}
	return &system{program: program, dir: dir, starter: newStarter(), transcript: b, proxies: map[string]*proxy{}, running: map[string]*process{}}, nil
}

// close stops all processes and removes their data.
func (s *system) close() error {
	for _, p := range s.running {
		p.kill()
	}
	for _, c := range s.proxies {
		c.close()
	}
	if s.holt != nil {
		s.holt.Close()
	}
	close(s.starter)
	return os.RemoveAll(s.dir)
}

// startMembers starts a cluster on free ports.
func (s *system) startMembers(ctx context.Context) (err error) {
	for range startTries {
		if err = s.tryMembers(ctx); err == nil || ctx.Err() != nil {
			break
		}
		for name := range s.running {
			s.kill(name)
		}
	}
	if err != nil {
		return err
	}
	s.holt, err = client.New(client.Config{Endpoints: s.addrs, Timeout: Patience})
	return err
}

func (s *system) tryMembers(ctx context.Context) error {
	free, err := freeAddrs(2 * members)
	if err != nil {
		return err
	}
	s.addrs = free[:members]
	var list []string
	for i, addr := range s.addrs {
		list = append(list, fmt.Sprintf("m%d=%s=http://%s", i+1, free[members+i], addr))
	}
	s.cluster = strings.Join(list, ",")
	for i := range s.addrs {
		if err := s.startMember(i); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, readyTime)
	defer cancel()
	for i := range s.addrs {
		if err := s.ready(ctx, i); err != nil {
			return err
		}
	}
	return nil
}

// freeAddrs returns n loopback addresses that are currently unused.
func freeAddrs(n int) (addrs []string, err error) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close()
		addrs = append(addrs, l.Addr().String())
	}
	return addrs, nil
}

func memberName(i int) string { return fmt.Sprint("m", i+1) }

func (s *system) startMember(i int) error {
	name := memberName(i)
	return s.start(name, []string{"serve"}, []string{
		"HOLT_NAME=" + name, "HOLT_CLUSTER=" + s.cluster, "HOLT_HTTP_ADDR=" + s.addrs[i], "HOLT_LOG_LEVEL=warn",
		"HOLT_RAFT_ADDR=" + strings.Split(strings.Split(s.cluster, ",")[i], "=")[1], "HOLT_DATA_DIR=" + filename.Join(s.dir, name),
		"HOLT_UI_BANNER=blue:holt demo master-worker",
	}, func(line string) { s.transcript.addLog(name, line) })
}

// ready waits until member i is ready to serve requests.
func (s *system) ready(ctx context.Context, i int) error {
	name := memberName(i)
	for {
		if res, err := http.Get("http://" + s.addrs[i] + "/readyz"); err == nil {
			res.Body.Close()
			if res.StatusCode == http.StatusOK {
				return nil
			}
		}
		select {
		case <-s.process(name).ended:
			return fmt.Errorf("%s did not start:\n%s", name, s.transcript.logOf(name))
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("%s is not ready:\n%s", name, s.transcript.logOf(name)), context.Cause(ctx))
		case <-time.After(retryDelay):
		}
	}
}

// startMaster starts a master, which joins the election immediately.
func (s *system) startMaster(name string) error { return s.startRole("master", name, s.addrs) }

// startWorker starts a worker that reaches the members through its own proxy.
func (s *system) startWorker(name string) error {
	if s.proxies[name] == nil {
		c, err := newProxy(s.addrs)
		if err != nil {
			return err
		}
		s.proxies[name] = c
	}
	return s.startRole("worker", name, s.proxies[name].addrs())
}

func (s *system) startRole(role, name string, endpoints []string) error {
	return s.start(name, []string{"demo", role, name}, []string{"HOLT_ENDPOINTS=" + strings.Join(endpoints, ",")},
		func(line string) {
			if strings.HasPrefix(line, worksOn) {
				s.transcript.record(name + ": " + line)
				return
			}
			s.transcript.print("  " + name + ": " + line)
		})
}

func (s *system) start(name string, args, env []string, onLine func(string)) error {
	p, err := s.starter.start(s.program, name, args, env, onLine)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running[name] = p
	return nil
}

func (s *system) process(name string) *process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.running[name]
}

// kill kills the process with the given name.
func (s *system) kill(name string) {
	p := s.process(name)
	p.kill()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.running, name)
}
