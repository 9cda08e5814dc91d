package httpapi

import (
	"math"
	"net/textproto"
	"strconv"
	"strings"
	"time"

	"holt/httpapi/units"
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
	documentAspect  // covers a subtree, so the methods that take a stat do not apply to it
	childDataAspect // covers a page of children with their data, so they do not apply to it either
)

// tagPrefixes holds the text with which the ETags of each aspect begin. All ETags of children have the form that the
// OpenAPI spec has always promised. No cversion has a leading zero, so the two kinds cannot be confused.
var tagPrefixes = [...]string{dataAspect: "", childrenAspect: "c", aclAspect: "a", documentAspect: "d", childDataAspect: "c0"}

// version returns the number of changes to this aspect of a znode.
func (of aspect) version(s *znode.Stat) int64 {
	return [...]int64{dataAspect: s.Version, childrenAspect: s.Cversion, aclAspect: s.Aversion}[of]
}

// tag returns the ETag, with its quotes.
func (of aspect) tag(s *znode.Stat) string {
	return of.format(znode.Tag{Version: of.version(s), Czxid: s.Czxid})
}

// format returns the ETag that consists of the two numbers in t, with its quotes.
func (of aspect) format(t znode.Tag) string {
	return `"` + tagPrefixes[of] + strconv.FormatInt(t.Version, 10) + "." + strconv.FormatUint(uint64(t.Czxid), 10) + `"`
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

// longPoll waits for a change, for as long as the request allows, and returns the latest view. If the client has an ETag, it
// waits until the ETag differs or the znode is deleted. Otherwise it waits until the znode exists.
//
// No change is missed, because the subscription starts at the zxid of the view that was examined and an ETag recurs only
// with the same contents. A znode that is created and deleted before it can be read does not end the wait.
func (req *request) longPoll(path znode.Path, s service.View, of aspect) (service.View, error) {
	p, err := req.newPoll(path, of)
	if err != nil {
		return s, err
	}
	return p.run(s)
}

// run implements longPoll.
func (p *poll) run(s service.View) (service.View, error) {
	wait, err := p.req.pollTime()
	if err != nil {
		return s, err
	}
	s, done, err := p.examine(s, s.Zxid)
	if done || err != nil || wait == 0 {
		return s, err
	}
	return p.await(s.Zxid, wait)
}

// await examines the state after each change that follows a zxid. It holds no view while it waits, because a view keeps
// everything in memory that is overwritten in the meantime.
func (p *poll) await(after znode.Zxid, wait time.Duration) (service.View, error) {
	req := p.req
	started, err := req.beginWait(wait)
	if err != nil {
		return service.View{}, err
	}
	defer req.endWait(started)
	sub, err := p.observe(after)
	if err != nil {
		return service.View{}, err
	}
	defer sub.Close()
	revoked, stopWatching := req.watchLogin()
	defer stopWatching()
	timeUp := time.NewTimer(wait)
	defer timeUp.Stop()
	for last := false; ; {
		changedAt := unknownZxid
		select {
		case <-sub.Ready():
			if changedAt = sub.take(); changedAt == 0 {
				continue
			}
		case <-timeUp.C:
			last = true
		case <-req.r.Context().Done():
			return req.current() // The client has disconnected.
		case err := <-revoked:
			return service.View{}, err
		case <-req.api.service.Sick():
			return service.View{}, command.ErrSick
		case <-req.api.ending:
			return service.View{}, command.ErrShuttingDown
		case <-sub.Done():
			return service.View{}, command.ErrShuttingDown
		}
		if v, done, err := p.examineCurrent(changedAt); done || last || err != nil {
			return v, err
		}
	}
}

// pollFeed tells a poll when to examine the state again.
type pollFeed interface {
	// Ready receives a value when take may have something new.
	Ready() <-chan struct{}
	// take is like takeAll.
	take() znode.Zxid
	// Done is closed when the member shuts down.
	Done() <-chan struct{}
	Close()
}

// ownFeed is a pollFeed with a subscription of its own.
type ownFeed struct{ *service.Feed }

func (f ownFeed) take() znode.Zxid { return takeAll(f.Feed) }

// observe returns a feed of the changes after a zxid that can end the poll. The feed must be closed.
func (p *poll) observe(after znode.Zxid) (pollFeed, error) {
	api := p.req.api
	if p.of == childDataAspect {
		return api.childFeeds.join(api.service, p.path, after)
	}
	feed, err := api.service.Observe(service.Filter{
		Paths: []znode.Path{p.path}, Recursive: p.of == documentAspect,
		Data: true, Children: p.of == childrenAspect, ACL: p.of == aclAspect || p.of == documentAspect,
	}, after)
	return ownFeed{feed}, err
}

// examineCurrent is like examine for the current state. It first checks that the caller may still read.
func (p *poll) examineCurrent(changedAt znode.Zxid) (v service.View, done bool, err error) {
	if v, err = p.req.current(); err == nil {
		err = p.req.checkLogin()
	}
	if err == nil {
		err = p.req.requireAlive()
	}
	if err != nil {
		return v, true, err
	}
	return p.examine(v, min(changedAt, v.Zxid))
}

// poll is the condition of a long poll.
type poll struct {
	req   *request
	path  znode.Path
	of    aspect
	known knownVersions
	// caughtUp means that this member is known to have reached the state from which the client has its ETag.
	caughtUp bool
	// since is the oldest state that may still be examined. Any state that has the last change will do, so that the polls of
	// a document or a page share one scan even while other subtrees are written.
	since znode.Zxid

	page *pagePoll // for childDataAspect

	// The remaining fields are for documentAspect.
	reader    *service.DocumentReader
	changed   *service.Document // the document that ends the poll, or nil
	unchanged znode.DocumentTag // the tag of the last document that did not
}

// newPoll parses the condition. It rejects an ETag that can never match, with which every poll would return at once.
func (req *request) newPoll(path znode.Path, of aspect) (*poll, error) {
	known, err := req.knownVersions(of)
	if err == nil && known.isEmpty() && known.foreign != "" {
		err = badArguments("cannot wait for a change: " + quoted(known.foreign) + " in If-None-Match is not an ETag of this route; " +
			"send the ETag of the previous response, and check that no proxy replaces or removes it")
	}
	consistency, _ := req.consistency() // The read has validated it.
	return &poll{req: req, path: path, of: of, known: known, caughtUp: consistency == service.Linearizable}, err
}

// needsConfirmation reports whether a difference might only mean that this member lags. See examine.
func (p *poll) needsConfirmation() bool { return !p.caughtUp && !p.known.isEmpty() }

// examine reports whether the poll ends, and returns the view that decided it. On a lagging member, an older version
// looks like a change, and a znode that has yet to be created looks deleted. A difference that is not provably newer
// than the client's ETag therefore counts only if it remains in a linearizable state.
func (p *poll) examine(v service.View, changedAt znode.Zxid) (_ service.View, done bool, err error) {
	p.since = max(p.since, changedAt)
	switch p.of {
	case documentAspect:
		done, err = p.documentDiffers(v)
	case childDataAspect:
		done, err = p.pageDiffers(v)
	default:
		done, err = p.znodeDiffers(v)
	}
	if err != nil {
		return v, true, err // A caller that may not read the znode must not learn when it changes either.
	}
	if !done || !p.needsConfirmation() {
		return v, done, nil
	}
	if v, err = p.req.api.service.Latest(p.req.r.Context(), &p.req.caller); err == nil {
		err = p.req.checkLogin()
	}
	if err != nil {
		return v, true, err
	}
	p.caughtUp = true
	return p.examine(v, v.Zxid)
}

func (p *poll) znodeDiffers(v service.View) (bool, error) {
	n, err := p.of.get(v, p.path)
	if err != nil {
		return p.absenceDiffers(err)
	}
	stat := n.Stat()
	p.caughtUp = p.caughtUp || p.known.reachedBy(&stat)
	return !p.known.include(&stat), nil
}

// absenceDiffers handles the failure to get the znode. A missing znode differs from every ETag.
func (p *poll) absenceDiffers(err error) (bool, error) {
	if service.ErrorOf(err).Code != service.NoNode {
		return false, err
	}
	return !p.known.isEmpty(), nil
}

func (p *poll) documentDiffers(v service.View) (bool, error) {
	d, err := p.reader.Read(v, p.since, p.known.includeDocument)
	if err != nil {
		return false, err
	}
	p.changed = d
	if p.known.includeDocument(d.Tag) || p.known.isEmpty() && d.Tag.Znodes == 0 {
		p.changed = nil
		p.unchanged = d.Tag
	}
	return p.changed != nil, nil
}

// unknownZxid stands for a change that may be as recent as any state.
const unknownZxid = znode.Zxid(math.MaxUint64)

// takeAll drains a feed and returns the zxid of its last change, or 0 if nothing happened. The caller reads the change
// itself from the state.
func takeAll(sub *service.Feed) (changedAt znode.Zxid) {
	return takeMatching(sub, func(*service.Message) bool { return true })
}

// takeMatching is like takeAll, but ignores the messages that do not match.
func takeMatching(sub *service.Feed, matches func(*service.Message) bool) (changedAt znode.Zxid) {
	var batch [16]*service.Message
	for {
		n, _, lost := sub.Take(batch[:])
		if lost {
			changedAt = unknownZxid
		}
		for _, m := range batch[:n] {
			if matches(m) {
				changedAt = max(changedAt, m.Zxid)
			}
		}
		if n < len(batch) && !lost {
			return changedAt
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
	req.caller.Waited = true
	req.setWriteDeadline(started.Add(limit + req.api.cfg.AnswerTimeout))
	req.api.meter.PollBegin()
	return started, nil
}

func (req *request) endWait(started time.Time) {
	req.api.meter.PollEnd()
	req.waited += time.Since(started)
}
