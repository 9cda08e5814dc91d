package backup

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"holt/internal/base/textfile/textfiletest"
)

func newKey(t *testing.T) *age.X25519Identity {
	key, err := age.GenerateX25519Identity() //nolint:staticcheck // Existing X25519 keys must keep working.
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// The key of any one recipient decrypts a backup. A missing or wrong key, and a damaged or truncated backup, give an
// error that names the cause. A backup that is not encrypted is passed through unchanged.
func TestOnlyAnIntactBackupWithTheRightKeyDecrypts(t *testing.T) {
	key, spare := newKey(t), newKey(t)
	recipients, err := ParseRecipients([]string{key.Recipient().String(), " " + spare.Recipient().String() + "\r"})
	if err != nil {
		t.Fatalf("ParseRecipients() = %v for two valid keys, one with surrounding white space; want no error", err)
	}
	plain := bytes.Repeat([]byte("holtstate"), 20_000)
	var encrypted, interrupted bytes.Buffer
	write := func(w io.Writer) error { _, err := w.Write(plain); return err }
	if err := recipients.Encrypt(&encrypted, write); err != nil {
		t.Fatalf("Encrypt() = %v, want nil", err)
	}
	_ = recipients.Encrypt(&interrupted, func(w io.Writer) error { return errors.Join(write(w), io.ErrClosedPipe) })
	damaged := bytes.Clone(encrypted.Bytes())
	damaged[len(damaged)/2] ^= 1
	for name, tt := range map[string]struct {
		backup  []byte
		keys    Identities
		wantErr string
	}{
		"either key":    {encrypted.Bytes(), Identities{newKey(t), spare}, ""},
		"not encrypted": {plain, Identities{key}, ""},
		"no key":        {encrypted.Bytes(), nil, "is encrypted"},
		"another key":   {encrypted.Bytes(), Identities{newKey(t)}, "other keys"},
		"damaged":       {damaged, Identities{key}, "truncated, damaged"},
		"truncated":     {encrypted.Bytes()[:encrypted.Len()-1], Identities{key}, "truncated, damaged"},
		"only a header": {encrypted.Bytes()[:50], Identities{key}, "truncated, damaged"},
		"interrupted":   {interrupted.Bytes(), Identities{key}, "truncated, damaged"},
	} {
		var got []byte
		r, err := tt.keys.Decrypt(bytes.NewReader(tt.backup))
		if err == nil {
			got, err = io.ReadAll(r)
		}
		if tt.wantErr == "" && (err != nil || !bytes.Equal(got, plain)) {
			t.Errorf("%s: Decrypt() gave %d bytes, %v; want the %d bytes of the plaintext", name, len(got), err, len(plain))
		}
		if tt.wantErr != "" && (err == nil || !strings.Contains(err.Error(), tt.wantErr)) {
			t.Errorf("%s: the error is %v, want one that contains %q", name, err, tt.wantErr)
		}
	}
}

func TestErrorsAboutAMisplacedOrMistypedSecretKeyDoNotRevealIt(t *testing.T) {
	secret := newKey(t).String()
	file := filepath.Join(t.TempDir(), "key.txt")
	if err := os.WriteFile(file, []byte("# a comment\n"+secret[:len(secret)-1]), 0o600); err != nil {
		t.Fatal(err)
	}
	_, asRecipient := ParseRecipients([]string{secret})
	_, mistyped := ReadIdentities([]string{file})
	for want, err := range map[string]error{"is a secret key": asRecipient, "line 2": mistyped} {
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret[20:40]) {
			t.Errorf("the error is %v, want one that contains %q and not the secret key", err, want)
		}
	}
}

// ReadIdentities reads a file of age secret keys with a byte order mark, trailing spaces, CRLF or CR line endings, or
// in UTF-16.
func TestIdentityFilesAreReadAsEditorsSaveThem(t *testing.T) {
	text := "# created: today\n" + newKey(t).String() + "\n"
	forms := textfiletest.Forms(text)
	forms["trailing spaces"] = strings.ReplaceAll(text, "\n", " \r\n")
	for _, saved := range forms {
		file := textfiletest.Write(t, saved)
		if keys, err := ReadIdentities([]string{file}); err != nil || len(keys) != 1 {
			t.Errorf("ReadIdentities() of %.30q gives %d keys, %v; want one key", saved, len(keys), err)
		}
	}
}
