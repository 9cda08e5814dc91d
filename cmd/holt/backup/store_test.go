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
