package server

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"holt/internal/service"
	"holt/internal/service/limits"
)

// Tools parse the responses to the four-letter words, so they have ZooKeeper's fields in ZooKeeper's order. A field that
// holt does not measure has the value that ZooKeeper shows before its first measurement.

const (
	// versionText names the release of ZooKeeper whose protocol the server speaks, which clients parse to detect features.
	// The date is a placeholder. The parsers of srvr require one in this format.
	versionText = "3.9.3-holt, built on 01/01/1970 00:00 UTC"
	// defaultTraceMask is ZooKeeper's initial trace mask.
	defaultTraceMask = 306
	// uncountedZnodes is what ZooKeeper's count of znodes adds to the tree: the system znodes, and the root under a second name.
	uncountedZnodes = 4
)

// Status describes the member's role in the cluster.
type Status struct {
	// Mode is standalone, leader, follower or observer, or "" if the member has no leader.
	Mode string
	// ServerID is the member's position in Peers, from 1.
	ServerID int
	// Peers lists all members of the cluster.
	Peers []Peer
	// Followers and Observers count the other members that accepted the leader's latest heartbeat and append.
	Followers, Observers int
}

// Peer describes a member of the cluster.
type Peer struct {
	Name    string
	Address string // the host and port on which the member serves its peers
	Voter   bool
}

// wordResponse is the response to a four-letter word while it is being written.
type wordResponse struct {
	bytes.Buffer
	server *Server
	asker  *conn
	view   service.View
	status Status
	lines  int // the lines that count towards MaxWordLines
}

// words maps the four-letter words to the functions that answer them. Its keys must equal fourletter.Words.
var words = map[string]func(*wordResponse){
	"ruok": func(w *wordResponse) { w.WriteString("imok") },
	"isro": func(w *wordResponse) { w.WriteString("rw") },
	"srvr": func(w *wordResponse) { w.summary(false) },
	"stat": func(w *wordResponse) { w.summary(true) },
	"gtmk": func(w *wordResponse) { fmt.Fprint(w, w.server.stats.traceMask.Load()) },
	"hash": func(*wordResponse) {}, // holt keeps no history of ZooKeeper's digests.
	"mntr": (*wordResponse).mntr, "conf": (*wordResponse).conf, "envi": (*wordResponse).envi, "dirs": (*wordResponse).dirs,
	"cons": (*wordResponse).cons, "dump": (*wordResponse).dump, "wchs": (*wordResponse).wchs, "wchc": (*wordResponse).wchc,
	"wchp": (*wordResponse).wchp, "srst": (*wordResponse).srst, "crst": (*wordResponse).crst, "stmk": (*wordResponse).stmk,
}

// wordsWithoutLeader are answered even while the member is not serving.
var wordsWithoutLeader = []string{"ruok", "envi", "gtmk", "stmk"}

// The default words reveal no paths, addresses or sessions. If a login is required, they reveal no statistics either,
// because a word is sent without one.
var (
	defaultWords          = []string{"ruok", "isro", "srvr", "mntr", "conf", "envi"}
	defaultWordsWithLogin = []string{"ruok", "isro"}
)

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
	return slices.Contains(allowed, word) || slices.Contains(allowed, "*")
}

// answerWord answers a four-letter word and ends the connection. Scripts compare the fixed texts with ZooKeeper's.
func (c *conn) answerWord(word string) error {
	s := c.server
	if words[word] == nil {
		return errNotZooKeeper
	}
	view, err := s.service.Current(&c.caller)
	if err == nil {
		err = s.service.RequireData(&c.caller)
	}
	w := &wordResponse{server: s, asker: c, view: view, status: s.cfg.Status()}
	switch serving := err == nil && w.status.Mode != "" && !s.turnsClientsAway(); {
	case !s.allowsWord(word):
		fmt.Fprintf(w, "%s is not executed because it is not in the whitelist.\n", word)
	case slices.Contains(wordsWithoutLeader, word):
		words[word](w)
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
	fmt.Fprintf(w, "Zookeeper version: %s\n", versionText)
	if withClients {
		w.WriteString("Clients:\n")
		w.clients(false)
	}
	stats := w.statsSinceReset()
	fmt.Fprintf(w, "Latency min/avg/max: %d/%s/%d\n", stats.MinLatency.Milliseconds(), formatMean(stats.MeanLatency), stats.MaxLatency.Milliseconds())
	fmt.Fprintf(w, "Received: %d\nSent: %d\nConnections: %d\nOutstanding: %d\n", stats.Received, stats.Sent, stats.Connections, stats.Outstanding)
	fmt.Fprintf(w, "Zxid: %#x\nMode: %s\nNode count: %d\n", uint64(w.view.Zxid), w.status.Mode, w.view.Totals().Znodes+uncountedZnodes)
	if w.status.Mode == "leader" {
		w.WriteString("Proposal sizes last/min/max: -1/-1/-1\n")
	}
}

// formatMean formats a mean latency in milliseconds, with one to four decimal places.
func formatMean(d time.Duration) string {
	text := strings.TrimRight(fmt.Sprintf("%.4f", d.Seconds()*1000), "0")
	if strings.HasSuffix(text, ".") {
		text += "0"
	}
	return text
}

func (w *wordResponse) statsSinceReset() Stats {
	received, sent := w.server.stats.receivedAtReset.Load(), w.server.stats.sentAtReset.Load()
	stats := w.server.Stats()
	stats.Received, stats.Sent = stats.Received-received, stats.Sent-sent
	return stats
}

// srst resets the statistics that the words show. The metrics keep counting.
func (w *wordResponse) srst() {
	stats, counters := w.server.Stats(), &w.server.stats
	counters.receivedAtReset.Store(stats.Received)
	counters.sentAtReset.Store(stats.Sent)
	counters.latency.reset()
	w.WriteString("Server stats reset.\n")
}

// crst resets the statistics of all connections.
func (w *wordResponse) crst() {
	for _, c := range w.server.sessionConns() {
		c.activity.receivedAtReset.Store(c.received.Load() + 1) // This includes the handshake.
		c.activity.sentAtReset.Store(c.sent.Load() + 1)
		c.activity.latency.reset()
	}
	w.WriteString("Connection stats reset.\n")
}

// stmk stores the trace mask that follows the word. It has no effect on the log.
func (w *wordResponse) stmk() {
	var raw [8]byte
	if _, err := io.ReadFull(w.asker.stream, raw[:]); err == nil {
		mask := int64(binary.BigEndian.Uint64(raw[:]))
		w.server.stats.traceMask.Store(mask)
		fmt.Fprint(w, mask)
	}
}

func (w *wordResponse) metric(name string, value any) { fmt.Fprintf(w, "zk_%s\t%v\n", name, value) }

// peerStates maps the modes of a member of an ensemble to the metric peer_state.
var peerStates = map[string]string{"leader": "leading - broadcast", "follower": "following - broadcast", "observer": "observing - broadcast"}

func (w *wordResponse) mntr() {
	stats, totals := w.statsSinceReset(), w.view.Totals()
	w.metric("version", versionText)
	w.metric("server_state", w.status.Mode)
	if state, inEnsemble := peerStates[w.status.Mode]; inEnsemble {
		w.metric("peer_state", state)
		w.ensembleMetrics()
	}
	w.metric("avg_latency", formatMean(stats.MeanLatency))
	w.metric("max_latency", stats.MaxLatency.Milliseconds())
	w.metric("min_latency", stats.MinLatency.Milliseconds())
	w.metric("packets_received", stats.Received)
	w.metric("packets_sent", stats.Sent)
	w.metric("num_alive_connections", stats.Connections)
	w.metric("outstanding_requests", stats.Outstanding)
	w.metric("uptime", w.server.now().Milliseconds())
	w.metric("znode_count", totals.Znodes+uncountedZnodes)
	w.metric("watch_count", stats.Watches)
	w.metric("ephemerals_count", totals.Ephemerals)
	w.metric("approximate_data_size", totals.DataBytes)
	w.metric("global_sessions", totals.Sessions)
	w.metric("local_sessions", 0)
	w.metric("auth_failed_count", w.server.stats.failedLogins.Load())
	w.metric("connection_drop_probability", "0.0")
	for _, name := range []string{"outstanding_tls_handshake", "non_mtls_local_conn_count", "non_mtls_remote_conn_count"} {
		w.metric(name, 0)
	}
	w.unmeasuredSizes("client_response_size")
	if files := w.server.cfg.Files; files != nil {
		open, limit := files()
		w.metric("open_file_descriptor_count", open)
		w.metric("max_file_descriptor_count", limit)
	}
}

func (w *wordResponse) ensembleMetrics() {
	status, voters := &w.status, 0
	for _, peer := range status.Peers {
		if peer.Voter {
			voters++
		}
	}
	w.metric("quorum_size", voters)
	if status.Mode != "leader" {
		return
	}
	w.metric("leader_uptime", w.server.leaderUptime().Milliseconds())
	w.metric("learners", status.Followers+status.Observers)
	w.metric("followers", status.Followers)
	w.metric("synced_followers", status.Followers)
	w.metric("synced_non_voting_followers", 0)
	w.metric("synced_observers", status.Observers)
	w.metric("pending_syncs", 0) // A sync waits on the member that received it, and never on the leader.
	w.unmeasuredSizes("proposal_size")
}

func (w *wordResponse) unmeasuredSizes(name string) {
	for _, prefix := range []string{"last_", "min_", "max_"} {
		w.metric(prefix+name, -1)
	}
}
