package processtest

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// CounterSubcommand is the first argument for which TestMain calls Counter.
const CounterSubcommand = "count-signals"

// Counter is the main function of a process that records its signals and survives them. It appends its process ID and then
// the name of each signal as lines to the file whose name is the first argument. For further arguments, it starts a
// worker that does the same. It exits once the file "released" exists, or its own file has been removed.
func Counter(args []string) error {
	signals := make(chan os.Signal, 16)
	signal.Notify(signals, syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM)
	log, err := os.OpenFile(args[0], os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	if len(args) > 1 {
		worker := exec.Command(os.Args[0], append([]string{CounterSubcommand}, args[1:]...)...)
		if err := worker.Start(); err != nil {
			return err
		}
		defer func() { _ = worker.Wait() }()
	}
	fmt.Fprintln(log, os.Getpid())
	for {
		select {
		case sig := <-signals:
			fmt.Fprintln(log, unix.SignalName(sig.(syscall.Signal)))
		case <-time.After(50 * time.Millisecond):
			if len(signals) == 0 && (exists("released") || !exists(args[0])) {
				return nil
			}
		}
	}
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}
