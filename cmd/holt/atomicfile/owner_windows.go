package atomicfile

import (
	"io/fs"
	"os"
)

// keepOwner does nothing, because on Windows a new file inherits its permissions from the directory.
func keepOwner(*os.File, fs.FileInfo) error { return nil }
