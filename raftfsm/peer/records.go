package peer

import (
	"bufio"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"log/slog"
	"net"
	"slices"
	"time"

	"holt/internal/base/background"
)

// TCP's checksum misses some faults of network cards and switches. TLS detects them, and a plaintext connection does so by
// dividing its bytes into records:
//
//	uint16   length of the data, 1 to maxRecord
//	uint16   the complement of the length, so that a reader does not wait for bytes that were never sent
//	uint32   CRC32C of all data in this direction so far, which also detects a lost or repeated record
//	data
//
// All numbers are big endian.

const (
	recordHead = 8
	// maxRecord is small because a read returns only verified bytes, and its deadline must suffice on a slow link.
	maxRecord = 16 << 10
	// maxRecordBatch is the most data that one write to the network carries.
	maxRecordBatch = 256 << 10
)

// errDamaged ends a connection on which bytes have changed in transit. The sender retries as after any broken connection.
var errDamaged = errors.New("peer: a message was damaged in the network")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// recordConn is a connection that delivers only verified bytes. It allows one Read and one Write at a time.
type recordConn struct {
	net.Conn
	log *slog.Logger

	in       *bufio.Reader
	inSum    uint32
	verified []byte // the unread part of the current record, in the buffer of in

	out    []byte
	outSum uint32
}

func newRecordConn(c net.Conn, log *slog.Logger) *recordConn {
	return &recordConn{Conn: c, log: log, in: bufio.NewReaderSize(c, readBuffer)}
}

// Write sends b as one or more records.
func (c *recordConn) Write(b []byte) (written int, err error) {
	for batch := range slices.Chunk(b, maxRecordBatch) {
		c.out = c.out[:0]
		for data := range slices.Chunk(batch, maxRecord) {
			c.outSum = crc32.Update(c.outSum, castagnoli, data)
			c.out = binary.BigEndian.AppendUint16(c.out, uint16(len(data)))
			c.out = binary.BigEndian.AppendUint16(c.out, ^uint16(len(data)))
			c.out = binary.BigEndian.AppendUint32(c.out, c.outSum)
			c.out = append(c.out, data...)
		}
		if _, err := c.Conn.Write(c.out); err != nil {
			return written, err
		}
		written += len(batch)
	}
	return written, nil
}

// Read returns data from at most one record. It closes the connection if that record is damaged.
func (c *recordConn) Read(b []byte) (n int, err error) {
	if len(c.verified) == 0 {
		c.verified, err = c.readRecord()
	}
	if errors.Is(err, errDamaged) {
		background.Track(c.log, background.Task{
			Name: "peer_messages", Problem: "a message from another member was damaged in the network and will be sent again",
			Action: "if this recurs, check the network hardware", Lapse: time.Minute,
		}).Report(err)
		c.Close()
	}
	n = copy(b, c.verified)
	c.verified = c.verified[n:]
	return n, err
}

// readRecord returns the data of the next record. After an error, it has consumed nothing.
func (c *recordConn) readRecord() ([]byte, error) {
	head, err := c.in.Peek(recordHead)
	if err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint16(head)
	if size == 0 || size > maxRecord || size != ^binary.BigEndian.Uint16(head[2:]) {
		return nil, errDamaged
	}
	record, err := c.in.Peek(recordHead + int(size))
	if err != nil {
		return nil, unexpectedEOF(err)
	}
	sum := crc32.Update(c.inSum, castagnoli, record[recordHead:])
	if sum != binary.BigEndian.Uint32(record[4:]) {
		return nil, errDamaged
	}
	c.inSum = sum
	_, _ = c.in.Discard(len(record)) // cannot fail after a successful Peek
	return record[recordHead:], nil
}
