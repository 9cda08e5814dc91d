package kubelet

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/needs"
)

const python = "/usr/bin/python3"

func (c *cluster) password() string { return c.data["Secret/holt-auth"]["superuser-password"] }

func (c *cluster) superuser() string { return c.environment(c.pods["holt-0"])["HOLT_USER"] }

func (c *cluster) caFile() string { return filepath.Join(c.dir, "certs/ca.crt") }

// connect returns a client that uses the Service as the superuser.
func (c *cluster) connect() *client.Client {
	c.t.Helper()
	cfg := client.Config{Endpoints: []string{"http://holt:7070"}, User: c.superuser(), Password: c.password(), Timeout: time.Minute}
	if _, err := os.Stat(c.caFile()); err == nil {
		cfg.Endpoints, cfg.CAFile = []string{"https://holt:7070"}, c.caFile()
	}
	holt, err := client.New(cfg)
	check(c.t, err)
	c.t.Cleanup(func() { holt.Close() })
	return holt
}

// wantMembers checks the voters and the observers, each given as names separated by spaces.
func (c *cluster) wantMembers(voters, observers string) {
	c.t.Helper()
	want, got := "voters: "+voters+"; others: "+observers, ""
	holt := c.connect()
	// The Service may still lead to a removed pod, or to one that has not applied the last change.
	for deadline := time.Now().Add(stepTime); got != want; time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("the membership is\n%s\nwant\n%s", got, want)
		}
		cl, err := holt.Cluster(c.t.Context())
		check(c.t, err)
		byVote := map[bool][]string{}
		for _, m := range cl.Members {
			byVote[m.Voter] = append(byVote[m.Voter], m.ID)
		}
		slices.Sort(byVote[true])
		slices.Sort(byVote[false])
		got = "voters: " + strings.Join(byVote[true], " ") + "; others: " + strings.Join(byVote[false], " ")
		if got != want {
			holt = c.connect()
		}
	}
}

// startWriter creates znodes one after another. The returned function stops it, and checks that no write has failed and
// that all of them are stored.
func (c *cluster) startWriter() (finish func()) {
	holt := c.connect()
	_, err := holt.Create(c.t.Context(), "/written", nil, client.Persistent)
	check(c.t, err)
	ctx, stop := context.WithCancel(c.t.Context())
	done := make(chan struct{})
	var written int
	var slowest time.Duration
	c.background.Go(func() {
		defer close(done)
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			began := time.Now()
			if _, err := holt.Create(c.t.Context(), fmt.Sprint("/written/", written), nil, client.Persistent); err != nil {
				c.t.Errorf("write %d through the Service failed: %v, want every write to succeed", written, err)
				return
			}
			written, slowest = written+1, max(slowest, time.Since(began))
		}
	})
	return func() {
		stop()
		<-done
		stored, err := holt.Stat(c.t.Context(), "/written", client.Linearizable)
		check(c.t, err)
		if written == 0 || int(stored.Stat.NumChildren) != written {
			c.t.Errorf("%d writes were acknowledged and %d are stored, want the same number, and at least one", written, stored.Stat.NumChildren)
		}
		c.t.Logf("%d writes, of which the slowest took %v", written, slowest.Round(time.Millisecond))
	}
}

// holdLock runs testdata/lock.py. The returned function checks that the lock was held all the time.
func (c *cluster) holdLock() (finish func()) {
	if exec.Command(python, "-c", "import kazoo").Run() != nil {
		needs.Missing(c.t, "the Debian package python3-kazoo")
	}
	stopFile, log := filepath.Join(c.dir, "stop"), harness.NewLog(c.t, "kazoo")
	cmd := exec.Command(python, "-u", "testdata/lock.py", "holt:2181", c.superuser()+":"+c.password(), c.caFile(), stopFile)
	cmd.Stdout, cmd.Stderr = log, log
	kazoo := c.bin.Contained(c.t, log, cmd)
	harness.Eventually(c.t, stepTime, "kazoo holds the lock", func() bool { return log.Has("held") })
	return func() {
		writeFile(c.t, stopFile, "", 0o600)
		if status := kazoo.Exit(stepTime); status != 0 {
			c.t.Errorf("the kazoo client exited with status %d, want 0, which means that it never lost its lock", status)
		}
		c.t.Logf("the sessions of kazoo reconnected %d times", strings.Count(log.String(), "SUSPENDED"))
	}
}

// enableSASL configures the release with a JAAS file. The returned function logs in with kazoo through the Service.
func (c *cluster) enableSASL() (logIn func()) {
	if exec.Command(python, "-c", "import kazoo, puresasl").Run() != nil {
		needs.Missing(c.t, "the Debian packages python3-kazoo and python3-pure-sasl")
	}
	c.data["Secret/jaas"] = map[string]string{"jaas.conf": `Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_kafka="secret"; };`}
	c.helmArgs = append(c.helmArgs, "--set", "auth.sasl.existingSecret=jaas")
	return func() {
		cmd := exec.Command(python, filepath.Join(c.root, "tests/zookeeper/testdata/kazoo_logins.py"), "holt:2181")
		cmd.Stdin = strings.NewReader("create DIGEST-MD5 secret /sasl\nread DIGEST-MD5 wrong /sasl\n")
		if out, err := cmd.Output(); string(out) != "<sasl:kafka>\n<AuthFailedError>\n" {
			c.t.Errorf("the SASL logins printed %q, error %v, want one success and one AuthFailedError", out, err)
		}
	}
}

// startS3 starts MinIO, and configures the release to keep its backups there. The returned function counts the backups.
func (c *cluster) startS3() (backups func() int) {
	const address, id, secret = nodeIP + ":9000", "operator", "a secret for tests"
	program := filepath.Join(c.root, ".cache/minio/bin/minio")
	needs.Program(c.t, program)
	env := harness.Env{"MINIO_ROOT_USER": id, "MINIO_ROOT_PASSWORD": secret, "MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
	c.bin.StartProgram(c.t, env, program, "server", "--quiet", "--address", address, c.t.TempDir())
	s3, err := minio.New(address, &minio.Options{Creds: credentials.NewStaticV4(id, secret, "")})
	check(c.t, err)
	harness.EventuallyObserved(c.t, stepTime, "MinIO has the bucket", func() (any, bool) {
		err := s3.MakeBucket(c.t.Context(), "backups", minio.MakeBucketOptions{})
		return err, err == nil
	})
	c.data["Secret/s3"] = map[string]string{"AWS_ACCESS_KEY_ID": id, "AWS_SECRET_ACCESS_KEY": secret, "AWS_EC2_METADATA_DISABLED": "true"}
	c.helmArgs = append(c.helmArgs, "--set", "backup.location=s3://backups/holt,backup.existingSecret=s3,backup.every=1m,backup.endpoint=http://"+address)
	return func() (n int) {
		for o := range s3.ListObjects(c.t.Context(), "backups", minio.ListObjectsOptions{Recursive: true}) {
			check(c.t, o.Err)
			n++
		}
		return n
	}
}
