package member

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"holt/raftfsm/znode"
)

func TestCheckBackupSpaceFailsIfTheReserveExceedsTheFreeSpace(t *testing.T) {
	state := znode.NewMachine().State()
	if err := (Config{BackupDir: t.TempDir()}).checkBackupSpace(state); err != nil {
		t.Errorf("without a reserve, checkBackupSpace() = %v, want nil", err)
	}
	if err := (Config{BackupDir: t.TempDir(), DiskReserve: math.MaxUint64 / 2}).checkBackupSpace(state); err == nil {
		t.Error("checkBackupSpace() = nil with a reserve larger than the disk, want an error")
	}
}

// The history makes this backup ten times as large as the data of its znodes.
func TestCheckBackupSpaceNeedsTheSizeOfTheWholeBackup(t *testing.T) {
	m := znode.NewMachine()
	m.SetRules(znode.NewestRules)
	m.SetSettings(znode.Settings{HistoryBytes: 16 << 20})
	for i := range 10 {
		m.Apply(&znode.Txn{Ops: []znode.Op{znode.PutOp(znode.MustPath("/a"), strings.Repeat(strconv.Itoa(i), 100_000))}})
	}
	var encoded bytes.Buffer
	if err := m.State().Encode(&encoded); err != nil || encoded.Len() < 1_000_000 {
		t.Fatalf("Encode() = %v after %d bytes, want at least 1,000,000", err, encoded.Len())
	}
	const reserve = math.MaxUint64 / 2
	err := Config{BackupDir: t.TempDir(), DiskReserve: reserve}.checkBackupSpace(m.State())
	if want := fmt.Sprint("need about ", reserve+uint64(encoded.Len())); err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("checkBackupSpace() = %v, want an error that ends with %q", err, want)
	}
}

// openBackups rejects a directory that cannot be created and a malformed S3 URL. The error names HOLT_BACKUP_DIR, and
// does not reveal a password in the URL.
func TestAnUnusableBackupLocationIsAConfigurationError(t *testing.T) {
	for _, location := range []string{"/dev/null/backups", "s3://", "s3://key:hunter2@bucket/prefix", "s3://host:9000/bucket"} {
		metrics, err := newMetrics("test")
		if err != nil {
			t.Fatal(err)
		}
		m := &member{cfg: Config{BackupDir: location, BackupEvery: time.Hour, BackupKeep: 1}, metrics: metrics, ctx: t.Context()}
		err = m.openBackups()
		if KindOf(err) != Misconfigured || !strings.Contains(err.Error(), "HOLT_BACKUP_DIR") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("with %s, openBackups() = %v of kind %d; want a configuration error (kind %d) that names HOLT_BACKUP_DIR and no secret",
				location, err, KindOf(err), Misconfigured)
		}
	}
}
