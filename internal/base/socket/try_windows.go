package socket

// writeOnce writes nothing, because a write to one of Go's sockets can block on Windows. The caller then falls back to an
// ordinary write.
func writeOnce(uintptr, []byte) int { return 0 }
