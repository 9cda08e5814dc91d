package backup

import (
	"context"
	"errors"
	"io"
	"os"
	"testing"
)

func TestOpenStoreRejectsUnsupportedOrMalformedURLsButAcceptsDirectoryNames(t *testing.T) {
	for location, valid := range map[string]bool{
		"gs://bucket/prefix": false, "https://host/bucket": false, "s3:/bucket": false, " s3://bucket": false,
		"backups": true, "/mnt/s3://bucket": true, "s3": true,
	} {
		if _, err := OpenStore(location); (err == nil) != valid {
			t.Errorf("OpenStore(%q) = %v, want success: %t", location, err, valid)
		}
	}
}

// unreadableStore is a Store whose files cannot be read.
type unreadableStore struct{ Store }

func (unreadableStore) Get(context.Context, string) (io.ReadCloser, error) {
	return nil, errors.New("unreachable")
}

// If Save cannot read a backup back to verify it, it returns errUnverified and leaves the file in the store.
func TestSaveKeepsABackupThatItCannotReadBack(t *testing.T) {
	dir := Directory(t.TempDir())
	if err := Save(t.Context(), unreadableStore{dir}, "latest", nil, func(io.Writer) error { return nil }); !errors.Is(err, errUnverified) {
		t.Errorf("Save() = %v, want %v", err, errUnverified)
	}
	if _, err := os.Stat(dir.Path("latest")); err != nil {
		t.Errorf("after Save(), Stat() = %v, want the unverified backup kept", err)
	}
}

// contendedStore is a Store in which another writer replaces each file right after it was stored.
type contendedStore struct{ Store }

func (s contendedStore) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	other := func(w io.Writer) error {
		_, err := io.WriteString(w, "another backup")
		return err
	}
	return errors.Join(s.Store.Put(ctx, name, write), s.Store.Put(ctx, name, other))
}

func TestSaveKeepsTheBackupOfAnotherWriter(t *testing.T) {
	dir := Directory(t.TempDir())
	if err := Save(t.Context(), contendedStore{dir}, "latest", nil, func(io.Writer) error { return nil }); !errors.Is(err, ErrMismatch) {
		t.Errorf("Save() = %v, want %v", err, ErrMismatch)
	}
	if got, err := os.ReadFile(dir.Path("latest")); string(got) != "another backup" {
		t.Errorf("after Save(), the file has %q, %v; want the other writer's backup", got, err)
	}
}
