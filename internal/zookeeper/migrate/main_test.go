package migrate

import (
	"os"
	"testing"

	"holt/tests/needs"
)

func TestMain(m *testing.M) { os.Exit(needs.Main(m)) }
