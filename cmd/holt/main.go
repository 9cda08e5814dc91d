// Command holt is a member of a cluster (holt serve) and the client of one (every other verb).
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// cli is every verb.
type cli struct {
	memberCommands
	clientCommands
}

func main() {
	os.Exit(run())
}

// endings are the signals that end a client's verb in order. A terminal that is closed is one, but for who was started to go on without it
// (nohup).
func endings() []os.Signal {
	all := []os.Signal{syscall.SIGINT, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		all = append(all, syscall.SIGHUP)
	}
	return all
}

func run() int {
	// A member stops in its own way, and a shell ends its commands; the other verbs stop when ctx ends.
	ctx := context.Background()
	if len(os.Args) < 2 || os.Args[1] != "serve" && os.Args[1] != "shell" {
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, endings()...)
		defer stop()
	}
	return execute(ctx, &cli{}, os.Args[1:], osConsole())
}
