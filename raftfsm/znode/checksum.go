package znode

import "hash/crc32"

// Checksum is an io.Writer that verifies the magic and the CRC of an encoded state. Unlike DecodeState, it does not
// parse the contents. The zero value is ready to use.
type Checksum struct {
	head []byte
	sum  uint32
}

// Write adds p to the checksum. It never fails.
func (c *Checksum) Write(p []byte) (int, error) {
	if room := len(stateMagic) - len(c.head); room > 0 {
		c.head = append(c.head, p[:min(room, len(p))]...)
	}
	c.sum = crc32.Update(c.sum, castagnoli, p)
	return len(p), nil
}

// Whole returns nil if the bytes written so far are one complete, intact state. Otherwise the error wraps
// ErrCorruptState.
func (c *Checksum) Whole() error {
	switch {
	case string(c.head) != stateMagic:
		return corrupt("the data does not start with the header of a holt snapshot")
	case c.sum != residue:
		return corrupt("the data is truncated or damaged: checksum mismatch")
	}
	return nil
}

// Format returns the format version that Encode uses for s.
func (s *State) Format() int { return int(s.formatVersion()) }
