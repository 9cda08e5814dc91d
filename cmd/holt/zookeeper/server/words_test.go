package server

import (
	"fmt"
	"io"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/znode"
)

func (c *testCluster) word(member int, word string) string {
	conn := c.dial(member)
	defer conn.Close()
	conn.Write([]byte(word + "\n"))
	response, _ := io.ReadAll(conn)
	return string(response)
}

func TestFourLetterWords(t *testing.T) {
	withCluster(t, setup{server: func(c *Config) { c.Words = []string{"*"} }}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.ok(auth("bob:pw"))
		c.ok(multi(opMulti, create("/open", znode.Ephemeral), encode(opCreate, "/hidden", "", creatorACL, znode.Ephemeral)))
		c.ok(watching(opGetData, "/open"))
		c.ok(watching(opGetData, "/hidden"))
		synctest.Wait() // A response is counted after it has been sent.
		const version = `Zookeeper version: 3\.9\.3-holt, built on \d\d/\d\d/\d{4} \d\d:\d\d UTC\n`
		// The client keeps pinging, and the response to a ping may be waiting for the session's renewal.
		const summary = `Latency min/avg/max: \d+/[\d.]+/\d+\nReceived: \d+\nSent: \d+\nConnections: \d\nOutstanding: [01]\nZxid: 0x2\nMode: leader\nNode count: 3\n`
		for word, pattern := range map[string]string{
			"ruok": `imok`,
			"isro": `rw`,
			"srvr": version + summary,
			"stat": version + `Clients:\n /192.0.2.1:0\[1\]\(queued=[01],recved=\d+,sent=\d+\)\n\n` + summary,
			"cons": ` /192.0.2.1:0\[1\]\(queued=[01],recved=\d+,sent=\d+,sid=0x1,est=\d+,to=6000,lzxid=0x2\)\n\n`,
			"mntr": `zk_version\t3.9.3-holt.*\nzk_server_state\tleader\n(zk_\w+\t[\d.]+\n)+zk_watch_count\t2\nzk_ephemerals_count\t2\n(zk_\w+\t\d+\n)+` +
				`zk_synced_followers\t2\n(zk_\w+\t\d+\n)+`,
			"conf": `clientPort=2181\n(\w+=\d+\n)+minSessionTimeout=2000\nmaxSessionTimeout=3600000\nserverId=1\n`,
			"envi": `Environment:\nzookeeper.version=3.9.3-holt.*\nholt.version=test\n(.+=.+\n)+`,
			"wchs": `1 connections watching 2 paths\nTotal watches:2\n`,
			"wchc": `0x1\n\t/open\n\n`,
			"wchp": `/open\n\t0x1\n\n`,
			"dump": `ephemeral nodes dump:\nSessions with Ephemerals \(1\):\n0x1:\n\t/open\n\n`,
			"kill": `kill is not executed because it is not in the whitelist.\n`,
		} {
			if got := cluster.word(0, word); !regexp.MustCompile("^" + pattern + "$").MatchString(got) {
				t.Errorf("%s: got %q, want %s", word, got, pattern)
			}
		}
	})
}

func TestTheDefaultWordsRevealNoPathsAndReportAMissingLeader(t *testing.T) {
	withCluster(t, threeMembers, func(t *testing.T, cluster *testCluster) {
		for _, word := range []string{"stat", "cons", "dump", "wchs", "wchc", "wchp"} {
			want(t, word, cluster.word(0, word), fmt.Sprintf("%s is not executed because it is not in the whitelist.\n", word))
		}
		cluster.Isolate(0)
		time.Sleep(5 * time.Second)
		want(t, "ruok", cluster.word(0, "ruok"), "imok")
		want(t, "srvr", cluster.word(0, "srvr"), "This ZooKeeper instance is not currently serving requests\n")
	})
}
