package bench

import (
	"bytes"
	"context"
	"errors"
	"os"
	"time"

	"holt/internal/base/background"
)

// maxDisk limits the size of the baseline's file in bytes. The file is truncated when it is full.
const maxDisk = 256 << 20

// disk is the baseline for writes. It appends records to a file and syncs each one, which is the best that a single
// writer can do on this disk without batching. It is not safe for concurrent use.
type disk struct {
	f      *os.File
	record []byte
	at     int64
}

// openDisk creates the file in dir, or in the system's temporary directory if dir is "". Records have size bytes, but
// at least one.
func openDisk(dir string, size int) (*disk, error) {
	f, err := os.CreateTemp(dir, "holt-bench-*")
	if err != nil {
		return nil, err
	}
	return &disk{f: f, record: bytes.Repeat([]byte{'x'}, max(size, 1))}, nil
}

// run appends records for the given length of time or until ctx is done.
func (d *disk) run(ctx context.Context, length time.Duration) sample {
	var s sample
	began := time.Now()
	end := began.Add(length)
	for now := began; now.Before(end) && ctx.Err() == nil; {
		err := d.append()
		after := time.Now()
		if err != nil {
			s.errors++
			s.firstErr = preferredError(s.firstErr, err)
			background.Sleep(ctx, errorPause)
		} else {
			s.lat.add(after.Sub(now))
		}
		now = time.Now()
	}
	s.took = time.Since(began)
	return s
}

func (d *disk) append() error {
	if d.at+int64(len(d.record)) > maxDisk {
		if err := d.f.Truncate(0); err != nil {
			return err
		}
		d.at = 0
	}
	n, err := d.f.WriteAt(d.record, d.at)
	d.at += int64(n)
	if err != nil {
		return err
	}
	return syncData(d.f)
}

func (d *disk) close() error { return errors.Join(d.f.Close(), os.Remove(d.f.Name())) }
