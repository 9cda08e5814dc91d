//go:build !windows

package backup

import (
	"os"
	"strings"
	"syscall"
)

// isMountPoint reports whether a file system is mounted at an absolute path that has no symbolic links.
func isMountPoint(path string) bool {
	var inside, above syscall.Stat_t
	// The dot makes an automounter bring back a share that was merely idle.
	if syscall.Stat(path+"/.", &inside) != nil || syscall.Stat(path+"/..", &above) != nil {
		return false
	}
	return inside.Dev != above.Dev || isListedAsMountPoint(path)
}

// isListedAsMountPoint consults Linux's table of mounts, which also reveals a bind mount within one file system.
func isListedAsMountPoint(path string) bool {
	const mountPointField = 4
	escaped := strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, `\`, `\134`).Replace(path)
	table, _ := os.ReadFile("/proc/self/mountinfo") // Other systems have none.
	for line := range strings.Lines(string(table)) {
		if fields := strings.Split(line, " "); len(fields) > mountPointField && fields[mountPointField] == escaped {
			return true
		}
	}
	return false
}
