//go:build !windows

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"holt/raftfsm"
	"holt/raftfsm/guard"
)

// checkCmd is holt check. holt serve runs it as a child before it opens the file itself, because the library ends the
// process on some damage.
type checkCmd struct {
	Path string `arg:"" help:"The data folder, or raft.db in it." type:"path" completes:"file"`
}

// Run says nothing if all is well. Of a folder it judges what holt serve would; of a file only the file.
func (c *checkCmd) Run() error {
	info, err := os.Stat(c.Path)
	if err != nil {
		return usageError{err}
	}
	if !info.IsDir() {
		if filepath.Base(c.Path) == guard.JournalFile {
			return usageError{fmt.Errorf("%s is checked with the folder that it is in: holt check %s", c.Path, filepath.Dir(c.Path))}
		}
		return guard.CheckFile(c.Path)
	}
	lived, err := raftfsm.Lived(c.Path)
	if err != nil {
		return err
	}
	if !lived {
		return usageError{fmt.Errorf("%s is not the data folder of a member", c.Path)}
	}
	if err := checkInChild(c.Path); err != nil {
		return err
	}
	return guard.CheckFolder(c.Path)
}

// checkInChild looks for damage in the log of a data folder, in a process of its own: bbolt ends the process on some.
func checkInChild(dir string) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("finding this program: %w", err)
	}
	path := filepath.Join(dir, guard.BoltFile)
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		return nil // opening the folder says what that means
	}
	return guard.CheckInChild(exec.Command(self, "check", path), path)
}
