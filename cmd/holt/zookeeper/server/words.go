package server

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"net"
	"runtime"
	"slices"
	"strings"

	"holt/raftfsm/znode"
	"holt/sessions/limits"
	"holt/sessions/service"
)

const (
	// protocolVersion is the release of ZooKeeper whose protocol the server speaks. Clients parse it to detect features.
	protocolVersion = "3.9.3-holt"
	// buildDate is a placeholder. The parsers of srvr require a date in this format.
	buildDate = "01/01/1970 00:00 UTC"
	// MaxWordLines limits the watches or ephemeral znodes that a four-letter word lists.
	MaxWordLines = 10_000
)

// Status describes the member's role in the cluster.
type Status struct {
	// Mode is standalone, leader, follower or observer, or "" if the member has no leader.
	Mode string
	// ServerID is the member's position in the list of members, from 1.
	ServerID int
	// Followers and Observers count the other members that the leader is connected to.
	Followers, Observers int
}

// wordResponse is the response to a four-letter word while it is being written.
type wordResponse struct {
	bytes.Buffer
	server *Server
	view   service.View
	status Status
	lines  int // the lines that count towards MaxWordLines
}

// words maps the four-letter words to the functions that answer them while the member is serving.
var words = map[string]func(*wordResponse){
	"ruok": nil, "envi": nil, // These two are answered at any time.
	"isro": func(w *wordResponse) { w.WriteString("rw") },
	"srvr": func(w *wordResponse) { w.summary(false) },
	"stat": func(w *wordResponse) { w.summary(true) },
	"mntr": (*wordResponse).mntr, "conf": (*wordResponse).conf, "cons": (*wordResponse).cons, "dump": (*wordResponse).dump,
	"wchs": (*wordResponse).wchs, "wchc": (*wordResponse).wchc, "wchp": (*wordResponse).wchp,
}

// The default words reveal no paths, addresses or sessions. If a login is required, they reveal no statistics either,
// because a word is sent without one.
var (
	defaultWords          = []string{"ruok", "isro", "srvr", "mntr", "conf", "envi"}
	defaultWordsWithLogin = []string{"ruok", "isro"}
)

// CheckWords returns an error unless every item is a supported four-letter word or "*", which stands for all of them.
func CheckWords(list []string) error {
	for _, word := range list {
		if _, known := words[word]; !known && word != "*" {
			return fmt.Errorf("%q is not one of the words %s, or *", word, strings.Join(slices.Sorted(maps.Keys(words)), ", "))
		}
	}
	return nil
}

// isWord reports whether the first four bytes of a connection are lower-case letters, which no valid length is.
func isWord(prefix []byte) bool {
	return !bytes.ContainsFunc(prefix, func(r rune) bool { return r < 'a' || r > 'z' })
}

func (s *Server) allowsWord(word string) bool {
	allowed := s.cfg.Words
	if allowed == nil && s.service.Logins().LoginRequired() {
		allowed = defaultWordsWithLogin
	} else if allowed == nil {
		allowed = defaultWords
	}
	_, known := words[word]
	return known && (slices.Contains(allowed, word) || slices.Contains(allowed, "*"))
}

// answerWord answers a four-letter word and ends the connection. Scripts compare the fixed texts with ZooKeeper's.
func (c *conn) answerWord(word string) error {
	s := c.server
	view, err := s.service.Current(&c.caller)
	w := &wordResponse{server: s, view: view, status: s.cfg.Status()}
	switch serving := err == nil && w.status.Mode != "" && !s.turnsClientsAway() && view.Rules() >= znode.SeventhRules; {
	case !s.allowsWord(word):
		fmt.Fprintf(w, "%s is not executed because it is not in the whitelist.\n", word)
	case word == "ruok":
		w.WriteString("imok")
	case word == "envi":
		fmt.Fprintf(w, "Environment:\nzookeeper.version=%s, built on %s\nholt.version=%s\nos.name=%s\nos.arch=%s\n",
			protocolVersion, buildDate, s.cfg.Version, runtime.GOOS, runtime.GOARCH)
	case serving:
		if err := c.claim.Acquire(limits.Requests, 1); err != nil { // It is released with the connection.
			return err
		}
		words[word](w)
	case word == "isro":
		w.WriteString("null")
	default:
		w.WriteString("This ZooKeeper instance is not currently serving requests\n")
	}
	return c.writeAndLinger(w.Bytes())
}

// summary answers srvr and stat.
func (w *wordResponse) summary(withClients bool) {
	fmt.Fprintf(w, "Zookeeper version: %s, built on %s\n", protocolVersion, buildDate)
	if withClients {
		w.WriteString("Clients:\n")
		w.clients(false)
	}
	stats := w.server.Stats()
	fmt.Fprintf(w, "Latency min/avg/max: %d/%.4f/%d\n", stats.MinLatency.Milliseconds(), stats.MeanLatency.Seconds()*1000, stats.MaxLatency.Milliseconds())
	fmt.Fprintf(w, "Received: %d\nSent: %d\nConnections: %d\nOutstanding: %d\n", stats.Received, stats.Sent, stats.Connections, stats.Outstanding)
	fmt.Fprintf(w, "Zxid: %#x\nMode: %s\nNode count: %d\n", uint64(w.view.Zxid), w.status.Mode, w.view.Totals().Znodes)
}

func (w *wordResponse) cons() { w.clients(true) }

// sortedConns returns the connections in the order in which their sessions were opened.
func (w *wordResponse) sortedConns() []*conn {
	conns := w.server.sessionConns()
	slices.SortFunc(conns, func(a, b *conn) int { return cmp.Compare(a.session.Owner, b.session.Owner) })
	return conns
}

func (w *wordResponse) clients(withSessions bool) {
	for _, c := range w.sortedConns() {
		fmt.Fprintf(w, " /%s[1](queued=%d,recved=%d,sent=%d", c.remote, c.outstanding(), c.received.Load(), c.sent.Load())
		if withSessions {
			fmt.Fprintf(w, ",sid=%#x,est=%d,to=%d,lzxid=%#x", c.sessionID, c.opened.UnixMilli(), c.session.Timeout, c.lastZxid.Load())
		}
		w.WriteString(")\n")
	}
	w.WriteString("\n")
}

func (w *wordResponse) mntr() {
	stats, view, status := w.server.Stats(), w.view, &w.status
	line := func(name string, value any) { fmt.Fprintf(w, "zk_%s\t%v\n", name, value) }
	line("version", protocolVersion+", built on "+buildDate)
	line("server_state", status.Mode)
	line("avg_latency", fmt.Sprintf("%.4f", stats.MeanLatency.Seconds()*1000))
	line("max_latency", stats.MaxLatency.Milliseconds())
	line("min_latency", stats.MinLatency.Milliseconds())
	line("packets_received", stats.Received)
	line("packets_sent", stats.Sent)
	line("num_alive_connections", stats.Connections)
	line("outstanding_requests", stats.Outstanding)
	line("uptime", w.server.now().Milliseconds())
	line("znode_count", view.Totals().Znodes)
	line("watch_count", stats.Watches)
	line("ephemerals_count", view.Totals().Ephemerals)
	line("approximate_data_size", view.Totals().DataBytes)
	line("global_sessions", view.Totals().Sessions)
	if files := w.server.cfg.Files; files != nil {
		open, limit := files()
		line("open_file_descriptor_count", open)
		line("max_file_descriptor_count", limit)
	}
	if status.Mode == "leader" {
		line("learners", status.Followers+status.Observers)
		line("followers", status.Followers)
		line("synced_followers", status.Followers)
		line("synced_observers", status.Observers)
		line("pending_syncs", 0) // A sync waits on the member that received it, and never on the leader.
	}
}

func (w *wordResponse) conf() {
	settings := w.server.service.Settings()
	_, port, _ := net.SplitHostPort(w.server.Addr().String())
	// In ZooKeeper, the minimum session timeout is two ticks.
	fmt.Fprintf(w, "clientPort=%s\ntickTime=%d\nmaxClientCnxns=%d\nminSessionTimeout=%d\nmaxSessionTimeout=%d\nserverId=%d\n",
		port, settings.MinSessionTimeout.Milliseconds()/2, w.server.service.Limits().Limit(limits.Connections), settings.MinSessionTimeout.Milliseconds(),
		settings.MaxSessionTimeout.Milliseconds(), w.status.ServerID)
}

func (w *wordResponse) wchs() {
	index := &w.server.watches
	index.mu.Lock()
	defer index.mu.Unlock()
	conns, paths := 0, 0
	for c := range index.watchers {
		conns += min(1, len(c.watches.byKey))
	}
	for _, list := range index.lists {
		paths += len(list)
	}
	fmt.Fprintf(w, "%d connections watching %d paths\nTotal watches:%d\n", conns, paths, index.count)
}

// watchedPaths returns the sorted paths that a connection watches and the caller may see, within MaxWordLines.
func (w *wordResponse) watchedPaths(c *conn) (paths []string) {
	watches, _ := c.listWatches(MaxWordLines - w.lines)
	w.lines += len(watches)
	for _, watch := range watches {
		if w.view.CanSee(watch.Path) {
			paths = append(paths, watch.Path.String())
		}
	}
	return slices.Compact(paths)
}

func (w *wordResponse) wchc() {
	for _, c := range w.sortedConns() {
		if paths := w.watchedPaths(c); len(paths) > 0 {
			fmt.Fprintf(w, "%#x\n\t%s\n", c.sessionID, strings.Join(paths, "\n\t"))
		}
	}
	w.endList()
}

func (w *wordResponse) wchp() {
	sessions := map[string][]string{}
	for _, c := range w.sortedConns() {
		for _, path := range w.watchedPaths(c) {
			sessions[path] = append(sessions[path], fmt.Sprintf("%#x", c.sessionID))
		}
	}
	for _, path := range slices.Sorted(maps.Keys(sessions)) {
		fmt.Fprintf(w, "%s\n\t%s\n", path, strings.Join(sessions[path], "\n\t"))
	}
	w.endList()
}

// dump lists the ephemeral znodes that the caller may see, by session.
func (w *wordResponse) dump() {
	var list strings.Builder
	owners := 0
	for session := range w.view.Sessions(0) {
		first := true
		for path := range w.view.Unchecked().Sessions.Ephemerals(session.Owner) {
			if w.lines == MaxWordLines {
				break
			}
			if w.lines++; !w.view.CanSee(path) {
				continue
			}
			if first {
				first, owners = false, owners+1
				fmt.Fprintf(&list, "%#x:\n", w.view.ZooKeeperID(session.Owner))
			}
			fmt.Fprintf(&list, "\t%s\n", path)
		}
	}
	fmt.Fprintf(w, "ephemeral nodes dump:\nSessions with Ephemerals (%d):\n%s", owners, list.String())
	w.endList()
}

func (w *wordResponse) endList() {
	if w.lines >= MaxWordLines {
		fmt.Fprintf(w, "The list ends at the limit of %d entries.\n", MaxWordLines)
	}
	w.WriteString("\n")
}
