//go:build !windows

package runcmd

import (
	"os"
	"strings"
)

// maxReasonTail is how much of the end of a reason file is searched for its last line.
const maxReasonTail = 4096

// reasonFile is where a job can say why it has failed. Its file is nil if none could be created, as on a read-only file system.
type reasonFile struct{ file *os.File }

func newReasonFile() reasonFile {
	file, _ := os.CreateTemp("", "holt-reason-") // A job is worth running without its reason.
	return reasonFile{file}
}

func (r reasonFile) name() string {
	if r.file == nil {
		return os.DevNull
	}
	return r.file.Name()
}

// readAndRemove removes the file, and returns its last line that is not blank. It reads the file that it has created, so that a job
// cannot make it wait for a pipe or publish another file.
func (r reasonFile) readAndRemove() string {
	if r.file == nil {
		return ""
	}
	defer os.Remove(r.file.Name())
	defer r.file.Close()
	info, err := r.file.Stat()
	if err != nil {
		return ""
	}
	var tail [maxReasonTail]byte
	n, _ := r.file.ReadAt(tail[:], max(0, info.Size()-maxReasonTail))
	text := strings.TrimSpace(string(tail[:n]))
	return strings.TrimSpace(text[strings.LastIndexByte(text, '\n')+1:])
}
