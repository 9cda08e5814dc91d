package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

const (
	magic = "holtjrn\x01" // the last byte is the format version
	// copies is the number of copies of each generation of marks. Each has its own block, so one may be damaged.
	copies = 2
	// generations is the number of generations of marks in the file. Open cannot know whether the newest marks that it
	// reads are durable, so it writes to the next slot. That can fail for six consecutive starts (three on a full disk)
	// before the last durable marks are at risk.
	generations = 8
	slots       = generations * copies
	ringOffset  = slots * blockBytes
	marksBytes  = 68
	// extensionBytes is the size of the fields that follow the checksum of the marks. Programs before cluster version 9
	// ignore them and write zeros in their place, which they do in every Open before they delete or add an entry.
	extensionBytes = 8 + 1 + 4
	// IDBytes is the length of a store ID.
	IDBytes = 16
)

var (
	// ErrDamaged indicates that the journal no longer holds all acknowledged entries.
	ErrDamaged = errors.New("the journal is damaged")
	// ErrForeign indicates that the journal belongs to another data directory.
	ErrForeign = errors.New("the journal belongs to another data directory")

	// ErrStoreDamaged indicates that the backing store has lost or damaged entries that the journal had moved to it.
	ErrStoreDamaged = errors.New("the log store is damaged")

	errInconsistentMarks = errors.New("its header is inconsistent")
)

// The flags in the extension of the marks.
const (
	flagExtended    = 1 << iota // always set, so that an extension is never all zeros
	flagChecksummed             // see Log.Checksummed
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// position is a boundary between two records, with the checksum that the next record is chained to.
type position struct {
	at  uint64
	sum uint32
}

// marks is the header of the journal.
type marks struct {
	number   uint64 // generation number; increases by one with each write
	capacity uint64
	id       [IDBytes]byte
	filled   position // everything before this is durable in the backing store
	sealed   position // everything before this was durable when the marks were written; at least filled

	stored      uint64 // the backing store's log reaches at least this index
	checksummed bool   // see Log.Checksummed
}

// check returns an error if the marks are inconsistent.
func (m marks) check() error {
	sized := m.capacity > 0 && m.capacity <= maxCapacity && m.capacity%blockBytes == 0
	if !sized || m.filled.at%blockBytes != 0 || m.sealed.at-m.filled.at > m.capacity {
		return errInconsistentMarks
	}
	return nil
}

func (m marks) encode() []byte {
	b := append(make([]byte, 0, blockBytes), magic...)
	b = binary.BigEndian.AppendUint64(b, m.number)
	b = binary.BigEndian.AppendUint64(b, m.capacity)
	b = append(b, m.id[:]...)
	for _, p := range []position{m.filled, m.sealed} {
		b = binary.BigEndian.AppendUint64(b, p.at)
		b = binary.BigEndian.AppendUint32(b, p.sum)
	}
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	b = binary.BigEndian.AppendUint64(b, m.stored)
	flags := byte(flagExtended)
	if m.checksummed {
		flags |= flagChecksummed
	}
	b = append(b, flags)
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	return b[:blockBytes]
}

// decodeMarks decodes one copy of the marks and reports whether it is intact.
func decodeMarks(b []byte) (m marks, ok bool) {
	body, sum := b[:marksBytes-4], binary.BigEndian.Uint32(b[marksBytes-4:])
	if string(b[:len(magic)]) != magic || crc32.Checksum(body, castagnoli) != sum {
		return marks{}, false
	}
	m.number = binary.BigEndian.Uint64(b[8:])
	m.capacity = binary.BigEndian.Uint64(b[16:])
	copy(m.id[:], b[24:])
	m.filled = position{binary.BigEndian.Uint64(b[40:]), binary.BigEndian.Uint32(b[48:])}
	m.sealed = position{binary.BigEndian.Uint64(b[52:]), binary.BigEndian.Uint32(b[60:])}
	if extension := b[marksBytes:]; [extensionBytes]byte(extension) != [extensionBytes]byte{} {
		body, sum = b[:len(b)-4], binary.BigEndian.Uint32(b[len(b)-4:])
		if crc32.Checksum(body, castagnoli) != sum {
			return marks{}, false
		}
		m.stored, m.checksummed = binary.BigEndian.Uint64(extension), extension[8]&flagChecksummed != 0
	}
	return m, true
}

// write overwrites the oldest generation with m. It does not sync.
func (m marks) write(f File) error {
	first := m.number % generations * copies
	for slot := first; slot < first+copies; slot++ {
		if _, err := f.WriteAt(m.encode(), int64(slot*blockBytes)); err != nil {
			return fmt.Errorf("write the journal header: %w", err)
		}
	}
	return nil
}

// writeNext durably writes m as the next generation.
func (m *marks) writeNext(f File) error {
	m.number++
	if err := m.write(f); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return fmt.Errorf("sync the journal: %w", err)
	}
	return nil
}

// readMarks returns the newest intact marks in f.
func readMarks(f File) (newest marks, err error) {
	found := false
	for slot := range int64(slots) {
		b := make([]byte, marksBytes+extensionBytes)
		if _, err := f.ReadAt(b, slot*blockBytes); errors.Is(err, io.EOF) {
			return marks{}, fmt.Errorf("%w: the file is cut short", ErrDamaged)
		} else if err != nil {
			return marks{}, fmt.Errorf("read the journal header: %w", err)
		}
		if m, ok := decodeMarks(b); ok && (!found || m.number > newest.number) {
			newest, found = m, true
		}
	}
	if !found {
		return marks{}, fmt.Errorf("%w: it has no valid header, or was written by a newer version of holt", ErrDamaged)
	}
	if err := newest.check(); err != nil {
		return marks{}, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return newest, nil
}
