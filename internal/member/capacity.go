package member

import (
	"fmt"
	"os"
	"runtime/debug"

	"holt/httpapi"
	"holt/raftfsm"
	"holt/raftfsm/znode"
)

const (
	// The default quota is between an eighth and a quarter of the member's memory.
	minQuotaDivisor, maxQuotaDivisor = 8, 4
	// quotaWithUnknownMemory is the default quota on a system that does not report its memory.
	quotaWithUnknownMemory = 2 << 30
)

// defaultQuota returns the size of the largest state that a member with the given memory can hold, snapshot and restart
// with. It inverts the estimate in Config.demand, and leaves at least 7/16 of the memory for everything but the state.
func defaultQuota(memory uint64) int64 {
	if memory == 0 {
		return quotaWithUnknownMemory
	}
	quota := (max(memory, baseMemory) - baseMemory) / stateFactorNum * stateFactorDenom
	quota = max(min(quota, memory/maxQuotaDivisor), memory/minQuotaDivisor)
	// Whole MiB are easier to read, and hide the small differences in total memory from one boot to the next.
	return int64(max(min(quota, httpapi.MaxRestoreBytes)>>20, 1) << 20)
}

// usableMemory returns the memory limit of this process, or GOMEMLIMIT if that is lower. It is 0 if both are unknown.
func usableMemory() uint64 {
	memory, _ := memoryLimit("/")
	heap := uint64(debug.SetMemoryLimit(-1)) // A negative argument only reads the limit.
	if os.Getenv("GOMEMLIMIT") != "" && heap < cgroupNoLimit && (memory == 0 || heap < memory) {
		return heap
	}
	return memory
}

// capacity returns the limits that this member asks the leader to apply to the state.
func (c Config) capacity() raftfsm.Capacity {
	quota := c.QuotaBytes.Bytes
	if !c.QuotaBytes.IsSet {
		quota = defaultQuota(usableMemory())
	}
	return raftfsm.Capacity{QuotaBytes: quota, HistoryBytes: c.HistoryBytes.Bytes, HasHistoryBytes: c.HistoryBytes.IsSet}
}

// warnOfUnrestorableBackups warns if the size limit lets the state outgrow the largest backup that a restore accepts.
func (m *member) warnOfUnrestorableBackups() {
	if quota := m.cfg.capacity().QuotaBytes; quota > httpapi.MaxRestoreBytes {
		m.log.Warn("HOLT_QUOTA_BYTES allows backups that are too large to restore",
			"quota_bytes", quota, "restore_bytes", int64(httpapi.MaxRestoreBytes),
			"next", "lower the limit, or prepare to load such a backup with 'holt export --from-snapshot' and 'holt import', "+
				"which lose its policies, accounts and quotas (see docs/runbooks/large-backup.md)")
	}
}

func (c Config) checkCapacity() error {
	switch {
	case c.QuotaBytes.IsSet && (c.QuotaBytes.Bytes < 1 || c.QuotaBytes.Bytes > znode.MaxSettingBytes):
		return fmt.Errorf("HOLT_QUOTA_BYTES must be between 1 and %d; leave it unset to derive it from the memory", int64(znode.MaxSettingBytes))
	case c.HistoryBytes.Bytes > znode.MaxSettingBytes:
		return fmt.Errorf("HOLT_HISTORY_BYTES must be at most %d", int64(znode.MaxSettingBytes))
	}
	return nil
}
