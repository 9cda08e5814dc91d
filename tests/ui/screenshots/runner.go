package main

import (
	"fmt"
	"os"
	"slices"
	"testing"
)

// runner implements testing.TB, so that the test harness can be used outside of a test.
type runner struct {
	testing.TB
	cleanups []func()
	err      error
}

// aborted is the panic value with which Fatal returns to run.
type aborted struct{}

func (s *runner) run(f func()) (err error) {
	defer func() {
		if r := recover(); r != nil && r != (aborted{}) {
			panic(r)
		}
		for _, end := range slices.Backward(s.cleanups) {
			end()
		}
		err = s.err
	}()
	f()
	return s.err
}

func (s *runner) Helper()          {}
func (s *runner) Cleanup(f func()) { s.cleanups = append(s.cleanups, f) }
func (s *runner) Failed() bool     { return s.err != nil }
func (s *runner) Log(a ...any)     { fmt.Fprintln(os.Stderr, a...) }
func (s *runner) Error(a ...any)   { s.fail(fmt.Sprint(a...)) }
func (s *runner) Fatal(a ...any)   { s.fail(fmt.Sprint(a...)); panic(aborted{}) }

func (s *runner) Logf(f string, a ...any)   { fmt.Fprintf(os.Stderr, f+"\n", a...) }
func (s *runner) Errorf(f string, a ...any) { s.fail(fmt.Sprintf(f, a...)) }
func (s *runner) Fatalf(f string, a ...any) { s.fail(fmt.Sprintf(f, a...)); panic(aborted{}) }

func (s *runner) fail(what string) {
	if s.err == nil {
		s.err = fmt.Errorf("%s", what)
	} else {
		s.Log(what)
	}
}

func (s *runner) TempDir() string {
	dir, err := os.MkdirTemp("", "holt-screenshots-")
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { _ = os.RemoveAll(dir) }) // only removes a temporary directory
	return dir
}
