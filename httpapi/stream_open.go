package httpapi

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"time"

	"holt/httpapi/codec"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// Why a stream is reset.
const (
	resetHistory  = "history"  // the history does not reach back to the position, or the position is none
	resetLagged   = "lagged"   // the history was overtaken while the stream was on
	resetRestored = "restored" // the position is of a state that a backup has replaced, or one this cluster never had
)

// Why a stream ends before its client has all it wanted.
var (
	errEnding = errors.New("this member ends the stream") // it stops, or the stream has lived long enough
	errGone   = errors.New("the client is gone")
)

// stream answers with a stream. now is the state it begins from, nil if there is none yet.
func (req *request) stream(w *streamOptions, now service.View) error {
	req.setStreamHeaders(now)
	if req.head {
		req.WriteHeader(http.StatusOK)
		return nil
	}
	s := &stream{req: req, options: w, control: http.NewResponseController(req.ResponseWriter)}
	defer s.close()
	ofSession, end := w.filter.Session != 0, StreamLeft
	req.api.meter.Begin(ofSession)
	defer func() { req.api.meter.End(ofSession, end) }()
	err := s.run(now)
	moved := errors.Is(err, errEnding)
	if moved {
		err = s.sendReconnect()
	}
	end = streamEnd(err, moved, req.status != 0)
	switch {
	case err == nil || errors.Is(err, errGone):
		return nil
	case req.status == 0:
		return err
	}
	req.api.log.Debug("stream broke off", "route", req.at.route, "error", err)
	panic(http.ErrAbortHandler) // so that the client does not take this for an end that was meant
}

func (req *request) setStreamHeaders(now service.View) {
	if now.State == nil {
		req.setOwnZxid()
	} else {
		req.setZxid(now.Zxid)
	}
	h := req.Header()
	h["Content-Type"] = typeEvents
	h["Cache-Control"] = noStore
	h["X-Content-Type-Options"] = noSniff
	h["X-Accel-Buffering"] = unbuffered
}

// Values of headers.
var (
	typeEvents = []string{"text/event-stream"}
	unbuffered = []string{"no"} // nginx would gather events until it has some kilobytes of them
)

// run is the stream from its first block to its end; nil when the client has all it asked for.
func (s *stream) run(now service.View) error {
	if s.ending() {
		return errEnding
	}
	s.start()
	w := s.options
	if now.State == nil || w.resumes && w.since > now.Zxid {
		var err error
		if now, err = s.awaitPosition(); err != nil {
			return err
		}
	}
	s.at = now.Zxid
	if w.resumes {
		s.at = w.since
	}
	var err error
	if reason := s.reason(now); reason != "" || w.initial && !w.resumes {
		err = s.startFrom(now, reason)
	} else if err = s.subscribe(s.at); err == nil {
		err = s.open(now)
	}
	if err == nil {
		err = s.flush()
	}
	if err != nil || s.done {
		return err
	}
	return s.live()
}

// subscribe makes what comes after a zxid what the stream is given.
func (s *stream) subscribe(after znode.Zxid) error {
	if s.sub != nil {
		s.sub.Close()
		s.sub = nil
	}
	sub, err := s.req.api.service.Subscribe(&s.req.caller, s.options.filter, after)
	switch {
	case errors.Is(err, service.ErrTooManySubscriptions) && s.req.status == 0:
		return err
	case err != nil:
		return errEnding // to come back later, or elsewhere
	}
	s.sub = sub
	return nil
}

// reason is why the stream cannot simply go on where its client stands, "" if it can; now is the state it begins from.
func (s *stream) reason(now service.View) string {
	switch w := s.options; {
	case !w.resumes:
		return ""
	case w.lost:
		return resetHistory
	case w.since < now.History.Restored():
		return resetRestored
	case w.since < now.History.Floor():
		return resetHistory
	case w.since > now.Zxid:
		return resetRestored
	default:
		return ""
	}
}

// awaitPosition waits until this member's state is as far as the client's, which may come from another member. The state that it
// gives is not so far if a quorum says that there is none that is.
func (s *stream) awaitPosition() (service.View, error) {
	ctx, stop := s.untilEnding()
	defer stop()
	for {
		now, err := s.req.api.service.CatchUp(ctx, &s.req.caller, s.options.since)
		switch {
		case err == nil:
			return now, nil
		case s.req.r.Context().Err() != nil:
			return now, errGone
		case s.ending() || !time.Now().Before(s.endsAt) || errors.Is(err, command.ErrShuttingDown):
			return now, errEnding
		}
		if s.req.status == 0 || !time.Now().Before(s.heartbeatAt) {
			s.scheduleHeartbeat()
			if err := s.comment("waiting for zxid " + strconv.FormatUint(uint64(s.options.since), 10)); err != nil {
				return now, err
			}
		}
	}
}

// untilEnding is the request's context, which ends when the streams are to end, too.
func (s *stream) untilEnding() (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancel(s.req.r.Context())
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		select {
		case <-s.req.api.ending:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, func() { cancel(); <-watched }
}

// startFrom sends why the stream is reset, if it is, then the state of now, or of a later one, if it is asked for, then
// open: all up to that state has been said then.
func (s *stream) startFrom(now service.View, reason string) error {
	s.opened = false
	if s.options.initial {
		dumps := &s.req.api.streaming.dumps
		turn := dumps.ask(MaxDumps, 1, nil)
		defer dumps.giveBack(MaxDumps, turn)
		if err := s.await(turn.granted, "waiting for a turn to send the present state"); err != nil {
			return err
		}
		if turn.granted != nil {
			var err error
			if now, err = s.req.current(); err != nil {
				return errEnding
			}
		}
	}
	// From the state that is sent and not from before it, where the history may not reach. A stream that lags has a
	// subscription that goes on from where the history does.
	if s.sub == nil || s.options.initial {
		if err := s.subscribe(now.Zxid); err != nil {
			return err
		}
	}
	if reason != "" {
		s.req.api.meter.Reset(reason)
		if err := s.reset(now, reason); err != nil {
			return err
		}
		s.done = s.options.once
	}
	if s.options.initial {
		if err := s.dump(now); err != nil {
			return err
		}
	}
	s.at = now.Zxid
	return s.open(now)
}

// resetBytes is about how long a reset becomes, in bytes of paths, before what else is known goes into another.
const resetBytes = 256 << 10

// reset says that something may be missing, and what is known of it.
func (s *stream) reset(now service.View, reason string) error {
	events, whole := s.provenChanges(now, reason), true
	if owner := s.options.filter.Session; owner != 0 {
		events, whole = now.SpentSince(owner, s.at)
	}
	events = slices.DeleteFunc(events, func(e znode.Event) bool { return !now.CanSee(e.Path) })
	for {
		n, size := 0, 0
		for ; n < len(events) && size < resetBytes; n++ {
			size += len(events[n].Path.String())
		}
		last := n == len(events)
		// With more to come the client keeps the position it has, to be reset again if that does not all come.
		withID := last && !s.options.initial
		err := s.writeBlock(func(b []byte) []byte {
			return codec.AppendReset(b, now.Zxid, reason, events[:n], withID, last && !whole)
		})
		if err != nil || last {
			return err
		}
		events = events[n:]
	}
}

// open says that the stream is live from s.at; or, where the session that it is of has ended by then, that it has.
func (s *stream) open(now service.View) error {
	if end := sessionEnd(now, s.options.filter.Session); end != nil && end.Zxid <= s.at {
		s.done = true
		return s.writeBlock(func(b []byte) []byte { return codec.AppendSessionEnd(b, s.at, end.Owner, end.Reason) })
	}
	s.opened = true
	return s.mark("open")
}

// provenChanges is what the stats of the stream's own paths say about the time since s.at, as ZooKeeper's setWatches: nothing of
// what is below them, nor of what came and went. What is not there may have been deleted, unless its parent says that
// nothing was. Of a position that is none there is nothing to say.
func (s *stream) provenChanges(now service.View, reason string) []znode.Event {
	var events []znode.Event
	f := &s.options.filter
	if s.options.lost && reason == resetHistory || s.at > now.Zxid {
		return nil
	}
	for _, p := range f.Paths {
		n := now.Tree.Get(p)
		if n == nil {
			if up := now.Tree.Get(p.Parent()); up == nil || up.Stat().Pzxid > s.at {
				events = append(events, znode.Event{Type: znode.NodeDeleted, Path: p})
			}
			continue
		}
		stat := n.Stat()
		switch {
		case f.Data && stat.Czxid > s.at:
			events = append(events, znode.Event{Type: znode.NodeCreated, Path: p})
		case f.Data && stat.Mzxid > s.at:
			events = append(events, znode.Event{Type: znode.NodeDataChanged, Path: p})
		}
		if f.Children && !f.Recursive && stat.Pzxid > s.at {
			events = append(events, znode.Event{Type: znode.NodeChildrenChanged, Path: p})
		}
	}
	return events
}
