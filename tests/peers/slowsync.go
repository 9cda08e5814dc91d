package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// This file simulates a slow disk. A seccomp filter suspends every call of fsync or fdatasync and notifies a helper
// process, which lets the call continue after a delay. Unlike a tracer, the filter does not stop a server at its other
// system calls. It needs Linux 5.19 or later, but no privileges.

// maxDelayedSyncs is the number of syncs that can be delayed at the same time. Further syncs wait for their turn.
const maxDelayedSyncs = 32

// slowLauncher returns a launcher whose thread and processes have their syncs delayed.
func (b *benchmark) slowLauncher(delay time.Duration) (*launcher, error) {
	if slow := b.slow[delay]; slow != nil {
		return slow, nil
	}
	slow := newLauncher(b.launcher.ctx)
	var listener *os.File
	if err := slow.onThread(func() (err error) { listener, err = interceptSyncs(); return err }); err != nil {
		return nil, fmt.Errorf("installing the seccomp filter that delays syncs: %w", err)
	}
	defer listener.Close()
	// Each goroutine of the helper blocks in system calls. With spare scheduler slots, none of them waits for another.
	env := []string{"GOMAXPROCS=" + strconv.Itoa(2*maxDelayedSyncs)}
	args := []string{ownExecutable, delaySyncsCommand, delay.String()}
	if _, err := b.launcher.start(args, env, filepath.Join(b.dataDir, "delay-syncs-"+delay.String()+".log"), listener); err != nil {
		return nil, err
	}
	if b.slow == nil {
		b.slow = map[time.Duration]*launcher{}
	}
	b.slow[delay] = slow
	return slow, nil
}

// interceptSyncs installs the filter on the calling thread, and returns the file that receives its notifications.
func interceptSyncs() (*os.File, error) {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: 0}, // Load the number of the system call.
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FSYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return nil, err
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	// WAIT_KILLABLE_RECV keeps signals from restarting a delay.
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER,
		unix.SECCOMP_FILTER_FLAG_NEW_LISTENER|unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return nil, errno
	}
	return os.NewFile(fd, "seccomp listener"), nil
}

// delaySyncs is the main function of the helper process. It returns only on an error.
func delaySyncs(delayText string) error {
	delay, err := time.ParseDuration(delayText)
	if err != nil {
		return err
	}
	failed := make(chan error)
	for range maxDelayedSyncs {
		go func() {
			for {
				// ENOENT means that the caller was interrupted or killed.
				if err := delayNextSync(delay); err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EINTR) {
					failed <- err
				}
			}
		}()
	}
	return <-failed
}

// delayNextSync waits for a notification, sleeps, and lets the system call continue.
func delayNextSync(delay time.Duration) error {
	const listener = 3 // the first of the process's extra files
	var notification struct {
		id uint64
		_  [72]byte // the rest of struct seccomp_notif
	}
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&notification))); errno != 0 {
		return errno
	}
	// time.Sleep can be a millisecond late.
	remaining := unix.NsecToTimespec(delay.Nanoseconds())
	for errors.Is(unix.Nanosleep(&remaining, &remaining), unix.EINTR) {
	}
	response := struct {
		id    uint64
		_     [12]byte // the result and error number in struct seccomp_notif_resp
		flags uint32
	}{id: notification.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&response))); errno != 0 {
		return errno
	}
	return nil
}
