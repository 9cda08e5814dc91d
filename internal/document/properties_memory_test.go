// Under the race detector, sync.Pool discards items at random, so regexp allocates its buffers again and again.

//go:build !race

package document

import (
	"fmt"
	"runtime"
	"testing"

	"holt/tests/tier"
)

func TestManyPropertiesNeedLittleMemory(t *testing.T) {
	tier.Slow(t)
	const keys = 100_000
	var text []byte
	for i := range keys {
		text = fmt.Appendf(text, "key%d=value\n", i)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := NewBuilder(top, Options{}).parseProperties(text)
	runtime.ReadMemStats(&after)
	// Two nodes of the YAML library and their index would take more.
	if perKey := (after.TotalAlloc - before.TotalAlloc) / keys; err != nil || perKey > 400 {
		t.Errorf("parseProperties() = %v and allocated %d bytes for each key, want at most 400", err, perKey)
	}
}
