package member

import "testing"

// The limits on bytes in flight and on connections are derived from the memory and the open file limit. A configured
// MaxBytesInFlight takes precedence.
func TestAdmissionLimitsFollowMemoryAndTheFileLimit(t *testing.T) {
	for _, row := range []struct {
		files, memory     uint64
		configured, bytes int64
		connections       int
	}{
		{files: 1 << 20, memory: 2 << 30, bytes: 256 << 20, connections: 36_144},
		{files: 1 << 20, memory: 64 << 30, bytes: 512 << 20, connections: 262_144},
		{files: 4096, memory: 128 << 20, bytes: 64 << 20, connections: 3840},
		{files: 200, memory: 2 << 30, configured: 1 << 30, bytes: 1 << 30, connections: 150},
		{connections: 36_144},
	} {
		cfg := defaults()
		cfg.MaxBytesInFlight = row.configured
		if got := cfg.admissionLimits(row.files, row.memory); got.MaxBytes != row.bytes || got.MaxConnections != row.connections {
			t.Errorf("%+v: admissionLimits() allows %d bytes and %d connections, want %d and %d",
				row, got.MaxBytes, got.MaxConnections, row.bytes, row.connections)
		}
	}
}
