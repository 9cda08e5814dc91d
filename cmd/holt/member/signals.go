package member

import (
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
)

// ignoreHangups prevents SIGHUP from terminating the process, and logs on the first one that there is nothing to
// reload. If SIGHUP is already ignored, as under nohup, it stays ignored. The returned function restores the previous
// behavior.
func ignoreHangups(log *slog.Logger) (undo func()) {
	if signal.Ignored(syscall.SIGHUP) {
		return func() {}
	}
	hangups, done := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(hangups, syscall.SIGHUP)
	var wg sync.WaitGroup
	wg.Go(func() {
		for logged := false; ; logged = true {
			select {
			case <-hangups:
				if !logged {
					log.Info("nothing to reload: the configuration is read only at startup", "signal", syscall.SIGHUP.String())
				}
			case <-done:
				return
			}
		}
	})
	return func() {
		signal.Stop(hangups)
		close(done)
		wg.Wait()
	}
}
