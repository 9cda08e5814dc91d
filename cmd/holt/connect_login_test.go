package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A child process logs in like its parent, even in another directory and even if the password was typed.
func TestAChildInheritsTheLogin(t *testing.T) {
	for name, passwordFile := range map[string]string{"from a file": "password", "typed": ""} {
		t.Run(name, func(t *testing.T) {
			s := serve(t)
			t.Chdir(t.TempDir())
			if err := os.WriteFile(filepath.Join(".", "password"), []byte("\uFEFFsecret\r\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			parent := &clientFlags{Endpoints: []string{s.URL}, Timeout: unreachableFor, User: "bob", PasswordFile: passwordFile,
				ask: func(string) (string, error) { return "secret", nil }}
			if _, err := parent.connect(); err != nil {
				t.Fatal(err)
			}
			for _, v := range parent.connectionEnv() {
				name, value, _ := strings.Cut(v, "=")
				t.Setenv(name, value)
			}
			t.Chdir(t.TempDir())
			if exit, _, said := holt(t.Context(), "", "get", "/app"); exit != 0 {
				t.Fatalf("exit status %d: %s", exit, said)
			}
			requests := s.Requests()
			if user, password, _ := requests[len(requests)-1].BasicAuth(); user != "bob" || password != "secret" {
				t.Errorf("the child logged in as %q with %q", user, password)
			}
			if passwordFile != "" && os.Getenv(passwordVariable) != "" {
				t.Error("the password is in the environment although it has a file")
			}
			if exit, _, _ := holt(t.Context(), "", "get", "/app", "--user", "ann", "--password-file="); exit != exitUsage {
				t.Errorf("another user without a password: exit status %d", exit)
			}
		})
	}
}
