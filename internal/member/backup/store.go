package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"regexp"
	"sync"
	"time"
)

// Store is a directory or a prefix in a bucket. Its errors name the location.
type Store interface {
	// Put stores the output of write under name. It never leaves an incomplete file of that name.
	Put(ctx context.Context, name string, write func(io.Writer) error) error
	// Get opens a file. The error wraps fs.ErrNotExist if the store exists but the file does not.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the files, without those in subdirectories.
	List(ctx context.Context) ([]File, error)
	// Delete deletes a file. It succeeds if the file does not exist.
	Delete(ctx context.Context, name string) error
	// Path returns the path or URL of a file, as the subcommands accept it.
	Path(name string) string
}

// File is a file in a Store.
type File struct {
	Name  string
	Bytes int64
}

// OpenStore returns the store at a location, which is a directory or an s3:// URL. It contacts no server.
func OpenStore(location string) (Store, error) {
	if IsRemote(location) {
		return openBucket(location)
	}
	if otherURL().MatchString(location) {
		return nil, errors.New("the location must be a directory or have the form s3://BUCKET/PREFIX; set AWS_ENDPOINT_URL for another provider than Amazon")
	}
	return Directory(location), nil
}

// otherURL matches a location that is meant to be remote. As a directory, it would keep the backups on the member's disk.
var otherURL = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\s*([A-Za-z][A-Za-z0-9+]+://|[Ss]3:)`)
})

// cleanupTimeout limits the deletion of a backup that could not be verified.
const cleanupTimeout = 5 * time.Second

// errUnverified means that a backup was stored, but could not be read back.
var errUnverified = errors.New("the backup was stored, but could not be read back")

// ErrMismatch means that a store returned other bytes than it was given.
var ErrMismatch = errors.New("the stored file does not match the checksum of the backup")

// Save stores the output of write under name, encrypted if there are recipients. It then reads the file back, and returns
// ErrMismatch if its checksum differs. It never deletes the file, which may be the intact backup of another writer.
func Save(ctx context.Context, store Store, name string, recipients Recipients, write func(io.Writer) error) error {
	written := sha256.New()
	err := store.Put(ctx, name, func(w io.Writer) error { return recipients.Encrypt(io.MultiWriter(w, written), write) })
	if err != nil {
		return err
	}
	stored, err := checksum(ctx, store, name)
	if err != nil {
		return fmt.Errorf("%w: %w", errUnverified, err)
	}
	if !bytes.Equal(stored, written.Sum(nil)) {
		return fmt.Errorf("%s: %w", store.Path(name), ErrMismatch)
	}
	return nil
}

// discard deletes a file, even if ctx is done.
func discard(ctx context.Context, store Store, name string) error {
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	return store.Delete(cleanup, name)
}

func checksum(ctx context.Context, store Store, name string) ([]byte, error) {
	r, err := store.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	sum := sha256.New()
	_, err = io.Copy(contextWriter{ctx, sum}, r)
	return sum.Sum(nil), err
}

// contextWriter is a writer that fails once ctx is done.
type contextWriter struct {
	ctx context.Context
	w   io.Writer
}

func (w contextWriter) Write(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	return w.w.Write(p)
}
