//go:build !windows

package znodecmd

import (
	"cmp"
	"os/exec"
)

// editorCommand returns the command that opens file in editor, which is a command line or empty.
func editorCommand(editor, file string) *exec.Cmd {
	// The trap leaves it to the editor to decide what an interrupt means.
	return exec.Command("/bin/sh", "-c", "trap : INT; "+cmp.Or(editor, "vi")+` "$1"`, "sh", file)
}
