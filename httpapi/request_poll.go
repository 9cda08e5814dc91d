package httpapi

import (
	"net/textproto"
	"strconv"
	"strings"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// MaxPollWait bounds how long an answer may be held.
const MaxPollWait = 5 * time.Minute

// aspect is the part of a znode that a read is about, and that its tag stands for.
type aspect int

const (
	itsData aspect = iota
	itsChildren
	itsACL
)

// tag is the tag of a znode, without quotes, and what stands for it as well, if anything.
func (of aspect) tag(s *znode.Stat) (tag, bare string) {
	switch of {
	case itsChildren:
		return "c" + strconv.FormatInt(s.Cversion, 10) + "." + strconv.FormatUint(uint64(s.Czxid), 10), ""
	case itsACL:
		return "a" + strconv.FormatInt(s.Aversion, 10) + "." + strconv.FormatUint(uint64(s.Czxid), 10), ""
	}
	t := string(appendTag(nil, s))
	return t[1 : len(t)-1], strconv.FormatInt(s.Version, 10)
}

// get returns the znode at path if the caller may read this aspect of it.
func (of aspect) get(v service.View, path znode.Path) (*znode.Znode, error) {
	if of == itsACL {
		return v.GetACL(path)
	}
	return v.Get(path)
}

// mayPoll says, cheaply, whether the request may ask for the answer to be held.
func (req *request) mayPoll() bool {
	return len(req.query.names) > 0 || req.r.Header["Prefer"] != nil
}

// pollTime is how long the answer may be held: the parameter wait, else the preference. One that cannot be met is as good as none
// (RFC 7240, section 2).
func (req *request) pollTime() (time.Duration, error) {
	if value, ok := req.query.get("wait"); ok {
		wait, err := time.ParseDuration(value)
		if err != nil || wait < 0 || wait > MaxPollWait {
			return 0, badArguments("wait is a time from 0s to " + MaxPollWait.String() + ", like 30s, not " + quoted(value))
		}
		return wait, nil
	}
	value, ok := preference(req.r.Header["Prefer"], "wait")
	if !ok {
		return 0, nil
	}
	seconds, err := strconv.ParseUint(value, 10, 32)
	if err != nil || seconds > uint64(MaxPollWait/time.Second) {
		return 0, nil
	}
	req.Header()["Preference-Applied"] = []string{"wait=" + strconv.FormatUint(seconds, 10)}
	return time.Duration(seconds) * time.Second, nil
}

// preference is the value of a preference, the first if it is there more than once.
func preference(values []string, name string) (value string, ok bool) {
	for _, list := range values {
		for part := range strings.SplitSeq(list, ",") {
			part, _, _ = strings.Cut(part, ";")
			key, value, _ := strings.Cut(part, "=")
			if strings.EqualFold(textproto.TrimString(key), name) {
				return strings.Trim(textproto.TrimString(value), `"`), true
			}
		}
	}
	return "", false
}

// longPoll waits for a state that is worth an answer, for as long as the request allows: with If-None-Match one in which the
// tag is another or the znode is gone, without one in which it exists. It gives that state, or the last there was.
//
// It misses nothing: the subscription begins where the state ends that was looked at, and no tag ever comes again. What
// was made and deleted again before it could be read has nothing to be answered with.
func (req *request) longPoll(path znode.Path, s service.View, of aspect) (service.View, error) {
	wait, err := req.pollTime()
	if err != nil || wait == 0 {
		return s, err
	}
	if done, err := req.worthAnswering(path, s, of); done || err != nil {
		return s, err
	}
	started, err := req.beginWait(wait)
	if err != nil {
		return s, err
	}
	defer req.endWait(started)
	sub, err := req.api.service.Observe(service.Filter{Paths: []znode.Path{path}, Data: true, Children: of == itsChildren, ACL: of == itsACL}, s.Zxid)
	if err != nil {
		return s, err
	}
	defer sub.Close()
	timeUp := time.NewTimer(wait)
	defer timeUp.Stop()
	for last := false; !last; {
		select {
		case <-sub.Ready():
			if !takeAll(sub) {
				continue
			}
		case <-timeUp.C:
			last = true
		case <-req.r.Context().Done():
			return s, nil // nobody is there any more
		case <-req.api.ending:
			return s, command.ErrShuttingDown
		case <-sub.Done():
			return s, command.ErrShuttingDown
		}
		if s, err = req.current(); err == nil {
			err = req.requireAlive()
		}
		if err != nil {
			return s, err
		}
		if done, err := req.worthAnswering(path, s, of); done || err != nil {
			return s, err
		}
	}
	return s, nil
}

// worthAnswering says whether there is something to answer besides that there is nothing new.
func (req *request) worthAnswering(path znode.Path, s service.View, of aspect) (bool, error) {
	n := s.Tree.Get(path)
	none := req.r.Header["If-None-Match"]
	if n == nil || len(none) == 0 {
		return (n == nil) == (len(none) > 0), nil
	}
	stat := n.Stat()
	tag, bare := of.tag(&stat)
	same, err := noneMatch(none, tag, bare)
	return !same, err
}

// takeAll empties a subscription and says whether anything was in it. What it was is read from the state.
func takeAll(sub *service.Feed) (some bool) {
	var batch [16]*service.Message
	for {
		n, _, lost := sub.Take(batch[:])
		some = some || n > 0 || lost
		if n < len(batch) && !lost {
			return some
		}
	}
}

// beginWait prepares the request to wait for a change or a lock, for at most limit. The wait counts as a stream, and is
// left out of the latency metric, since the client has asked for it. The result must be passed to endWait.
func (req *request) beginWait(limit time.Duration) (started time.Time, err error) {
	if err := req.countAsStream(); err != nil {
		return started, err
	}
	started = time.Now()
	req.setWriteDeadline(started.Add(limit + req.api.cfg.AnswerTimeout))
	req.api.meter.PollBegin()
	return started, nil
}

func (req *request) endWait(started time.Time) {
	req.api.meter.PollEnd()
	req.waited += time.Since(started)
}
