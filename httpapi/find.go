package httpapi

import (
	"math"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"holt/httpapi/codec"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/raftfsm/znode"
)

// Limits on searches.
const (
	// MaxFindTextBytes bounds the search text.
	MaxFindTextBytes = 256
	// MaxFindTime bounds the duration of one search request. The response says where to continue.
	MaxFindTime = 30 * time.Second

	// A search checks the clock after every findStep bytes. After working for findSlice, it sleeps for as long, so that
	// it uses at most half a CPU.
	findStep  = 64 << 10
	findSlice = 500 * time.Microsecond
	// znodeWork is the cost of a znode in bytes, in addition to its data.
	znodeWork = 256
	// findQuiet is the time without writes after which a single search stops sleeping.
	findQuiet = 100 * time.Millisecond
	// findPause bounds the time for which results are buffered.
	findPause = 20 * time.Millisecond
)

// search looks for a text in a subtree of one state.
type search struct {
	req  *request
	view service.View
	top  znode.Path
	text needle

	names, paths, data bool   // the fields to search; paths replaces names if the text contains a slash
	limit              int    // the maximum number of results
	after              string // the path after which the search resumes

	b       []byte // lines that have not been written yet
	end     wire.FindEnd
	until   time.Time
	busy    time.Time // the end of the last pause
	flushed time.Time
	zxid    znode.Zxid // the newest zxid that the search has seen on this member
	written time.Time  // when zxid last changed
}

// getFind handles GET /v1/find{path}. It streams the znodes whose name or data contains a text.
func (a *API) getFind(req *request) error {
	s := &search{req: req}
	if err := s.read(); err != nil {
		return err
	}
	if !req.head {
		if err := req.countAsStream(); err != nil {
			return err
		}
		if err := req.claim.Acquire(limits.Searches, 1); err != nil {
			return err
		}
		defer req.claim.Release(limits.Searches, 1)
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

// parseNeedle validates the text parameter.
func parseNeedle(text string) (needle, error) {
	if text == "" || len(text) > MaxFindTextBytes || !utf8.ValidString(text) {
		return needle{}, badArguments("text, the string to search for, must be 1 to " + strconv.Itoa(MaxFindTextBytes) + " bytes of UTF-8")
	}
	return newNeedle(text), nil
}

// read parses the parameters.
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
	case !ok || in == "name,data" || in == "data,name":
		s.names, s.data = true, true
	case in == "name":
		s.names = true
	case in == "data":
		s.data = true
	default:
		return badArguments("in must be name, data or name,data, not " + quoted(in))
	}
	if s.limit, err = req.limit(defaultRows, maxRows); err != nil {
		return err
	}
	if s.after, _ = req.query.get("after"); s.after != "" {
		p, err := znode.ParsePath(s.after)
		if err != nil {
			return badPath(s.after, err)
		}
		if !s.top.Covers(p) {
			return badArguments("after must be a path at or below " + s.top.String() + ", not " + quoted(s.after))
		}
	}
	return nil
}

// run scans the subtree and writes the results.
func (s *search) run() error {
	b := buffers.Get().(*[]byte)
	s.b = *b
	defer func() { *b = s.b; releaseBuffer(b) }()
	s.busy = time.Now()
	s.until = s.busy.Add(min(MaxFindTime, s.req.api.cfg.AnswerTimeout/2))
	work, late := 0, false
	for n, visible := range s.view.Scan(s.top, s.after) {
		if visible {
			s.match(n)
		}
		work += znodeWork
		if s.data {
			work += len(n.Data())
		}
		if s.end.Found == int64(s.limit) {
			s.end.Next = n.Path().String()
			break
		}
		if work >= findStep {
			var err error
			if late, err = s.pause(); err != nil {
				return err // This aborts the response.
			}
			work = 0
		}
		if late && visible { // The cursor is a path, so it must not name a hidden znode.
			s.end.Next = n.Path().String()
			break
		}
	}
	s.b = codec.AppendFindEnd(s.b, &s.end)
	return s.write()
}

// match appends a result if the znode contains the text.
func (s *search) match(n *znode.Znode) {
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

// pause sends buffered results and yields the CPU. It reports whether the search has used up its time.
func (s *search) pause() (late bool, err error) {
	now := time.Now()
	if len(s.b) >= flushBytes || len(s.b) > 0 && now.Sub(s.flushed) >= findPause {
		if err := s.write(); err != nil {
			return false, err
		}
		s.flushed = now
	}
	if busy := now.Sub(s.busy); busy >= findSlice {
		if s.cpuContended(now) {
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
		panic(http.ErrAbortHandler) // The client has disconnected.
	default:
		return now.After(s.until), nil
	}
}

// cpuContended reports whether others may need the CPU: writers, another search, or anything at all if there is only one
// CPU.
func (s *search) cpuContended(now time.Time) bool {
	if state, err := s.req.current(); err == nil && state.Zxid != s.zxid {
		s.zxid, s.written = state.Zxid, now
	}
	return now.Sub(s.written) < findQuiet || s.req.api.limits.InUse(limits.Searches) > 1 || runtime.GOMAXPROCS(0) == 1
}

// write sends the buffered lines.
func (s *search) write() error {
	s.req.holdState()
	s.req.setWriteDeadline(time.Now().Add(s.req.api.cfg.AnswerTimeout))
	_, err := s.req.Write(s.b)
	s.b = s.b[:0]
	if err == nil {
		err = http.NewResponseController(s.req.ResponseWriter).Flush()
	}
	return err
}

// commonBytes lists the bytes that are frequent in names and data, most frequent first.
const commonBytes = "e \"taoinsr0:,1lhdcu2mfpgwybv3k/.-_456789xjqz{}\n"

// needle is a text to search for, ignoring case. An ASCII text takes a fast path that folds only ASCII letters.
type needle struct {
	unicode bool   // whether text has characters outside ASCII
	text    string // in lower case
	rare    int    // the index in text of its least common byte, which is searched for first
	low, up byte   // that byte in lower and upper case
}

func newNeedle(text string) needle {
	if !isASCII(text) && utf8.ValidString(text) {
		return needle{text: strings.Map(foldCase, text), unicode: true}
	}
	n := needle{text: string(lowered(text))}
	rarest := -1
	for i := 0; i < len(n.text); i++ {
		rank := strings.IndexByte(commonBytes, n.text[i])
		if rank < 0 {
			rank = len(commonBytes)
		}
		if rank > rarest {
			rarest, n.rare = rank, i
		}
	}
	n.low = n.text[n.rare]
	n.up = n.low
	if 'a' <= n.low && n.low <= 'z' {
		n.up -= 'a' - 'A'
	}
	return n
}

func lowered(text string) []byte {
	b := []byte(text)
	for i, c := range b {
		b[i] = lower(c)
	}
	return b
}

func lower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		c += 'a' - 'A'
	}
	return c
}

// byteFinder caches the next position of a byte during a single pass over a string.
type byteFinder struct {
	c  byte
	at int
}

// from returns the first position of the byte at or after i, or math.MaxInt if there is none.
func (f *byteFinder) from(s string, i int) int {
	if f.at < i {
		f.at = math.MaxInt
		if i < len(s) {
			if k := strings.IndexByte(s[i:], f.c); k >= 0 {
				f.at = i + k
			}
		}
	}
	return f.at
}

// in returns the position of the first match in s, or -1. It examines each byte of s at most len(n.text) times.
func (n *needle) in(s string) int {
	if n.unicode {
		return n.inUnicode(s)
	}
	last := len(s) - len(n.text)
	low, up := byteFinder{n.low, -1}, byteFinder{n.up, -1}
	if n.low == n.up {
		up.at = math.MaxInt
	}
	for at := 0; at <= last; at++ {
		if at = min(low.from(s, at+n.rare), up.from(s, at+n.rare)) - n.rare; at > last {
			break
		}
		if n.begins(s[at:]) {
			return at
		}
	}
	return -1
}

func (n *needle) inUnicode(s string) int {
	if isASCII(s) && !isASCII(n.text) {
		return -1
	}
	folded := strings.Map(foldCase, s)
	at := strings.Index(folded, n.text)
	if at < 0 {
		return -1
	}
	// Folding can change the length of a character, but not the number of characters.
	before := utf8.RuneCountInString(folded[:at])
	for at = range s {
		if before == 0 {
			break
		}
		before--
	}
	return at
}

// foldCase maps all cases of a letter to one. The detour through upper case joins letters such as σ and ς.
func foldCase(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }

func isASCII(s string) bool {
	for i := range len(s) {
		if s[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

func (n *needle) begins(s string) bool {
	for i := 0; i < len(n.text); i++ {
		if lower(s[i]) != n.text[i] {
			return false
		}
	}
	return true
}

// The bytes of context that an excerpt shows before and after a match.
const excerptBefore, excerptBehind = 40, 120

// excerpt returns the text around a match of n bytes, cut at character boundaries.
func excerpt(data string, at, n int) string {
	from, to := max(0, at-excerptBefore), min(len(data), at+n+excerptBehind)
	for from < at && !utf8.RuneStart(data[from]) {
		from++
	}
	for to > at+n && to < len(data) && !utf8.RuneStart(data[to]) {
		to--
	}
	return strings.ToValidUTF8(data[from:to], "\uFFFD")
}
