package process

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/tier"
)

func gunzipped(t *testing.T, compressed []byte) []byte {
	t.Helper()
	r, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		t.Fatalf("opening the data that starts with %.60q failed: %v, want gzip data", compressed, err)
	}
	plain, err := io.ReadAll(r)
	if err != nil {
		t.Fatalf("decompressing %d bytes failed: %v, want intact gzip data with nothing after it", len(compressed), err)
	}
	return plain
}

// bundleFiles returns the files of a bundle by name, with the profiles decompressed.
func bundleFiles(t *testing.T, path string) map[string]string {
	t.Helper()
	files := map[string]string{}
	archive := tar.NewReader(bytes.NewReader(gunzipped(t, readBytes(t, path))))
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		content, readErr := io.ReadAll(archive)
		if err != nil || readErr != nil {
			t.Fatalf("reading the bundle failed: header error %v, content error %v", err, readErr)
		}
		if strings.HasSuffix(header.Name, ".pprof") {
			content = gunzipped(t, content)
		}
		files[strings.TrimPrefix(header.Name, "holt-bundle/")] = string(content)
	}
}

// A user in HOLT_MONITOR_GROUP gets a complete bundle without passwords, tokens, session IDs or znode data. Ordinary
// users and anonymous callers get neither the bundle nor the diagnosis.
func TestADoctorBundleHasNoSecretsAndIsDeniedToOrdinaryUsers(t *testing.T) {
	t.Parallel()
	const planted = "PLANTED" // Every secret that the test chooses contains this word.
	jaas := filepath.Join(t.TempDir(), "jaas.conf")
	write(t, jaas, []byte(`Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_ann="PLANTED-sasl"; };`))
	c := bin.NewCluster(t, 2, harness.Env{
		"HOLT_SUPER": rootDigest, "HOLT_MONITOR_GROUP": "oncall", "HOLT_LOG_LEVEL": "debug", "HOLT_ACCESS_LOG": "true", "HOLT_AUDIT_LOG": "-",
		"HOLT_PEER_SECRET": "PLANTED-peer-secret", "AWS_SECRET_ACCESS_KEY": "PLANTED-aws", "HOLT_SASL_JAAS_FILE": jaas, "HOLT_ZOOKEEPER_ADDR": "127.0.0.1:0",
	}).Start()
	m := c.Members[0]
	o := newOnCall(t, m)
	o.awaitSuccess("echo PLANTED-password >searcher.pw && holt user add searcher --group search --new-password-file searcher.pw")
	o.awaitSuccess("holt user add pager --group oncall --no-password && holt token create pager >pager.token")
	o.awaitSuccess("holt set --parents /payroll/key PLANTED-old && holt set /payroll/key PLANTED-value")
	o.awaitSuccess("holt policy set /payroll group:pay:cdrwa && holt quota set /payroll --count 1")
	session := o.awaitSuccess("holt session open 2>/dev/null")
	o.run("holt session keepalive " + session + "; holt session close " + session + "; holt session keepalive " + session)
	o.run("holt set --version 99 /payroll/key PLANTED-rejected; holt get /payroll/key --password-file <(echo PLANTED-wrong)")
	o.run("env -u HOLT_USER -u HOLT_PASSWORD_FILE holt get /payroll/key --token-file <(echo $(cat pager.token)PLANTED)")
	sendAsUser(t, m, "root", "root", "POST", "/v1/txn?token=PLANTED-query", `{"ops":[PLANTED-malformed`)
	o.awaitFinding(wire.Warning, "quota", "/payroll has 2 znodes")

	for _, target := range []string{"/v1/diagnosis", "/v1/diagnosis/bundle"} {
		status, body := sendAsUser(t, m, "searcher", "PLANTED-password", "GET", target, "")
		if status != http.StatusForbidden || strings.Contains(body, "payroll") || m.Status(target) == http.StatusOK {
			t.Errorf("%s gives another team %d %s, and an anonymous caller %d, want both refused without any path", target, status, body, m.Status(target))
		}
	}
	_, out := o.run("export HOLT_USER=searcher HOLT_PASSWORD_FILE=searcher.pw; holt status; holt status --json; holt doctor --bundle denied.tar.gz; ls")
	if strings.Contains(out, "payroll") || strings.Contains(out, "denied.tar.gz") || !strings.Contains(out, "HOLT_MONITOR_GROUP") {
		t.Errorf("another team should see a hint about HOLT_MONITOR_GROUP, and no path or bundle, but got:\n%s", out)
	}

	var files map[string]string
	harness.Eventually(t, harness.SettleTime, "the monitor group gets a complete bundle", func() bool {
		if status, _ := o.run("env -u HOLT_USER -u HOLT_PASSWORD_FILE holt doctor --token-file pager.token --bundle b.tar.gz"); status != findingsStatus {
			return false
		}
		files = bundleFiles(t, filepath.Join(o.dir, "b.tar.gz"))
		return files["member-a/errors.txt"]+files["member-b/errors.txt"] == ""
	})
	for name, want := range map[string]string{
		"diagnosis.json": "two voters", "status.json": m.RaftAddr, "member-b/settings.env": "HOLT_LOG_LEVEL=debug\n", "member-b/metrics.txt": "holt_voters 2",
		"member-b/recent.log": "msg=serving", "member-b/goroutines.pprof": "holt/raftfsm", "member-b/heap.pprof": "inuse_space", "member-b/cpu.pprof": "nanoseconds",
		"member-b/goroutineleak.pprof": "goroutineleak",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s in the bundle has %d bytes and does not contain %q", name, len(files[name]), want)
		}
	}
	token, fingerprint := o.must("cat pager.token"), sha256.Sum256([]byte(rootDigest))
	secrets := []string{planted, session, token[len(token)-16:], strings.TrimPrefix(rootDigest, "root:"), hex.EncodeToString(fingerprint[:])}
	for _, encoded := range []string{"root:root", "searcher:PLANTED-password", "PLANTED-value"} {
		secrets = append(secrets, base64.RawStdEncoding.EncodeToString([]byte(encoded)))
	}
	for name, content := range files {
		for _, secret := range secrets {
			if strings.Contains(content, secret) {
				t.Errorf("%s in the bundle contains the secret %q", name, secret)
			}
		}
	}
}

// A quota finding names its path until the znode gets an ACL. An anonymous caller then gets the diagnosis without the
// path, and no bundle.
func TestWithoutASuperuserAnACLHidesThePathOfAFinding(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	o := newOnCall(t, m)
	o.awaitSuccess("holt quota set /payroll --count 1")
	o.must("holt set --parents /payroll/key value")
	o.awaitFinding(wire.Warning, "quota", "/payroll")
	o.must("holt set --acl digest:" + rootDigest + ":cdrwa /payroll x")
	if status, _, body := m.Get("/v1/diagnosis"); status != http.StatusOK || strings.Contains(body, "payroll") {
		t.Errorf("GET /v1/diagnosis returned %d %s, want 200 without the quota's path", status, body)
	}
	if status := m.Status("/v1/diagnosis/bundle"); status == http.StatusOK {
		t.Error("after the ACL was set, an anonymous request for the bundle returned 200, want a refusal")
	}
}

// holt doctor --bundle writes a readable archive to "-" or /dev/stdout, even if it exits with a warning. The findings go
// to standard error, and do not corrupt the archive when both outputs are merged.
func TestABundleCanGoToStandardOutput(t *testing.T) {
	t.Parallel()
	leader := bin.NewCluster(t, 2, nil).Start().Leader()
	for _, output := range []string{"-", "/dev/stdout"} {
		doctor := bin.Command(t.Context(), "doctor", "--bundle", output, "--endpoints", leader.URL)
		var findings strings.Builder
		doctor.Stderr = &findings
		archive, err := doctor.Output()
		if doctor.ProcessState.ExitCode() != findingsStatus || !strings.Contains(findings.String(), "two voters") {
			t.Fatalf("holt doctor --bundle %s returned %v and printed %q, want exit status %d and a warning about two voters", output, err, &findings, findingsStatus)
		}
		if name := "member-" + leader.Name + "/recent.log"; !bytes.Contains(gunzipped(t, archive), []byte(name)) {
			t.Errorf("the archive in %s lacks %s", output, name)
		}
	}
	merged, _ := bin.Command(t.Context(), "doctor", "--bundle", "-", "--endpoints", leader.URL).CombinedOutput()
	if !bytes.Contains(gunzipped(t, merged), []byte("two voters")) {
		t.Error("after 2>&1, the archive lacks the findings")
	}
}
