package member

import (
	"os"
	"strings"
	"testing"
)

// The unit's dynamic user can read a private file only as a credential, and a missing credential needs a fallback.
func TestUnitPassesTheUsersFileAsACredential(t *testing.T) {
	for file, lines := range map[string][]string{
		"holt.service": {"LoadCredential=users:/etc/holt/users", `SetCredential=users:\n`},
		"holt.env":     {"#HOLT_USERS_FILE=/run/credentials/holt.service/users"},
	} {
		text, err := os.ReadFile("../dist/" + file)
		for _, line := range lines {
			if err != nil || !strings.Contains(string(text), "\n"+line+"\n") {
				t.Errorf("%s lacks the line %s: %v", file, line, err)
			}
		}
	}
}
