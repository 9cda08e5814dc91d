package testutil

import (
	"bytes"
	"sync"
)

// A Buffer collects output that a test reads while other goroutines write it. The zero value is ready to use.
type Buffer struct {
	mu   sync.Mutex // guards text
	text bytes.Buffer
}

// Write implements io.Writer. It never fails.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// Close does nothing. It lets a Buffer stand in for a file.
func (b *Buffer) Close() error { return nil }

// String returns the contents.
func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// Take returns the contents and empties the buffer.
func (b *Buffer) Take() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return string(b.text.Next(b.text.Len()))
}

// Trim discards all but the last limit/2 bytes if the buffer holds more than limit bytes.
func (b *Buffer) Trim(limit int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if size := b.text.Len(); size > limit {
		b.text.Next(size - limit/2)
	}
}
