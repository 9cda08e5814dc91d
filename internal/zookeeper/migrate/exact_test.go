package migrate

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"

	"holt/httpapi/wire"
	"holt/internal/base/textfile/textfiletest"
	"holt/internal/service"
	"holt/raftfsm/znode"
)

const firstEpoch = 1 << epochShift

// serverDir returns the directory of a server that opened session 7 and then created n ephemeral znodes in epoch 1.
func serverDir(t *testing.T, n int, files ...string) string {
	dir := t.TempDir()
	txns := []string{txnOf(7, firstEpoch+1, txnCreateSession, num(int32(9000)))}
	for i := 1; i <= n; i++ {
		txns = append(txns, txnOf(7, firstEpoch+1+int64(i), txnCreate, createBody(fmt.Sprint("/n", i), "", true, int32(i))))
	}
	put(t, dir, "snapshot.0", snapshotOf(nil, root(0)))
	put(t, dir, "log.100000001", logOf(txns...))
	for i := 0; i < len(files); i += 2 {
		put(t, dir, files[i], files[i+1])
	}
	return dir
}

// readExact returns the state as a member would decode it, and the findings as lines.
func readExact(t *testing.T, paths ...string) (*znode.State, string, error) {
	t.Helper()
	var sources []Source
	for _, path := range paths {
		sources = append(sources, Source{Path: path})
	}
	state, report, err := ReadExact(t.Context(), sources, ExactOptions{})
	if err != nil {
		return nil, "", err
	}
	var encoded bytes.Buffer
	if err = state.Encode(&encoded); err == nil {
		state, err = znode.DecodeState(&encoded)
	}
	if err != nil {
		t.Fatalf("encoding and decoding the state from %q failed: %v, want it to succeed", paths, err)
	}
	var findings strings.Builder
	for _, f := range report.Findings {
		fmt.Fprintf(&findings, "%s: %s\n", f.Severity, f.Text)
	}
	return state, findings.String(), nil
}

func wantLines(t *testing.T, findings string, want ...string) {
	t.Helper()
	for _, text := range want {
		if !strings.Contains(findings, text) {
			t.Errorf("the findings lack %q:\n%s", text, findings)
		}
	}
}

// Given the data directories of several ZooKeeper servers, ReadExact reads the one with the highest epoch and, within that
// epoch, the highest zxid. It warns if it gets the files of only one server.
func TestReadExactUsesTheNewestServer(t *testing.T) {
	behind, newest := serverDir(t, 1), serverDir(t, 3)
	for name, tt := range map[string]struct {
		dirs       []string
		ephemerals int
		warning    string
	}{
		"in any position":           {[]string{behind, newest, serverDir(t, 2)}, 3, ""},
		"a deposed leader":          {[]string{newest, serverDir(t, 2, "currentEpoch", "2")}, 2, ""},
		"a last log without a txn":  {[]string{behind, serverDir(t, 2, "log.100000004", logOf())}, 2, ""},
		"only one":                  {[]string{behind}, 1, "may have been behind the others; its last zxid is 0x100000002"},
		"the same one by two names": {[]string{behind, filepath.Join(behind, versionDir)}, 1, "only one server"},
	} {
		state, findings, err := readExact(t, tt.dirs...)
		if err != nil {
			t.Fatalf("%s: ReadExact() = %v, want nil", name, err)
		}
		if got := state.Sessions.NumEphemerals(); got != tt.ephemerals || state.Sessions.Get(1).Timeout != 9000 {
			t.Errorf("%s: %d ephemerals of %+v, want %d and a timeout of 9000 ms", name, got, state.Sessions.Get(1), tt.ephemerals)
		}
		if strings.Contains(findings, "warning") != (tt.warning != "") || !strings.Contains(findings, tt.warning) {
			t.Errorf("%s: the findings are\n%swant the warning %q, or none if that is empty", name, findings, tt.warning)
		}
	}
}

// ReadExact returns an error for missing logs or transactions, an invalid epoch file, and a source that is not a data
// directory. If only the tree's checksum reveals a missing log, it reports a finding that blocks the import.
func TestReadExactRejectsIncompleteFiles(t *testing.T) {
	withoutLogs := t.TempDir()
	snapshot := put(t, withoutLogs, "snapshot.0", snapshotOf(nil, root(0)))
	gap := logOf(txnOf(7, firstEpoch+9, txnDelete, text("/n1")))
	fuzzy := snapshotOf(nil, root(1), openZnode("/late", "", firstEpoch+5))
	for want, paths := range map[string][]string{
		"has no transaction logs":      {serverDir(t, 1), withoutLogs},
		"0x100000003 is missing":       {serverDir(t, 1, "log.100000009", gap)},
		"0x100000005 is missing":       {serverDir(t, 1, "snapshot.100000002", fuzzy)},
		"alone is not the whole state": {snapshot},
		"ZooKeeper data directory":     {t.TempDir()},
		"not a running ensemble":       {"zk1.invalid:2181"},
		"is not an epoch":              {serverDir(t, 1, "currentEpoch", "one")},
	} {
		if _, _, err := readExact(t, paths...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ReadExact(%q) = %v, want an error with %q", paths, err, want)
		}
	}

	// The zxids cannot show that a log with the end of epoch 1 is missing.
	nextEpoch := logOf(txnOf(7, 2*firstEpoch+1, txnDelete, text("/n1")+num(int32(digestVersion))+num(int64(12345))))
	_, findings, _ := readExact(t, serverDir(t, 1, "log.200000001", nextEpoch))
	wantLines(t, findings, "blocker: the tree in", "a log file is probably missing")
}

// A server that returns after an election receives the whole tree as a snapshot, and then ranks first. Its own logs are old.
func TestReadExactNeedsTheSnapshotThatAServerReceivedAfterAnElection(t *testing.T) {
	received := snapshotOf(nil, root(1), openZnode("/new", "", firstEpoch+3))
	state, _, err := readExact(t, serverDir(t, 2), serverDir(t, 1, "snapshot.200000000", received))
	if err != nil || state.Tree.Get(znode.MustPath("/new")) == nil {
		t.Errorf("with an intact snapshot, ReadExact() = %v, want nil and the snapshot's znode", err)
	}
	_, _, err = readExact(t, serverDir(t, 2), serverDir(t, 1, "snapshot.200000000", received[:len(received)/2]))
	if err == nil || !strings.Contains(err.Error(), "snapshot.200000000 is unreadable") {
		t.Errorf("with a truncated snapshot, ReadExact() = %v, want an error that names it", err)
	}
}

func TestLogsWithoutASnapshotAreExplained(t *testing.T) {
	dir := t.TempDir()
	put(t, dir, "log.1", logOf(txnOf(7, 1, txnCreateSession, num(int32(9000)))))
	_, _, exactErr := readExact(t, dir)
	_, subtreeErr := tryReadAll(t, dir, Options{})
	for _, err := range []error{exactErr, subtreeErr} {
		wantLines(t, fmt.Sprint(err), "ZooKeeper 3.4", "--log-dir")
	}
}

// The dataDir of a copied zoo.cfg may exist on the operator's machine, where it belongs to no server of the ensemble.
func TestPreflightIgnoresAnUnusedDataDir(t *testing.T) {
	for name, tt := range map[string]struct {
		snapshot  string
		rehearsal bool
		accepted  bool
	}{
		"empty":                     {rehearsal: true, accepted: true},
		"a server that only began":  {snapshot: "snapshot.0", rehearsal: true, accepted: true},
		"a server without its logs": {snapshot: "snapshot.100000009", rehearsal: true},
		"empty in a real import":    {},
	} {
		local := t.TempDir()
		if tt.snapshot != "" {
			put(t, local, tt.snapshot, snapshotOf(nil, root(0)))
		}
		config := put(t, t.TempDir(), "zoo.cfg", "dataDir="+filepath.ToSlash(local))
		_, _, err := ReadExact(t.Context(), []Source{{Path: serverDir(t, 1)}, {Path: config}}, ExactOptions{Rehearsal: tt.rehearsal})
		if (err == nil) != tt.accepted {
			t.Errorf("%s: ReadExact() = %v, want success: %t", name, err, tt.accepted)
		}
	}
}

func TestPreflightWarnsAboutAnUnsupportedDigestAlgorithm(t *testing.T) {
	for algorithm, warns := range map[string]bool{"SHA3-256": true, "SHA-512": true, "SHA1": false, "sha-256": false} {
		dir := serverDir(t, 1)
		_, findings, err := readExact(t, put(t, dir, "zoo.cfg", "DigestAuthenticationProvider.digestAlg="+algorithm+"\ndataDir="+filepath.ToSlash(dir)))
		if err != nil || strings.Contains(findings, "digestAlg") != warns || strings.Contains(findings, "warning: DigestAuth") != warns {
			t.Errorf("with %s, ReadExact() = %v with the findings\n%swant a warning about the setting: %t", algorithm, err, findings, warns)
		}
	}
}

// Every ZooKeeper restricts /zookeeper/config, so that ACL is not reported.
func TestPreflightWarnsAboutTheACLsOfSystemZnodes(t *testing.T) {
	const readOnly = 1
	config := snapshotZnode{path: systemPath + "/config", acl: readOnly}
	dir := serverDir(t, 0, "snapshot.0", snapshotOf(nil, root(0), openZnode(systemPath, "", 0), config, openZnode(quotaPath, "", 0)))
	if _, findings, err := readExact(t, dir); err != nil || strings.Contains(findings, "ACLs in /zookeeper") {
		t.Errorf("with ZooKeeper's default ACLs, ReadExact() = %v with the findings\n%swant none about those ACLs", err, findings)
	}
	put(t, dir, "snapshot.0", snapshotOf(nil, root(0), snapshotZnode{path: systemPath, acl: readOnly}, config, snapshotZnode{path: quotaPath, acl: readOnly}))
	_, findings, _ := readExact(t, dir)
	wantLines(t, findings, "warning: holt does not keep the ACLs in /zookeeper", `2 znodes: "/zookeeper", "/zookeeper/quota"`)
}

// If a new transaction log appears while ReadExact works, it fails with an error that says that ZooKeeper is still running.
func TestReadExactNoticesARunningServer(t *testing.T) {
	dir := serverDir(t, 1)
	_, _, err := ReadExact(t.Context(), []Source{{Path: dir}}, ExactOptions{Progress: func(step string) {
		if strings.HasPrefix(step, "converting") {
			put(t, dir, "log.100000003", logOf(txnOf(7, firstEpoch+3, txnDelete, text("/n1"))))
		}
	}})
	if err == nil || !strings.Contains(err.Error(), "still running") {
		t.Errorf("ReadExact() = %v, want an error about the running server", err)
	}
}

// The preflight check of an import groups more than 100 problematic znodes by kind, in at most 10 lines of findings.
// The imported state keeps the two valid quotas, and a znode with an unsupported ACL does not become open to everyone.
func TestPreflightHasOneLineForEachKindOfProblem(t *testing.T) {
	znodes := []snapshotZnode{root(0), {path: "/orphan", acl: openACLNumber, owner: 99}, {path: "/unused", acl: openACLNumber, owner: -1 << 63},
		{path: "/overflowed", acl: openACLNumber, created: -5}, openZnode("/holt", "", 0), openZnode("/holt/child", "", 0),
		openZnode(systemPath, "", 0), openZnode(systemPath+"/custom", "", 0), openZnode(quotaPath, "", 0)}
	for name, limits := range map[string]string{
		"soft": "count=5,bytes=-1", "hard": "count=-1,bytes=-1=;byteHardLimit=9;countHardLimit=-1", "empty": "count=-1,bytes=-1", "broken": "five",
	} {
		znodes = append(znodes, openZnode(quotaPath+"/"+name, "", 0), openZnode(quotaPath+"/"+name+"/"+limitName, limits, 0))
	}
	var txns []string
	for i := range 100 {
		plugin := num(int32(1)) + num(int32(31)) + text("plugin") + text("ann")
		txns = append(txns, txnOf(7, int64(i+1), txnCreate, text(fmt.Sprintf("/p%02d", i))+text("")+plugin+num(false)+num(int32(i))))
	}
	dir := t.TempDir()
	put(t, dir, "snapshot.0", snapshotOf(nil, znodes...))
	put(t, dir, "log.1", logOf(txns...))
	state, findings, err := readExact(t, dir)
	if err != nil {
		t.Fatalf("with problematic znodes, ReadExact() = %v, want findings and no error", err)
	}
	wantLines(t, findings, `blocker: holt cannot store 2 znodes`, `"/holt" (`, `"/zookeeper/custom" (`,
		`blocker: holt cannot represent some ACL entries of 100 znodes`, `"/p02" (plugin:ann:cdrwa) and 97 more`,
		`already ended: "/orphan"`, `affects 1 znode: "/unused"`, `sign bit: "/overflowed"`, `"/broken" (five)`, `enforceQuota=true: "/hard"`)
	if lines := strings.Count(findings, "\n"); lines > 10 {
		t.Errorf("the findings have %d lines, want at most 10", lines)
	}
	soft, _ := state.Quotas.Get(znode.MustPath("/soft"))
	hard, _ := state.Quotas.Get(znode.MustPath("/hard"))
	if state.Quotas.Len() != 2 || soft.QuotaLimits != (znode.QuotaLimits{Count: 5, Bytes: -1}) || hard.QuotaLimits != (znode.QuotaLimits{Count: -1, Bytes: 9, Hard: true}) {
		t.Errorf("there are %d quotas, with %+v and %+v; want only a soft limit of 5 znodes and a hard limit of 9 bytes", state.Quotas.Len(), soft, hard)
	}
	if state.Tree.Get(znode.MustPath("/p00")).ACL().IsOpen() {
		t.Error("a znode whose ACL cannot be represented is open to everyone")
	}
}

// The preflight check of an import names the holt variables that correspond to the settings in zoo.cfg, and reports invalid
// and unsupported settings. It prints no password and omits disabled features.
func TestPreflightTranslatesZooCfg(t *testing.T) {
	data, logs := t.TempDir(), serverDir(t, 1)
	put(t, data, "snapshot.0", snapshotOf(nil, root(0)))
	config := filepath.Join(t.TempDir(), "zoo.cfg")
	lines := []string{"\ufeffdataDir = " + data + " ", "dataLogDir: " + logs, "# clientPort=1", "clientPort 2181", "tickTime=2000", "initLimit=5", "minSessionTimeout=1 # comment",
		"server.1=a:2888:3888", "server.2=b:2888:3888", "server.3=c:2888:3888", `4lw.commands.whitelist=ruok, \`, "  mntr,nope",
		"ssl.keyStore.password=hunter2", "reconfigEnabled=false", "localSessionsEnabled=true", "invented=${x}"}
	if err := os.WriteFile(config, []byte(strings.Join(lines, "\r\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	_, findings, err := readExact(t, config)
	if err != nil {
		t.Fatalf("with a zoo.cfg, ReadExact() = %v, want findings and no error", err)
	}
	wantLines(t, findings, "only one server", "HOLT_ZOOKEEPER_ADDR=0.0.0.0:2181", "MIN=4s", "MAX=40s", "HOLT_ZOOKEEPER_WORDS=ruok,mntr\n",
		"ssl.keyStore.password: set HOLT_TLS_CERT", "warning: localSessionsEnabled", "does not answer nope", "is not a number", "setting: invented: holt has no equivalent")
	if strings.Contains(findings, "hunter2") || strings.Contains(findings, "reconfig") {
		t.Errorf("the findings reveal a password or list a disabled feature:\n%s", findings)
	}
}

func TestZooCfgIsReadInCommonEncodings(t *testing.T) {
	forms := textfiletest.Forms("dataDir=/café\n# comment\nclientPort=21\\\n  81\n")
	forms["Latin-1"] = "dataDir=/caf\xe9\nclientPort=2181"
	forms["Latin-1 after a byte-order mark"] = "\ufeff" + forms["Latin-1"]
	for name, contents := range forms {
		if c, err := readZooConfig(textfiletest.Write(t, contents)); c.value("dataDir") != "/café" || c.value("clientPort") != "2181" {
			t.Errorf("%s: readZooConfig() = %v, %v; want the dataDir /café and the clientPort 2181", name, c, err)
		}
	}
}

// If the tree does not match the checksum (digest) in ZooKeeper's log, the import is blocked, because files are probably
// missing. Two harmless causes do not block it: a JVM that encodes paths differently is accepted, and a write to the root
// gives a warning. A false blocker after ZooKeeper has been stopped would cost every session.
func TestADigestMismatchBlocksAnImportOnlyIfFilesAreIncomplete(t *testing.T) {
	const zxid = 2*firstEpoch + 1
	withDigest := func(body string, sum uint64) string { return body + num(int32(digestVersion)) + num(int64(sum)) }
	create := func(digest uint64) string {
		return txnOf(7, zxid, txnCreate, withDigest(createBody("/café", "", false, 1), digest))
	}
	// digestWith returns the digest of a server whose JVM encodes the path as given.
	digestWith := func(path string) uint64 {
		tree, err := readDataDir(t.Context(), serverDir(t, 0, "log.200000001", logOf(create(0))), "", new(notes))
		if err != nil {
			t.Fatal(err)
		}
		return uint64(crc32.ChecksumIEEE(tree.root.appendStoredStat(nil))) + uint64(crc32.ChecksumIEEE(tree.find("/café").appendStoredStat([]byte(path))))
	}
	for name, tt := range map[string]struct {
		txns []string
		want Severity
	}{
		"a JVM with UTF-8":       {[]string{create(digestWith("/café"))}, ""},
		"a JVM without a locale": {[]string{create(digestWith("/caf?"))}, ""},
		"another tree":           {[]string{create(digestWith("/cafe"))}, Blocker},
		"a failed last write":    {[]string{create(digestWith("/cafe")), txnOf(7, zxid+1, txnError, num(int32(-110)))}, Blocker},
		"a write to the root":    {[]string{txnOf(7, zxid, txnSetData, withDigest(text("/")+text("x")+num(int32(1)), 12345))}, Warning},
	} {
		_, findings, err := readExact(t, serverDir(t, 0, "log.200000001", logOf(tt.txns...)))
		if err != nil || strings.Contains(findings, string(tt.want)+": the tree in") != (tt.want != "") {
			t.Errorf("%s: ReadExact() = %v with the findings\n%swant the severity %q for the digest", name, err, findings, tt.want)
		}
	}
}

func TestSnappySnapshotsAreReadUnlessDamaged(t *testing.T) {
	// ZooKeeper 3.8.0 wrote this file.
	if tree, err := readSnapshotFile(t.Context(), filepath.Join("testdata", "snapshot.0.snappy")); err != nil || tree.find(quotaPath) == nil {
		t.Errorf("reading a snapshot that ZooKeeper wrote: got the error %v, want nil and a tree with %s", err, quotaPath)
	}
	data := strings.Repeat("some data ", 50)
	header := string(snappyMagic) + num(int32(1)) + num(int32(snappyVersion))
	stream := header
	for block := range slices.Chunk([]byte(snapshotOf(nil, root(1), openZnode("/a", data, 3))), 200) {
		stream += text(string(s2.EncodeSnappy(nil, block)))
	}
	if tree, err := readSnapshot(t.Context(), strings.NewReader(stream)); err != nil || string(tree.find("/a").data) != data {
		t.Errorf("reading a snapshot of several blocks: got the error %v, want nil and the original data of /a", err)
	}
	damaged := []string{header + num(int32(-1)), header + text("\xff\xff\xff\xff\x07"), header + text("\x09\xff")}
	for n := range len(stream) {
		damaged = append(damaged, stream[:n])
	}
	for _, file := range damaged {
		if _, err := readSnapshot(t.Context(), strings.NewReader(file)); err == nil {
			t.Errorf("the damaged snapshot %q was accepted", file)
		}
	}
}

// The preflight check converts the session timeouts of zoo.cfg to holt's variables, and keeps them between 100 ms and 24
// hours. It assumes the same default maximum as the service.
func TestPreflightAdvisesTimeoutsThatAMemberAccepts(t *testing.T) {
	if defaultMaxSessionTimeout != service.DefaultMaxSessionTimeout {
		t.Errorf("the preflight assumes a default limit of %v, want %v", defaultMaxSessionTimeout, service.DefaultMaxSessionTimeout)
	}
	for setting, want := range map[string]string{
		"tickTime=20":                 "HOLT_SESSION_TIMEOUT_MIN=100ms and HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX=400ms",
		"maxSessionTimeout=7200000":   "HOLT_SESSION_TIMEOUT_MIN=6s and HOLT_SESSION_TIMEOUT_MAX=2h0m0s",
		"maxSessionTimeout=100000000": "HOLT_SESSION_TIMEOUT_MIN=6s and HOLT_SESSION_TIMEOUT_MAX=24h0m0s",
	} {
		dir := serverDir(t, 1)
		_, findings, err := readExact(t, put(t, dir, "zoo.cfg", setting+"\ndataDir="+filepath.ToSlash(dir)))
		if err != nil {
			t.Fatalf("with %s, ReadExact() = %v, want nil", setting, err)
		}
		wantLines(t, findings, want)
	}
}

// The preflight check reports that holt will enforce a hard quota that is already exceeded, and gives its usage. In
// this rehearsal, enforceQuota=false in a zoo.cfg has no effect, because that file's dataDir is missing and the real
// import could not use it.
func TestPreflightReportsAnExceededHardQuota(t *testing.T) {
	dir := serverDir(t, 0, "snapshot.0", snapshotOf(nil, root(1), openZnode("/q", "", 0), openZnode("/q/"+strings.Repeat("n", 353), "", 0),
		openZnode(systemPath, "", 0), openZnode(quotaPath, "", 0), openZnode(quotaPath+"/q", "", 0),
		openZnode(quotaPath+"/q/"+limitName, "count=-1,bytes=-1=;byteHardLimit=9;countHardLimit=-1", 0)))
	// The import cannot be given this zoo.cfg, so it will enforce the quota.
	config := put(t, dir, "zoo.cfg", "enforceQuota=false\ndataDir="+filepath.ToSlash(dir)+"/missing")
	_, report, err := ReadExact(t.Context(), []Source{{Path: dir}, {Path: config}}, ExactOptions{Rehearsal: true})
	if err != nil {
		t.Fatalf("in a rehearsal, ReadExact() = %v, want findings and no error", err)
	}
	wantLines(t, fmt.Sprint(report.Findings), "holt enforces the hard limits of 1 quota", "is exceeded", `"/q" (2 znodes, 100 bytes)`)
}

// CheckPort gives one finding if an imported session's timeout exceeds the maximum of holt's ZooKeeper port, and none
// if it equals that maximum.
func TestPreflightReportsSessionTimeoutsAboveTheLimitOfTheZooKeeperPort(t *testing.T) {
	for portLimit, warnings := range map[int64]int{40_000: 1, 60_000: 0} {
		p := Preflight{Sessions: 1, ShortestTimeoutMs: 60_000, LongestTimeoutMs: 60_000}
		p.CheckPort(&wire.Limits{SessionTimeoutMaxMs: 3_600_000, ZooKeeperSessionTimeoutMaxMs: portLimit})
		if len(p.Findings) != warnings {
			t.Errorf("with a limit of %d ms, the findings are %v; want %d of them", portLimit, p.Findings, warnings)
		}
	}
}

// If a copied data directory has an unfinished snapshot whose zxid is beyond the end of its log, ReadExact fails with the
// advice to copy the files again.
func TestACopyWhoseSnapshotIsAheadOfItsLogMustBeRepeated(t *testing.T) {
	dir := serverDir(t, 1, "snapshot.100000009", "still being written")
	if _, _, err := readExact(t, serverDir(t, 1), dir); err == nil || !strings.Contains(err.Error(), "copy them again") {
		t.Errorf("ReadExact() = %v, want the advice to copy again", err)
	}
}
