package processtest

import (
	"io"
	"os/exec"
	"runtime"
	"testing"
	"time"
)

// A thread exits with a goroutine that is locked to it. That must not kill the processes that any test has started on it.
func TestAProcessOutlivesTheThreadOfItsCaller(t *testing.T) {
	var processes []*Process
	var inputs []io.Closer
	for range 3 { // One of the goroutines may run on the main thread, which never exits.
		cmd := exec.Command("cat")
		input, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		inputs = append(inputs, input)
		t.Run("start", func(*testing.T) {
			runtime.LockOSThread()
			processes = append(processes, Start(t, cmd))
		})
	}
	time.Sleep(100 * time.Millisecond) // A thread exits shortly after its goroutine.
	for i, p := range processes {
		_ = inputs[i].Close() // It is already closed if the process has been killed.
		if status, signal := p.Exit(); status != 0 {
			t.Errorf("process %d ended with status %d (%v), want 0 at the end of its input", i, status, signal)
		}
	}
}
