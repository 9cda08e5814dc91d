package peer

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"testing"
)

// bufferConn is a connection that reads what was written to it.
type bufferConn struct {
	net.Conn
	buf *bytes.Buffer
}

func (c bufferConn) Read(b []byte) (int, error)  { return c.buf.Read(b) }
func (c bufferConn) Write(b []byte) (int, error) { return c.buf.Write(b) }
func (bufferConn) Close() error                  { return nil }

func encodeRecords(t *testing.T, messages ...[]byte) []byte {
	t.Helper()
	var wire bytes.Buffer
	c := newRecordConn(bufferConn{buf: &wire}, nil)
	for _, m := range messages {
		if n, err := c.Write(m); n != len(m) || err != nil {
			t.Fatalf("Write() = %d, %v, want %d", n, err, len(m))
		}
	}
	return wire.Bytes()
}

func decodeRecords(wire []byte) ([]byte, error) {
	return io.ReadAll(newRecordConn(bufferConn{buf: bytes.NewBuffer(wire)}, slog.New(slog.DiscardHandler)))
}

// A recordConn, which splits a stream into checksummed records, delivers writes unchanged, from empty ones to ones that
// span several records.
func TestRecordsCarryWritesOfAnySize(t *testing.T) {
	for _, size := range []int{0, 1, maxRecord, maxRecord + 1, 2*maxRecordBatch + 1} {
		data := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(data)
		if got, err := decodeRecords(encodeRecords(t, data, data)); err != nil || !bytes.Equal(got, slices.Concat(data, data)) {
			t.Errorf("two writes of %d bytes were read as %d bytes, error %v, want the written bytes", size, len(got), err)
		}
	}
}

// If any one bit of a stream of checksummed records is flipped, reading fails with errDamaged and returns no damaged
// data. Reading also fails if the first record is missing.
func TestDamagedRecordsAreNeverDelivered(t *testing.T) {
	message := []byte("limit=100")
	wire := encodeRecords(t, message, message)
	for bit := range 8 * len(wire) {
		damaged := slices.Clone(wire)
		damaged[bit/8] ^= 1 << (bit % 8)
		if got, err := decodeRecords(damaged); !errors.Is(err, errDamaged) || !bytes.HasPrefix(message, got) {
			t.Errorf("with bit %d flipped, read %q, error %v, want errDamaged and at most the first message %q", bit, got, err, message)
		}
	}
	if got, err := decodeRecords(wire[len(wire)/2:]); !errors.Is(err, errDamaged) {
		t.Errorf("without the first record, read %q, error %v, want errDamaged", got, err)
	}
}
