package cli

import (
	"context"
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

func TestAnInterruptEndsTheReadingOfARegularFile(t *testing.T) {
	interrupted := make(chan struct{})
	close(interrupted)
	if _, err := DataOf("@input_test.go", &Console{done: interrupted}); !errors.Is(err, context.Canceled) {
		t.Errorf("DataOf() after an interrupt = %v, want context.Canceled", err)
	}
}
