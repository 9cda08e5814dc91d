package cli

import (
	"errors"
	"io/fs"
	"strings"
	"testing"
)

// If the data argument @NAME names no file, the error advises writing @@ for data that begins with a literal @.
func TestMissingDataFileNamesTheEscape(t *testing.T) {
	if _, err := DataOf("@daily", &Console{}); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "@@") {
		t.Errorf(`DataOf("@daily") = %v, want a missing file and advice to write @@`, err)
	}
}
