package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
)

// stage implements the parts of testing.TB that the harness needs, so that the harness can run outside a test. Error,
// Errorf, Log and Logf may be called from any goroutine. Methods that abort the run may be called only from the
// goroutine that runs play.
type stage struct {
	testing.TB
	ctx  context.Context
	ends []func() // cleanup functions in the order they were registered

	mu  sync.Mutex // guards err
	err error
}

// fallen is the panic value with which Fatal and Fatalf abort the run. It is recovered by play.
type fallen struct{}

// play runs f followed by the cleanup functions, and returns the first error that was reported.
func (s *stage) play(f func()) (err error) {
	defer func() {
		r := recover()
		for _, end := range slices.Backward(s.ends) {
			end()
		}
		if r != nil && r != (fallen{}) {
			panic(r)
		}
		err = s.failure()
	}()
	f()
	return nil
}

func (s *stage) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

func (s *stage) fail(what string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = fmt.Errorf("%s", what)
	}
	fmt.Fprintln(os.Stderr, "FAILED:", what)
}

func (s *stage) Helper()                  {}
func (s *stage) Context() context.Context { return s.ctx }
func (s *stage) Cleanup(f func())         { s.ends = append(s.ends, f) }
func (s *stage) Failed() bool             { return s.failure() != nil }
func (s *stage) Log(a ...any)             { fmt.Fprintln(os.Stderr, a...) }
func (s *stage) Logf(f string, a ...any)  { fmt.Fprintf(os.Stderr, f+"\n", a...) }
func (s *stage) Error(a ...any)           { s.fail(fmt.Sprint(a...)) }
func (s *stage) Fatal(a ...any)           { s.fail(fmt.Sprint(a...)); panic(fallen{}) }

func (s *stage) Errorf(f string, a ...any) { s.fail(fmt.Sprintf(f, a...)) }
func (s *stage) Fatalf(f string, a ...any) { s.fail(fmt.Sprintf(f, a...)); panic(fallen{}) }

func (s *stage) TempDir() string {
	dir, err := os.MkdirTemp("", "holt-soak-")
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { _ = os.RemoveAll(dir) }) // A leftover temporary directory is harmless.
	return dir
}
