package server

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/zookeeper/fourletter"
	"holt/raftfsm/znode"
)

func (c *testCluster) word(member int, word string) string {
	conn := c.dial(member)
	defer conn.Close()
	conn.Write([]byte(word + "\n"))
	response, _ := io.ReadAll(conn)
	return string(response)
}

// The configuration and the import of a zoo.cfg accept the words that package fourletter lists.
func TestServerAnswersExactlyTheListedWords(t *testing.T) {
	if got, want := slices.Sorted(maps.Keys(words)), fourletter.Words(); !slices.Equal(got, want) {
		t.Errorf("the server answers %q, want fourletter.Words() = %q", got, want)
	}
}

// With all four-letter words enabled, ruok, srvr, stat, mntr, conf, dump and the others respond in ZooKeeper's formats.
// Their lists of watches and ephemeral znodes omit a path that is protected by an ACL, and kill gets no response.
func TestFourLetterWordsReturnTheExpectedText(t *testing.T) {
	withCluster(t, setup{server: func(c *Config) { c.Words = []string{"*"} }}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.ok(auth("bob:pw"))
		c.ok(multi(opMulti, create("/open", znode.Ephemeral), encode(opCreate, "/hidden", "", creatorACL, znode.Ephemeral)))
		c.ok(watching(opGetData, "/open"))
		c.ok(watching(opGetData, "/hidden"))
		c.ok(watching(opGetChildren, "/"))
		synctest.Wait() // A response is counted after it has been sent.
		const version = `Zookeeper version: 3\.9\.3-holt, built on \d\d/\d\d/\d{4} \d\d:\d\d UTC\n`
		// The client keeps pinging, and the response to a ping may be waiting for the session's renewal.
		const summary = `Latency min/avg/max: \d+/[\d.]+/\d+\nReceived: \d+\nSent: \d+\nConnections: \d\nOutstanding: [01]\nZxid: 0x2\nMode: leader\nNode count: 7\nProposal sizes last/min/max: -1/-1/-1\n`
		const asker = ` /192.0.2.1:0\[0\]\(queued=0,recved=1,sent=0\)\n`
		const deadline = `\d expire at \w{3} \w{3} \d\d [\d:]{8} UTC \d{4}:\n`
		for word, pattern := range map[string]string{
			"ruok": `imok`,
			"isro": `rw`,
			"srvr": version + summary,
			"stat": version + `Clients:\n /192.0.2.1:0\[1\]\(queued=[01],recved=\d+,sent=\d+\)\n(` + asker + `)+\n` + summary,
			"cons": ` /192.0.2.1:0\[1\]\(queued=[01],recved=\d+,sent=\d+,sid=0x1,lop=(GETC|PING),est=\d+,to=6000,lcxid=0x5,lzxid=0x2,` +
				`lresp=\d+,llat=\d+,minlat=\d+,avglat=\d+,maxlat=\d+\)\n(` + asker + `)+\n`,
			"mntr": `zk_version\t3.9.3-holt.*\nzk_server_state\tleader\nzk_peer_state\tleading - broadcast\n(zk_\w+\t-?[\d.]+\n)+` +
				`zk_synced_followers\t2\n(zk_\w+\t-?[\d.]+\n)+zk_watch_count\t3\nzk_ephemerals_count\t2\n(zk_\w+\t-?[\d.]+\n)+`,
			"conf": `clientPort=2181\n(\w+=.+\n)+minSessionTimeout=2000\nmaxSessionTimeout=3600000\n(\w+=.+\n)+membership: \nversion=0`,
			"envi": `Environment:\nzookeeper.version=3.9.3-holt.*\n(.+=.+\n)+holt.version=test\n`,
			"dirs": `datadir_size: 0\nlogdir_size: 0\n`,
			"gtmk": `306`,
			"wchs": `1 connections watching 2 paths\nTotal watches:2\n`,
			"wchc": `0x1\n\t/open\n\n`,
			"wchp": `/open\n\t0x1\n\n`,
			"dump": `SessionTracker dump:\nSession Sets \(1\)/\(1\):\n` + deadline + `\t0x1\n` +
				`ephemeral nodes dump:\nSessions with Ephemerals \(1\):\n0x1:\n\t/open\n` +
				`Connections dump:\nConnections Sets \(2\)/\(\d\):\n` + deadline + `\tip: /192.0.2.1:0 sessionId: 0x1\n` +
				deadline + `(\tip: /192.0.2.1:0 sessionId: 0x0\n)+`,
			"kill": ``,
		} {
			if got := cluster.word(0, word); !regexp.MustCompile("^" + pattern + "$").MatchString(got) {
				t.Errorf("%s: the server responded with %q, want %s", word, got, pattern)
			}
		}
	})
}

// On an isolated member, ruok still returns imok, but srvr reports that the member is not serving requests.
func TestSensitiveFourLetterWordsAreOffByDefaultAndSrvrReportsIsolation(t *testing.T) {
	withCluster(t, threeMembers, func(t *testing.T, cluster *testCluster) {
		for _, word := range []string{"stat", "cons", "dump", "wchs", "wchc", "wchp", "srst", "crst", "stmk", "dirs"} {
			want(t, word, cluster.word(0, word), fmt.Sprintf("%s is not executed because it is not in the whitelist.\n", word))
		}
		cluster.Isolate(0)
		time.Sleep(5 * time.Second)
		want(t, "ruok", cluster.word(0, "ruok"), "imok")
		want(t, "srvr", cluster.word(0, "srvr"), "This ZooKeeper instance is not currently serving requests\n")
	})
}

// The protocol has no way to ask for an old state, so a detached member reveals its tree neither to a session nor to a word.
func TestEveryRequestWithoutAQuorum(t *testing.T) {
	allWords := setup{raft: threeMembers.raft, server: func(c *Config) { c.Words = []string{"*"} }}
	withCluster(t, allWords, func(t *testing.T, cluster *testCluster) {
		session := mustHandshake(t, cluster.dial(0), &client{timeout: time.Minute})
		cluster.Isolate(0)
		time.Sleep(10 * time.Second)
		for kind, previous := range map[string]*client{"new": {timeout: time.Minute}, "existing": session} {
			if handshake(t, cluster.dial(0), previous) != nil {
				t.Errorf("the handshake for a %s session was answered, want the connection to be closed", kind)
			}
		}
		const notServing = "This ZooKeeper instance is not currently serving requests\n"
		served := map[string]string{"ruok": "imok", "isro": "null", "envi": "Environment:", "gtmk": "306"}
		for word := range words {
			if word == "stmk" {
				continue // It takes an argument, and only sets what gtmk prints.
			}
			if got, want := cluster.word(0, word), cmp.Or(served[word], notServing); !strings.HasPrefix(got, want) {
				t.Errorf("%s: the server responded with %q, want %q", word, got, want)
			}
		}
	})
}

// srst and crst reset the counters that stat prints. The test also checks that gtmk returns the trace mask that stmk has
// set.
func TestFourLetterWordsResetStatisticsButNotMetrics(t *testing.T) {
	withCluster(t, setup{server: func(c *Config) { c.Words = []string{"*"} }}, func(t *testing.T, cluster *testCluster) {
		mustHandshake(t, cluster.dial(0), &client{timeout: time.Hour}).ok(set("/", "")) // This client sends no ping.
		synctest.Wait()
		want(t, "srst", cluster.word(0, "srst"), "Server stats reset.\n")
		want(t, "crst", cluster.word(0, "crst"), "Connection stats reset.\n")
		for _, text := range []string{"(queued=0,recved=0,sent=0)", "max: 0/0.0/0\nReceived: 0\nSent: 0\n"} {
			if got := cluster.word(0, "stat"); !strings.Contains(got, text) {
				t.Errorf("stat = %q, want it to contain %q", got, text)
			}
		}
		want(t, "requests in the metrics", cluster.members[0].server.Stats().Received, 1)
		want(t, "stmk", cluster.word(0, "stmk"+string(encode(int64(42)))), "42")
		want(t, "gtmk", cluster.word(0, "gtmk"), "42")
	})
}

// By default, the four-letter word conf hides the data directory and shows members by name. It shows the directory and
// their addresses if conf is listed in Config.Words.
func TestConfShowsTheDataDirectoryAndPeerAddressesOnlyIfExplicitlyEnabled(t *testing.T) {
	for _, chosen := range [][]string{nil, {"conf"}} {
		dir := t.TempDir()
		withCluster(t, setup{server: func(c *Config) {
			c.Words, c.DataDir = chosen, dir
			c.Status = func() Status {
				return Status{Mode: "follower", ServerID: 1, Peers: []Peer{{Name: "m1", Address: "[2001:db8::1]:7071", Voter: true}}}
			}
		}}, func(t *testing.T, cluster *testCluster) {
			conf := cluster.word(0, "conf")
			t.Logf("with the words %q, conf = %q", chosen, conf)
			want(t, "conf shows the directory", strings.Contains(conf, dir), chosen != nil)
			want(t, "conf shows the address", strings.Contains(conf, "server.1=[2001:db8::1]:7071:7071:participant\n"), chosen != nil)
			want(t, "conf shows the name", strings.Contains(conf, "server.1=m1:7071:7071:participant\n"), chosen == nil)
		})
	}
}
