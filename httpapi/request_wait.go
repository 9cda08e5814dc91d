package httpapi

import (
	"strconv"
	"time"

	"holt/internal/base/units"
)

// MaxPollWait bounds the wait of a long poll.
const MaxPollWait = 5 * time.Minute

// mayPoll reports whether the request asks for a long poll, validly or not.
func (req *request) mayPoll() bool {
	_, inQuery := req.query.get("wait")
	_, inHeader := preference(req.r.Header["Prefer"], "wait")
	return inQuery || inHeader
}

// pollTime returns the time that the request may wait, from the wait parameter or else from the Prefer header. A
// longer preference is shortened. An invalid one is rejected, because a loop of polls would spin if it were ignored.
func (req *request) pollTime() (time.Duration, error) {
	if value, ok := req.query.get("wait"); ok {
		wait, err := units.ParseDuration(value)
		if err != nil || wait < 0 || wait > MaxPollWait {
			return 0, badArguments("wait must be a duration from 0s to " + MaxPollWait.String() + ", such as 30s, not " + quoted(value))
		}
		return wait, nil
	}
	value, ok := preference(req.r.Header["Prefer"], "wait")
	if !ok {
		return 0, nil
	}
	wait, err := units.ParseDuration(value)
	if err != nil {
		wait, err = time.ParseDuration(value + "s")
	}
	if err != nil || wait < 0 {
		return 0, badArguments("the preference wait must be a number of seconds, not " + quoted(value))
	}
	seconds := (min(wait, MaxPollWait) + time.Second - 1) / time.Second
	req.Header()["Preference-Applied"] = []string{"wait=" + strconv.FormatInt(int64(seconds), 10)}
	return seconds * time.Second, nil
}

// beginWait prepares the request to wait for a change or a lock, for at most limit. The wait counts as a stream, and is
// left out of the latency metric, since the client has asked for it. The result must be passed to endWait.
func (req *request) beginWait(limit time.Duration) (started time.Time, err error) {
	if err := req.countAsStream(); err != nil {
		return started, err
	}
	started = time.Now()
	req.caller.Waited = true
	req.setWriteDeadline(started.Add(limit + req.api.cfg.AnswerTimeout))
	req.api.meter.PollBegin()
	return started, nil
}

func (req *request) endWait(started time.Time) {
	req.api.meter.PollEnd()
	req.waited += time.Since(started)
}
