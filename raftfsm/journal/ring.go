package journal

import (
	"errors"
	"fmt"
	"io"
)

// File is the storage of a journal. It must be safe for concurrent use.
type File interface {
	io.ReaderAt
	io.WriterAt
	// Sync makes all earlier writes durable. After an error their state is unknown, and a later successful call does
	// not prove that they are durable.
	Sync() error
	Close() error
}

const (
	// MaxPendingBytes is the capacity of a member's ring. It limits the entries that are not yet in the backing store,
	// both on disk and in memory. When the ring is full, an append waits for a flush.
	MaxPendingBytes = 8 << 20
	// blockBytes is the unit that a disk may lose if the power fails while any part of it is being written. It is also
	// the page size: a partial write could force the kernel to read the page first.
	blockBytes = 4096
	// makeStep is the number of bytes that Make writes at a time.
	makeStep = 1 << 20
	// maxCapacity limits the capacity that the marks may claim, and so the memory that Open allocates.
	maxCapacity = 1 << 30
)

// Make creates an empty journal in a new file, for the data directory with the store ID id. capacity is the size of the
// ring and must be a multiple of 4096. The contents are durable on return, but the caller must sync the directory
// entry. Every block is written in advance, so later syncs have no metadata to update.
func Make(f File, id [IDBytes]byte, capacity uint64) error {
	m := marks{capacity: capacity, id: id}
	if err := m.check(); err != nil {
		return fmt.Errorf("create a journal of %d bytes: %w", capacity, err)
	}
	zeros := make([]byte, min(makeStep, ringOffset+capacity))
	for at, size := uint64(0), ringOffset+capacity; at < size; at += uint64(len(zeros)) {
		if _, err := f.WriteAt(zeros[:min(uint64(len(zeros)), size-at)], int64(at)); err != nil {
			return err
		}
	}
	if err := m.write(f); err != nil {
		return err
	}
	return f.Sync()
}

// ring is the part of the file that holds the records.
type ring struct {
	file     File
	capacity uint64
}

// flushThreshold returns the number of pending bytes that starts a background flush.
func (r ring) flushThreshold() uint64 { return r.capacity / FillShare }

// write writes whole blocks at a position, wrapping around the end of the ring if necessary.
func (r ring) write(b []byte, at uint64) error {
	in := at % r.capacity
	n := min(uint64(len(b)), r.capacity-in)
	if _, err := r.file.WriteAt(b[:n], int64(ringOffset+in)); err != nil || n == uint64(len(b)) {
		return err
	}
	_, err := r.file.WriteAt(b[n:], ringOffset)
	return err
}

// read returns the whole ring, rotated to start at the position from.
func (r ring) read(from uint64) ([]byte, error) {
	b := make([]byte, r.capacity)
	in := from % r.capacity
	for _, part := range []struct {
		b  []byte
		at uint64
	}{{b[:r.capacity-in], in}, {b[r.capacity-in:], 0}} {
		n, err := r.file.ReadAt(part.b, int64(ringOffset+part.at))
		switch {
		case n == len(part.b): // ReadAt may return io.EOF together with a full read.
		case errors.Is(err, io.EOF):
			return nil, fmt.Errorf("%w: the file is cut short", ErrDamaged)
		default:
			return nil, fmt.Errorf("read the journal: %w", err)
		}
	}
	return b, nil
}
