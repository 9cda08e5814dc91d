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

// MaxPollWait bounds the wait of a long poll.
const MaxPollWait = 5 * time.Minute

// aspect is the part of a znode that a read returns and that its ETag covers.
type aspect int

const (
	dataAspect aspect = iota
	childrenAspect
	aclAspect
)

// tag returns the ETag without quotes and, for data, the bare version that is accepted in its place.
func (of aspect) tag(s *znode.Stat) (tag, bare string) {
	switch of {
	case childrenAspect:
		return "c" + strconv.FormatInt(s.Cversion, 10) + "." + strconv.FormatUint(uint64(s.Czxid), 10), ""
	case aclAspect:
		return "a" + strconv.FormatInt(s.Aversion, 10) + "." + strconv.FormatUint(uint64(s.Czxid), 10), ""
	}
	t := string(appendTag(nil, s))
	return t[1 : len(t)-1], strconv.FormatInt(s.Version, 10)
}

// get returns the znode at path if the caller may read this aspect of it.
func (of aspect) get(v service.View, path znode.Path) (*znode.Znode, error) {
	if of == aclAspect {
		return v.GetACL(path)
	}
	return v.Get(path)
}

// mayPoll reports whether the request asks for a long poll, validly or not.
func (req *request) mayPoll() bool {
	_, inQuery := req.query.get("wait")
	_, inHeader := preference(req.r.Header["Prefer"], "wait")
	return inQuery || inHeader
}

// pollTime returns the time that the request may wait, from the wait parameter or else from the Prefer header. An
// invalid preference is ignored (RFC 7240, section 2).
func (req *request) pollTime() (time.Duration, error) {
	if value, ok := req.query.get("wait"); ok {
		wait, err := time.ParseDuration(value)
		if err != nil || wait < 0 || wait > MaxPollWait {
			return 0, badArguments("wait must be a duration from 0s to " + MaxPollWait.String() + ", such as 30s, not " + quoted(value))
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

// preference returns the value of the first preference with the given name.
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

// longPoll waits for a change, for as long as the request allows, and returns the latest view. With If-None-Match, it
// waits until the ETag differs or the znode is deleted. Without it, it waits until the znode exists.
//
// No change is missed, because the subscription starts at the zxid of the view that was examined and an ETag never
// recurs. A znode that is created and deleted before it can be read does not end the wait.
func (req *request) longPoll(path znode.Path, s service.View, of aspect) (service.View, error) {
	wait, err := req.pollTime()
	if err != nil || wait == 0 {
		return s, err
	}
	if done, err := req.pollSatisfied(path, s, of); done || err != nil {
		return s, err
	}
	started, err := req.beginWait(wait)
	if err != nil {
		return s, err
	}
	defer req.endWait(started)
	sub, err := req.api.service.Observe(service.Filter{Paths: []znode.Path{path}, Data: true, Children: of == childrenAspect, ACL: of == aclAspect}, s.Zxid)
	if err != nil {
		return s, err
	}
	defer sub.Close()
	revoked, stopWatching := req.watchLogin()
	defer stopWatching()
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
			return s, nil // The client has disconnected.
		case err := <-revoked:
			return s, err
		case <-req.api.service.Sick():
			return s, command.ErrSick
		case <-req.api.ending:
			return s, command.ErrShuttingDown
		case <-sub.Done():
			return s, command.ErrShuttingDown
		}
		if s, err = req.current(); err == nil {
			err = req.checkLogin()
		}
		if err == nil {
			err = req.requireAlive()
		}
		if err != nil {
			return s, err
		}
		if done, err := req.pollSatisfied(path, s, of); done || err != nil {
			return s, err
		}
	}
	return s, nil
}

// pollSatisfied reports whether the view satisfies the condition of the long poll.
func (req *request) pollSatisfied(path znode.Path, s service.View, of aspect) (bool, error) {
	n := s.Unchecked().Tree.Get(path)
	none := req.r.Header["If-None-Match"]
	if n == nil || len(none) == 0 {
		return (n == nil) == (len(none) > 0), nil
	}
	stat := n.Stat()
	tag, bare := of.tag(&stat)
	same, err := noneMatch(none, tag, bare)
	return !same, err
}

// takeAll drains a feed and reports whether anything happened. The caller reads the change itself from the state.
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
