package cli

import "os"

const endOfInputKey = "Ctrl-Z and Enter"

// awaitInput need not wait, because Ctrl-C ends a read of the console.
func awaitInput(*os.File) bool { return true }

// hasInput reports false, because a pipe cannot be polled.
func hasInput(*os.File) bool { return false }

// FlushSignals does nothing, because a process cannot signal itself.
func FlushSignals() {}

// writeWithoutSIGPIPE writes to f and ignores errors. Windows has no SIGPIPE.
func writeWithoutSIGPIPE(f *os.File, p []byte) { _, _ = f.Write(p) }
