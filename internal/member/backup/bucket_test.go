package backup

import (
	"bytes"
	"crypto/md5"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holt/internal/base/certs"
	"holt/internal/base/textfile/textfiletest"
)

// openTestBucket returns a store whose requests go to handler. The tests in tests/process/backup_s3_test.go use a real server.
func openTestBucket(t *testing.T, handler http.HandlerFunc) Store {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL_S3": server.URL, "AWS_REGION": "test", "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret",
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_PROFILE": "",
		"AWS_WEB_IDENTITY_TOKEN_FILE": "", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "", "AWS_CONTAINER_CREDENTIALS_FULL_URI": "",
		"AWS_DEFAULT_PROFILE": "",
	} {
		t.Setenv(name, value)
	}
	store, err := OpenStore("s3://bucket/prefix/")
	if err != nil {
		t.Fatal(err)
	}
	return store
}

// Get turns S3's error codes into messages that name the cause: a missing bucket, rejected credentials, denied access
// or a missing file. Only the last matches fs.ErrNotExist.
func TestErrorsOfABucketSayWhatToCheck(t *testing.T) {
	for code, want := range map[string]string{
		"NoSuchBucket": "the bucket bucket does not exist", "SignatureDoesNotMatch": "rejected the credentials",
		"InvalidAccessKeyId": "rejected the credentials", "AccessDenied": `denied access ("the reason")`, "NoSuchKey": "s3://bucket/prefix/name: file does not exist",
	} {
		store := openTestBucket(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprintf(w, "<Error><Code>%s</Code><Message>the reason</Message></Error>", code)
		})
		_, err := store.Get(t.Context(), "name")
		if err == nil || !strings.Contains(err.Error(), want) || errors.Is(err, fs.ErrNotExist) != (code == "NoSuchKey") {
			t.Errorf("%s: Get() = %v (fs.ErrNotExist: %t), want an error that contains %q, and fs.ErrNotExist only for NoSuchKey",
				code, err, errors.Is(err, fs.ErrNotExist), want)
		}
	}
}

// Without any credentials, an S3 request fails and says so. With AWS_PROFILE, the keys, the region and the endpoint
// come from that profile in the AWS configuration files.
func TestCredentialsAndTheEndpointComeFromTheProfile(t *testing.T) {
	var authorization atomic.Value
	store := openTestBucket(t, func(w http.ResponseWriter, r *http.Request) {
		authorization.Store(r.Header.Get("Authorization"))
		w.WriteHeader(http.StatusNoContent)
	})
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	if err := store.Delete(t.Context(), "name"); err == nil || !strings.Contains(err.Error(), "found no S3 credentials") {
		t.Errorf("without credentials, Delete() = %v; want an error about the missing credentials", err)
	}
	for name, text := range map[string]string{
		"AWS_CONFIG_FILE":             "[profile backup]\r\nregion = north\r\nendpoint_url = " + os.Getenv("AWS_ENDPOINT_URL_S3") + "\r\n",
		"AWS_SHARED_CREDENTIALS_FILE": "[backup]\naws_access_key_id = from-file\naws_secret_access_key = secret\n",
	} {
		file := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv(name, file)
	}
	for name, value := range map[string]string{"AWS_PROFILE": "backup", "AWS_ENDPOINT_URL_S3": "", "AWS_ENDPOINT_URL": "", "AWS_REGION": "", "AWS_DEFAULT_REGION": ""} {
		t.Setenv(name, value)
	}
	store, err := OpenStore("s3://bucket")
	if err != nil {
		t.Fatalf("OpenStore() = %v with AWS_PROFILE, want no error", err)
	}
	if endpoint := store.(*bucket).client.Load().EndpointURL(); !isLoopback(endpoint.Hostname()) {
		t.Fatalf("the store has the endpoint %v, want the loopback endpoint of the profile", endpoint)
	}
	err = store.Delete(t.Context(), "name")
	if got, _ := authorization.Load().(string); err != nil || !strings.Contains(got, "=from-file/") || !strings.Contains(got, "/north/") {
		t.Errorf("Delete() = %v, with the authorization %q; want the key and the region of the profile", err, got)
	}
}

// If the S3 response to Get ends early, the reader fetches the rest with a second request and returns the complete
// object.
func TestAnInterruptedDownloadContinues(t *testing.T) {
	content := bytes.Repeat([]byte("0123456789"), 10_000)
	var requests atomic.Int64
	store := openTestBucket(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"1"`)
		if requests.Add(1) == 1 {
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			w.Header().Set("Content-Length", fmt.Sprint(len(content)))
			w.Write(content[:12_345])
			return
		}
		http.ServeContent(w, r, "", time.Now(), bytes.NewReader(content))
	})
	r, err := store.Get(t.Context(), "name")
	if err != nil {
		t.Fatalf("Get() = %v, want a reader although the response ends early", err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content) || requests.Load() != 2 {
		t.Errorf("read %d of %d bytes (equal: %t) in %d requests: %v, want the same bytes in 2 requests",
			len(got), len(content), bytes.Equal(got, content), requests.Load(), err)
	}
}

// Put retries a part that S3 rejects with 503. It completes the multipart upload only if the function that writes the
// backup succeeds, and otherwise returns that function's error.
func TestAnUploadRetriesAPartAndCompletesOnlyAWholeBackup(t *testing.T) {
	for _, writeErr := range []error{nil, io.ErrUnexpectedEOF} {
		var parts, completions atomic.Int64
		store := openTestBucket(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			switch {
			case r.URL.Query().Has("uploads"):
				fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
			case r.Method == http.MethodPut && parts.Add(1) == 1:
				w.WriteHeader(http.StatusServiceUnavailable)
			case r.Method == http.MethodPost:
				completions.Add(1)
				fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>")
			case r.Method == http.MethodDelete:
				w.WriteHeader(http.StatusNoContent)
			}
		})
		err := store.Put(t.Context(), "name", func(w io.Writer) error {
			fmt.Fprint(w, "holtstate")
			return writeErr
		})
		if !errors.Is(err, writeErr) || (completions.Load() == 1) != (writeErr == nil) {
			t.Errorf("if the writer returns %v, Put() = %v after %d completions; want the writer's result, and a completion only after a success", writeErr, err, completions.Load())
		}
	}
}

// A download that is cut off after every byte still completes, although it resumes more than maxResumes times.
func TestADownloadContinuesAsLongAsItMakesProgress(t *testing.T) {
	const size = 3 * maxResumes
	store := openTestBucket(t, func(w http.ResponseWriter, r *http.Request) {
		var offset int
		_, _ = fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &offset)
		w.Header().Set("ETag", `"1"`)
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		w.Header().Set("Content-Length", fmt.Sprint(size-offset))
		fmt.Fprint(w, "x")
	})
	r, err := store.Get(t.Context(), "name")
	if err != nil {
		t.Fatalf("Get() = %v, want a reader although the response ends early", err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || len(got) != size {
		t.Errorf("read %d of %d bytes with the error %v, want all bytes and no error", len(got), size, err)
	}
}

// If no region is configured, the store asks S3 for the bucket's region. A deletion still succeeds if the connection
// breaks during that first request.
func TestTheRequestForTheRegionIsRetried(t *testing.T) {
	var requests atomic.Int64
	openTestBucket(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case requests.Add(1) == 1:
			panic(http.ErrAbortHandler)
		case r.URL.Query().Has("location"):
			fmt.Fprint(w, "<LocationConstraint>north</LocationConstraint>")
		default:
			w.WriteHeader(http.StatusNoContent)
		}
	})
	t.Setenv("AWS_REGION", "")
	t.Setenv("AWS_DEFAULT_REGION", "")
	store, err := OpenStore("s3://bucket")
	if err == nil {
		err = store.Delete(t.Context(), "name")
	}
	if err != nil {
		t.Errorf("deleting after one aborted request for the region: %v, want success", err)
	}
}

// readProfile finds endpoint_url under [default], under [profile default], or in the profile's services section, which
// takes precedence.
func TestAProfileMayNameItsEndpointInSeveralWays(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	t.Setenv("AWS_CONFIG_FILE", file)
	useDefaultProfile(t)
	for _, text := range []string{
		"[default]\nendpoint_url = http://localhost:1\n",
		"[profile default]\nendpoint_url = http://localhost:1\n",
		"[default]\nendpoint_url = http://localhost:2\nservices = own\n\n[services own]\ns3 =\n  endpoint_url = http://localhost:1\n",
		"[default]\nservices = a b\n\n[services 'a b']\ns3 =\n  endpoint_url = http://localhost:1\n",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if profile, err := readProfile(); err != nil || profile["endpoint_url"] != "http://localhost:1" {
			t.Errorf("%q: readProfile() = %v, %v; want the endpoint http://localhost:1", text, profile, err)
		}
	}
}

func TestAFaultyCredentialsFileDoesNotMatterIfVariablesGiveTheKeys(t *testing.T) {
	openTestBucket(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	file := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(file, []byte("[other]\nfoo\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	store, err := OpenStore("s3://bucket")
	if err == nil {
		err = store.Delete(t.Context(), "name")
	}
	if err != nil {
		t.Errorf("opening the bucket and deleting a file = %v, want nil", err)
	}
}

// useDefaultProfile hides the user's choice of a profile, and the user's credentials file.
func useDefaultProfile(t *testing.T) {
	t.Setenv("AWS_PROFILE", "")
	t.Setenv("AWS_DEFAULT_PROFILE", "")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
}

func TestTheCredentialsFileOverridesTheEndpointAndTheRegion(t *testing.T) {
	const config = "[profile a]\nendpoint_url = http://localhost:1\nregion = south\n[profile b]\nregion = east\n"
	const overrides = "[a]\nendpoint_url = http://localhost:2\nregion = north\n"
	for variable, text := range map[string]string{"AWS_CONFIG_FILE": config, "AWS_SHARED_CREDENTIALS_FILE": overrides} {
		file := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv(variable, file)
	}
	t.Setenv("AWS_DEFAULT_PROFILE", "a")
	for chosen, want := range map[string]string{"": "north http://localhost:2", "b": "east "} {
		t.Setenv("AWS_PROFILE", chosen)
		if profile, err := readProfile(); err != nil || profile["region"]+" "+profile["endpoint_url"] != want {
			t.Errorf("with AWS_PROFILE=%s, readProfile() = %v, %v; want the region and endpoint %q", chosen, profile,
				err, want)
		}
	}
}

func TestAWSFilesAreReadInCommonEncodings(t *testing.T) {
	for name, contents := range textfiletest.Forms("[default]\nregion = north # ours\naws_secret_access_key = sécret\n") {
		t.Setenv("AWS_CONFIG_FILE", textfiletest.Write(t, contents))
		useDefaultProfile(t)
		if profile, err := readProfile(); err != nil || profile["region"] != "north" || profile["aws_secret_access_key"] != "sécret" {
			t.Errorf("%s: readProfile() = %v, %v; want the region north and the secret sécret", name, profile, err)
		}
	}
}

func newCAText(t *testing.T) string {
	t.Helper()
	ca, err := certs.NewAuthority("CA", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	cert, _, err := ca.PEM()
	if err != nil {
		t.Fatal(err)
	}
	return string(cert)
}

func TestACABundleIsReadInCommonEncodings(t *testing.T) {
	bundle := newCAText(t) + newCAText(t)
	want := x509.NewCertPool()
	want.AppendCertsFromPEM([]byte(bundle))
	for name, contents := range textfiletest.Forms(bundle) {
		if name == "CR" {
			continue // PEM does not allow that line ending.
		}
		if got, err := readCABundle(textfiletest.Write(t, contents)); err != nil || !got.Equal(want) {
			t.Errorf("%s: readCABundle() returned the error %v or other certificates, want both CAs", name, err)
		}
	}
}

// A system's bundle may have a root that Go rejects. An empty file must not select the system's CAs.
func TestACABundleNeedsOneUsableCertificate(t *testing.T) {
	unusable := strings.Replace(newCAText(t), "\nMI", "\nAA", 1)
	if _, err := readCABundle(textfiletest.Write(t, unusable+newCAText(t))); err != nil {
		t.Errorf("readCABundle() with one usable certificate = %v, want nil", err)
	}
	for _, contents := range []string{unusable, ""} {
		path := textfiletest.Write(t, contents)
		if _, err := readCABundle(path); err == nil || !strings.Contains(err.Error(), "AWS_CA_BUNDLE: "+path) {
			t.Errorf("readCABundle() of %.30q = %v, want an error that names the variable and the file", contents, err)
		}
	}
}

// A profile that holt missed would leave the endpoint at its default, so that the backups went to Amazon.
func TestAProfileIsFoundByAQuotedNameInTheHomeDirectory(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("AWS_CONFIG_FILE", "~/config")
	t.Setenv("AWS_PROFILE", "our backups")
	for _, header := range []string{`[profile "our backups"]`, `[profile 'our backups']`} {
		if err := os.WriteFile(filepath.Join(home, "config"), []byte(header+"\nendpoint_url = http://localhost:1\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if profile, err := readProfile(); err != nil || profile["endpoint_url"] != "http://localhost:1" {
			t.Errorf("%s: readProfile() = %v, %v; want the endpoint http://localhost:1", header, profile, err)
		}
	}
}

func TestACommentInAnAWSFileBeginsAfterABlank(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	t.Setenv("AWS_CONFIG_FILE", file)
	t.Setenv("AWS_PROFILE", "")
	for text, want := range map[string]string{
		"a#b;c":           "a#b;c",
		`a\`:              `a\`,
		"a # the new key": "a",
		"a\t; it's new":   "a",
		`"a #b" # quoted`: "a #b",
		`"a #b"`:          "a #b",
		"a'b # it's new":  "a'b",
		`a"b ; new`:       `a"b`,
	} {
		if err := os.WriteFile(file, []byte("[default] # ours\naws_secret_access_key = "+text+"\nregion = north\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if profile, err := readProfile(); err != nil || profile["aws_secret_access_key"] != want || profile["region"] != "north" {
			t.Errorf("with the secret %s, readProfile() = %v, %v; want the secret %s and a region", text, profile, err, want)
		}
	}
}

// handlerTransport passes every request to a handler, and never opens a connection.
type handlerTransport http.HandlerFunc

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	recorder := httptest.NewRecorder()
	h(recorder, r)
	response := recorder.Result()
	response.Request = r
	return response, nil
}

// openProviderBucket returns a store that has a provider's host name, but whose requests go to handler.
func openProviderBucket(t *testing.T, host string, handler http.HandlerFunc) Store {
	b := openTestBucket(t, handler).(*bucket)
	b.server.host = host
	b.server.options.Secure = true
	b.server.options.Transport = handlerTransport(handler)
	if err := b.use("eu-west-1", false); err != nil {
		t.Fatal(err)
	}
	return b
}

// oneObjectServer returns a handler that stores one object, and requires a length and a checksum for each of its parts.
func oneObjectServer(t *testing.T) http.HandlerFunc {
	var object []byte
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"1"`)
		switch {
		case r.URL.Query().Has("uploads"):
			fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
		case r.URL.Query().Has("list-type"):
			fmt.Fprint(w, "<ListBucketResult></ListBucketResult>")
		case r.Method == http.MethodPut:
			part, _ := io.ReadAll(r.Body)
			sum := md5.Sum(part)
			if r.ContentLength != int64(len(part)) || len(part) > partBytes || r.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(sum[:]) {
				t.Errorf("a part of %d bytes has the length %d and the headers %v, want a matching length and MD5 checksum, and at most %d bytes", len(part), r.ContentLength, r.Header, partBytes)
			}
			object = append(object, part...)
		case r.Method == http.MethodPost:
			fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>")
		case r.Method == http.MethodDelete:
			w.WriteHeader(http.StatusNotFound)
		default:
			http.ServeContent(w, r, "", time.Now(), bytes.NewReader(object))
		}
	}
}

func saveBytes(t *testing.T, store Store, size int) error {
	return Save(t.Context(), store, "name", nil, func(w io.Writer) error {
		_, err := w.Write(bytes.Repeat([]byte("abc"), size/3+1)[:size])
		return err
	})
}

func TestUploadsToGoogleCloudStorageSucceedAroundThePartSize(t *testing.T) {
	for _, size := range []int{1, partBytes, partBytes + 1} {
		if err := saveBytes(t, openProviderBucket(t, "storage.googleapis.com", oneObjectServer(t)), size); err != nil {
			t.Errorf("Save() of %d bytes = %v, want nil", size, err)
		}
	}
}

// If Amazon S3 responds that the bucket is in another region, Save, Delete, Get and List repeat their request there.
// With a custom endpoint, they fail with advice to set AWS_REGION.
func TestRequestsFollowTheBucketToItsRegion(t *testing.T) {
	for name, request := range map[string]func(Store) error{
		"Save":   func(s Store) error { return saveBytes(t, s, 1) },
		"Delete": func(s Store) error { return s.Delete(t.Context(), "name") },
		"Get":    func(s Store) error { _, err := checksum(t.Context(), s, "name"); return err },
		"List":   func(s Store) error { _, err := s.List(t.Context()); return err },
	} {
		for code, status := range map[string]int{"PermanentRedirect": 301, "AuthorizationHeaderMalformed": 400} {
			serve := oneObjectServer(t)
			handler := func(w http.ResponseWriter, r *http.Request) {
				if strings.Contains(r.URL.Host, "eu-north-1") && strings.Contains(r.Header.Get("Authorization"), "/eu-north-1/") {
					serve(w, r)
					return
				}
				w.Header().Set("X-Amz-Bucket-Region", "eu-north-1")
				w.WriteHeader(status)
				fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
			}
			if err := request(openProviderBucket(t, "s3.amazonaws.com", handler)); err != nil {
				t.Errorf("after %s, %s() = %v, want nil", code, name, err)
			}
			if err := request(openTestBucket(t, handler)); err == nil || !strings.Contains(err.Error(), "region eu-north-1; set AWS_REGION") {
				t.Errorf("after %s from a fixed endpoint, %s() = %v, want an error that names the region", code, name, err)
			}
		}
	}
}

// List returns an archived and a truncated S3 object with an error each, and still lists the valid backup beside them.
func TestListContinuesAfterAnUnreadableObject(t *testing.T) {
	store := openTestBucket(t, func(w http.ResponseWriter, r *http.Request) {
		switch filepath.Base(r.URL.Path) {
		case "archived":
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, "<Error><Code>InvalidObjectState</Code></Error>")
		case "truncated":
			http.ServeContent(w, r, "", time.Now(), strings.NewReader(stateMagic))
		default:
			fmt.Fprint(w, "<ListBucketResult>")
			for _, name := range []string{"archived", Info{Zxid: 7, Time: time.Now()}.scheduledName(), "truncated"} {
				fmt.Fprintf(w, "<Contents><Key>prefix/%s</Key></Contents>", name)
			}
			fmt.Fprint(w, "</ListBucketResult>")
		}
	})
	got, _, err := List(t.Context(), store)
	if err != nil || len(got) != 3 || got[0].Err == nil || got[1].Err == nil || got[2].Zxid != 7 {
		t.Errorf("List() = %+v, %v, want two unreadable files and one backup", got, err)
	}
}

// fakeAmazon stands in for the network, and records the hosts of the requests. Only one host can be reached.
type fakeAmazon struct {
	reachable string
	asked     []string
}

func (a *fakeAmazon) RoundTrip(r *http.Request) (*http.Response, error) {
	a.asked = append(a.asked, r.URL.Host)
	if r.URL.Host != a.reachable {
		return nil, errors.New("network is unreachable")
	}
	return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody}, nil
}

// Amazon's dual-stack (IPv4 and IPv6) host name is used if AWS_USE_DUALSTACK_ENDPOINT or the endpoint selects it, or
// after the ordinary name was unreachable. There is no fallback if that variable is set or the endpoint is not
// Amazon's.
func TestDualStackNamesAreUsedOnRequestOrAsAFallback(t *testing.T) {
	const plain, dual = "bucket.s3.eu-west-1.amazonaws.com", "bucket.s3.dualstack.eu-west-1.amazonaws.com"
	openTestBucket(t, http.NotFound)
	t.Setenv("AWS_REGION", "eu-west-1")
	for _, tt := range []struct {
		endpoint, dualStack, reachable string
		want                           []string // the hosts that two deletions try
	}{
		{defaultEndpoint, "", plain, []string{plain, plain}},
		{defaultEndpoint, "", dual, []string{plain, dual, dual}},
		{defaultEndpoint, "", "", []string{plain, dual, plain, dual}},
		{defaultEndpoint, "false", dual, []string{plain, plain}},
		{defaultEndpoint, "true", plain, []string{dual, dual}},
		{"https://s3.dualstack.eu-west-1.amazonaws.com", "", plain, []string{dual, dual}},
		{"https://s3.example", "", "", []string{"s3.example", "s3.example"}},
	} {
		t.Setenv("AWS_ENDPOINT_URL_S3", tt.endpoint)
		t.Setenv("AWS_USE_DUALSTACK_ENDPOINT", tt.dualStack)
		b, err := openBucket("s3://bucket")
		if err != nil {
			t.Fatalf("%+v: openBucket() = %v, want no error", tt, err)
		}
		network := &fakeAmazon{reachable: tt.reachable}
		b.server.options.Transport, b.server.options.MaxRetries = network, 1
		if err := b.use("eu-west-1", b.server.dualStack); err != nil {
			t.Fatal(err)
		}
		err = errors.Join(b.Delete(t.Context(), "first"), b.Delete(t.Context(), "second"))
		if !slices.Equal(network.asked, tt.want) || (err == nil) != slices.Contains(tt.want, tt.reachable) {
			t.Errorf("%+v: tried %v, with the error %v; want the listed hosts, and success only if one is reachable", tt, network.asked, err)
		}
	}
}
