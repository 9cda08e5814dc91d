package main

import (
	"os"
	"slices"

	"holt/cmd/holt/setting"
)

// clientVariables are those that other verbs than serve read, and what holt watch --exec and holt lock set for their commands, which
// may well be holt.
var clientVariables = []string{"HOLT_ENDPOINTS", "HOLT_USER", "HOLT_PASSWORD_FILE", "HOLT_SESSION", "HOLT_EVENT", "HOLT_PATH", "HOLT_ZXID", "HOLT_DATA",
	"HOLT_LOCK", "HOLT_FENCING_TOKEN", "HOLT_LEASH", "HOLT_ATTEMPT", "HOLT_CA", "HOLT_CERT", "HOLT_KEY"}

// knownVariables are all that any verb reads or sets.
func knownVariables() []string {
	return slices.Concat(clientVariables, memberVariables())
}

// tidyVariables gives the verbs of a client their variables as they were meant: kong takes what there is.
func tidyVariables() {
	for _, name := range []string{"HOLT_ENDPOINTS", "HOLT_SESSION", "HOLT_HTTP_ADDR"} {
		text, set := os.LookupEnv(name)
		if tidy, err := setting.Word(text); set && err == nil && tidy != text {
			os.Setenv(name, tidy)
		}
	}
}
