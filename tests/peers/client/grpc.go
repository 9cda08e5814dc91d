package client

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/net/http2/hpack"
)

// Frame types, flags and settings of HTTP/2 (RFC 9113).
const (
	frameData         = 0
	frameHeaders      = 1
	frameReset        = 3
	frameSettings     = 4
	framePing         = 6
	frameGoAway       = 7
	frameWindowUpdate = 8

	flagEndStream  = 1
	flagAck        = 1
	flagEndHeaders = 4

	settingInitialWindow = 4
)

const (
	http2Preface     = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
	frameHeaderBytes = 9
	maxFrameBytes    = 16384
	defaultWindow    = 65535
	// receiveWindow is more than any connection of the benchmark receives, so the client never extends it.
	receiveWindow = 1 << 30
	// messagePrefixBytes is the size of the compression flag and the length that precede a gRPC message.
	messagePrefixBytes = 5
)

// grpcConn is an HTTP/2 connection that carries one call at a time. It handles only the frames that etcd and holt send,
// which have no padding, priorities or continuations. Acknowledgements of pings and settings are sent with the next
// request.
type grpcConn struct {
	socket
	encoder     *hpack.Encoder
	headerBlock bytes.Buffer // the output of encoder
	decoder     *hpack.Decoder
	frame       []byte // the last frame that was received
	prefixed    []byte // the message that is being sent, with its prefix

	// These fields count the bytes that flow control allows the client to send.
	connWindow, streamWindow, initialWindow int

	stream       uint32       // the ID of the current call's stream
	received     bytes.Buffer // the data of the current call that has not been consumed
	ended        bool         // whether the server has ended the current call
	status, text string       // the call's grpc-status and grpc-message
}

func dialGRPC(addr string, options Options) (*grpcConn, error) {
	s, err := dialSocket(addr, options, "h2")
	if err != nil {
		return nil, err
	}
	c := &grpcConn{socket: s, connWindow: defaultWindow, initialWindow: defaultWindow}
	c.encoder = hpack.NewEncoder(&c.headerBlock)
	c.decoder = hpack.NewDecoder(4096, func(field hpack.HeaderField) {
		switch field.Name {
		case "grpc-status":
			c.status = field.Value
		case "grpc-message":
			c.text = field.Value
		}
	})
	c.out = append(c.out, http2Preface...)
	c.putFrame(frameSettings, 0, 0, binary.BigEndian.AppendUint32([]byte{0, settingInitialWindow}, receiveWindow))
	c.putFrame(frameWindowUpdate, 0, 0, binary.BigEndian.AppendUint32(nil, receiveWindow))
	return c, nil
}

// call makes a unary call. The response is valid until the next call.
func (c *grpcConn) call(method string, request message) (message, error) {
	c.beginCall(method)
	if err := c.putMessage(request, flagEndStream); err != nil {
		return nil, err
	}
	if err := c.flush(); err != nil {
		return nil, err
	}
	for !c.ended {
		if err := c.noteError(c.readFrame()); err != nil {
			return nil, err
		}
	}
	return c.nextMessage()
}

func (c *grpcConn) beginCall(method string) {
	c.beginStream("POST", method, 0, [2]string{"content-type", "application/grpc"}, [2]string{"te", "trailers"})
}

// beginStream starts a new stream. The data of any earlier stream is ignored from now on.
func (c *grpcConn) beginStream(method, path string, flags byte, headers ...[2]string) {
	c.stream = (c.stream + 1) | 1 // Clients use odd stream IDs.
	c.streamWindow, c.ended, c.status, c.text = c.initialWindow, false, "", ""
	c.received.Reset()
	c.headerBlock.Reset()
	scheme := "http"
	if c.TLS != nil {
		scheme = "https"
	}
	fields := append(make([][2]string, 0, 8), [][2]string{{":method", method}, {":scheme", scheme}, {":path", path}, {":authority", c.addr}}...)
	for _, field := range append(fields, headers...) {
		_ = c.encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]}) // A bytes.Buffer never fails.
	}
	c.putFrame(frameHeaders, flagEndHeaders|flags, c.stream, c.headerBlock.Bytes())
}

// putMessage queues a message of the current call, and sets lastFlags on its last frame. If flow control blocks the
// message, putMessage sends the pending bytes and waits for the server to extend the window.
func (c *grpcConn) putMessage(m message, lastFlags byte) error {
	c.prefixed = append(binary.BigEndian.AppendUint32(append(c.prefixed[:0], 0), uint32(len(m))), m...)
	for rest := c.prefixed; len(rest) > 0; {
		n := min(len(rest), maxFrameBytes, c.connWindow, c.streamWindow)
		if n <= 0 {
			if err := c.flush(); err != nil {
				return err
			}
			if err := c.noteError(c.readFrame()); err != nil {
				return err
			}
			continue
		}
		var flags byte
		if n == len(rest) {
			flags = lastFlags
		}
		c.putFrame(frameData, flags, c.stream, rest[:n])
		rest, c.connWindow, c.streamWindow = rest[n:], c.connWindow-n, c.streamWindow-n
	}
	return nil
}

// nextMessage returns the next message of the current call. It is valid until the connection is read again.
func (c *grpcConn) nextMessage() (message, error) {
	for {
		if data := c.received.Bytes(); len(data) >= messagePrefixBytes {
			if size := messagePrefixBytes + int(binary.BigEndian.Uint32(data[1:])); len(data) >= size {
				return c.received.Next(size)[messagePrefixBytes:], nil
			}
		}
		if c.ended {
			return nil, fmt.Errorf("the call ended with gRPC status %s: %s", c.status, c.text)
		}
		if err := c.noteError(c.readFrame()); err != nil {
			return nil, err
		}
	}
}

func (c *grpcConn) putFrame(kind, flags byte, stream uint32, payload []byte) {
	c.out = append(binary.BigEndian.AppendUint32(c.out, uint32(len(payload))<<8|uint32(kind)), flags)
	c.out = append(binary.BigEndian.AppendUint32(c.out, stream), payload...)
}

// readFrame reads one frame and updates the state of the connection and the current call.
func (c *grpcConn) readFrame() error {
	header, err := c.in.Peek(frameHeaderBytes)
	if err != nil {
		return err
	}
	size := frameHeaderBytes + int(binary.BigEndian.Uint32(header)>>8)
	c.frame = slices.Grow(c.frame[:0], size)[:size]
	if _, err := io.ReadFull(c.in, c.frame); err != nil {
		return err
	}
	kind, flags, stream, payload := c.frame[3], c.frame[4], binary.BigEndian.Uint32(c.frame[5:]), c.frame[frameHeaderBytes:]
	current := stream == c.stream
	switch {
	case kind == frameData && current:
		c.received.Write(payload)
	case kind == frameHeaders:
		// The headers of every stream must be decoded, because they share one compression table.
		c.ended = c.ended || current && flags&flagEndStream != 0
		if _, err := c.decoder.Write(payload); err != nil {
			return err
		}
		return c.decoder.Close()
	case kind == frameWindowUpdate && stream == 0:
		c.connWindow += int(binary.BigEndian.Uint32(payload))
	case kind == frameWindowUpdate && current:
		c.streamWindow += int(binary.BigEndian.Uint32(payload))
	case kind == frameSettings && flags&flagAck == 0:
		c.applySettings(payload)
	case kind == framePing && flags&flagAck == 0:
		c.putFrame(framePing, flagAck, 0, payload)
	case kind == frameReset && current, kind == frameGoAway:
		return errors.New("the server reset the call or the connection")
	}
	return nil
}

func (c *grpcConn) applySettings(payload []byte) {
	for setting := range slices.Chunk(payload, 6) {
		if binary.BigEndian.Uint16(setting) == settingInitialWindow {
			window := int(binary.BigEndian.Uint32(setting[2:]))
			c.streamWindow += window - c.initialWindow
			c.initialWindow = window
		}
	}
	c.putFrame(frameSettings, flagAck, 0, nil)
}
