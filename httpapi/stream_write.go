package httpapi

import (
	"net/http"
	"time"

	"holt/httpapi/codec"
)

// comment sends an SSE comment and flushes it.
func (s *stream) comment(text string) error {
	if err := s.writeBlock(func(b []byte) []byte { return codec.AppendComment(b, text) }); err != nil {
		return err
	}
	return s.flush()
}

// sendPosition sends an open or a bookmark event.
func (s *stream) sendPosition(name string) error {
	leader := s.req.api.cfg.Cluster.Status().Leader
	return s.writeBlock(func(b []byte) []byte { return codec.AppendMark(b, name, s.position, leader) })
}

// writeBlock writes a small block.
func (s *stream) writeBlock(block func([]byte) []byte) error {
	b := buffers.Get().(*[]byte)
	defer releaseBuffer(b)
	*b = block(*b)
	return s.write(*b)
}

// write writes complete blocks, which may stay in the buffer of net/http until the next flush. A client that does not
// accept them in time is disconnected, so that it cannot hold the memory and the goroutine indefinitely.
func (s *stream) write(b []byte) error {
	if s.req.status == 0 {
		s.req.WriteHeader(http.StatusOK)
		if err := s.writeBlock(appendRetry); err != nil {
			return err
		}
	}
	if s.unflushed == 0 || s.unflushed+len(b) > flushBytes {
		s.unflushed = 0
		s.req.setWriteDeadline(time.Now().Add(s.req.api.cfg.StreamWriteTimeout + time.Duration(len(b))*time.Second/slowestRate))
	}
	s.unflushed += len(b)
	s.req.claim.Count(0, len(b))
	_, err := s.req.ResponseWriter.Write(b)
	return err
}

func (s *stream) flush() error {
	if s.unflushed == 0 {
		return nil
	}
	s.unflushed = 0
	err := s.control.Flush()
	if err == nil && s.unsentMessages > 0 {
		s.req.api.meter.Sent(s.unsentMessages)
	}
	s.unsentMessages = 0
	if s.req.r.ProtoMajor > 1 {
		s.req.setWriteDeadline(time.Time{}) // Over HTTP/2, the deadline would end even an idle stream.
	}
	return err
}
