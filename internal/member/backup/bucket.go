package backup

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"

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
	name   string
	prefix string // empty, or ends with a slash
	server serverConfig
	client atomic.Pointer[bucketClient] // replaced when the bucket turns out to be at another host
}

// bucketClient is a client together with the choices that determine its host.
type bucketClient struct {
	*minio.Core
	region    string
	dualStack bool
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
	server, err := readServerConfig()
	if err != nil {
		return nil, err
	}
	b := &bucket{name: name, prefix: prefix, server: server}
	return b, b.use(server.options.Region, server.dualStack)
}

// use directs all further requests to a region and a kind of host name. If the region is empty, the library asks the server.
func (b *bucket) use(region string, dualStack bool) error {
	options := b.server.options
	options.Region = region
	client, err := minio.NewCore(b.server.host, &options)
	if err == nil {
		client.SetS3EnableDualstack(dualStack)
		b.client.Store(&bucketClient{client, region, dualStack})
	}
	return err
}

// do makes a request about the named object, and explains its error. If Amazon cannot be reached, as in a network without IPv4, do
// tries the other kind of host name, and keeps it only if that works.
func (b *bucket) do(name string, request func(*minio.Core) error) error {
	first := b.client.Load()
	err := b.doInRegion(first, request)
	if b.server.eitherStack && errors.As(err, new(*url.Error)) && b.use(first.region, !first.dualStack) == nil {
		if err = b.doInRegion(b.client.Load(), request); err != nil {
			b.client.Store(first)
		}
	}
	return b.explain(name, err)
}

// doInRegion makes a request. If the bucket turns out to be in another region, it repeats the request there, because AWS_REGION
// often names the region of the machine.
func (b *bucket) doInRegion(client *bucketClient, request func(*minio.Core) error) error {
	err := request(client.Core)
	if region := expectedRegion(err); region != "" && b.use(region, client.dualStack) == nil {
		err = request(b.client.Load().Core)
	}
	return err
}

// regionName matches a region that is safe to use in a host name.
var regionName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\w-]{1,63}$`) })

// expectedRegion returns the bucket's region if err says that the request was meant for another one, and otherwise "".
func expectedRegion(err error) string {
	response := minio.ToErrorResponse(err)
	redirected := response.StatusCode == http.StatusMovedPermanently || response.StatusCode == http.StatusTemporaryRedirect
	rejected := response.Code == minio.AuthorizationHeaderMalformed || response.Code == minio.InvalidRegion ||
		response.Code == "IllegalLocationConstraintException"
	if (redirected || rejected) && regionName().MatchString(response.Region) {
		return response.Region
	}
	return ""
}

// OpenObject returns the store and the name of the object that an s3:// URL names.
func OpenObject(url string) (store Store, name string, err error) {
	slash := strings.LastIndexByte(url, '/')
	store, err = openBucket(url[:max(slash, len(bucketScheme))])
	if slash < len(bucketScheme) || slash == len(url)-1 {
		return nil, "", errors.New("the URL must name an object, as in s3://BUCKET/PREFIX/NAME; 'holt snapshot ls' lists the backups under a prefix")
	}
	return store, url[slash+1:], err
}

// Put implements Store. It uploads in parts, and retries each part. It does not use the library's PutObject, which cannot
// send a stream of unknown size to Google Cloud Storage with checksums or retries.
func (b *bucket) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	u := &upload{ctx: ctx, bucket: b, name: name}
	err := b.do(name, func(c *minio.Core) (err error) {
		u.id, err = c.NewMultipartUpload(ctx, b.name, b.prefix+name, minio.PutObjectOptions{ContentType: "application/octet-stream"})
		return err
	})
	if err != nil {
		return err
	}
	if err = write(u); err == nil {
		err = u.complete()
	}
	if err != nil {
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		_ = b.client.Load().AbortMultipartUpload(cleanup, b.name, b.prefix+name, u.id) // Otherwise a lifecycle rule removes the parts.
	}
	return err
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
	err = b.do("", func(c *minio.Core) error {
		files = nil
		for object := range c.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix}) {
			name := strings.TrimPrefix(object.Key, b.prefix)
			switch {
			case object.Err != nil:
				return object.Err
			case len(files) == MaxListedObjects:
				return fmt.Errorf("the prefix has more than %d objects", MaxListedObjects)
			case name != "" && !strings.Contains(name, "/"):
				files = append(files, File{name, object.Size})
			}
		}
		return ctx.Err() // The iterator ends silently when ctx is done.
	})
	if err != nil {
		return nil, err
	}
	return files, nil
}

// Delete implements Store.
func (b *bucket) Delete(ctx context.Context, name string) error {
	err := b.do(name, func(c *minio.Core) error {
		return c.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})
	})
	if errors.Is(err, fs.ErrNotExist) { // Unlike Amazon S3, Google Cloud Storage reports a missing object.
		return nil
	}
	return err
}

// Path implements Store.
func (b *bucket) Path(name string) string { return bucketScheme + b.name + "/" + b.prefix + name }

// explain adds the location and the likely remedy to an error of the library. It returns nil if err is nil.
func (b *bucket) explain(name string, err error) error {
	if err == nil {
		return nil
	}
	server := b.server.host
	if region := expectedRegion(err); region != "" {
		return fmt.Errorf("%s: the bucket is in the region %s; set AWS_REGION and AWS_ENDPOINT_URL for that region: %w", b.Path(name), region, err)
	}
	switch code := minio.ToErrorResponse(err).Code; code {
	case minio.NoSuchKey:
		return fmt.Errorf("%s: %w", b.Path(name), fs.ErrNotExist)
	case minio.NoSuchBucket:
		return fmt.Errorf("%s: the bucket %s does not exist on %s", b.Path(name), b.name, server)
	case minio.InvalidAccessKeyID, minio.SignatureDoesNotMatch, "ExpiredToken", "InvalidToken":
		return fmt.Errorf("%s: %s rejected the credentials (%s); check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE", b.Path(name), server, code)
	case minio.AccessDenied:
		return fmt.Errorf("%s: %s denied access (%q); the credentials must allow listing, reading, writing and deleting under the prefix",
			b.Path(name), server, minio.ToErrorResponse(err).Message)
	}
	return fmt.Errorf("%s: %w", b.Path(name), err)
}

// upload writes the parts of a multipart upload.
type upload struct {
	ctx     context.Context
	bucket  *bucket
	name    string
	id      string
	pending []byte // the next part, of at most partBytes
	parts   []minio.CompletePart
}

func (u *upload) Write(p []byte) (written int, err error) {
	for written < len(p) {
		if len(u.pending) == partBytes {
			if err := u.sendPart(); err != nil {
				return written, err
			}
		}
		n := min(len(p)-written, partBytes-len(u.pending))
		u.pending = append(u.pending, p[written:written+n]...)
		written += n
	}
	return written, nil
}

func (u *upload) sendPart() error {
	b := u.bucket
	number := len(u.parts) + 1
	sum := md5.Sum(u.pending)
	options := minio.PutObjectPartOptions{Md5Base64: base64.StdEncoding.EncodeToString(sum[:]), DisableContentSha256: true}
	return b.do(u.name, func(c *minio.Core) error {
		part, err := c.PutObjectPart(u.ctx, b.name, b.prefix+u.name, u.id, number, bytes.NewReader(u.pending), int64(len(u.pending)), options)
		if err == nil {
			u.parts = append(u.parts, minio.CompletePart{PartNumber: number, ETag: part.ETag})
			u.pending = u.pending[:0]
		}
		return err
	})
}

// complete sends the last part and creates the object.
func (u *upload) complete() error {
	if err := u.sendPart(); err != nil {
		return err
	}
	return u.bucket.do(u.name, func(c *minio.Core) error {
		_, err := c.CompleteMultipartUpload(u.ctx, u.bucket.name, u.bucket.prefix+u.name, u.id, u.parts, minio.PutObjectOptions{})
		return err
	})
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
	return d.bucket.do(d.name, func(c *minio.Core) error {
		body, object, _, err := c.GetObject(d.ctx, d.bucket.name, d.bucket.prefix+d.name, options)
		if err == nil {
			d.body, d.etag = body, object.ETag
		}
		return err
	})
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.body.Read(p)
	d.offset += int64(n)
	if n > 0 {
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
