//go:build !linux

package processtest

import (
	"syscall"
	"testing"
)

// KillWithParent does nothing, because only Linux supports it.
func KillWithParent(*syscall.SysProcAttr) {}

func unlockTerminal(t *testing.T, _ int) string {
	t.Skip("the tests open pseudo-terminals only on Linux")
	return ""
}
