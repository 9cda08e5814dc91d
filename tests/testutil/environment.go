package testutil

import (
	"os"
	"regexp"
	"strings"
)

// settings matches the names of the variables that change what holt does.
var settings = regexp.MustCompile(`^(HOLT_.*|AWS_.*|GOMEMLIMIT|NOTIFY_SOCKET|WATCHDOG_.*|(?i:https?_proxy))$`)

// ClearSettings removes a developer's own settings from the environment, except the HOLT_TEST variables. A package whose
// code reads the environment calls it in TestMain.
func ClearSettings() {
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		if settings.MatchString(name) && !strings.HasPrefix(name, "HOLT_TEST_") {
			os.Unsetenv(name)
		}
	}
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
}
