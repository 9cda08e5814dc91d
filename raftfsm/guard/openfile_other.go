//go:build !linux

package guard

func inodeAt(string) (found inode, ok bool) { return inode{}, false }
