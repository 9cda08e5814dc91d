package audit

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"syscall"

	"holt/internal/base/background"
)

// File is a destination that appends to a file and follows log rotation without a signal: if the file has been renamed
// or deleted, the next write opens the path again. It is not safe for concurrent use.
type File struct {
	path     string
	rotation *background.Status
	file     *os.File
	info     os.FileInfo // identifies file
}

// OpenFile opens a file for appending. A new file is readable only by its owner.
func OpenFile(path string, logger *slog.Logger) (*File, error) {
	f := &File{path: path, rotation: background.Track(logger, background.Task{
		Name: "audit_rotation", Problem: "failed to reopen the audit log after it was rotated; still writing to the old file",
		Action: "let the member create the file in HOLT_AUDIT_LOG, which it tries again for the next line",
	})}
	if err := f.open(); err != nil {
		return nil, err
	}
	return f, nil
}

func (f *File) open() error {
	// Without O_NONBLOCK, opening a named pipe that has no reader would block forever.
	file, err := os.OpenFile(f.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		return errors.Join(err, file.Close())
	}
	if endsWithinLine(f.path, info) { // The machine crashed during a write.
		_, _ = file.WriteString("\n") // A full disk must not keep the member from starting.
	}
	if f.file != nil {
		_ = f.Close() // The old file has been rotated away, and nothing can be done about an error.
	}
	f.file, f.info = file, info
	return nil
}

// endsWithinLine reports whether a regular file is known to have a last line without a line feed.
func endsWithinLine(path string, info os.FileInfo) bool {
	if !info.Mode().IsRegular() || info.Size() == 0 {
		return false
	}
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	var last [1]byte
	_, err = file.ReadAt(last[:], info.Size()-1)
	return err == nil && last[0] != '\n'
}

// Write appends whole lines. If the disk fills up within a line, Write removes the fragment, so that the file remains
// valid JSON Lines.
func (f *File) Write(lines []byte) (int, error) {
	f.followRotation()
	n, err := f.file.Write(lines)
	if whole := bytes.LastIndexByte(lines[:n], '\n') + 1; err != nil && whole < n {
		if end, seekErr := f.file.Seek(0, io.SeekCurrent); seekErr == nil && f.file.Truncate(end-int64(n-whole)) == nil {
			n = whole
		}
	}
	return n, err
}

// followRotation opens the path again if it no longer names the open file. If that fails, the old file stays in use.
func (f *File) followRotation() {
	if now, err := os.Stat(f.path); err == nil && os.SameFile(now, f.info) {
		f.rotation.Report(nil)
		return
	}
	f.rotation.Report(f.open())
}

// Close syncs and closes the file.
func (f *File) Close() error {
	var err error
	if f.info.Mode().IsRegular() {
		err = f.file.Sync()
	}
	return errors.Join(err, f.file.Close())
}
