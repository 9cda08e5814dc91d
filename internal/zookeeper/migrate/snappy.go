package migrate

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/klauspost/compress/s2"
)

const (
	// snappyVersion is the version of snappy-java's stream format that a snappyReader understands.
	snappyVersion = 1
	// maxSnappyBlock limits the size of a block in bytes, before and after decompression. ZooKeeper's blocks have 32 KiB.
	maxSnappyBlock = 4 << 20
)

// snappyReader decompresses the stream format of snappy-java, which is a header followed by blocks that each have a length
// prefix. It differs from Snappy's own framing format.
type snappyReader struct {
	in                        io.Reader
	compressed, block, unread []byte
}

// newSnappyReader reads the header, which consists of snappyMagic, the writer's version and the version that a reader needs.
func newSnappyReader(in io.Reader) (*snappyReader, error) {
	header := make([]byte, len(snappyMagic)+8)
	if _, err := io.ReadFull(in, header); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if binary.BigEndian.Uint32(header[len(header)-4:]) != snappyVersion {
		return nil, ErrSnappy
	}
	return &snappyReader{in: in}, nil
}

func (r *snappyReader) Read(b []byte) (int, error) {
	for len(r.unread) == 0 {
		if err := r.readBlock(); err != nil {
			return 0, err
		}
	}
	n := copy(b, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

func (r *snappyReader) readBlock() error {
	var length uint32
	if err := binary.Read(r.in, binary.BigEndian, &length); err != nil {
		return err
	}
	if length > maxSnappyBlock {
		return fmt.Errorf("%w: a Snappy block of %d bytes is too large", ErrCorrupt, length)
	}
	r.compressed = slices.Grow(r.compressed[:0], int(length))[:length]
	if _, err := io.ReadFull(r.in, r.compressed); err != nil {
		return err
	}
	if size, err := s2.DecodedLen(r.compressed); err != nil || size > maxSnappyBlock {
		return fmt.Errorf("%w: a Snappy block has an invalid size", ErrCorrupt)
	}
	block, err := s2.Decode(r.block, r.compressed)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	r.block, r.unread = block, block
	return nil
}
