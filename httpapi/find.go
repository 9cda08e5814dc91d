package httpapi

import (
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"holt/httpapi/codec"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/sessions/limits"
	"holt/sessions/service"
)

// Limits of searches.
const (
	// MaxFindTextBytes bounds the text that is looked for.
	MaxFindTextBytes = 256
	// MaxFindTime is how long one searches; the answer says where to go on.
	MaxFindTime = 30 * time.Second

	// findStep is after how many bytes a search looks at the clock, findSlice how long it works until it rests for as long: searching takes
	// at most half a processor from those who write.
	findStep  = 64 << 10
	findSlice = 500 * time.Microsecond
	// znodeWork is what a znode is to that, besides its data.
	znodeWork = 256
	// findQuiet is how long nothing was written until a search that is alone stops resting.
	findQuiet = 100 * time.Millisecond
	// findPause is how long what was found may wait for more.
	findPause = 20 * time.Millisecond
)

// search looks for a text at and below a znode, in one state.
type search struct {
	req  *request
	view service.View
	top  znode.Path
	text needle

	names, paths, data bool   // what is looked at; whole paths in the place of names if the text has a slash
	limit              int    // finds
	after              string // a path: the search goes on behind it

	b       []byte // lines that are not written yet
	end     wire.FindEnd
	until   time.Time
	busy    time.Time // since when it did not rest
	flushed time.Time
	zxid    znode.Zxid // the newest that it has seen,
	written time.Time  // and when that changed last
}

// getFind answers GET /v1/find{path}: the znodes whose name or data has a text, as they are found.
func (a *API) getFind(req *request) error {
	s := &search{req: req}
	if err := s.read(); err != nil {
		return err
	}
	if !req.head {
		if err := req.countAsStream(); err != nil {
			return err
		}
		if err := a.limits.Acquire(limits.Searches); err != nil {
			return err
		}
		defer a.limits.Release(limits.Searches)
	}
	state, err := req.read()
	if err != nil {
		return err
	}
	if _, err := state.Get(s.top); err != nil {
		return err
	}
	s.view, s.zxid = state, state.Zxid
	req.setZxid(state.Zxid)
	h := req.Header()
	h["Content-Type"], h["Cache-Control"], h["X-Content-Type-Options"] = typeNDJSON, noStore, noSniff
	if req.head {
		req.WriteHeader(http.StatusOK)
		return nil
	}
	return s.run()
}

// parseNeedle reads the parameter text.
func parseNeedle(text string) (needle, error) {
	if text == "" || len(text) > MaxFindTextBytes || !utf8.ValidString(text) {
		return needle{}, badArguments("text is what to look for, from 1 to " + strconv.Itoa(MaxFindTextBytes) + " bytes of UTF-8")
	}
	return newNeedle(text), nil
}

// read reads the parameters.
func (s *search) read() (err error) {
	req := s.req
	if s.top, err = req.znodePath(); err != nil {
		return err
	}
	text, _ := req.query.get("text")
	if s.text, err = parseNeedle(text); err != nil {
		return err
	}
	s.paths = strings.Contains(text, "/")
	switch in, ok := req.query.get("in"); {
	case !ok || in == "name,data":
		s.names, s.data = true, true
	case in == "name":
		s.names = true
	case in == "data":
		s.data = true
	default:
		return badArguments("in is name, data or name,data, not " + quoted(in))
	}
	if s.limit, err = req.limit(defaultRows, maxRows); err != nil {
		return err
	}
	if s.after, _ = req.query.get("after"); s.after != "" {
		p, err := znode.ParsePath(s.after)
		if err != nil {
			return badPath(s.after, err)
		}
		if p != s.top && !s.top.IsRoot() && !strings.HasPrefix(s.after, s.top.String()+"/") {
			return badArguments("after is a path at or below " + s.top.String() + ", not " + quoted(s.after))
		}
	}
	return nil
}

// run looks at the znodes, and writes what it finds.
func (s *search) run() error {
	b := buffers.Get().(*[]byte)
	s.b = *b
	defer func() { *b = s.b; giveBack(b) }()
	s.busy = time.Now()
	s.until = s.busy.Add(min(MaxFindTime, s.req.api.cfg.AnswerTimeout/2))
	work := 0
	for n, visible := range s.view.Scan(s.top, s.after) {
		if visible {
			s.look(n)
		}
		if work += znodeWork; s.data {
			work += len(n.Data())
		}
		if s.end.Found == int64(s.limit) {
			s.end.Next = n.Path().String()
			break
		}
		if work < findStep {
			continue
		}
		work = 0
		if late, err := s.rest(); err != nil {
			return err // which cuts the answer off
		} else if late {
			s.end.Next = n.Path().String()
			break
		}
	}
	s.b = codec.AppendFindEnd(s.b, &s.end)
	return s.write()
}

// look adds a line if the znode has the text.
func (s *search) look(n *znode.Znode) {
	s.end.Looked++
	name := n.Name()
	if s.paths {
		name = n.Path().String()
	}
	if s.names && s.text.in(name) >= 0 {
		s.end.Found++
		s.b = codec.AppendFoundName(s.b, n)
		return
	}
	if !s.data {
		return
	}
	if at := s.text.in(n.Data()); at >= 0 {
		s.end.Found++
		s.b = codec.AppendFoundData(s.b, n, at, excerpt(n.Data(), at, len(s.text.text)))
	}
}

// rest lets others work, and sends what was found. It is late when the search has taken its time.
func (s *search) rest() (late bool, err error) {
	now := time.Now()
	if len(s.b) >= flushBytes || len(s.b) > 0 && now.Sub(s.flushed) >= findPause {
		if err := s.write(); err != nil {
			return false, err
		}
		s.flushed = now
	}
	if busy := now.Sub(s.busy); busy >= findSlice {
		if s.hasCompany(now) {
			time.Sleep(min(busy, maxRest))
		} else {
			runtime.Gosched()
		}
		s.busy = time.Now()
	}
	select {
	case <-s.req.api.ending:
		return false, errEnding
	case <-s.req.r.Context().Done():
		panic(http.ErrAbortHandler) // nobody is there any more
	default:
		return now.After(s.until), nil
	}
}

// hasCompany says whether others need the processor: another search, or writers. Where there is only one, anybody may.
func (s *search) hasCompany(now time.Time) bool {
	if state, err := s.req.current(); err == nil && state.Zxid != s.zxid {
		s.zxid, s.written = state.Zxid, now
	}
	return now.Sub(s.written) < findQuiet || s.req.api.limits.InUse(limits.Searches) > 1 || runtime.GOMAXPROCS(0) == 1
}

// write sends what is gathered.
func (s *search) write() error {
	s.req.setWriteDeadline(time.Now().Add(s.req.api.cfg.AnswerTimeout))
	_, err := s.req.Write(s.b)
	s.b = s.b[:0]
	if err == nil {
		err = http.NewResponseController(s.req.ResponseWriter).Flush()
	}
	return err
}
