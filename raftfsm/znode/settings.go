package znode

import "fmt"

// MaxSettingBytes bounds each size in Settings, so that sums of sizes cannot overflow.
const MaxSettingBytes = 1 << 50

// Settings are the limits that the leader derives from the configuration of all members. Apply reads only these, so
// members that are configured differently still compute the same results. Like the rules, they change at the same log
// position on every member without using a zxid. They require Version8Rules.
type Settings struct {
	// QuotaBytes limits the size of the state (see State.Size). 0 means that there is no limit yet.
	QuotaBytes int64
	// HistoryBytes limits the size of the previous versions of znodes. 0 means that none are kept.
	HistoryBytes int64
	// SurplusBytes is the part of HistoryBytes up to which the versions beyond each znode's last KeptVersions may grow.
	// Consumed queue items have a part of the same size. 0 means all of it. Any other value requires SurplusBudgetRules.
	SurplusBytes int64
	// AwaitData keeps clients away from a state that has no data (see State.HasData). It cannot be cleared until the
	// state has data. It requires AwaitDataRules.
	AwaitData bool
}

// Validate returns an error if a size is out of range.
func (s Settings) Validate() error {
	if min(s.QuotaBytes, s.HistoryBytes, s.SurplusBytes) < 0 || max(s.QuotaBytes, s.HistoryBytes, s.SurplusBytes) > MaxSettingBytes {
		return fmt.Errorf("the settings %+v are out of range", s)
	}
	return nil
}

// SetSettings switches to s for the following transactions. It does nothing before Version8Rules, whose state format is
// the first that can store settings.
func (m *Machine) SetSettings(s Settings) {
	if m.rules < SurplusBudgetRules {
		s.SurplusBytes = 0
	}
	s.AwaitData = (s.AwaitData || m.settings.AwaitData) && m.rules >= AwaitDataRules && !hasData(m.tree, &m.eventBuffer)
	if m.rules < Version8Rules || s == m.settings {
		return
	}
	quotaChanged := s.QuotaBytes != m.settings.QuotaBytes
	m.settings = s
	if quotaChanged {
		m.overage = m.bytesOverQuota()
	}
	m.adjustVersions()
}

// Settings returns the settings for the next transaction.
func (m *Machine) Settings() Settings { return m.settings }

// HasData reports whether a znode has ever been written, or a seed, a restore or an import has completed. Sessions,
// accounts, policies and quotas do not count. Once it is true, it is true for all later states.
func (s *State) HasData() bool { return hasData(s.Tree, &s.Events) }

func hasData(t *Tree, h *EventBuffer) bool { return h.restored != 0 || t.wasWritten() }

// wasWritten reports whether the tree shows a trace of a write.
func (t *Tree) wasWritten() bool {
	if t.Len() > 1 {
		return true
	}
	root := t.Get(Root).Stat()
	return root.Mzxid != 0 || root.Pzxid != 0
}

// sectionAwaitData is the tag of awaitDataSection.
const sectionAwaitData = 31

// awaitDataSection has no contents. Its presence stores Settings.AwaitData.
var awaitDataSection = optionalSection{
	tag:     sectionAwaitData,
	present: func(s *State) bool { return s.Settings.AwaitData },
	encode:  func(*encoder, *State) {},
	decode: func(_ *decoder, s *State) error {
		if s.Rules < AwaitDataRules {
			return corrupt("the state awaits data, which rules version %d does not support", s.Rules)
		}
		s.Settings.AwaitData = true
		return nil
	},
}

// settingsSection stores the settings and the overage.
var settingsSection = optionalSection{
	tag:     sectionSettings,
	present: func(s *State) bool { return s.Settings != Settings{AwaitData: s.Settings.AwaitData} },
	encode: func(e *encoder, s *State) {
		e.write(appendNums(e.buf[:0], uint64(s.Settings.QuotaBytes), uint64(s.Settings.HistoryBytes), uint64(s.overage)))
		if s.Rules >= SurplusBudgetRules {
			e.num(uint64(s.Settings.SurplusBytes))
		}
	},
	decode: func(d *decoder, s *State) error {
		s.Settings.QuotaBytes = int64(d.count(MaxSettingBytes))
		s.Settings.HistoryBytes = int64(d.count(MaxSettingBytes))
		s.overage = int64(d.count(MaxSettingBytes))
		if s.Rules >= SurplusBudgetRules {
			s.Settings.SurplusBytes = int64(d.count(MaxSettingBytes))
		}
		return d.bad
	},
}

// sectionSettings is the tag of settingsSection, and the prefix of the hash of the settings.
const sectionSettings = 8

// hash returns the contribution of the settings to the digest, which is 0 if there are none.
func (s Settings) hash(overage int64) uint64 {
	if s == (Settings{}) {
		return 0
	}
	var h hasher
	h.add(sectionSettings, uint64(s.QuotaBytes), uint64(s.HistoryBytes), uint64(overage))
	if s.SurplusBytes != 0 {
		h.add(uint64(s.SurplusBytes))
	}
	if s.AwaitData {
		h.add(sectionAwaitData, 1)
	}
	return h.sum()
}
