package main

// On Windows holt is a client: no member runs there, and no command on a leash.
type (
	memberVerbs  struct{}
	runningVerbs struct{}
)

func memberVariables() []string { return nil }

func memberExit(error) int { return 0 }
