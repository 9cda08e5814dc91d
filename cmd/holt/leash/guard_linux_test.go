package leash

import (
	"os/exec"
	"syscall"
	"testing"
)

func TestDaemonsAreNotBackgroundWork(t *testing.T) {
	start := func(daemon bool) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), "sleep", "300")
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: daemon}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() })
		return cmd
	}
	background := newBackgroundWork()
	start(true)
	work := start(false)
	if background.onlyDaemonsRemain() {
		t.Error("onlyDaemonsRemain() = true while a process runs in this session")
	}
	_ = work.Process.Kill()
	_ = work.Wait()
	if !background.onlyDaemonsRemain() {
		t.Error("onlyDaemonsRemain() = false after that process has exited")
	}
}
