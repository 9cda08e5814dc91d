package httpapi_test

import (
	"bufio"
	"errors"
	"io"
	"strconv"
	"strings"
	"testing"
)

// sseEvent is an event as a browser's EventSource would deliver it. It has data, and its name defaults to "message".
type sseEvent struct {
	name string
	data string
	id   string // the stream's most recent ID
	own  bool   // whether this event set the ID
}

// eventReader parses a stream according to the WHATWG HTML standard (9.2.5, 9.2.6).
type eventReader struct {
	r        *bufio.Reader
	started  bool
	id       string
	retries  []int
	comments []string
}

// line returns the next line without its terminator, which is LF, CR or CRLF.
func (e *eventReader) line() (string, error) {
	var b strings.Builder
	for {
		c, err := e.r.ReadByte()
		switch {
		case err != nil:
			return "", err
		case c == '\n':
			return b.String(), nil
		case c == '\r':
			if next, err := e.r.Peek(1); err == nil && next[0] == '\n' {
				_, _ = e.r.ReadByte()
			}
			return b.String(), nil
		}
		b.WriteByte(c)
	}
}

// next returns the next event. At the end of the stream, it discards an incomplete block and returns io.EOF.
func (e *eventReader) next() (sseEvent, error) {
	if !e.started {
		e.started = true
		if mark, err := e.r.Peek(3); err == nil && string(mark) == "\uFEFF" {
			_, _ = e.r.Discard(3)
		}
	}
	t, data, id := sseEvent{name: "message"}, strings.Builder{}, e.id
	for {
		line, err := e.line()
		if err != nil {
			return sseEvent{}, err
		}
		if line == "" {
			e.id = id
			if data.Len() == 0 {
				t, id = sseEvent{name: "message"}, e.id
				continue
			}
			t.data, t.id = strings.TrimSuffix(data.String(), "\n"), e.id
			return t, nil
		}
		field, value, _ := strings.Cut(line, ":")
		value = strings.TrimPrefix(value, " ")
		switch field {
		case "":
			e.comments = append(e.comments, value)
		case "event":
			t.name = value
		case "data":
			data.WriteString(value + "\n")
		case "id":
			if !strings.Contains(value, "\x00") {
				id, t.own = value, true
			}
		case "retry":
			if ms, err := strconv.Atoi(value); err == nil && ms >= 0 && strings.Trim(value, "0123456789") == "" {
				e.retries = append(e.retries, ms)
			}
		}
	}
}

func TestTheTestEventReaderParsesSSEFields(t *testing.T) {
	e := &eventReader{r: bufio.NewReader(strings.NewReader("\uFEFF: hello\nretry: 12\nretry: 1x\n\nid: 7\n\n" +
		"data: a\r\ndata:b\r\rid: 8\nevent: x\ndata\nunknown: y\n\nid: 9\ndata: cut"))}
	want := []sseEvent{{"message", "a\nb", "7", false}, {"x", "", "8", true}}
	for _, w := range want {
		if got, err := e.next(); err != nil || got != w {
			t.Errorf("next() = %+v, %v, want %+v", got, err, w)
		}
	}
	if got, err := e.next(); !errors.Is(err, io.EOF) || e.id != "8" {
		t.Errorf("at the end, next() = %+v, %v with ID %s, want EOF and ID 8", got, err, e.id)
	}
	if len(e.retries) != 1 || e.retries[0] != 12 || len(e.comments) != 1 || e.comments[0] != "hello" {
		t.Errorf("got the retries %v and comments %q, want [12] and [hello]", e.retries, e.comments)
	}
}
