package raftfsm

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// writerFunc is an io.Writer that calls itself.
type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func compress(w io.Writer, data []byte) error {
	c, err := newCompressor(w)
	if err != nil {
		return err
	}
	for piece := range slices.Chunk(data, 300_000) {
		if _, err := c.Write(piece); err != nil {
			return err
		}
	}
	return c.Close()
}

// The compressor shrinks zeros, but switches to raw frames after a sample of random data. The output decodes to the
// input as ordinary zstd. If the destination fails, its error is returned.
func TestOnlyCompressibleSectionsOfASnapshotAreCompressed(t *testing.T) {
	const sample = compressionSample
	random, zeros := make([]byte, 3*sample), make([]byte, 3*sample)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	for _, tt := range []struct {
		name      string
		data      []byte
		rawFrames int
		maxBytes  int
	}{
		{"compressible", zeros, 0, sample / 100},
		{"ending with a sample", random[:sample], 0, sample * 101 / 100},
		{"ending with a raw frame", random[:2*sample], 1, sample * 201 / 100},
		{"ending within a raw frame", slices.Concat(random, random[:5]), 2, sample * 301 / 100},
		{"compressible after random", slices.Concat(random[:2*sample], zeros), 1, sample * 201 / 100},
	} {
		var out bytes.Buffer
		if err := compress(&out, tt.data); err != nil {
			t.Fatalf("%s: compress() = %v, want nil", tt.name, err)
		}
		if frames := bytes.Count(out.Bytes(), []byte(rawFrameHeader)); frames != tt.rawFrames || out.Len() > tt.maxBytes {
			t.Errorf("%s: %d bytes with %d raw frames, want at most %d with %d", tt.name, out.Len(), frames, tt.maxBytes, tt.rawFrames)
		}
		z, err := zstd.NewReader(&out, zstd.WithDecoderConcurrency(2))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(z); err != nil || !bytes.Equal(got, tt.data) {
			t.Errorf("%s: decompressing returned %d bytes and the error %v, want exactly the %d input bytes and nil", tt.name, len(got), err, len(tt.data))
		}
		z.Close()
	}

	errFull := errors.New("the disk is full")
	for _, capacity := range []int{sample / 2, sample * 3 / 2} {
		space := capacity
		disk := writerFunc(func(p []byte) (int, error) {
			if space -= len(p); space < 0 {
				return 0, errFull
			}
			return len(p), nil
		})
		if err := compress(disk, random[:2*sample]); !errors.Is(err, errFull) {
			t.Errorf("compress() to a disk that is full after %d bytes = %v, want %v", capacity, err, errFull)
		}
	}
}
