package raftfsm

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/zstd"

	"holt/raftfsm/znode"
)

// A snapshot consists of a header (magic, version, Raft index and term) followed by the compressed encoding of the
// state. That encoding includes a checksum.
const (
	snapshotMagic      = "holtsnap"
	snapshotVersion    = 1
	snapshotHeaderSize = len(snapshotMagic) + 1 + 8 + 8
	// snapshotBuffer is the I/O buffer size. The store's own buffer is only 4 KiB.
	snapshotBuffer = 256 << 10
)

// snapshot implements raft.FSMSnapshot for a view.
type snapshot struct {
	view     *view
	log      *slog.Logger
	fatal    func(error) // see Config.Fatal
	progress *progress
	overdue  *atomic.Bool // the next snapshot is already due
}

// Persist writes the snapshot. Raft calls it concurrently with Apply.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	start, space := time.Now(), &s.progress.space
	defer space.written.Store(0)
	pace := &pacer{progress: s.progress, overdue: s.overdue, index: s.view.index, resumed: start}
	if err := writePacedSnapshot(countingWriter{sink, &space.written}, s.view, pace); err != nil {
		if errors.Is(err, znode.ErrDamagedState) {
			stopMember(s.log, s.fatal, err)
		}
		return errors.Join(fmt.Errorf("writing a snapshot: %w", err), sink.Cancel())
	}
	s.log.Info("wrote a snapshot", "zxid", s.view.state.Zxid, "znodes", s.view.state.Tree.Len(), "took", time.Since(start).String())
	if err := sink.Close(); err != nil {
		return err
	}
	s.progress.saved.Store(&SnapshotMark{Zxid: s.view.state.Zxid, Time: time.Now().UnixMilli()})
	space.latest.Store(&snapshotSize{state: s.view.state.Size(), file: space.written.Swap(0)})
	return nil
}

// Release implements raft.FSMSnapshot. There are no resources to release.
func (s *snapshot) Release() {}

func writeSnapshot(w io.Writer, v *view) error { return writePacedSnapshot(w, v, nil) }

// writePacedSnapshot writes v at the pace that p sets. If p is nil, it never pauses.
func writePacedSnapshot(w io.Writer, v *view, p *pacer) error {
	buf := bufio.NewWriterSize(w, snapshotBuffer)
	head := append([]byte(snapshotMagic), snapshotVersion)
	head = binary.BigEndian.AppendUint64(head, v.index)
	head = binary.BigEndian.AppendUint64(head, v.term)
	if _, err := buf.Write(head); err != nil {
		return err
	}
	z, err := newCompressor(buf)
	if err != nil {
		return err
	}
	var out io.Writer = z
	if p != nil {
		p.w, out = z, p
	}
	if err := v.state.Encode(out); err != nil {
		return err
	}
	if err := z.Close(); err != nil {
		return err
	}
	return buf.Flush()
}

func readSnapshot(r io.Reader) (*view, error) {
	file := &countingReader{r: r}
	in := bufio.NewReaderSize(file, snapshotBuffer)
	head := make([]byte, snapshotHeaderSize)
	if _, err := io.ReadFull(in, head); err != nil {
		return nil, fmt.Errorf("reading the header: %w", err)
	}
	magic, rest := string(head[:len(snapshotMagic)]), head[len(snapshotMagic):]
	if magic != snapshotMagic || rest[0] != snapshotVersion {
		return nil, fmt.Errorf("not a snapshot of version %d: %q version %d", snapshotVersion, magic, rest[0])
	}
	z, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(2))
	if err != nil {
		return nil, err
	}
	s, err := znode.DecodeState(z)
	z.Close() // waits for the goroutine that reads the file
	if err != nil {
		return nil, err
	}
	return &view{state: s, index: binary.BigEndian.Uint64(rest[1:]), term: binary.BigEndian.Uint64(rest[9:]), fileBytes: file.bytes}, nil
}

// countingWriter adds the number of bytes that are written to w to a counter that other goroutines may read.
type countingWriter struct {
	w     io.Writer
	bytes *atomic.Int64
}

func (c countingWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.bytes.Add(int64(n))
	return n, err
}

// countingReader counts the bytes that are read from r.
type countingReader struct {
	r     io.Reader
	bytes int64
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.bytes += int64(n)
	return n, err
}
