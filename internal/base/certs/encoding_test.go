package certs_test

import (
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holt/internal/base/certs"
	"holt/internal/base/textfile/textfiletest"
)

func toCRLF(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") }

// savedAs are the ways in which editors and shells save a text file.
var savedAs = map[string]func(string) string{
	"plain":            func(s string) string { return s },
	"no final newline": func(s string) string { return strings.TrimSuffix(s, "\n") },
	"CRLF":             toCRLF,
	"BOM":              func(s string) string { return "\uFEFF" + s },
	"BOM and CRLF":     func(s string) string { return "\uFEFF" + toCRLF(s) },
	"UTF-16LE":         func(s string) string { return textfiletest.UTF16(binary.LittleEndian, "\uFEFF"+toCRLF(s)) },
	"UTF-16BE":         func(s string) string { return textfiletest.UTF16(binary.BigEndian, "\uFEFF"+s) },
}

// ReadPassword accepts UTF-8 and UTF-16 files with a byte order mark or CRLF line endings, and consumes only the first
// line. It rejects an empty or overlong password, and UTF-16 without a byte order mark.
func TestReadPasswordDecodesCommonFileEncodings(t *testing.T) {
	const password = " pä\u010a\u0a0d🔑 " // In UTF-16, some of its bytes are those of line endings.
	for name, save := range savedAs {
		if got, err := certs.ReadPassword(strings.NewReader(save(password+"\n")), "f"); got != password || err != nil {
			t.Errorf("%s: ReadPassword() = %q, %v, want %q", name, got, err, password)
		}
	}
	r := strings.NewReader("\uFEFFsecret\r\nrest")
	certs.ReadPassword(r, "f")
	if rest, _ := io.ReadAll(r); string(rest) != "rest" {
		t.Errorf("ReadPassword() left %q unread, want the second line", rest)
	}
	for text, want := range map[string]string{
		"":                                       "no password",
		"\uFEFF\r\nsecond line":                  "no password",
		strings.Repeat("x", certs.MaxPassword+1): "longer than",
		textfiletest.UTF16(binary.LittleEndian, "secret\n"): "UTF-16",
		textfiletest.UTF16(binary.BigEndian, "secret\n"):    "UTF-16",
	} {
		if _, err := certs.ReadPassword(strings.NewReader(text), "f"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ReadPassword(%.20q) = %v, want an error containing %q", text, err, want)
		}
	}
}

// Logins and the connections between members depend on these results, which must therefore never change.
func TestRandomSecretsKeepTheirBytes(t *testing.T) {
	for raw, want := range map[string]string{
		"a\xff\x00\xe9b":           "a\xff\x00\xe9b",
		"\ufeff\xff\xfeab":         "\xff\xfeab",
		"\ufeff\ufeffa":            "\ufeffa",
		"\xff\xfe\xff\xfea\x00":    "a",
		"\xff\xfe\x01\xdc\x02\xdc": "\ufffd\ufffd",
		"\xfe\xff\x0a\x00\x00a":    "\u0a00a",
	} {
		if got := certs.DecodeSecret(raw); got != want {
			t.Errorf("DecodeSecret(%q) = %q, want %q", raw, got, want)
		}
		if got, err := certs.ReadPassword(strings.NewReader(raw), "f"); got != want || err != nil {
			t.Errorf("ReadPassword(%q) = %q, %v, want %q", raw, got, err, want)
		}
	}
}

func newCAText(t *testing.T) (cert, key string) {
	ca, err := certs.NewAuthority("CA", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	c, k, err := ca.PEM()
	if err != nil {
		t.Fatal(err)
	}
	return string(c), string(k)
}

// Certificates and keys may have CRLF line endings or a byte order mark, or be in UTF-16, and these encodings may be
// mixed within a CA bundle. A truncated certificate in a bundle is an error, and one that is commented out is ignored.
func TestPEMFilesAreParsedInCommonEncodings(t *testing.T) {
	cert, key := newCAText(t)
	other, _ := newCAText(t)
	for name, save := range savedAs {
		for otherName, saveOther := range savedAs {
			set, err := certs.Parse([]byte(save(cert)), []byte(saveOther(key)), []byte(save(cert)+saveOther(other)))
			if err != nil {
				t.Errorf("%s and %s: Parse() = %v, want nil", name, otherName, err)
			} else if len(set.CAs) != 2 {
				t.Errorf("%s and %s: Parse() found %d CAs, want 2", name, otherName, len(set.CAs))
			}
		}
		if _, err := certs.ParseAuthority([]byte(save(cert)), []byte(save(key))); err != nil {
			t.Errorf("%s: ParseAuthority() failed: %v", name, err)
		}
	}
	if _, err := certs.Parse(nil, nil, []byte(cert[:100]+"\n"+other)); err == nil || !strings.Contains(err.Error(), "1 of its 2") {
		t.Errorf("a bundle with a truncated certificate: %v, want an error about 1 of its 2 certificates", err)
	}
	if set, err := certs.Parse(nil, nil, []byte("# "+strings.ReplaceAll(cert, "\n", "\n# ")+"\n"+other)); err != nil {
		t.Errorf("Parse() of two certificates, one of them commented out = %v, want nil", err)
	} else if len(set.CAs) != 1 {
		t.Errorf("Parse() of two certificates, one of them commented out, found %d CAs, want 1", len(set.CAs))
	}
}

// Files.Read fails for a private key that is encrypted with a passphrase. The error names the key file and says that
// the key is encrypted.
func TestAnEncryptedKeyIsReported(t *testing.T) {
	cert, _ := newCAText(t)
	files := certs.Files{Cert: filepath.Join(t.TempDir(), "cert"), Key: filepath.Join(t.TempDir(), "key")}
	for _, key := range []string{
		"-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n",
		"-----BEGIN EC PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,00\n\nAAAA\n-----END EC PRIVATE KEY-----\n",
	} {
		os.WriteFile(files.Cert, []byte(cert), 0o600)
		os.WriteFile(files.Key, []byte(key), 0o600)
		if _, err := files.Read(); err == nil || !strings.Contains(err.Error(), files.Key+": the private key is encrypted") {
			t.Errorf("Read() with the key %.40q = %v, want an error that names the key file and says that the key is encrypted", key, err)
		}
	}
}
