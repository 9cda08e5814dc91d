package guard

import "golang.org/x/sys/unix"

// Write asks the kernel to start writing the data to the disk. Otherwise the whole snapshot would be written at once when
// it is closed, and the syncs of the log would wait behind it.
func (s *fileSink) Write(p []byte) (int, error) {
	n, err := s.SnapshotSink.Write(p)
	_ = unix.SyncFileRange(int(s.state.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE) // This is only a hint. Close syncs the file.
	return n, err
}
