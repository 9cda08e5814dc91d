package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const (
	bucketScheme = "s3://"
	// partBytes is the size of the parts of an upload, one of which is held in memory. S3 allows 10,000 parts.
	partBytes = 8 << 20
	// maxResumes limits how often in a row a download continues after its connection has failed without progress.
	maxResumes = 5
	// MaxListedObjects limits the objects under one prefix.
	MaxListedObjects = 1_000_000
)

// IsRemote reports whether a location or a file name is an s3:// URL.
func IsRemote(location string) bool {
	return len(location) >= len(bucketScheme) && strings.EqualFold(location[:len(bucketScheme)], bucketScheme)
}

// bucket is a Store under a prefix in an S3 bucket.
type bucket struct {
	client *minio.Client
	name   string
	prefix string // empty, or ends with a slash
}

func openBucket(location string) (*bucket, error) {
	name, prefix, _ := strings.Cut(location[len(bucketScheme):], "/")
	if strings.Contains(name, "@") { // The error must not repeat a password.
		return nil, errors.New("an s3:// URL must not contain credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	if s3utils.CheckValidBucketName(name) != nil || strings.Contains(name, ":") {
		return nil, fmt.Errorf("%q is not the name of a bucket; use s3://BUCKET/PREFIX, and AWS_ENDPOINT_URL for the server", name)
	}
	if prefix = strings.TrimRight(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	client, err := newS3Client()
	return &bucket{client, name, prefix}, err
}

// OpenObject returns the store and the name of the object that an s3:// URL names.
func OpenObject(url string) (store Store, name string, err error) {
	slash := strings.LastIndexByte(url, '/')
	if store, err = openBucket(url[:max(slash, len(bucketScheme))]); slash < len(bucketScheme) || slash == len(url)-1 {
		return nil, "", errors.New("the URL must name an object, as in s3://BUCKET/PREFIX/NAME; 'holt snapshot ls' lists the backups under a prefix")
	}
	return store, url[slash+1:], err
}

// Put implements Store. It uploads in parts, and retries each part.
func (b *bucket) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	r, w := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := write(w)
		if err != nil { // The library would take some errors for the end of the input, and complete the upload.
			_ = w.CloseWithError(errors.New("the backup is incomplete"))
		}
		_ = w.Close()
		written <- err
	}()
	options := minio.PutObjectOptions{PartSize: partBytes, SendContentMd5: true, DisableContentSha256: true, ContentType: "application/octet-stream"}
	_, err := b.client.PutObject(ctx, b.name, b.prefix+name, r, -1, options)
	_ = r.Close()
	if writeErr := <-written; writeErr != nil && !errors.Is(writeErr, io.ErrClosedPipe) {
		return writeErr
	}
	return b.explain(name, err)
}

// Get implements Store.
func (b *bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	d := &download{ctx: ctx, bucket: b, name: name}
	if err := d.open(); err != nil {
		return nil, err
	}
	return d, nil
}

// List implements Store.
func (b *bucket) List(ctx context.Context) (files []File, err error) {
	for object := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix}) {
		name := strings.TrimPrefix(object.Key, b.prefix)
		switch {
		case object.Err != nil:
			return nil, b.explain("", object.Err)
		case len(files) == MaxListedObjects:
			return nil, fmt.Errorf("%s has more than %d objects", b.Path(""), MaxListedObjects)
		case name != "" && !strings.Contains(name, "/"):
			files = append(files, File{name, object.Size})
		}
	}
	return files, ctx.Err() // The iterator ends silently when ctx is done.
}

// Delete implements Store.
func (b *bucket) Delete(ctx context.Context, name string) error {
	return b.explain(name, b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}))
}

// Path implements Store.
func (b *bucket) Path(name string) string { return bucketScheme + b.name + "/" + b.prefix + name }

// explain adds the location and the likely remedy to an error of the library. It returns nil if err is nil.
func (b *bucket) explain(name string, err error) error {
	if err == nil {
		return nil
	}
	server := b.client.EndpointURL().Host
	switch code := minio.ToErrorResponse(err).Code; code {
	case minio.NoSuchKey:
		return fmt.Errorf("%s: %w", b.Path(name), fs.ErrNotExist)
	case minio.NoSuchBucket:
		return fmt.Errorf("%s: the bucket %s does not exist on %s", b.Path(name), b.name, server)
	case minio.InvalidAccessKeyID, minio.SignatureDoesNotMatch, "ExpiredToken", "InvalidToken":
		return fmt.Errorf("%s: %s rejected the credentials (%s); check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE", b.Path(name), server, code)
	case minio.AccessDenied:
		return fmt.Errorf("%s: %s denied access; the credentials must allow listing, reading, writing and deleting under the prefix", b.Path(name), server)
	}
	return fmt.Errorf("%s: %w", b.Path(name), err)
}

// download reads an object. If the connection fails, it continues at the same offset of the same version.
type download struct {
	ctx     context.Context
	bucket  *bucket
	name    string
	body    io.ReadCloser
	etag    string
	offset  int64
	resumes int
}

func (d *download) open() error {
	var options minio.GetObjectOptions
	if d.offset > 0 {
		if err := errors.Join(options.SetRange(d.offset, 0), options.SetMatchETag(d.etag)); err != nil {
			return d.bucket.explain(d.name, err)
		}
	}
	body, object, _, err := minio.Core{Client: d.bucket.client}.GetObject(d.ctx, d.bucket.name, d.bucket.prefix+d.name, options)
	if err != nil {
		return d.bucket.explain(d.name, err)
	}
	d.body, d.etag = body, object.ETag
	return nil
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.body.Read(p)
	if d.offset += int64(n); n > 0 {
		d.resumes = 0
	}
	switch {
	case err == nil || err == io.EOF:
		return n, err
	case d.resumes == maxResumes || d.ctx.Err() != nil:
		return n, fmt.Errorf("%s: the download was interrupted: %v", d.bucket.Path(d.name), err)
	}
	d.resumes++
	_ = d.body.Close()
	return n, d.open()
}

func (d *download) Close() error { return d.body.Close() }
