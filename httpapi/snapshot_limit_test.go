package httpapi

import (
	"errors"
	"strings"
	"testing"
)

// A backup of unknown length is read only up to its limit.
func TestABackupOfUnknownLengthIsLimited(t *testing.T) {
	for body, want := range map[string]error{"1234": nil, "12345": errTooLarge} {
		r := &limitedReader{r: strings.NewReader(body), left: 4}
		if _, err := r.Read(make([]byte, 10)); !errors.Is(err, want) {
			t.Errorf("Read() of %d bytes with a limit of 4 = %v, want %v", len(body), err, want)
		}
	}
}
