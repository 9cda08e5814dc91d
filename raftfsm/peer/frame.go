package peer

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
)

// A frame has this layout:
//
//	uint32   length of the remaining fields, big endian, 2 to MaxFrame
//	uvarint  id: 0 for a one-way message, otherwise the ID of the call
//	byte     kind
//	payload  the remaining bytes
//
// In a frame from the dialer, the caller chooses the kind. A frame from the listener with id 0 is a push, and the
// handler chooses its kind. Any other frame from the listener is the response to the call with that id, and its kind is
// one of the two constants below.

const (
	responseOK    byte = 0 // payload: the handler's response
	responseError byte = 1 // payload: length of the code (a byte), the code, the text

	frameLength  = 4
	maxFrameHead = binary.MaxVarintLen64 + 1
)

// frameSize returns the number of bytes that appendFrame appends, including the length field.
func frameSize(id uint64, payload []byte) int {
	n := frameLength + 1 + 1 + len(payload)
	for ; id >= 0x80; id >>= 7 {
		n++
	}
	return n
}

// appendFrame appends a frame to b. The payload must not exceed MaxPayload bytes.
func appendFrame(b []byte, id uint64, kind byte, payload []byte) []byte {
	return append(appendFrameHead(b, id, kind, len(payload)), payload...)
}

// appendFrameHead appends the part of a frame that precedes a payload of the given size.
func appendFrameHead(b []byte, id uint64, kind byte, size int) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(frameSize(id, nil)+size-frameLength))
	return append(binary.AppendUvarint(b, id), kind)
}

// readFrame reads one frame. The caller may retain the payload, which is nil if it is empty. The error is io.EOF if the
// stream ends between frames, and ErrFrame if the frame is malformed.
func readFrame(r *bufio.Reader) (id uint64, kind byte, payload []byte, err error) {
	head, err := r.Peek(frameLength)
	if err != nil {
		if len(head) > 0 && err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return 0, 0, nil, err
	}
	left := int64(binary.BigEndian.Uint32(head))
	_, _ = r.Discard(frameLength) // cannot fail after a successful Peek
	if left < 2 || left > MaxFrame {
		return 0, 0, nil, fmt.Errorf("%w: invalid length %d", ErrFrame, left)
	}
	for shift := 0; ; shift += 7 {
		c, err := r.ReadByte()
		if err != nil {
			return 0, 0, nil, unexpectedEOF(err)
		}
		left--
		// The tenth byte may hold only the last of the 64 bits, and the kind must follow the id.
		if left == 0 || shift == 63 && c > 1 {
			return 0, 0, nil, fmt.Errorf("%w: invalid call ID", ErrFrame)
		}
		id |= uint64(c&0x7f) << shift
		if c < 0x80 {
			break
		}
	}
	if kind, err = r.ReadByte(); err != nil {
		return 0, 0, nil, unexpectedEOF(err)
	}
	if left--; left == 0 {
		return id, kind, nil, nil
	}
	payload = make([]byte, left)
	if _, err := io.ReadFull(r, payload); err != nil {
		return 0, 0, nil, unexpectedEOF(err)
	}
	return id, kind, payload, nil
}

// unexpectedEOF converts io.EOF in the middle of a frame to io.ErrUnexpectedEOF.
func unexpectedEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// errorPayload encodes an error response, truncating the code and the text if they are too long.
func errorPayload(e *RemoteError) []byte {
	code, text := e.Code, e.Text
	code = code[:min(len(code), 255)]
	text = text[:min(len(text), MaxErrorText)]
	b := make([]byte, 0, 1+len(code)+len(text))
	b = append(b, byte(len(code)))
	b = append(b, code...)
	return append(b, text...)
}

// parseError decodes an error response.
func parseError(p []byte) (*RemoteError, error) {
	if len(p) == 0 || len(p) < 1+int(p[0]) {
		return nil, fmt.Errorf("%w: truncated error response (%d bytes)", ErrFrame, len(p))
	}
	n := 1 + int(p[0])
	return &RemoteError{Code: string(p[1:n]), Text: string(p[n:])}, nil
}
