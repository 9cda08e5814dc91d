package setting

import (
	"bytes"
	"unicode/utf16"
)

// FromUTF16 converts text to UTF-8 if it starts with a UTF-16 byte order mark, as files written by Windows shells do.
// Other text is returned unchanged.
func FromUTF16(text string) string {
	b := []byte(text)
	big := bytes.HasPrefix(b, []byte{0xfe, 0xff})
	if !big && !bytes.HasPrefix(b, []byte{0xff, 0xfe}) {
		return text
	}
	var units []uint16
	for i := 2; i+1 < len(b); i += 2 {
		if big {
			units = append(units, uint16(b[i])<<8|uint16(b[i+1]))
		} else {
			units = append(units, uint16(b[i+1])<<8|uint16(b[i]))
		}
	}
	return string(utf16.Decode(units))
}
