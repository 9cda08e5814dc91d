package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
)

// standaloneTB implements the parts of testing.TB that the harness needs, so that the harness can run outside a test.
// Error, Errorf, Log and Logf may be called from any goroutine. Methods that abort the run may be called only from the
// goroutine that calls run.
type standaloneTB struct {
	testing.TB
	ctx      context.Context
	cleanups []func() // cleanup functions in the order they were registered

	mu  sync.Mutex // guards err
	err error
}

// aborted is the panic value of Fatal and Fatalf. The method run recovers it.
type aborted struct{}

// run calls f followed by the cleanup functions, and returns the first error that was reported.
func (s *standaloneTB) run(f func()) (err error) {
	defer func() {
		r := recover()
		for _, end := range slices.Backward(s.cleanups) {
			end()
		}
		if r != nil && r != (aborted{}) {
			panic(r)
		}
		err = s.failure()
	}()
	f()
	return nil
}

func (s *standaloneTB) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

func (s *standaloneTB) fail(message string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = fmt.Errorf("%s", message)
	}
	fmt.Fprintln(os.Stderr, "FAILED:", message)
}

func (s *standaloneTB) Helper()                  {}
func (s *standaloneTB) Context() context.Context { return s.ctx }
func (s *standaloneTB) Cleanup(f func())         { s.cleanups = append(s.cleanups, f) }
func (s *standaloneTB) Failed() bool             { return s.failure() != nil }
func (s *standaloneTB) Log(a ...any)             { fmt.Fprintln(os.Stderr, a...) }
func (s *standaloneTB) Logf(f string, a ...any)  { fmt.Fprintf(os.Stderr, f+"\n", a...) }
func (s *standaloneTB) Error(a ...any)           { s.fail(fmt.Sprint(a...)) }
func (s *standaloneTB) Fatal(a ...any)           { s.fail(fmt.Sprint(a...)); panic(aborted{}) }

func (s *standaloneTB) Errorf(f string, a ...any) { s.fail(fmt.Sprintf(f, a...)) }
func (s *standaloneTB) Fatalf(f string, a ...any) { s.fail(fmt.Sprintf(f, a...)); panic(aborted{}) }

func (s *standaloneTB) TempDir() string {
	dir, err := os.MkdirTemp("", "holt-soak-")
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { _ = os.RemoveAll(dir) }) // A leftover temporary directory is harmless.
	return dir
}
