package httpapi

import (
	"math/rand/v2"
	"net/http"
	"time"

	"holt/httpapi/codec"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

const (
	// streamBatch is the number of messages that are taken and flushed together.
	streamBatch = 32
	// largeBytes is the size above which a block counts against MaxStreamBytes.
	largeBytes = 16 << 10
	// slowestRate is the minimum rate, in bytes per second, at which a client must accept a large block, after a grace
	// period of StreamWriteTimeout.
	slowestRate = 1 << 20
)

// The encodings of a message. All streams that use the same encoding share its bytes.
const (
	withoutData = iota
	withData
)

// stream is one client's event stream. It is a cursor into the history rather than a queue, so an idle stream holds
// only this struct and its subscription. It runs entirely on the request's goroutine.
type stream struct {
	req      *request
	options  *streamOptions
	control  *http.ResponseController
	sub      *service.Subscription // nil until the stream has subscribed
	position znode.Zxid            // everything up to this zxid has been sent
	opened   bool                  // whether the client can resume from at
	done     bool                  // whether the client has received everything that it requested

	unflushed      int       // bytes written since the deadline was set
	unsentMessages int       // messages written since the last flush
	endsAt         time.Time // the end of the stream's lifetime
	heartbeatAt    time.Time // when the next bookmark is due
	timer          *time.Timer

	batch [streamBatch]*service.Message
}

// start chooses the stream's lifetime and starts its timer.
func (s *stream) start() {
	half := s.req.api.cfg.StreamLife / 2
	s.endsAt = time.Now().Add(half + rand.N(half+1))
	s.timer = time.NewTimer(0)
	s.scheduleHeartbeat()
}

// scheduleHeartbeat schedules the next bookmark. The interval varies by a tenth, so that streams that began together do
// not all wake up together.
func (s *stream) scheduleHeartbeat() {
	beat := s.req.api.cfg.Heartbeat
	now := time.Now()
	s.heartbeatAt = now.Add(beat - beat/10 + rand.N(beat/5+1))
	s.timer.Reset(min(s.heartbeatAt.Sub(now), s.endsAt.Sub(now)))
}

func (s *stream) close() {
	if s.timer != nil {
		s.timer.Stop()
	}
	if s.sub != nil {
		s.sub.Close()
	}
}

// ending reports whether EndStreams has been called.
func (s *stream) ending() bool {
	select {
	case <-s.req.api.ending:
		return true
	default:
		return false
	}
}

// live delivers events until the stream ends.
func (s *stream) live() error {
	gone := s.req.r.Context().Done()
	revoked, stopWatching := s.req.watchLogin()
	defer stopWatching()
	for !s.done {
		var err error
		select {
		case <-s.sub.Ready(): // s.sub is replaced when the initial state is sent again.
			err = s.deliver()
		case <-s.timer.C:
			err = s.heartbeat()
		case <-s.req.api.ending:
			err = s.deliverLast()
		case <-s.sub.Done():
			err = s.deliverLast()
		case <-revoked:
			err = errEnding // The client learns the reason when it reconnects.
		case <-gone:
			err = errGone
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// heartbeat sends a bookmark with the stream's position.
func (s *stream) heartbeat() error {
	if !time.Now().Before(s.endsAt) {
		return s.deliverLast()
	}
	s.scheduleHeartbeat()
	if err := s.deliver(); err != nil || s.done {
		return err
	}
	if s.keepsManySpent() {
		return s.deliverLast()
	}
	if err := s.sendPosition("bookmark"); err != nil {
		return err
	}
	return s.flush()
}

// maxUnconfirmedSpentWatches is the number of delivered one-shot watches at which a session's stream is ended. The state keeps spent
// watches until the client confirms them by reconnecting, and they count against the session's limit of watches.
const maxUnconfirmedSpentWatches = znode.MaxSessionWatches / 10

func (s *stream) keepsManySpent() bool {
	owner := s.options.filter.Session
	if owner == 0 {
		return false
	}
	now, err := s.req.current()
	if err != nil {
		return false
	}
	n := 0
	for w := range now.Sessions.Spent(owner) {
		if w.Zxid <= s.position {
			n++
		}
	}
	return n >= maxUnconfirmedSpentWatches
}

// deliverLast delivers the pending messages before the stream ends.
func (s *stream) deliverLast() error {
	if err := s.deliver(); err != nil || s.done {
		return err
	}
	return errEnding
}

// sendReconnect ends the stream with its position, so that the client can resume it on any member.
func (s *stream) sendReconnect() error {
	if s.opened {
		if err := s.sendPosition("bookmark"); err != nil {
			return err
		}
	}
	if err := s.writeBlock(appendRetry); err != nil {
		return err
	}
	return s.flush()
}

// Clients are told to reconnect after a random delay in this range, so that they do not all return at once.
const minRetry, maxRetry = time.Second, 5 * time.Second

func appendRetry(b []byte) []byte { return codec.AppendRetry(b, minRetry+rand.N(maxRetry-minRetry)) }

// deliver sends one batch of pending messages with a single flush. If more are pending, the subscription stays ready.
func (s *stream) deliver() error {
	n, upTo, lost, err := s.sub.Take(s.batch[:])
	if err != nil || s.req.checkLogin() != nil {
		return errEnding
	}
	defer clear(s.batch[:n])
	if (n == 0 || s.sub.Filtered()) && s.lostPermission() {
		return errEnding // The position has not passed any hidden event, and the client gets the denial when it reconnects.
	}
	if lost && upTo > s.position {
		if err := s.restartLagged(); err != nil {
			return err
		}
	}
	if s.done {
		return s.flush()
	}
	for _, m := range s.batch[:n] {
		if m.Zxid <= s.position {
			continue // The initial state already included it.
		}
		if err := s.sendMessage(m); err != nil {
			return err
		}
		s.position = m.Zxid
		if s.done {
			return s.flush()
		}
	}
	s.position = max(s.position, upTo)
	if err = s.flush(); err == nil {
		s.sub.Sent(s.position)
	}
	return err
}

// lostPermission reports whether the caller may no longer read one of the watched paths.
func (s *stream) lostPermission() bool {
	now, err := s.req.current()
	return err == nil && s.options.requireReadable(now) != nil
}

// restartLagged resets a stream that has fallen behind the history.
func (s *stream) restartLagged() error {
	now, err := s.req.current()
	if err != nil {
		return errEnding
	}
	if s.position < now.History.Restored() {
		return s.startFrom(now, resetRestored)
	}
	return s.startFrom(now, resetLagged)
}

// sendMessage sends the events of one transaction.
func (s *stream) sendMessage(m *service.Message) error {
	if e := m.Events[0]; e.Type == znode.SessionEnded { // It is the only event, because the session's watches end with it.
		s.done = true
		return s.writeBlock(func(b []byte) []byte { return codec.AppendSessionEnd(b, m.Zxid, s.options.filter.Session, e.Cause) })
	}
	s.done = s.options.once
	s.unsentMessages++
	form := withoutData
	if s.options.data {
		form = withData
	}
	return s.encode(m, form)
}

// encode sends a message in the given encoding.
func (s *stream) encode(m *service.Message, form int) error {
	now, err := s.dataOf(form)
	if err != nil {
		return err
	}
	size := codec.MessageBytes(m, now)
	if size <= largeBytes {
		return s.write(m.Encoded(form, func() []byte { return codec.AppendMessage(make([]byte, 0, size), m, now) }))
	}
	return s.encodeLarge(m, size, form)
}

// dataOf returns the state that supplies the data for an encoding, or nil if the encoding has no data.
func (s *stream) dataOf(form int) (*znode.State, error) {
	if form == withoutData {
		return nil, nil
	}
	now, err := s.req.current()
	if err != nil {
		return nil, errEnding
	}
	return now.State, nil
}

// encodeLarge is encode for a message that counts against MaxStreamBytes. It holds no state while it waits.
func (s *stream) encodeLarge(m *service.Message, size, form int) error {
	room := &s.req.api.streamBudgets.data
	if form == withoutData {
		room = &s.req.api.streamBudgets.events // Streams that share a claim must use the same encoding.
	}
	place := room.acquire(MaxStreamBytes, size, m)
	defer room.release(MaxStreamBytes, place)
	if err := s.await(place.granted, "waiting for buffer space"); err != nil {
		return err
	}
	now, err := s.dataOf(form)
	if err != nil {
		return err
	}
	return s.write(place.share.encoded(func() []byte {
		return m.Encoded(form, func() []byte { return codec.AppendMessage(make([]byte, 0, size), m, now) })
	}))
}

// await waits until c is closed, and sends the reason as a comment in the meantime. A nil c needs no wait.
func (s *stream) await(c <-chan struct{}, why string) error {
	if c == nil {
		return nil
	}
	for {
		if err := s.comment(why); err != nil {
			return err
		}
		select {
		case <-c:
			return nil
		case <-s.timer.C:
			if !time.Now().Before(s.endsAt) {
				return errEnding
			}
			s.scheduleHeartbeat()
		case <-s.req.api.ending:
			return errEnding
		case <-s.req.r.Context().Done():
			return errGone
		}
	}
}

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
