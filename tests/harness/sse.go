package harness

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
)

// maxLine is the maximum length of an event stream line in bytes. It is large enough for all events of a transaction,
// including their data.
const maxLine = 64 << 20

// Message is one message of an event stream.
type Message struct {
	ID    string // last event ID as of this message
	Event string // event name, or "message" if the stream specified none
	Data  string
}

// EventStream parses text/event-stream as a browser does. It follows the WHATWG specification and makes no assumptions
// about holt.
type EventStream struct {
	LastID   string        // value to send as Last-Event-ID when reconnecting
	Retry    time.Duration // most recent reconnection delay sent by the server, or 0
	Comments int           // number of comment lines read

	r       *bufio.Reader
	begun   bool   // the first line has been read
	wasCR   bool   // the previous byte was CR, so a following LF ends the same line
	partial bool   // the stream ended in the middle of a line
	id      string // ID of the message being read
	event   string
	data    strings.Builder
	hasData bool
}

// NewEventStream returns an EventStream that reads from r.
func NewEventStream(r io.Reader) *EventStream { return &EventStream{r: bufio.NewReader(r)} }

// Next waits for the next message and returns it. An incomplete message at the end of the stream is discarded.
func (s *EventStream) Next() (Message, error) {
	for {
		line, err := s.line()
		if err != nil {
			return Message{}, err
		}
		if line != "" {
			s.field(line)
			continue
		}
		s.LastID = s.id
		m := Message{ID: s.id, Event: s.event, Data: strings.TrimSuffix(s.data.String(), "\n")}
		if m.Event == "" {
			m.Event = "message"
		}
		dispatch := s.hasData
		s.event, s.hasData = "", false
		s.data.Reset()
		if dispatch {
			return m, nil
		}
	}
}

// line returns the next line without its terminator, which is CR, LF or CRLF.
func (s *EventStream) line() (string, error) {
	var b strings.Builder
	for {
		c, err := s.r.ReadByte()
		if err != nil {
			s.partial = b.Len() > 0
			return "", err
		}
		was := s.wasCR
		s.wasCR = c == '\r'
		switch {
		case c == '\n' && was && b.Len() == 0:
			continue
		case c == '\n' || c == '\r':
			line := b.String()
			if !s.begun {
				s.begun = true
				line = strings.TrimPrefix(line, "\ufeff")
			}
			return line, nil
		}
		if b.Len() >= maxLine {
			return "", fmt.Errorf("a line of more than %d bytes", maxLine)
		}
		b.WriteByte(c)
	}
}

func (s *EventStream) field(line string) {
	name, value, _ := strings.Cut(line, ":")
	value = strings.TrimPrefix(value, " ")
	switch name {
	case "":
		s.Comments++
	case "event":
		s.event = value
	case "data":
		s.hasData = true
		s.data.WriteString(value + "\n")
	case "id":
		if !strings.ContainsRune(value, 0) {
			s.id = value
		}
	case "retry":
		if strings.Trim(value, "0123456789") == "" {
			if ms, err := strconv.Atoi(value); err == nil {
				s.Retry = time.Duration(ms) * time.Millisecond
			}
		}
	}
}

// InOrder reports whether err means that the server closed the stream cleanly between two messages.
func (s *EventStream) InOrder(err error) bool {
	return errors.Is(err, io.EOF) && !s.partial && !s.hasData && s.event == "" && s.id == s.LastID
}
