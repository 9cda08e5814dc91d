package process

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// s3Env returns static credentials and a loopback endpoint, so that nothing ever asks a metadata service.
func s3Env(address string) harness.Env {
	return harness.Env{
		"AWS_ENDPOINT_URL": "http://" + address, "AWS_ACCESS_KEY_ID": "operator", "AWS_SECRET_ACCESS_KEY": "a secret for tests",
		"AWS_EC2_METADATA_DISABLED": "true",
	}
}

// startMinIO starts a real S3 server with the bucket "backups", and returns the variables for using it.
func startMinIO(t *testing.T) harness.Env {
	root, err := harness.FindRoot()
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(root, ".cache/minio/bin/minio")
	if _, err := os.Stat(program); err != nil {
		needs.Missing(t, "MinIO (tests/scripts/install-minio installs it)")
	}
	address := zktest.FreeAddrs(t, 1)[0]
	env := s3Env(address)
	id, secret := env["AWS_ACCESS_KEY_ID"], env["AWS_SECRET_ACCESS_KEY"]
	serverEnv := harness.Env{"MINIO_ROOT_USER": id, "MINIO_ROOT_PASSWORD": secret, "MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
	bin.StartProgram(t, serverEnv, program, "server", "--quiet", "--address", address, t.TempDir())
	s3, err := minio.New(address, &minio.Options{Creds: credentials.NewStaticV4(id, secret, "")})
	if err != nil {
		t.Fatal(err)
	}
	harness.EventuallyObserved(t, harness.ReadyTime, "MinIO has the bucket", func() (any, bool) {
		err := s3.MakeBucket(t.Context(), "backups", minio.MakeBucketOptions{})
		return err, err == nil
	})
	return env
}

// This is the runbook docs/runbooks/lost-cluster.md. The restore brings back data, accounts, policies and
// quotas, but no sessions, and fencing tokens keep increasing. The new cluster deletes none of the old backups.
func TestALostClusterIsRebuiltFromAnEncryptedBackupInS3(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const location = "s3://backups/production"
	env := startMinIO(t)
	o := newOperator(t, env)
	maps.Copy(env, harness.Env{
		"HOLT_ZOOKEEPER_PLAINTEXT": "true",
		"HOLT_SUPER":               rootDigest, "HOLT_BACKUP_DIR": location, "HOLT_BACKUP_EVERY": "2s", "HOLT_BACKUP_KEEP": "3", "HOLT_BACKUP_RECIPIENTS": o.newKey(),
	})
	c := zktest.New(t, bin, bin.NewCluster(t, 3, env))
	certs := filepath.Join(o.dir, "certs")
	for _, m := range c.Members {
		host, _, _ := net.SplitHostPort(m.HTTPAddr)
		certificates(t, certs, m.Name+"="+host)
		for _, use := range []string{"TLS", "PEER_TLS"} {
			m.Env["HOLT_"+use+"_CERT"], m.Env["HOLT_"+use+"_KEY"] = filepath.Join(certs, m.Name+".crt"), filepath.Join(certs, m.Name+".key")
		}
		m.Env["HOLT_PEER_TLS_CA"], m.Env["HOLT_CLUSTER"] = filepath.Join(certs, "ca.crt"), strings.ReplaceAll(m.Env["HOLT_CLUSTER"], "http://", "https://")
		m.URL, m.TLS = "https://"+m.HTTPAddr, clientTLSConfig(t, certs)
	}
	c.Start()
	maps.Copy(o.env, harness.Env{"HOLT_ENDPOINTS": strings.Join(c.URLs(0), ","), "HOLT_CA": "certs/ca.crt", "HOLT_USER": "root", "HOLT_PASSWORD_FILE": "password"})
	const provision = "holt user add monitor --new-password-file password && holt policy set /teams group:superusers:cdrwa user:monitor:r"
	o.must("echo root >password && " + provision)
	o.must("holt user add ann --group pay --new-password-file password && holt policy set /teams/pay group:pay:cdrwa")
	o.must("holt quota set /teams/pay --count 100 && holt set --parents /teams/pay/secret hunter2")

	zooKeeper := zktest.Connect(t, 10*time.Second, c.Addrs()...)
	lostSession := zooKeeper.SessionID()
	if _, err := zooKeeper.Create("/alive", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll)); err != nil {
		t.Fatal(err)
	}
	session, err := c.Client(0).OpenSession(t.Context(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	newest := o.awaitBackup(location)
	uploads := map[string]bool{}
	for _, m := range c.Members {
		for line := range strings.Lines(m.Log.String()) {
			if _, zxid, ok := strings.Cut(line, " zxid="); ok && strings.Contains(line, "wrote a backup") {
				if zxid, _, _ = strings.Cut(zxid, " "); uploads[zxid] && zxid != "1" {
					t.Errorf("the state at zxid %s was uploaded twice", zxid)
				}
				uploads[zxid] = true
			}
		}
	}
	token := func() uint64 {
		n, err := strconv.ParseUint(o.must(`holt lock /job -- sh -c 'echo $HOLT_FENCING_TOKEN'`), 10, 53)
		if err != nil {
			t.Fatalf("parsing HOLT_FENCING_TOKEN failed: %v, want a number of at most 53 bits", err)
		}
		return n
	}
	highest := token()
	if _, _, err := zooKeeper.Get("/alive"); err != nil {
		t.Fatal(err)
	}

	for range 2 { // The second disaster restores the same backup again.
		for _, m := range c.Members {
			m.Kill()
		}
		for _, m := range c.Members {
			if err := os.RemoveAll(m.Dir); err != nil {
				t.Fatal(err)
			}
		}
		before := o.list(location)
		c.Start().Init()
		o.must(provision)
		for range 4 { // The new cluster takes more backups than it keeps.
			o.must("holt set /heartbeat x")
			o.awaitBackup(location)
		}
		after := fmt.Sprint(o.list(location))
		for _, b := range before {
			if !strings.Contains(after, b.File) {
				t.Fatalf("the new cluster deleted the earlier backup %s, want it kept", b.File)
			}
		}
		restore := "holt snapshot restore " + newest.File + " --identity key.txt --replace"
		o.wantFailure(restore, "policies: /teams/pay; accounts: ann, monitor")
		o.must("holt get /heartbeat")
		o.must(restore + " --with-access")

		if got := o.must("holt get /teams/pay/secret --user ann --consistency linearizable"); got != "hunter2" {
			t.Errorf("after the restore, the team reads %q, want its secret", got)
		}
		o.wantFailure("holt get /teams/pay/secret --user monitor", "no read permission")
		o.must("holt quota get /teams/pay")
		next := token()
		if next <= highest {
			t.Errorf("the fencing token went from %d to %d, want an increase", highest, next)
		}
		highest = next
		harness.Eventually(t, zktest.Patience, "the ZooKeeper client has a new session", func() bool {
			exists, _, err := zooKeeper.Exists("/alive")
			return err == nil && !exists && zooKeeper.SessionID() != lostSession
		})
		lostSession = zooKeeper.SessionID()
		if _, err := session.Client().Create(t.Context(), "/late", nil, client.Ephemeral); !errors.Is(err, client.SessionExpired) {
			t.Errorf("a write in a session of the lost cluster returned %v, want session_expired", err)
		}
	}
}

// holt snapshot explains a missing S3 bucket, an invalid or existing object name, and wrong or missing credentials. The
// tree and the existing backup keep their values.
func TestBadBucketsAndCredentialsChangeNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := bin.NewMember(t, "m1").Start().Ready()
	o := newOperator(t, startMinIO(t))
	o.env["HOLT_ENDPOINTS"] = m.URL
	o.must("holt set /a saved && holt snapshot save s3://backups/manual/first && holt set /a current")
	for command, message := range map[string]string{
		"holt snapshot save s3://backups/manual/first":                                             "already exists",
		"holt snapshot save s3://missing/first":                                                    "the bucket missing does not exist",
		"holt snapshot ls s3://missing":                                                            "the bucket missing does not exist",
		"holt snapshot restore --replace s3://missing/first":                                       "the bucket missing does not exist",
		"holt snapshot restore --replace s3://backups/manual":                                      "holt snapshot ls",
		"holt snapshot restore --replace s3://backups/manual/":                                     "must name an object",
		"AWS_SECRET_ACCESS_KEY=wrong holt snapshot restore --replace s3://backups/manual/first":    "rejected the credentials",
		"AWS_ACCESS_KEY_ID=wrong holt snapshot save --force s3://backups/manual/first":             "rejected the credentials",
		"AWS_ACCESS_KEY_ID= AWS_SECRET_ACCESS_KEY= holt snapshot verify s3://backups/manual/first": "found no S3 credentials",
	} {
		o.wantFailure(command, message)
	}
	if got := o.must("holt get /a && holt export /a --from-snapshot s3://backups/manual/first"); !strings.HasPrefix(got, "current") || !strings.Contains(got, "saved") {
		t.Errorf("the cluster and the backup hold %s, want the values current and saved", got)
	}
	if listed := o.list("s3://backups/manual"); len(listed) != 1 || listed[0].Zxid != 1 || listed[0].Lineage == "" {
		t.Errorf("the prefix holds %+v, want one backup at zxid 1 with a lineage", listed)
	}
}

// While a member uploads an encrypted backup of over 256 MiB to S3, its heap is at most 64 MiB larger than afterwards.
func TestMemoryStaysFlatWhileAMillionZnodesAreUploaded(t *testing.T) {
	tier.Long(t)
	const location = "s3://backups/large"
	env := startMinIO(t)
	m := bin.NewMember(t, "m1")
	maps.Copy(m.Env, env)
	m.Env["HOLT_QUOTA_BYTES"] = "2GiB"
	m.Start().Ready()
	o := newOperator(t, env)
	o.env["HOLT_ENDPOINTS"] = m.URL
	o.must(`{ echo '{"path":"/big","mode":"persistent","data":""}'; seq -f '{"path":"/big/%07.0f","mode":"persistent","data":"` +
		strings.Repeat("x", 256) + `"}' 1000000; } | holt import /big`)
	m.Kill()
	// The collector keeps little garbage, so that the heap shows the upload's memory.
	maps.Copy(m.Env, harness.Env{"GOGC": "5", "HOLT_BACKUP_DIR": location, "HOLT_BACKUP_EVERY": "1h", "HOLT_BACKUP_RECIPIENTS": o.newKey()})
	m.Start().Ready()
	var peak float64
	harness.Eventually(t, 5*time.Minute, "the backup is uploaded", func() bool {
		peak = max(peak, m.Metric("go_memstats_heap_alloc_bytes"))
		return m.Metric("holt_backup_last_success_timestamp_seconds") > 0
	})
	idle := m.Metric("go_memstats_heap_alloc_bytes")
	t.Logf("the heap peaked at %.0f MiB during the upload, and is %.0f MiB afterwards: %s", peak/(1<<20), idle/(1<<20), o.must("holt snapshot ls "+location))
	if peak > idle+64<<20 {
		t.Errorf("the heap peaked at %.0f MiB during the upload, want at most 64 MiB more than the %.0f MiB afterwards", peak/(1<<20), idle/(1<<20))
	}
}

// A write succeeds while the S3 server leaves a backup's request unanswered. Once that server closes the connection, the
// metrics show a failed backup and no successful one.
func TestAnUnresponsiveBucketBlocksNoWriteAndCountsAsAFailedBackup(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0") // It accepts connections and never responds.
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	m := bin.NewMember(t, "m1")
	maps.Copy(m.Env, s3Env(silent.Addr().String()))
	maps.Copy(m.Env, harness.Env{"HOLT_BACKUP_DIR": "s3://backups", "HOLT_BACKUP_EVERY": "1s"})
	m.Start().Ready()
	pending, err := silent.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := m.Client().Put(t.Context(), "/a", []byte("x"), client.Any()); err != nil {
		t.Fatalf("a write during the stalled backup failed: %v, want it to succeed", err)
	}
	if err := errors.Join(silent.Close(), pending.Close()); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.SettleTime, "the failure is counted", func() bool { return m.Metric("holt_backup_failures_total") > 0 })
	if m.Metric("holt_backup_last_success_timestamp_seconds") != 0 {
		t.Error("the member reports a successful backup, although the bucket never responded")
	}
}
