package member

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"time"

	"holt/internal/base/filename"
	"holt/raftfsm"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
)

// These constants estimate a member's resource usage. They come from measurements and from holt's own limits.
const (
	// fileSpare is the number of file descriptors needed for the log, snapshots, peers and the HTTP server itself.
	fileSpare = 256
	// baseMemory covers the program, the heap headroom and full internal queues, in bytes.
	baseMemory = 64<<20 + raftfsm.MaxProposalBytes + watch.MaxPendingBytes + znode.MaxEventBufferBytes + znode.MaxOutcomeBytes
	// streamMemory is the memory used by one stream and its connection, in bytes.
	streamMemory = 38 << 10
	// znodeMemory is the memory used by one znode, excluding its data, in bytes.
	znodeMemory = 400
	// Peak memory is 9/4 of the state size: the state, a quarter of it as garbage, and a snapshot being installed.
	stateFactorNum, stateFactorDenom = 9, 4
	// snapshotCopies is how many snapshots can be on disk at once, including one that is being written.
	snapshotCopies = 3
	// logSizeFactor is the size of the log on disk relative to the bytes applied between snapshots. It accounts for
	// trailing entries, free pages and overhead.
	logSizeFactor = 4
	// memoryShare is the percentage of the memory limit that the garbage collector keeps the heap below.
	memoryShare = 90
	// limitsEvery is how often the state size is checked against the machine's limits.
	limitsEvery = time.Minute
	// cgroupNoLimit is the threshold for "unlimited", which cgroup v1 reports as a number near 2^63.
	cgroupNoLimit = math.MaxInt64 / 2
)

// machineLimits holds the resource limits that the machine imposes on a member.
type machineLimits struct {
	files        uint64 // 0 if unknown
	memory       uint64 // in bytes; 0 if unknown
	memorySource string // where the memory limit comes from
	disk         uint64 // available bytes; 0 if unknown
}

// demand is a member's estimated peak resource usage.
type demand struct{ files, memory, disk uint64 }

// demand estimates the peak resource usage for a state of the given size.
func (c Config) demand(znodes, dataBytes uint64) demand {
	state := dataBytes + znodes*znodeMemory
	logs := max(uint64(c.SnapshotBytes), state/2)
	return demand{
		files:  uint64(c.MaxStreams) + uint64(c.MaxRequests) + fileSpare,
		memory: baseMemory + uint64(c.MaxStreams)*streamMemory + state*stateFactorNum/stateFactorDenom,
		disk:   c.DiskReserve + logs*logSizeFactor + state*snapshotCopies,
	}
}

// warnings returns one warning each for files, memory and disk. A warning is "" if the limit is sufficient.
func (l machineLimits) warnings(d demand) (sentences [3]string) {
	if l.files > 0 && d.files > l.files {
		sentences[0] = fmt.Sprintf("this process may open %d files, but HOLT_MAX_STREAMS and HOLT_MAX_REQUESTS may require %d; "+
			"raise the limit (LimitNOFILE= in systemd, ulimits in a container, or ulimit -n) or lower those settings", l.files, d.files)
	}
	if l.memory > 0 && d.memory > l.memory {
		sentences[1] = fmt.Sprintf("this process may use %s of memory (%s), but may need %s at the current state size with "+
			"HOLT_MAX_STREAMS streams open; raise the limit or lower HOLT_MAX_STREAMS", mebibytes(l.memory), l.memorySource, mebibytes(d.memory))
	}
	if l.disk > 0 && d.disk > l.disk {
		sentences[2] = fmt.Sprintf("the disk of HOLT_DATA_DIR has %s available, but the log, snapshots and HOLT_DISK_RESERVE may need %s; "+
			"free up space or lower HOLT_SNAPSHOT_BYTES", mebibytes(l.disk), mebibytes(d.disk))
	}
	return sentences
}

func mebibytes(n uint64) string { return fmt.Sprintf("%d MiB", n>>20) }

// warnOfLimits periodically compares the member's estimated needs with the machine's limits, because the state may
// grow. It warns at most once about each resource.
func (m *member) warnOfLimits(ctx context.Context) {
	var warned [3]bool
	tick := time.NewTicker(limitsEvery)
	defer tick.Stop()
	for {
		s := m.node.Stats()
		for i, sentence := range m.limits().warnings(m.cfg.demand(s.Znodes, s.DataBytes)) {
			if sentence != "" && !warned[i] {
				warned[i] = true
				m.log.Warn(sentence)
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// limits returns the machine's current limits.
func (m *member) limits() (l machineLimits) {
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) == nil {
		l.files = files.Cur // the runtime has raised the soft limit to the hard one
	}
	l.memory, l.memorySource = memoryLimit("/")
	if free, err := m.folder.FreeBytes(); err == nil {
		l.disk = free
		if used, err := dirSize(m.cfg.DataDir); err == nil {
			l.disk += used // the estimate includes the space that is already in use
		}
	}
	return l
}

// dirSize returns the total size of the files below dir, in bytes.
func dirSize(dir string) (n uint64, err error) {
	err = fs.WalkDir(os.DirFS(dir), ".", func(_ string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		if info, err := e.Info(); err == nil { // the file may have been deleted
			n += uint64(info.Size())
		}
		return nil
	})
	return n, err
}

// memoryLimit returns how many bytes of memory this process may use, or 0 if that is unknown. source describes the
// limit: that of the process's cgroup or an ancestor, or the machine's total memory. root is "/" except in tests.
func memoryLimit(root string) (limit uint64, source string) {
	if limit = machineMemory(root); limit > 0 {
		source = "the machine's total memory"
	}
	b, err := os.ReadFile(filename.Join(root, "proc/self/cgroup"))
	if err != nil {
		return limit, source
	}
	for line := range strings.Lines(string(b)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) != 3 {
			continue
		}
		base, file := filename.Join(root, "sys/fs/cgroup"), "memory.max"
		switch controllers := "," + fields[1] + ","; {
		case fields[0] == "0" && fields[1] == "":
		case strings.Contains(controllers, ",memory,"):
			base, file = filename.Join(base, "memory"), "memory.limit_in_bytes"
		default:
			continue
		}
		// The limits of ancestor cgroups apply too. In a container, the path may be the host's, in which case the root
		// of the hierarchy is the container's own cgroup.
		for group := path.Clean("/" + fields[2]); ; group = path.Dir(group) {
			if n := readNumber(filename.Join(base, group, file)); n > 0 && n < cgroupNoLimit && (limit == 0 || n < limit) {
				limit, source = n, "the cgroup limit"
			}
			if group == "/" {
				break
			}
		}
	}
	return limit, source
}

// readNumber returns the number in a file, or 0 if the file does not contain one.
func readNumber(path string) uint64 {
	b, err := os.ReadFile(path)
	if err != nil {
		return 0
	}
	n, err := strconv.ParseUint(strings.TrimSpace(string(b)), 10, 64)
	if err != nil {
		return 0 // "max"
	}
	return n
}

// machineMemory returns the machine's total memory in bytes, or 0 if it is unknown.
func machineMemory(root string) uint64 {
	b, err := os.ReadFile(filename.Join(root, "proc/meminfo"))
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(b)) {
		var kib uint64
		if n, _ := fmt.Sscanf(line, "MemTotal: %d kB", &kib); n == 1 {
			return kib << 10
		}
	}
	return 0
}

// limitHeap sets Go's soft memory limit, so that the garbage collector works harder before the process is killed for
// exceeding its memory limit. Setting GOMEMLIMIT in the environment disables this.
func limitHeap(log *slog.Logger) {
	limit, source := memoryLimit("/")
	if limit == 0 || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	debug.SetMemoryLimit(int64(limit / 100 * memoryShare))
	log.Debug("set the soft heap limit from the memory limit", "bytes", limit, "source", source)
}
