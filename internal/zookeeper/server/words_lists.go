package server

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"holt/raftfsm/znode"
)

// This file has the four-letter words that list connections, watches and sessions.

// MaxWordLines limits the watches, ephemeral znodes or sessions that a four-letter word lists.
const MaxWordLines = 10_000

// shortOpNames are the names under which cons shows the last request of a connection.
var shortOpNames = map[opcode]string{
	0: "SESS", opCloseSession: "CLOS", opPing: "PING", opCreate: "CREA", opCreate2: "CREA", opCreateContainer: "CREA", opCreateTTL: "CREA",
	opDelete: "DELE", opExists: "EXIS", opGetData: "GETD", opSetData: "SETD", opGetACL: "GETA", opSetACL: "SETA", opGetChildren: "GETC",
	opGetChildren2: "GETC", opSync: "SYNC", opMulti: "MULT", opMultiRead: "MLTR", opReconfig: "RECO", opCheckWatches: "CHKW",
	opRemoveWatches: "REMW", opSetWatches: "SETW", opSetWatches2: "SETW", opAddWatch: "ADDW", opGetEphemerals: "GETE",
	opGetAllChildrenNumber: "GETACN", opWhoAmI: "HOMI",
}

// sortedConns returns the connections in the order in which their sessions were opened.
func (w *wordResponse) sortedConns() []*conn {
	conns := w.server.sessionConns()
	slices.SortFunc(conns, func(a, b *conn) int { return cmp.Compare(a.session.Owner, b.session.Owner) })
	return conns
}

// sessionlessAddrs returns the addresses of the connections that have no session, such as the one that sent the word.
func (w *wordResponse) sessionlessAddrs(withSessions []*conn) (addrs []netip.AddrPort) {
	w.server.mu.Lock()
	conns := maps.Clone(w.server.conns)
	w.server.mu.Unlock()
	for _, c := range withSessions {
		delete(conns, c)
	}
	for c := range conns {
		addrs = append(addrs, c.remote)
	}
	slices.SortFunc(addrs, netip.AddrPort.Compare)
	return addrs
}

func (w *wordResponse) cons() { w.clients(true) }

// clients lists the connections. As in ZooKeeper, the handshake or the word counts as a request.
func (w *wordResponse) clients(detailed bool) {
	conns := w.sortedConns()
	for _, c := range conns {
		a := &c.activity
		fmt.Fprintf(w, " /%s[1](queued=%d,recved=%d,sent=%d", c.remote, c.outstanding(),
			1-a.receivedAtReset.Load()+c.received.Load(), 1-a.sentAtReset.Load()+c.sent.Load())
		if detailed {
			least, mean, most := a.latency.summary()
			fmt.Fprintf(w, ",sid=%#x,lop=%s,est=%d,to=%d,lcxid=%#x,lzxid=%#x,lresp=%d,llat=%d,minlat=%d,avglat=%d,maxlat=%d",
				c.sessionID, cmp.Or(shortOpNames[opcode(a.lastOp.Load())], "NA"), c.opened.UnixMilli(), c.session.Timeout,
				a.lastXid.Load(), c.lastZxid.Load(), max(c.opened.UnixMilli(), w.server.wallTime(a.lastResponse.Load()).UnixMilli()),
				time.Duration(a.lastLatency.Load()).Milliseconds(), least.Milliseconds(), mean.Milliseconds(), most.Milliseconds())
		}
		w.WriteString(")\n")
	}
	for _, addr := range w.sessionlessAddrs(conns) {
		fmt.Fprintf(w, " /%s[0](queued=0,recved=1,sent=0)\n", addr)
	}
	w.WriteString("\n")
}

// wchs counts watches. Like wchc and wchp, and as in ZooKeeper, it leaves out the watches of getChildren.
func (w *wordResponse) wchs() {
	index := &w.server.watches
	index.mu.Lock()
	defer index.mu.Unlock()
	conns, paths, total := 0, 0, index.count
	for c := range index.watchers {
		for key := range c.watches.byKey {
			if key.kind != childWatch {
				conns++
				break
			}
		}
	}
	for _, first := range index.lists[childWatch] {
		for watch := first; watch != nil; watch = watch.next {
			total--
		}
	}
	for kind, list := range index.lists {
		if watchKind(kind) != childWatch {
			paths += len(list)
		}
	}
	fmt.Fprintf(w, "%d connections watching %d paths\nTotal watches:%d\n", conns, paths, total)
}

// watchedPaths returns the sorted paths that a connection watches and the caller may see, within MaxWordLines.
func (w *wordResponse) watchedPaths(c *conn) (paths []string) {
	watches, _ := c.listWatches(MaxWordLines - w.lines)
	w.lines += len(watches)
	for _, watch := range watches {
		if watch.Mode != znode.ChildrenWatch && w.view.CanSee(watch.Path) {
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
	w.noteLimit()
	w.WriteString("\n")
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
	w.noteLimit()
	w.WriteString("\n")
}

func (w *wordResponse) dump() {
	w.dumpSessions()
	w.dumpEphemerals()
	w.WriteString("Connections dump:\nConnections ")
	deadlines, conns := expirySets{}, w.sortedConns()
	for _, c := range conns {
		deadlines.add(w.server.wallTime(c.lastHeard.Load()).Add(c.timeout), w.describeConnection(c))
	}
	for _, addr := range w.sessionlessAddrs(conns) {
		deadlines.add(time.Now().Add(HandshakeTimeout), fmt.Sprintf("ip: /%s sessionId: 0x0", addr))
	}
	deadlines.writeTo(w)
}

// describeConnection returns the line of a connection in dump. It ends with the session's user, if there is one.
func (w *wordResponse) describeConnection(c *conn) string {
	line := fmt.Sprintf("ip: /%s sessionId: %#x", c.remote, c.sessionID)
	if session := w.view.Session(c.session.Owner); session != nil && session.User.Name != "" {
		line += " user: " + session.User.Name
	}
	return line
}

// dumpSessions lists the sessions of the cluster. As in ZooKeeper, the leader shows when they expire, and the other
// members show their timeouts.
func (w *wordResponse) dumpSessions() {
	var owners []znode.Owner
	for session := range w.view.Sessions(0) {
		if owners = append(owners, session.Owner); len(owners) == MaxWordLines {
			break
		}
	}
	w.WriteString("SessionTracker dump:\n")
	if w.status.Mode != "leader" && w.status.Mode != "standalone" {
		fmt.Fprintf(w, "Global Sessions(%d):\n", w.view.Totals().Sessions)
		for _, owner := range owners {
			fmt.Fprintf(w, "%#x\t%dms\n", w.view.ZooKeeperID(owner), w.view.Session(owner).Timeout)
		}
		return
	}
	deadlines, now := expirySets{}, time.Now()
	for _, lease := range w.server.service.Leases(w.asker.ctx, owners) {
		if lease.Alive {
			deadlines.add(now.Add(time.Duration(lease.ExpiresIn)*time.Millisecond), fmt.Sprintf("%#x", w.view.ZooKeeperID(lease.Owner)))
		}
	}
	w.WriteString("Session ")
	deadlines.writeTo(w)
}

// dumpEphemerals lists the ephemeral znodes that the caller may see, by session.
func (w *wordResponse) dumpEphemerals() {
	var list strings.Builder
	owners := 0
	for session := range w.view.Sessions(0) {
		first := true
		for path := range w.view.Unchecked().Sessions.Ephemerals(session.Owner) {
			if w.lines == MaxWordLines {
				break
			}
			w.lines++
			if !w.view.CanSee(path) {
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
	w.noteLimit()
}

func (w *wordResponse) noteLimit() {
	if w.lines >= MaxWordLines {
		fmt.Fprintf(w, "The list ends at the limit of %d entries.\n", MaxWordLines)
	}
}

// expirySets groups the items of a list by the Unix second in which they expire.
type expirySets map[int64][]string

func (s expirySets) add(deadline time.Time, item string) {
	s[deadline.Unix()] = append(s[deadline.Unix()], item)
}

func (s expirySets) writeTo(w *wordResponse) {
	total := 0
	for _, items := range s {
		total += len(items)
	}
	fmt.Fprintf(w, "Sets (%d)/(%d):\n", len(s), total)
	for _, second := range slices.Sorted(maps.Keys(s)) {
		deadline := time.Unix(second, 0).UTC().Format("Mon Jan 02 15:04:05 MST 2006")
		fmt.Fprintf(w, "%d expire at %s:\n\t%s\n", len(s[second]), deadline, strings.Join(s[second], "\n\t"))
	}
}
