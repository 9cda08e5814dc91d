package backup

// isMountPoint reports false, because the path of a missing share cannot be created on Windows.
func isMountPoint(string) bool { return false }
