package member

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/internal/base/textfile/textfiletest"
)

// Whether the peer secret comes from a file or a variable, surrounding white space and a byte order mark are removed,
// and UTF-16 is decoded.
// Quotes, ~/ and NUL stay in a secret, as does white space without which it would be too short. An empty file is
// rejected.
func TestASecretIsNormalizedAlikeFromAFileAndAVariable(t *testing.T) {
	const clean = "0123456789abcdef"
	forms := textfiletest.Forms(clean + "\n")
	forms["no newline"] = clean
	forms["space"] = " " + clean + "\r"
	for _, text := range forms {
		path := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, c := range []Config{{PeerSecret: secret(text)}, {PeerSecretFile: path}} {
			c, err := c.withSecret()
			if err != nil {
				t.Fatalf("with the secret %q, withSecret() = %v, want nil", text, err)
			}
			if got := c.PeerSecret.normalized(); string(got) != clean {
				t.Errorf("the secret %q (file: %q) is normalized to %q, want %q", text, c.PeerSecretFile, got, clean)
			}
		}
	}
	for _, text := range []string{`"` + clean + `"`, "~/" + clean, "short           ", "a\x00" + clean} {
		if got := secret(text).normalized(); string(got) != text {
			t.Errorf("the secret %q is normalized to %q, want it unchanged", text, got)
		}
	}
	for _, text := range []string{"", "\n", "\ufeff\r\n"} {
		path := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := (Config{PeerSecretFile: path}).withSecret(); err == nil || !strings.Contains(err.Error(), path+" is empty") {
			t.Errorf("with a file that contains %q, withSecret() = %v, want an error about the empty file", text, err)
		}
	}
}

func TestAPeerSecretFileOverridesThePublicDevelopmentSecret(t *testing.T) {
	const own = "a secret of the user's own"
	c := Config{PeerSecret: developmentSecret, PeerSecretFile: t.TempDir() + "/secret"}
	if err := os.WriteFile(c.PeerSecretFile, []byte(own), 0o600); err != nil {
		t.Fatal(err)
	}
	if c, err := c.withSecret(); err != nil || c.PeerSecret != own {
		t.Errorf("withSecret() = %q, %v, want the file's secret", string(c.PeerSecret), err)
	}
}

func TestAHugeSecretFileIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(path, make([]byte, 1<<20+1), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := readSecret(path); err == nil || !strings.Contains(err.Error(), "larger than 1048576 bytes") {
		t.Errorf("readSecret() = %v, want an error that names the limit", err)
	}
}
