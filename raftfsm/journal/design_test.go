package journal

import (
	"bytes"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holt/tests/tour"
)

// The example in docs/design/format-journal.md matches the record that the journal writes.
func TestRecordMatchesTheDocumentedExample(t *testing.T) {
	entry := &raft.Log{Index: 7, Term: 2, Data: []byte("blue"), AppendedAt: time.Unix(1700000000, 5)}
	b, _ := makeRecord(nil, position{at: 4096, sum: 0x01020304}, []*raft.Log{entry})
	got := b[:recordHead+entryHead+len(entry.Data)]
	if want := tour.Hex(t, "../../docs/design/format-journal.md", "record"); !bytes.Equal(got, want) {
		t.Errorf("the record is encoded as % x, want % x", got, want)
	}
}
