package guard

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// The last meta page may not be durable, if the process was killed before its sync or the sync failed. openBolt therefore
// writes its contents again, to the other meta page. It must write no other page: if the last transaction is not on the
// disk, the pages that it freed are still needed.
func TestOpenBoltRewritesOnlyTheLastMetaPage(t *testing.T) {
	path := filepath.Join(t.TempDir(), BoltFile)
	b, err := openBolt(osFiles{}, path)
	noError(t, err)
	noError(t, b.StoreLogs(entries(1, 500, 1)))
	noError(t, b.DeleteRange(1, 100))
	noError(t, b.Close())
	read := func() (newest, pages []byte, txid uint64) {
		all, err := os.ReadFile(path)
		noError(t, err)
		size := os.Getpagesize()
		first, err := readMeta(bytes.NewReader(all), 0)
		noError(t, err)
		second, err := readMeta(bytes.NewReader(all), int64(size))
		noError(t, err)
		newest = all[:size]
		if second.txid > first.txid {
			newest = all[size : 2*size]
		}
		return newest[pageHeaderSize:][:metaOffTxid], all[2*size:], max(first.txid, second.txid)
	}
	meta, pages, txid := read()
	b, err = openBolt(osFiles{}, path)
	noError(t, err)
	defer b.Close()
	metaAfter, pagesAfter, next := read()
	if next != txid+1 || !bytes.Equal(metaAfter, meta) {
		t.Errorf("the newest meta page has transaction %d and contents %x, want %d and %x", next, metaAfter, txid+1, meta)
	}
	if !bytes.Equal(pagesAfter, pages) {
		t.Error("openBolt() changed data pages, want only a meta page written")
	}
}
