package migrate

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"hash/adler32"
	"io"
	"os"

	"holt/internal/zookeeper/jute"
)

const (
	// maxRecord limits the size of one logged transaction in bytes. ZooKeeper's default limit is 1 MiB.
	maxRecord = 256 << 20
	// endOfRecord is the byte that follows each record.
	endOfRecord = 'B'
)

// errPartial indicates that the last record of a log is incomplete, as happens when a server is killed.
var errPartial = errors.New("the last transaction is incomplete")

// replayFile replays the transactions of a log that are newer than t.zxid. partial reports that the last record is
// incomplete.
func replayFile(ctx context.Context, path string, t *tree) (partial bool, err error) {
	return scanLogFile(path, func(r io.Reader) error { return replay(ctx, r, t) })
}

// scanLogFile passes a log to scan. partial reports that the last record is incomplete.
func scanLogFile(path string, scan func(io.Reader) error) (partial bool, err error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	err = scan(f)
	if errors.Is(err, errPartial) {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("transaction log %s: %w", path, err)
	}
	return false, nil
}

// replay replays a log.
func replay(ctx context.Context, r io.Reader, t *tree) error {
	return eachRecord(ctx, r, &t.zxid, t.applyRecord)
}

// eachRecord calls visit for each transaction of a log. last is the zxid that visit has reached, for error messages.
// ZooKeeper preallocates log files, so zeros mark the end.
func eachRecord(ctx context.Context, r io.Reader, last *uint64, visit func(record []byte) error) error {
	in := bufio.NewReaderSize(r, readBuffer)
	if head, _ := in.Peek(len(gzipMagic)); bytes.Equal(head, gzipMagic) {
		z, err := gzip.NewReader(in)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		in = bufio.NewReaderSize(z, readBuffer)
	}
	d := newStreamDecoder(in, nil)
	head, _ := in.Peek(16)
	if len(head) < 16 {
		return errPartial
	}
	readHeader(d, logMagic)
	for i := 0; d.Err() == nil; i++ {
		if i%checkEvery == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		record, err := readRecord(in, d)
		switch {
		case errors.Is(err, ErrCorrupt):
			return fmt.Errorf("after transaction %#x: %w", *last, err)
		case err != nil || record == nil:
			return err
		}
		if err := visit(record); err != nil {
			return err
		}
	}
	return d.Err()
}

// readRecord reads one transaction with d, which decodes in. It returns nil at the end of the log.
func readRecord(in *bufio.Reader, d *decoder) ([]byte, error) {
	if _, err := in.Peek(1); errors.Is(err, io.EOF) {
		return nil, nil
	}
	sum := d.Long()
	n, _ := d.Length()
	if d.Err() == nil && n == 0 {
		return nil, nil
	}
	if n > maxRecord {
		d.Corrupt("a transaction of %d bytes is too large", n)
	}
	record := d.Bytes(n)
	end := d.Byte()
	switch {
	case errors.Is(d.Err(), jute.ErrTruncated), d.Err() == nil && end != endOfRecord:
		return nil, errPartial
	case d.Err() != nil:
		return nil, d.Err()
	case sum != int64(adler32.Checksum(record)):
		return nil, fmt.Errorf("%w: checksum mismatch", ErrCorrupt)
	}
	return record, nil
}
