package command

import (
	"bytes"
	"encoding/binary"

	"holt/raftfsm/znode"
)

// KindSettings is the kind of a NewSettings command.
const KindSettings = 8

// NewSettings changes the settings for all later transactions. It requires znode.Version8Rules.
type NewSettings struct{ Settings znode.Settings }

// awaitDataSuffix begins with 0, so that it cannot be mistaken for SurplusBytes.
const awaitDataSuffix = "\x00\x01"

// Append appends the encoding of s to b: the kind, the sizes as uvarints, and awaitDataSuffix if AwaitData is set.
// SurplusBytes is omitted if it is 0.
func (s NewSettings) Append(b []byte) []byte {
	b = binary.AppendUvarint(append(b, KindSettings), uint64(s.Settings.QuotaBytes))
	b = binary.AppendUvarint(b, uint64(s.Settings.HistoryBytes))
	if s.Settings.SurplusBytes != 0 {
		b = binary.AppendUvarint(b, uint64(s.Settings.SurplusBytes))
	}
	if s.Settings.AwaitData {
		b = append(b, awaitDataSuffix...)
	}
	return b
}

// Decode decodes and validates a NewSettings, which must occupy all of b.
func (s *NewSettings) Decode(b []byte) error {
	r := reader{b: b}
	if k := r.byte(); k != KindSettings {
		return malformed("found kind %d, expected a change of settings", k)
	}
	s.Settings = znode.Settings{QuotaBytes: int64(r.num()), HistoryBytes: int64(r.num())}
	if len(r.b) > 0 && r.b[0] != 0 {
		s.Settings.SurplusBytes = int64(r.num())
	}
	r.b, s.Settings.AwaitData = bytes.CutPrefix(r.b, []byte(awaitDataSuffix))
	if err := s.Settings.Validate(); err != nil {
		return malformed("%v", err)
	}
	return r.end()
}

// Capacity is what one member is configured to hold. The leader derives the settings from the capacities of all
// members.
type Capacity struct {
	// QuotaBytes is the largest state that the member accepts. 0 means that the member sets no limit.
	QuotaBytes int64
	// HistoryBytes limits the previous versions of znodes, if HasHistoryBytes is set. Otherwise the member leaves the
	// choice to the others.
	HistoryBytes    int64
	HasHistoryBytes bool
}

// Validate returns an error if a size is out of range.
func (c Capacity) Validate() error {
	return znode.Settings{QuotaBytes: c.QuotaBytes, HistoryBytes: c.HistoryBytes}.Validate()
}
