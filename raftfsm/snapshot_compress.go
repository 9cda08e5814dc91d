package raftfsm

import (
	"io"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"
)

const (
	// compressionSample is the number of bytes after which a compressor checks whether compression is worth its time.
	compressionSample = 1 << 20
	// maxRawBytes limits the bytes that a compressor stores uncompressed before it tries again.
	maxRawBytes = 64 << 20
	// maxRawBlock is the size of the largest block in a zstd frame.
	maxRawBlock = 128 << 10
)

// rawFrameHeader starts a zstd frame that has a window of maxRawBlock bytes, no content size and no checksum (RFC 8878).
const rawFrameHeader = "\x28\xb5\x2f\xfd\x00\x38"

// compressor writes a sequence of zstd frames. Compression takes three quarters of a snapshot's time even if it gains little,
// as with keys, tokens and already compressed values. After a sample that shrinks by less than a third, the compressor
// therefore writes a frame of raw blocks. These frames quadruple in length for as long as the samples stay poor.
type compressor struct {
	out     countingWriter
	encoder *zstd.Encoder
	left    int // the input bytes until the end of the current sample or raw frame
	raw     int // the length of the last raw frame, or 0 if the last sample was good
	inRaw   bool
}

func newCompressor(w io.Writer) (c *compressor, err error) {
	c = &compressor{out: countingWriter{w, new(atomic.Int64)}, left: compressionSample}
	// The frames need no checksums, because the encoded state ends with its own.
	c.encoder, err = zstd.NewWriter(c.out, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false))
	return c, err
}

func (c *compressor) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		if c.left == 0 {
			err = c.nextSection()
			continue
		}
		block := p[written:min(len(p), written+min(c.left, maxRawBlock))]
		if c.inRaw {
			err = c.writeRawBlock(block, 0)
		} else {
			_, err = c.encoder.Write(block)
		}
		written, c.left = written+len(block), c.left-len(block)
	}
	return written, err
}

// nextSection starts the next sample or raw frame.
func (c *compressor) nextSection() error {
	if !c.inRaw && c.out.bytes.Load() <= compressionSample*2/3 {
		c.left, c.raw = compressionSample, 0
		c.out.bytes.Store(0)
		return nil
	}
	if err := c.Close(); err != nil {
		return err
	}
	if c.inRaw = !c.inRaw; !c.inRaw {
		c.left = compressionSample
		c.out.bytes.Store(0)
		c.encoder.Reset(c.out)
		return nil
	}
	c.raw = min(max(4*c.raw, compressionSample), maxRawBytes)
	c.left = c.raw
	_, err := io.WriteString(c.out, rawFrameHeader)
	return err
}

// writeRawBlock writes an uncompressed block. last is 1 for the last block of a frame, and otherwise 0.
func (c *compressor) writeRawBlock(p []byte, last int) error {
	header := len(p)<<3 | last
	if _, err := c.out.Write([]byte{byte(header), byte(header >> 8), byte(header >> 16)}); err != nil {
		return err
	}
	_, err := c.out.Write(p)
	return err
}

// Close ends the current frame.
func (c *compressor) Close() error {
	if c.inRaw {
		return c.writeRawBlock(nil, 1)
	}
	return c.encoder.Close()
}
