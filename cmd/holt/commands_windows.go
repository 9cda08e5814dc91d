package main

// On Windows holt is only a client. It cannot run a member or supervise a command.
type (
	memberCommands struct{}
	unixCommands   struct{}
)

const howToServe = "in WSL 2 or Docker"

func memberVariables() []string { return nil }

func withMemberStatus(err error) error { return err }
