//go:build !windows

package membercmd

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/alecthomas/kong"

	"holt/cmd/holt/internal/cli"
	"holt/internal/base/filename"
	"holt/raftfsm"
	"holt/raftfsm/guard"
)

// Check is holt check. holt serve runs it in a child process before opening the database, because some kinds of
// damage make bbolt crash the process.
type Check struct {
	cli.JSONFlags
	Path string `arg:"" help:"The data directory of a stopped member, or the raft.db file in it." completes:"file"`
}

// Help returns the detailed description for --help.
func (Check) Help() string {
	return `For a directory, this verifies the checksums of the log, the vote, the snapshots and all other files. For raft.db
alone, it checks the structure of the file and the vote, but not the contents of log entries. It prints nothing if there
is no damage.`
}

// Run fails if there is damage. For a directory it verifies every file in it. For a file it checks only the
// pages of that file.
func (c *Check) Run(con *cli.Console) error {
	if err := c.expandPath(); err != nil {
		return err
	}
	if err := c.verify(); err != nil {
		if filepath.Base(c.Path) == guard.BoltFile { // This may be a child process, whose parent advises on the whole directory.
			return err
		}
		return withOwnerAdvice(c.Path, err)
	}
	return con.Report(map[string]string{"status": "ok", "path": c.Path}, "")
}

// expandPath makes the path absolute and expands "~/", as kong's type "path" does, but without removing "..".
func (c *Check) expandPath() (err error) {
	if rest, ok := strings.CutPrefix(c.Path, "~/"); ok {
		c.Path = filename.Join(kong.ExpandPath("~/"), rest)
	}
	if !filepath.IsAbs(c.Path) {
		c.Path, err = filename.Abs(filename.Clean(c.Path))
	}
	return err
}

func (c *Check) verify() error {
	info, err := os.Stat(c.Path)
	if err != nil {
		return cli.Usage(err)
	}
	if !info.IsDir() {
		if filepath.Base(c.Path) == guard.JournalFile {
			return cli.Usage(fmt.Errorf("%s can only be checked together with its directory; run 'holt check %s'", c.Path, filename.Dir(c.Path)))
		}
		return guard.CheckFile(c.Path)
	}
	lived, err := raftfsm.Lived(c.Path)
	if err != nil {
		return err
	}
	if !lived {
		return cli.Usage(fmt.Errorf("%s is not a member's data directory", c.Path))
	}
	if err := checkInChild(c.Path); err != nil {
		return err
	}
	return raftfsm.CheckFolder(c.Path)
}

// checkInChild checks the database in a data directory. It uses a child process, since bbolt may crash on damage.
func checkInChild(dir string) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locating the holt executable: %w", err)
	}
	path := filename.Join(dir, guard.BoltFile)
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		return nil // opening the directory reports the missing file
	}
	return guard.CheckInChild(exec.Command(self, "check", path), path)
}
