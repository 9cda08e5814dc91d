package fourletter

import (
	"strings"
	"testing"
)

func TestCheckAcceptsOnlySupportedWords(t *testing.T) {
	if err := Check(append(Words(), "*")...); err != nil {
		t.Errorf("Check() of all words and * = %v, want nil", err)
	}
	const want = `"kill" is not one of the words conf, cons, `
	if err := Check("ruok", "kill"); err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("Check(ruok, kill) = %v, want an error that starts with %q", err, want)
	}
}
