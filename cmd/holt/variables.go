package main

import (
	"os"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"holt/internal/base/setting"
)

// clientVariables are the environment variables that client subcommands read, and those that they set for supervised
// commands. The latter must be known too, because a supervised command may itself be holt.
var clientVariables = []string{"HOLT_ENDPOINTS", "HOLT_USER", "HOLT_PASSWORD_FILE", "HOLT_SESSION", "HOLT_EVENT", "HOLT_PATH", "HOLT_ZXID", "HOLT_DATA",
	"HOLT_LOCK", "HOLT_FENCING_TOKEN", "HOLT_LEASH", "HOLT_ATTEMPT", "HOLT_CA", "HOLT_CERT", "HOLT_KEY", "HOLT_DISCOVER",
	"HOLT_INHERITED_PASSWORD", "HOLT_TOKEN_FILE", "HOLT_INHERITED_TOKEN", "HOLT_FILE", "HOLT_SYNC"}

// knownVariables returns every environment variable that any subcommand reads or sets.
func knownVariables() []string {
	return slices.Concat(clientVariables, memberVariables())
}

// checkVariables rejects a misspelling of a variable that the subcommand reads. Advice to set any other variable would
// silence the error without having an effect.
func checkVariables(environ []string, subcommand *kong.Node) error {
	var read []string
	switch subcommand.Path() {
	case "serve":
		read = memberVariables()
	case "snapshot save":
		read = []string{"HOLT_BACKUP_RECIPIENTS"}
	}
	for _, value := range subcommand.Positional {
		read = append(read, value.Tag.Envs...)
	}
	for _, flag := range subcommand.Flags {
		read = append(read, flag.Envs...)
	}
	for _, variable := range environ {
		name, _, _ := strings.Cut(variable, "=")
		if err := setting.CheckSpelling([]string{variable}, read); err != nil && !slices.Contains(knownVariables(), name) {
			return err
		}
	}
	return nil
}

// tidyVariables strips surrounding whitespace and byte-order marks from the client's variables, because kong uses their
// values verbatim.
func tidyVariables() {
	for _, name := range []string{"HOLT_ENDPOINTS", "HOLT_SESSION", "HOLT_HTTP_ADDR"} {
		text, set := os.LookupEnv(name)
		if tidy, err := setting.Word(text); set && err == nil && tidy != text {
			os.Setenv(name, tidy)
		}
	}
}
