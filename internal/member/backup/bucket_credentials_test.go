package backup

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Requests are signed with the keys in an AWS profile, or with those that its credential_process prints. An unusable
// profile gives an error that names the cause and contains no secret.
func TestAnAWSProfileSuppliesCredentialsOrReportsWhyItCannot(t *testing.T) {
	const process = `credential_process = "PROGRAM"`
	for _, tt := range []struct{ profile, script, want string }{
		{process, `echo '{"Version":1,"AccessKeyId":"printed","SecretAccessKey":"hunter2"}'`, "Credential=printed/"},
		{process + ` "is sealed" hunter2`, `echo hunter2; echo "the vault $1" >&2; exit 3`, "exit status 3: the vault is sealed"},
		{process, "echo hunter2", "did not print valid JSON"},
		{process + ".missing", "", "no such file"},
		{"aws_secret_access_key = hunter2", "", "must be set together"},
		{"aws_secret_access_key hunter2", "", "not a valid AWS configuration file"},
		{"role_arn = arn:aws:iam::1:role/backup", "", "role_arn is not supported"},
		{"aws_access_key_id = user\naws_secret_access_key = hunter2\nrole_arn = arn:aws:iam::1:role/backup", "", "role_arn is not supported"},
		{"AWS_ACCESS_KEY_ID = \"quoted\"\rAWS_SECRET_ACCESS_KEY = hunter2", "", "Credential=quoted/"},
	} {
		store := openTestBucket(t, func(w http.ResponseWriter, r *http.Request) {
			http.Error(w, r.Header.Get("Authorization"), http.StatusTeapot)
		})
		program := filepath.Join(t.TempDir(), "get keys")
		file := filepath.Join(t.TempDir(), "credentials")
		for name, text := range map[string]string{
			program: "#!/bin/sh\n" + tt.script,
			file:    "[default]\n" + strings.ReplaceAll(tt.profile, "PROGRAM", program),
		} {
			if err := os.WriteFile(name, []byte(text), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
		t.Setenv("AWS_ACCESS_KEY_ID", "")
		t.Setenv("AWS_SECRET_ACCESS_KEY", "")
		if got := fmt.Sprint(store.Delete(t.Context(), "name")); !strings.Contains(got, tt.want) || strings.Contains(got, "hunter2") {
			t.Errorf("with %q, Delete() = %s, want %q and no secret", tt.profile, got, tt.want)
		}
	}
}
