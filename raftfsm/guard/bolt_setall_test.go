package guard

import (
	"encoding/binary"
	"errors"
	"path/filepath"
	"testing"
)

// SetAll writes two keys in one bbolt transaction, and both are present after the database is reopened.
func TestSetAllUsesOneTransaction(t *testing.T) {
	path := filepath.Join(t.TempDir(), BoltFile)
	db, err := openBolt(osFiles{}, path)
	noError(t, err)
	before, err := readCurrentMeta(path)
	noError(t, err)
	noError(t, db.SetAll(map[string][]byte{keyCurrentTerm: binary.BigEndian.AppendUint64(nil, 7), "flag": {1}}))
	after, err := readCurrentMeta(path)
	noError(t, errors.Join(err, db.Close()))
	if got := after.txid - before.txid; got != 1 {
		t.Errorf("SetAll used %d transactions, want 1", got)
	}

	db, err = openBolt(osFiles{}, path)
	noError(t, err)
	defer db.Close()
	term, err1 := db.GetUint64([]byte(keyCurrentTerm))
	flag, err2 := db.Get([]byte("flag"))
	if err := errors.Join(err1, err2); err != nil || term != 7 || string(flag) != "\x01" {
		t.Errorf("after reopening, the term is %d and the flag %q (error: %v), want 7 and %q", term, flag, err, "\x01")
	}
}
