package users

import (
	"bytes"
	"encoding/binary"
	"unicode/utf16"
)

// bom is the byte-order mark, which Windows editors put at the start of a file. Concatenation can move it to any line.
const bom = "\ufeff"

// decodeText converts UTF-16 with a byte-order mark to UTF-8, and line ends that are a lone CR to LF.
func decodeText(text []byte) []byte {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if len(text) >= 2 && len(text)%2 == 0 && order.Uint16(text) == 0xfeff {
			units := make([]uint16, len(text)/2-1)
			for i := range units {
				units[i] = order.Uint16(text[2+2*i:])
			}
			text = []byte(string(utf16.Decode(units)))
			break
		}
	}
	if !bytes.Contains(text, []byte("\n")) {
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	return text
}
