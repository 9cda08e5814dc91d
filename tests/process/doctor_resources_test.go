package process

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

// When a file replaces the backup directory, holt doctor and the task's metric report that backups fail, and the
// advised holt snapshot save works. Once the directory is back, both reports clear and the scheduled backups resume.
func TestDoctorReportsFailingBackups(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m, dir := bin.NewMember(t, "a"), filepath.Join(t.TempDir(), "backups")
	m.Env["HOLT_BACKUP_DIR"], m.Env["HOLT_BACKUP_EVERY"] = dir, "1s"
	o := newOnCall(t, m.Start().Ready())
	o.must("holt set /a 1")
	o.awaitBackup(dir)
	o.must(fmt.Sprintf("mv %[1]s %[1]s.away && touch %[1]s && holt set /a 2", dir))
	f := o.awaitFinding(wire.Warning, "backups", "not a directory")
	harness.Eventually(t, harness.SettleTime, "the metric is set", func() bool { return taskMetric(m, "backups") == 1 })
	o.must(o.advised(f, "holt snapshot save"))
	o.must(fmt.Sprintf("rm %[1]s && mv %[1]s.away %[1]s", dir))
	o.awaitCleared("backups")
	harness.Eventually(t, harness.SettleTime, "the metric is cleared", func() bool { return taskMetric(m, "backups") == 0 })
	o.awaitBackup(dir)
}

// ageCertificate reissues a certificate of holt certs as if it were 90 days old, with the given time left.
func ageCertificate(t *testing.T, dir, name string, left time.Duration) {
	t.Helper()
	load := func(name string) tls.Certificate {
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key"))
		if err != nil {
			t.Fatal(err)
		}
		return pair
	}
	ca, leaf := load("ca"), load(name).Leaf
	leaf.NotBefore, leaf.NotAfter = time.Now().AddDate(0, 0, -90), time.Now().Add(left)
	der, err := x509.CreateCertificate(rand.Reader, leaf, ca.Leaf, leaf.PublicKey, ca.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, name+".crt"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// holt doctor warns when the client and peer certificates have five days left, and the finding is critical with an hour
// left. The holt certs command that it advises clears the finding without a restart.
func TestDoctorReportsExpiringCertificates(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m, dir := bin.NewMember(t, "a"), t.TempDir()
	host, _, _ := net.SplitHostPort(m.HTTPAddr)
	certificates(t, dir, "a="+host)
	for _, prefix := range []string{"HOLT_TLS_", "HOLT_PEER_TLS_"} {
		m.Env[prefix+"CERT"], m.Env[prefix+"KEY"] = dir+"/a.crt", dir+"/a.key"
	}
	m.Env["HOLT_PEER_TLS_CA"], m.Env["HOLT_TLS_OPTIONAL"] = dir+"/ca.crt", "true"
	o := newOnCall(t, m.Start().Ready())
	o.awaitCleared("certificate")

	ageCertificate(t, dir, "a", 5*24*time.Hour+time.Hour)
	o.awaitFinding(wire.Warning, "certificate", "HOLT_TLS_CERT of a expires in 5 days")
	o.awaitFinding(wire.Warning, "certificate", "HOLT_PEER_TLS_CERT of a expires in 5 days")
	ageCertificate(t, dir, "a", time.Hour)
	f := o.awaitFinding(wire.Critical, "certificate", "HOLT_TLS_CERT of a expires in")
	o.must(strings.Replace(o.advised(f, "holt certs"), "DIRECTORY", dir, 1))
	o.awaitCleared("certificate")
}

func TestDoctorAndMetricsReportAnExpiringCAInTheChain(t *testing.T) {
	t.Parallel()
	m, dir := bin.NewMember(t, "a"), t.TempDir()
	certificates(t, dir, "a")
	ageCertificate(t, dir, "ca", time.Hour)
	ca, err := tls.LoadX509KeyPair(dir+"/ca.crt", dir+"/ca.key")
	if err != nil {
		t.Fatal(err)
	}
	m.Env["HOLT_TLS_CERT"] = dir + "/a.crt"
	m.Env["HOLT_TLS_KEY"] = dir + "/a.key"
	m.Env["HOLT_TLS_OPTIONAL"] = "true"
	o := newOnCall(t, m)
	o.must(fmt.Sprintf("cat %[1]s/ca.crt >>%[1]s/a.crt", dir))
	m.Start().Ready()
	o.awaitFinding(wire.Critical, "certificate", "in the chain of HOLT_TLS_CERT of a expires in")
	const labels = `{of="certificate",use="clients"}`
	if got, want := int64(m.Metric("holt_certificate_expiry_timestamp_seconds"+labels)), ca.Leaf.NotAfter.Unix(); got != want {
		t.Errorf("the expiry metric says that the chain expires at Unix time %d, want the CA's expiry, %d", got, want)
	}
	if days := m.Metric("holt_certificate_lifetime_seconds"+labels) / 86400; days < 89 || days > 91 {
		t.Errorf("the metric gives a lifetime of %.1f days, want 90", days)
	}
}

// holt doctor warns when the free space nears HOLT_DISK_RESERVE, while writes still succeed. Below the reserve, the
// finding is critical. It clears when space is freed.
func TestDoctorReportsAFillingDisk(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := bin.NewMember(t, "a")
	m.Env["HOLT_DISK_RESERVE"] = fmt.Sprint(48 * mib)
	o := newOnCall(t, m.StartOnSmallDisk(192*mib).Ready())
	o.awaitCleared("disk_space")
	first, second := filepath.Join(m.Disk(), "first"), filepath.Join(m.Disk(), "second")
	write(t, first, make([]byte, 100*mib))
	o.awaitFinding(wire.Warning, "disk_space", "HOLT_DISK_RESERVE stops writes at 48.0 MiB")
	o.must("holt set /a 1")
	write(t, second, make([]byte, 50*mib))
	o.awaitFinding(wire.Critical, "disk_space", "only deletes are accepted")
	remove(t, first)
	remove(t, second)
	o.awaitCleared("disk_space")
	o.must("holt set /a 2")
}

// holt doctor warns about a member whose syncs take 150 ms. The warning is gone after a restart without that delay.
func TestDoctorReportsASlowDisk(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	needs.Program(t, "strace")
	m := bin.NewMember(t, "a")
	startWithSlowSyncs(m, bin, 150*time.Millisecond)
	o := newOnCall(t, m.Ready())
	const writes = "for i in $(seq 16); do holt set /a $i || exit; done"
	o.must(writes)
	o.awaitFinding(wire.Warning, "slow_disk", "the disk of a takes")
	restartGracefully(m)
	o.must(writes)
	o.awaitCleared("slow_disk")
}

// The finding is a warning when the tree nears HOLT_QUOTA_BYTES, and critical once writes are rejected. The advised holt
// rm clears it.
func TestDoctorReportsTheSizeLimit(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := bin.NewMember(t, "a")
	m.Env["HOLT_QUOTA_BYTES"] = "4MiB"
	o := newOnCall(t, m.Start().Ready())
	o.awaitSuccess("holt status --json | grep 4194304")
	const add = `for i in $(seq %s); do holt set --parents /big/$i "$(head -c 100000 /dev/zero | tr '\0' x)" || exit; done`
	o.must(fmt.Sprintf(add, "35"))
	o.awaitFinding(wire.Warning, "size_limit", "of its size limit of 4.0 MiB")
	o.wantFailure(fmt.Sprintf(add, "36 50"), "quota")
	f := o.awaitFinding(wire.Critical, "size_limit", "are being rejected")
	o.must(o.advised(f, "holt top"))
	o.must(strings.Replace(o.advised(f, "holt rm"), "PATH", "/big", 1))
	o.awaitCleared("size_limit")
}

// holt doctor warns of an exceeded soft quota and a nearly full hard quota, and lists at most ten quotas. The commands
// that it advises work, and the warnings clear with their causes.
func TestDoctorReportsQuotas(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := newOnCall(t, bin.NewMember(t, "a").Start().Ready())
	o.awaitSuccess("holt quota set /hard --count 10 --hard && holt quota set /soft --bytes 3")
	o.must("for i in $(seq 7); do holt set --parents /hard/$i x || exit; done; holt set /soft abc")
	o.awaitCleared("quota")
	o.must("holt set /hard/8 x && holt set /soft abcd")
	o.awaitFinding(wire.Warning, "quota", "/soft has 4 B of data, and its soft quota is 3 B")
	f := o.awaitFinding(wire.Warning, "quota", "/hard has 9 znodes, and its hard quota is 10")
	o.must(o.advised(f, "holt quota get"))
	o.must(o.advised(f, "holt quota set") + " /hard --count 20 --hard && holt rm /soft")
	o.awaitCleared("quota")

	o.must("for i in $(seq 12); do holt quota set /q$i --bytes 1 && holt set /q$i xx || exit; done")
	f = o.awaitFinding(wire.Warning, "quota", "omits 2 more quotas")
	if out := o.must(o.advised(f, "holt quota ls")); strings.Count(out, "/q") != 12 {
		t.Errorf("holt quota ls printed:\n%s\nwant all 12 quotas from /q1 to /q12", out)
	}
	o.must("for i in $(seq 12); do holt rm /q$i || exit; done")
	o.awaitCleared("quota")
}

// When a client opens more streams than HOLT_MAX_STREAMS allows, holt doctor warns and names its address, and the
// advised holt top mentions streams. The warning clears after the client closes them.
func TestDoctorReportsThrottledClients(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := bin.NewMember(t, "a")
	m.Env["HOLT_MAX_STREAMS"] = "4"
	o := newOnCall(t, m.Start().Ready())
	var streams []*http.Response
	for range 30 {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, m.URL+"/v1/watch?path=/", http.NoBody)
		res, err := http.DefaultClient.Do(req) //nolint:bodyclose // The streams are closed below.
		if err != nil {
			t.Fatal(err)
		}
		streams = append(streams, res)
	}
	f := o.awaitFinding(wire.Warning, "throttled_clients", "mostly those of 127.")
	if out := o.must(o.advised(f, "holt top")); !strings.Contains(out, "streams") {
		t.Errorf("holt top printed:\n%s\nwant it to name streams as the exhausted resource", out)
	}
	for _, res := range streams {
		res.Body.Close()
	}
	o.awaitCleared("throttled_clients")
}

// holt doctor warns of a member that accepts anonymous clients from the network. The warning becomes a note once there is
// a superuser, and disappears once logins are required. The member listens on all interfaces of a network namespace that
// has only loopback.
func TestDoctorReportsAnOpenCluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	log := harness.NewLog(t, "script")
	script := fmt.Sprintf(`set -x; PATH=%q:$PATH
start() { HOLT_HTTP_ADDR=:7070 HOLT_ZOOKEEPER_ADDR=0.0.0.0:2181 HOLT_DISK_RESERVE=1 holt serve 2>>log & until curl -sf localhost:7070/readyz; do sleep 0.1; done; }
start
curl -s localhost:7070/v1/diagnosis | grep '"check":"open_cluster"' || exit 1
holt doctor >before; [ $? = 11 ] && grep -A2 'WARNING open_cluster' before | tee /dev/stderr | grep -F ' on :7070 and 0.0.0.0:2181' || exit 2
grep -F "HOLT_SUPER to the output of 'holt digest root' and HOLT_REQUIRE_LOGIN=true" before || exit 3
kill $!; wait
export HOLT_SUPER=$(echo root | holt digest root)
start
holt doctor --user root --password-file <(echo root) --all | grep -A1 'INFO open_cluster' | grep 'anonymous clients' || exit 5
kill $!; wait
export HOLT_REQUIRE_LOGIN=true
start
holt doctor --user root --password-file <(echo root) --json >after; grep findings after && ! grep open_cluster after || exit 4
`, filepath.Dir(bin.Path))
	dir := t.TempDir()
	if status := bin.Shell(t, log, dir, script).Exit(harness.SettleTime); status != 0 {
		served, _ := os.ReadFile(filepath.Join(dir, "log"))
		t.Errorf("the script exited with status %d, want 0; the member logged:\n%s", status, served)
	}
}
