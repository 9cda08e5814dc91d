package znodecmd

import (
	"cmp"
	"os/exec"
	"syscall"
)

// editorCommand returns the command that opens file in editor, which is a command line, an unquoted path or empty.
func editorCommand(editor, file string) *exec.Cmd {
	editor = cmp.Or(editor, "notepad")
	if _, err := exec.LookPath(editor); err == nil {
		return exec.Command(editor, file)
	}
	cmd := exec.Command("cmd.exe")
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd.exe /S /C "` + editor + ` "` + file + `""`}
	return cmd
}
