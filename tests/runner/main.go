// Runner runs "go test" with its arguments and reports the progress, which the go command withholds until a package and
// all those before it have finished.
//
// Usage, in the root of the repository:
//
//	go run ./tests/runner [-only Slow|Integration|Race|Seeds] -- ARGUMENT...
//
// With -only, it runs just the tests that call that function of package tier, so that a tier repeats no other tests.
// It then fails if one of them did not run, as happens when the arguments name packages of their own.
package main

import (
	"errors"
	"flag"
	"log"
	"os"
	"os/exec"
)

func main() {
	log.SetFlags(0)
	only := flag.String("only", "", "run only the tests that call this `function` of package tier")
	flag.Parse()
	if err := run(*only, flag.Args()); err != nil {
		log.Fatal(err)
	}
}

func run(only string, args []string) error {
	var selected selection
	if only != "" {
		var err error
		if selected, err = selectTests(os.DirFS("."), only); err != nil {
			return err
		}
		args = append(args, selected.arguments()...)
	}
	cmd := exec.Command("go", append([]string{"test", "-json"}, args...)...)
	cmd.Stderr = os.Stderr
	if only == "Integration" {
		cmd.Env = append(os.Environ(), "HOLT_TEST_INTEGRATION=1")
	}
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	finished, passed := report(os.Stdout, events)
	if cmd.Wait() != nil || !passed {
		return errors.New("FAIL")
	}
	return selected.checkRan(finished)
}
