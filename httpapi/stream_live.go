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
	// streamBatch is how many messages are taken and flushed together.
	streamBatch = 32
	// largeBytes is from where a block counts against MaxStreamBytes.
	largeBytes = 16 << 10
	// slowestRate, in bytes a second, is how fast a client must at least take what is larger than flushBytes, beyond the
	// StreamWriteTimeout that it has for anything.
	slowestRate = 1 << 20
)

// The forms a message is encoded in, one for all streams that share it.
const (
	withoutData = iota
	withData
)

// stream is one client's stream of events. It is a cursor, not a queue: what it holds while it is idle is this and the
// subscription. The goroutine of the request does all.
type stream struct {
	req     *request
	options *streamOptions
	control *http.ResponseController
	sub     *service.Subscription // nil until it begins
	at      znode.Zxid            // all up to here has been said
	opened  bool                  // whether the client may go on from there
	done    bool                  // whether the client has all it asked for

	unflushed      int       // bytes written since the deadline was set
	unsentMessages int       // messages among them
	endsAt         time.Time // when the stream has lived long enough
	heartbeatAt    time.Time // when the next bookmark is due
	timer          *time.Timer

	batch [streamBatch]*service.Message
}

// start sets the stream's times.
func (s *stream) start() {
	half := s.req.api.cfg.StreamLife / 2
	s.endsAt = time.Now().Add(half + rand.N(half+1))
	s.timer = time.NewTimer(0)
	s.scheduleHeartbeat()
}

// scheduleHeartbeat sets the time of the next bookmark: a Heartbeat from now, give or take a tenth, since streams that began
// together must not all wake the member together.
func (s *stream) scheduleHeartbeat() {
	beat := s.req.api.cfg.Heartbeat
	now := time.Now()
	s.heartbeatAt = now.Add(beat - beat/10 + rand.N(beat/5+1))
	s.timer.Reset(min(s.heartbeatAt.Sub(now), s.endsAt.Sub(now)))
}

// close lets go of all that the stream has.
func (s *stream) close() {
	if s.timer != nil {
		s.timer.Stop()
	}
	if s.sub != nil {
		s.sub.Close()
	}
}

// ending says whether streams are to end.
func (s *stream) ending() bool {
	select {
	case <-s.req.api.ending:
		return true
	default:
		return false
	}
}

// live is the stream after its open, until it ends.
func (s *stream) live() error {
	gone := s.req.r.Context().Done()
	for !s.done {
		var err error
		select {
		case <-s.sub.Ready(): // of another subscription once the states were sent again
			err = s.deliver()
		case <-s.timer.C:
			err = s.heartbeat()
		case <-s.req.api.ending:
			err = s.deliverLast()
		case <-s.sub.Done():
			err = s.deliverLast()
		case <-gone:
			err = errGone
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// heartbeat tells the client how far it is.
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
	if err := s.mark("bookmark"); err != nil {
		return err
	}
	return s.flush()
}

// manySpent is how many spent watches may be kept for a session that is there and has heard of them: only when it comes back and says how far it is, they
// are known to have arrived. Long before they take the place of watches it ends the stream, and the client comes back.
const manySpent = znode.MaxSessionWatches / 10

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
		if w.Zxid <= s.at {
			n++
		}
	}
	return n >= manySpent
}

// deliverLast delivers what there is before the stream ends.
func (s *stream) deliverLast() error {
	if err := s.deliver(); err != nil || s.done {
		return err
	}
	return errEnding
}

// sendReconnect ends a stream that its client is to take up again: elsewhere, or here.
func (s *stream) sendReconnect() error {
	if s.opened {
		if err := s.mark("bookmark"); err != nil {
			return err
		}
	}
	if err := s.writeBlock(appendRetry); err != nil {
		return err
	}
	return s.flush()
}

// minRetry and maxRetry are how long clients are told to wait before they come back: at random between them, since those who lose their
// streams together must not come back together.
const minRetry, maxRetry = time.Second, 5 * time.Second

func appendRetry(b []byte) []byte { return codec.AppendRetry(b, minRetry+rand.N(maxRetry-minRetry)) }

// deliver sends the messages that are there, all in one flush. When there are more, the subscription is ready again.
func (s *stream) deliver() error {
	n, upTo, lost, err := s.sub.Take(s.batch[:])
	if err != nil {
		return errEnding
	}
	defer clear(s.batch[:n])
	if lost && upTo > s.at {
		if err := s.restartLagged(); err != nil {
			return err
		}
	}
	if s.done {
		return s.flush()
	}
	for _, m := range s.batch[:n] {
		if m.Zxid <= s.at {
			continue // in the state that was sent
		}
		if err := s.sendMessage(m); err != nil {
			return err
		}
		s.at = m.Zxid
		if s.done {
			return s.flush()
		}
	}
	s.at = max(s.at, upTo)
	if err = s.flush(); err == nil {
		s.sub.Sent(s.at)
	}
	return err
}

// restartLagged begins the stream anew from now, because it was too slow for the history.
func (s *stream) restartLagged() error {
	now, err := s.req.current()
	if err != nil {
		return errEnding
	}
	if s.at < now.History.Restored() {
		return s.startFrom(now, resetRestored)
	}
	return s.startFrom(now, resetLagged)
}

// sendMessage sends what a transaction did.
func (s *stream) sendMessage(m *service.Message) error {
	if e := m.Events[0]; e.Type == znode.SessionEnded { // always alone: with the session its watches went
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

// encode sends a message in one of its forms.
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

// dataOf is the state to take the data from that belongs to a form, nil if none does.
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

// encodeLarge is encode for what has to wait for room. The state is not held while it waits.
func (s *stream) encodeLarge(m *service.Message, size, form int) error {
	room := &s.req.api.streaming.data
	if form == withoutData {
		room = &s.req.api.streaming.events // those who share a message share one form of it
	}
	place := room.ask(MaxStreamBytes, size, m)
	defer room.giveBack(MaxStreamBytes, place)
	if err := s.await(place.granted, "waiting for room for data"); err != nil {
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

// await waits for something, saying why.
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

// comment says something to people, at once.
func (s *stream) comment(text string) error {
	if err := s.writeBlock(func(b []byte) []byte { return codec.AppendComment(b, text) }); err != nil {
		return err
	}
	return s.flush()
}

// mark sends an open or a bookmark.
func (s *stream) mark(name string) error {
	leader := s.req.api.cfg.Cluster.Status().Leader
	return s.writeBlock(func(b []byte) []byte { return codec.AppendMark(b, name, s.at, leader) })
}

// writeBlock writes a small block.
func (s *stream) writeBlock(block func([]byte) []byte) error {
	b := buffers.Get().(*[]byte)
	defer giveBack(b)
	*b = block(*b)
	return s.write(*b)
}

// write writes whole blocks. Those that fit into net/http's buffer go out with the next flush. A client that does not take
// them in time is cut off: it must not hold them, nor the goroutine, for as long as it likes.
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
	_, err := s.req.ResponseWriter.Write(b)
	return err
}

// flush sends what was written.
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
		s.req.setWriteDeadline(time.Time{}) // HTTP/2 would end the stream then, even one that is idle
	}
	return err
}
