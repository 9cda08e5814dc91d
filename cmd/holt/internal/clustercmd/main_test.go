package clustercmd

import (
	"testing"

	"holt/tests/testutil"
)

func TestMain(m *testing.M) {
	testutil.ClearSettings()
	m.Run()
}
