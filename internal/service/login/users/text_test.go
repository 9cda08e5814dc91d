package users

import (
	"bytes"
	"encoding/binary"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holt/internal/base/textfile"
	"holt/internal/base/textfile/textfiletest"
)

const (
	firstHash  = "$2a$04$0123456789012345678901uj7iLbc7QkfJEMTQ0v5bWIhR1wmLSAa"
	secondHash = "$2a$05$0123456789012345678901uj7iLbc7QkfJEMTQ0v5bWIhR1wmLSAa"
)

func fileWith(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "users")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Open and Remove handle byte-order marks, UTF-16, all line endings and extra spaces. UTF-16 without a byte-order mark and
// names with control characters are rejected.
func TestUsersFilesAreReadAndEditedInCommonEncodings(t *testing.T) {
	const bom = textfile.ByteOrderMark
	ann, bob := "änn:"+firstHash, "bob:"+firstHash
	for name, text := range map[string]string{
		"byte-order mark":       bom + ann + "\n" + bob,
		"marked comment":        bom + "# users\n" + ann + "\n" + bob,
		"concatenated":          bom + bob + "\r\n" + bom + ann + "\r\n",
		"CR":                    ann + "\r" + bob + "\r",
		"spaces":                " änn : " + firstHash + " \n" + bob,
		"UTF-16LE":              textfiletest.UTF16(binary.LittleEndian, bom+ann+"\r\n"+bob+"\r\n"),
		"UTF-16BE":              textfiletest.UTF16(binary.BigEndian, bom+ann+"\n"+bob),
		"added again, unmarked": bom + "änn:" + secondHash + "\n" + bob + "\n" + ann,
	} {
		path := fileWith(t, text)
		if l, err := Open(path, slog.New(slog.DiscardHandler)); err != nil {
			t.Errorf("%s: Open() = %v, want nil", name, err)
		} else if l.Hash("änn") != firstHash || l.Hash("bob") != firstHash {
			t.Errorf("%s: the hashes of änn and bob are %q and %q, want %q for both", name, l.Hash("änn"), l.Hash("bob"), firstHash)
		}
		err := Remove(path, "änn")
		if names, readErr := Names(path); err != nil || readErr != nil || !slices.Equal(names, []string{"bob"}) {
			t.Errorf("%s: Remove() = %v, and then Names() = %q, %v; want only bob and no errors", name, err, names, readErr)
		} else if err := Remove(path, "änn"); !errors.Is(err, ErrNoUser) {
			t.Errorf("%s: a second Remove() = %v, want ErrNoUser", name, err)
		}
	}
	for text, want := range map[string]string{
		textfiletest.UTF16(binary.LittleEndian, bob):           "UTF-16",
		textfiletest.UTF16(binary.LittleEndian, bom+bob) + "a": "middle of a character",
		"a\x1b[2J:" + firstHash:                                "control characters",
	} {
		if _, err := Names(fileWith(t, text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with the file %q, Names() = %v, want an error with %q", text, err, want)
		}
	}
}

// If the users file has an entry with the superuser's name, a warning is logged once. A reload repeats it only if the
// hash in that entry has changed.
func TestAnEntryForTheSuperuserIsWarnedAbout(t *testing.T) {
	var log bytes.Buffer
	path := fileWith(t, "root:"+firstHash)
	l, err := Open(path, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	l.WarnAboutSuperuser("root")
	for _, step := range []struct {
		text     string
		warnings int
	}{{"root:" + firstHash + "\nbob:" + firstHash, 1}, {"root:" + secondHash, 2}, {"# none", 2}} {
		if err := os.WriteFile(path, []byte(step.text), 0o600); err != nil {
			t.Fatal(err)
		}
		l.reloader.Poll()
		l.reloader.Poll()
		if strings.Count(log.String(), "HOLT_SUPER;") != step.warnings {
			t.Errorf("after %q, the log is:\n%s\nwant %d warnings", step.text, &log, step.warnings)
		}
	}
}
