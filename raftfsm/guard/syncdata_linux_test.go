package guard

import (
	"errors"
	"runtime"
	"testing"
	"unsafe"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"holt/tests/needs"
)

// If the kernel fails fdatasync with EIO, writing a term, a vote or a log entry to a real data directory returns that
// error. This shows that each write requests a sync and waits for its result, which the simulated disks cannot show.
func TestVotesAndEntriesWaitForTheSyncOfTheRealFiles(t *testing.T) {
	entries := func() []*raft.Log { return []*raft.Log{{Index: 1, Term: 1, Data: []byte("x")}} }
	for name, write := range map[string]func(*Store) error{
		"term":                 func(s *Store) error { return s.SetUint64([]byte(keyCurrentTerm), 2) },
		"vote":                 func(s *Store) error { return s.Set([]byte("LastVoteCand"), []byte("b")) },
		"combined vote":        func(s *Store) error { return s.SetAll(map[string][]byte{"LastVoteCand": []byte("b")}) },
		"entry in the journal": func(s *Store) error { return s.StoreLogs(entries()) },
		"entry in raft.db":     func(s *Store) error { return s.db.StoreLogs(entries()) },
	} {
		t.Run(name, func(t *testing.T) {
			store, err := OpenStore(t.TempDir(), testIdentity)
			noError(t, err)
			defer store.Close()
			failSyncsOfThisGoroutine(t)
			if err := write(store); !errors.Is(err, unix.EIO) {
				t.Errorf("the write returned %v, want the error of its sync", err)
			}
		})
	}
}

// failSyncsOfThisGoroutine makes fdatasync return EIO. The goroutine keeps its thread, so the filter ends with it.
func failSyncsOfThisGoroutine(t *testing.T) {
	runtime.LockOSThread()
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // Load the number of the system call.
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FDATASYNC, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EIO)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	noError(t, unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(&program))); errno != 0 {
		needs.Missing(t, "seccomp filters in the kernel ("+errno.Error()+")")
	}
}
