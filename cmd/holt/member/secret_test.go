package member

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestASecretIsTheSameWhereverItComesFrom(t *testing.T) {
	const word = "0123456789abcdef"
	utf16 := "\xff\xfe"
	for _, r := range word + "\r\n" {
		utf16 += string(byte(r)) + "\x00"
	}
	for _, text := range []string{word, word + "\n", "\ufeff" + word + "\r\n", " " + word + "\r", utf16} {
		path := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, c := range []Config{{PeerSecret: secret(text)}, {PeerSecretFile: path}} {
			c, err := c.withSecret()
			if err != nil {
				t.Fatal(err)
			}
			is, former := secretForms(string(c.PeerSecret))
			if string(is) != word || (former == nil) != (string(c.PeerSecret) == word) {
				t.Errorf("%q is %q, before it was %q", text, is, former)
			}
		}
	}
	for _, text := range []string{`"` + word + `"`, "~/" + word, "short           ", "a\x00" + word} {
		if is, former := secretForms(text); string(is) != text || former != nil {
			t.Errorf("%q is %q, %q", text, is, former)
		}
	}
	for _, text := range []string{"", "\n", "\ufeff\r\n"} {
		path := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := (Config{PeerSecretFile: path}).withSecret(); err == nil || !strings.Contains(err.Error(), path+" is empty") {
			t.Errorf("of %q: %v", text, err)
		}
	}
}

func TestDevelopmentSecretYieldsToAFile(t *testing.T) {
	const own = "a secret of the user's own"
	c := Config{PeerSecret: developmentSecret, PeerSecretFile: t.TempDir() + "/secret"}
	if err := os.WriteFile(c.PeerSecretFile, []byte(own), 0o600); err != nil {
		t.Fatal(err)
	}
	if c, err := c.withSecret(); err != nil || c.PeerSecret != own {
		t.Errorf("withSecret() = %q, %v, want the file's secret", string(c.PeerSecret), err)
	}
}
