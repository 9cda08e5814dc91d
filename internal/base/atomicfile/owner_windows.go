package atomicfile

import (
	"io/fs"
	"os"
)

// keepAccess does nothing, because on Windows a new file inherits its permissions from the directory.
func keepAccess(*os.File, string, fs.FileInfo) error { return nil }
