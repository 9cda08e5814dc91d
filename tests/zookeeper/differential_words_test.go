package zookeeper

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"holt/tests/ensemble"
	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// wordValues replace the values in the response to a word, so that only its form remains.
var wordValues = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{regexp.MustCompile(`version: .*, built on .*`), "version: VERSION, built on DATE"},
	{regexp.MustCompile(`^(server\.\d)=[\d.]+:\d+:\d+:(\w+)$`), "$1=HOST:PORT:PORT:$2"},
	{regexp.MustCompile(`^([\w.]+)=.+`), "$1=VALUE"},
	{regexp.MustCompile(`lop=[A-Z]+`), "lop=OP"},
	{regexp.MustCompile(`expire at \w{3} \w{3} \d\d \d\d:\d\d:\d\d \w+ \d{4}`), "expire at DATE"},
	{regexp.MustCompile(`/[\d.]+:\d+`), "/ADDRESS"},
	{regexp.MustCompile(`0x[0-9a-f]+`), "HEX"},
	{regexp.MustCompile(`\d+\.\d+`), "DECIMAL"},
	{regexp.MustCompile(`-?\d+`), "INTEGER"},
}

// formOf returns the distinct lines of a response without their values, in the order of their first appearance.
func formOf(response string) (lines []string) {
	for line := range strings.SplitSeq(response, "\n") {
		for _, v := range wordValues {
			line = v.pattern.ReplaceAllString(line, v.replacement)
		}
		if !strings.HasPrefix(line, "holt.") && (line == "" || !slices.Contains(lines, line)) {
			lines = append(lines, line)
		}
	}
	return lines
}

// gaugesOf returns the names in the response to mntr that precede ZooKeeper's hundreds of internal counters.
func gaugesOf(response string) (names []string) {
	for line := range strings.Lines(response) {
		name, _, _ := strings.Cut(line, "\t")
		if name == "zk_proposal_count" {
			break
		}
		names = append(names, name)
	}
	return names
}

// addrsByMode maps standalone, leader and follower to the address of a server in that mode.
func addrsByMode(addrs ...string) map[string]string {
	byMode := map[string]string{}
	for _, addr := range addrs {
		_, rest, _ := strings.Cut(zktest.Word(addr, "srvr"), "Mode: ")
		mode, _, _ := strings.Cut(rest, "\n")
		byMode[mode] = addr
	}
	return byMode
}

// On a standalone server, a leader and a follower, the responses to four-letter words match those of a real ZooKeeper.
// Reports such as srvr have the same lines apart from their values, mntr has ZooKeeper's main gauges, and short
// responses such as that to ruok are identical.
func TestFourLetterWordsMatchZooKeeper(t *testing.T) {
	tier.Long(t)
	const allWords = "zookeeper.4lw.commands.whitelist=*"
	env := harness.Env{"HOLT_ZOOKEEPER_WORDS": "*"}
	want := addrsByMode(append(ensemble.NewQuorum(t, 3, allWords).Start().Addrs(), ensemble.Start(t, allWords).Addr)...)
	got := addrsByMode(append(zktest.Start(t, bin, 3, env).Addrs(), zktest.Start(t, bin, 1, env).Addrs()...)...)
	for _, mode := range []string{"standalone", "leader", "follower"} {
		t.Run(mode, func(t *testing.T) {
			for _, addr := range []string{want[mode], got[mode]} {
				conn := zktest.Connect(t, zktest.Patience, addr)
				_, err := conn.Create("/"+mode, nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
				check(t, err)
				_, _, _, err = conn.GetW("/" + mode)
				check(t, err)
				_, _, _, err = conn.ChildrenW("/")
				check(t, err)
			}
			compareWords(t, want[mode], got[mode])
		})
	}
}

func compareWords(t *testing.T, zooKeeper, member string) {
	for _, word := range []string{"srvr", "stat", "cons", "conf", "envi", "dirs", "wchc", "wchp", "dump"} {
		want, got := formOf(zktest.Word(zooKeeper, word)), formOf(zktest.Word(member, word))
		if word == "stat" || word == "cons" { // ZooKeeper lists the connections in the order of a hash table.
			slices.Sort(want)
			slices.Sort(got)
		}
		if !slices.Equal(got, want) {
			t.Errorf("holt's response to %s has the form:\n%s\n\nwant ZooKeeper's:\n%s", word, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
	want, got := zktest.Word(zooKeeper, "mntr"), zktest.Word(member, "mntr")
	for _, name := range gaugesOf(want) {
		if !slices.Contains(gaugesOf(got), name) {
			t.Errorf("holt's response to mntr lacks ZooKeeper's gauge %s", name)
		}
	}
	for _, name := range []string{"server_state", "peer_state", "znode_count", "watch_count", "ephemerals_count", "quorum_size", "synced_followers"} {
		line := regexp.MustCompile(`(?m)^zk_` + name + `\t.*`)
		if line.FindString(got) != line.FindString(want) {
			t.Errorf("holt's response to mntr has the line %q, want ZooKeeper's %q", line.FindString(got), line.FindString(want))
		}
	}
	for _, word := range []string{"ruok", "isro", "wchs", "gtmk", "stmk\x00\x00\x00\x00\x00\x00\x00\x07", "hash", "kill", "srst", "crst"} {
		if want, got := zktest.Word(zooKeeper, word), zktest.Word(member, word); got != want {
			t.Errorf("%q: holt responded with %q, want %q", word, got, want)
		}
	}
}

// The go-zookeeper library can parse holt's responses to the four-letter words srvr and cons.
func TestGoZooKeeperParsesSrvrAndCons(t *testing.T) {
	t.Parallel()
	addrs := zktest.Start(t, bin, 1, harness.Env{"HOLT_ZOOKEEPER_WORDS": "*"}).Addrs()
	conn := zktest.Connect(t, zktest.Patience, addrs...)
	if stats, ok := zk.FLWSrvr(addrs, zktest.Patience); !ok || stats[0].Mode != zk.ModeStandalone {
		t.Errorf("FLWSrvr() = %+v, %v, want the mode standalone", stats[0], ok)
	}
	servers, _ := zk.FLWCons(addrs, zktest.Patience) // As with ZooKeeper, the line of the asking connection does not parse.
	if !slices.ContainsFunc(servers[0].Clients, func(c *zk.ServerClient) bool { return c.SessionID == conn.SessionID() }) {
		t.Errorf("FLWCons() = %+v, which lacks session %d", servers[0], conn.SessionID())
	}
}
