package raftfsm

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/base/background"
	"holt/raftfsm/znode"
)

// The background tasks disk_check, disk_cleanup and storage_upgrade each report an I/O error as a failure, which clears
// after the repair. A test cannot easily make them fail in a real process.
func TestStorageTasksReportTheirFailures(t *testing.T) {
	for task, run := range map[string]func(n *Node, attempt func() error){
		"disk_check": func(n *Node, attempt func() error) {
			n.cfg.FreeBytes = func() (uint64, error) { return 1 << 40, attempt() }
			n.disk.watchDisk()
		},
		"disk_cleanup": func(n *Node, attempt func() error) {
			n.cfg.Storage.DropOlder = attempt
			n.cfg.FreeBytes = func() (uint64, error) {
				if attempt() != nil {
					return 1, nil
				}
				return 1 << 40, nil
			}
			n.disk.watchDisk()
		},
		"storage_upgrade": func(n *Node, attempt func() error) {
			machine := znode.NewMachine()
			machine.SetRules(znode.NewestRules)
			n.progress.publish(&view{state: machine.State()})
			n.cfg.Storage.Upgrade = attempt
			n.upgradeStorage()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			tasks := background.NewList()
			n := newNode(Config{Name: "a", Logger: tasks.Logger(slog.DiscardHandler), Storage: &Storage{}, DiskReserve: 1 << 20}.withDefaults())
			defer n.cancel()
			var repaired atomic.Bool
			go run(n, func() error {
				if repaired.Load() {
					return nil
				}
				return errors.New("I/O error")
			})
			time.Sleep(time.Minute)
			if got := tasks.Failures(); len(got) != 1 || got[0].Name != task || got[0].Error != "I/O error" {
				t.Errorf("Failures() = %v, want only the I/O error of %s", got, task)
			}
			repaired.Store(true)
			time.Sleep(time.Minute)
			if got := tasks.Failures(); len(got) != 0 {
				t.Errorf("after the repair of %s, Failures() = %v, want none", task, got)
			}
		})
	}
}
