package textfile

import (
	"encoding/binary"
	"errors"
	"strings"
	"testing"

	"holt/internal/base/textfile/textfiletest"
)

func TestDecodeConvertsOnlyWhatAMarkIndicates(t *testing.T) {
	long := strings.Repeat("é🔑\r\n", 1000)
	for _, c := range []struct {
		name, contents, want string
		err                  error
	}{
		{"empty", "", "", nil},
		{"one byte", "\xff", "\xff", nil},
		{"UTF-8", long, long, nil},
		{"marked UTF-8", "\ufeff" + long, long, nil},
		{"UTF-16LE", textfiletest.UTF16(binary.LittleEndian, "\ufeff"+long), long, nil},
		{"UTF-16BE", textfiletest.UTF16(binary.BigEndian, "\ufeff"+long), long, nil},
		{"only a mark", "\xff\xfe", "", nil},
		{"two marks", "\xff\xfe\xff\xfea\x00", "a", nil},
		{"a later mark", "a\n\ufeffb", "a\n\ufeffb", nil},
		{"Latin-1", "caf\xe9", "caf\xe9", nil},
		{"invalid UTF-8 after a mark", "\ufeffcaf\xe9", "caf\xe9", nil},
		{"UTF-8 that ends in U+FFFD", "\ufffd", "\ufffd", nil},
		{"UTF-16 without a mark", "a\x00b\x00", "a\x00b\x00", nil},
		{"an unpaired surrogate", "\xff\xfe\x00\xd8a\x00", "\ufffda", nil},
		{"truncated UTF-16", "\xff\xfea\x00b", "a", errTruncated},
		{"half of the first character", "\xfe\xff\x00", "", errTruncated},
	} {
		if got, err := Decode([]byte(c.contents)); got != c.want || !errors.Is(err, c.err) {
			t.Errorf("%s: Decode() = %.40q, %v; want %.40q, %v", c.name, got, err, c.want, c.err)
		}
	}
}

func TestReadTextIgnoresANewlineAppendedToUTF16(t *testing.T) {
	if got, err := ReadText(textfiletest.Write(t, "\xff\xfea\x00\n"), 10); got != "a" || err != nil {
		t.Errorf(`ReadText() = %q, %v; want "a"`, got, err)
	}
}

func TestReadTextLimitsTheSizeBeforeDecoding(t *testing.T) {
	path := textfiletest.Write(t, "\xff\xfea\x00b\x00")
	if got, err := ReadText(path, 6); got != "ab" || err != nil {
		t.Errorf(`ReadText() with a limit of 6 bytes = %q, %v; want "ab"`, got, err)
	}
	if got, err := ReadText(path, 5); err == nil {
		t.Errorf("ReadText() with a limit of 5 bytes = %q, want an error", got)
	}
}
