package cli

import (
	"io"
	"os"
	"strings"
	"testing"
)

// EscapingControls escapes such characters even if they are written one byte at a time, and leaves other bytes
// unchanged, including invalid UTF-8. Unbuffered writes reach the output before it returns.
func TestC1AndBidirectionalControlCharactersAreEscapedOnlyOnATerminal(t *testing.T) {
	device, err := os.Open(os.DevNull) // A character device counts as a terminal.
	if err != nil {
		t.Fatal(err)
	}
	defer device.Close()
	const text = "/a\u202egpj.exe é\u009b\u2066\xff\n\xe2"
	for under, want := range map[io.Writer]string{device: "/a\\u202egpj.exe é\\u009b\\u2066\xff\n\xe2", io.Discard: text} {
		var out strings.Builder
		con := &Console{Out: &out, under: under}
		err := con.EscapingControls(func() error {
			for _, b := range []byte(text) {
				if _, err := con.Unbuffered().Write([]byte{b}); err != nil {
					return err
				}
			}
			if out.Len() == 0 {
				t.Errorf("after unbuffered writes to a %T, the output is empty, want it written before EscapingControls returns", under)
			}
			return nil
		})
		if err != nil || out.String() != want {
			t.Errorf("the output to a %T is %q, %v; want %q", under, out.String(), err, want)
		}
	}
}
