package main

import (
	"regexp"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/raftfsm/znode"
)

// matches reports whether s equals want, or matches it in full as a regular expression.
func matches(want, s string) bool {
	return s == want || regexp.MustCompile(`\A(?:`+want+`)\z`).MatchString(s)
}

func TestStatusOfAHealthyClusterSucceedsAndPrintsATableOrJSON(t *testing.T) {
	s := serve(t)
	s.Node.Fail(apitest.Faults{
		Others: []httpapi.Member{{ID: "n2", Voter: true}, {ID: "watcher", Observer: true}, {ID: "new", Observer: true}},
		Reports: map[string]httpapi.Report{
			"n2": {Ready: true, Zxid: 3, Version: "v2", UptimeMs: 90_061_000, DiskFree: 3 << 29}, "watcher": {Ready: true, Zxid: 3},
			"new": {Ready: true, Zxid: 2},
		},
	})
	exit, out, err := holt(t.Context(), "", "status")
	want := "leader n1, term 1, zxid 3; 2 of 2 voters reachable, quorum is 2; according to member n1\n" +
		"MEMBER +ROLE +STATE +ZXID +LAG +ZNODES +SESSIONS +STREAMS +DISK FREE +LOG COMPACTED +VERSION +UP\n" +
		`n1 +leader +ready +3 +0 +4 +2 +3 +1.0 GiB +\d+[dhms]\d*[hms]? ago +test +0s` + "\n" +
		`n2 +follower +ready +3 +0 +0 +0 +0 +1.5 GiB +never +v2 +1d1h` + "\n" +
		`watcher +observer +ready +3 +0 +.*` + "\n" + `new +observer +ready +2 +1 +.*` + "\n" + "cluster version 14\n"
	if exit != 0 || err != "" || !matches(want, out) {
		t.Errorf("exit status %d, stderr %q, printed\n%s\nwant 0 and\n%s", exit, err, out, want)
	}
	if exit, out, err := holt(t.Context(), "", "status", "--json"); exit != 0 || err != "" || !strings.HasPrefix(out, `{"name":"n1","cluster_id":"c1",`) {
		t.Errorf("holt status --json: exit status %d, stderr %q, printed\n%s\nwant 0 and the report as JSON", exit, err, out)
	}
}

func TestStatusShowsTheSizeOfTheHistory(t *testing.T) {
	serve(t).Node.SetSettings(znode.Settings{QuotaBytes: 1 << 30, HistoryBytes: 1 << 20})
	holt(t.Context(), "", "set", "/large", strings.Repeat("x", 900))
	holt(t.Context(), "", "rm", "/large")
	if _, out, _ := holt(t.Context(), "", "status"); !matches(`(?s).*history size 1\.\d KiB .*`, out) {
		t.Errorf("holt status printed\n%s\nwant a history size between 1 and 2 KiB", out)
	}
}

func TestStatusReportsAMissingLeaderAndAnUnreachableMember(t *testing.T) {
	s := serve(t)
	s.Node.Fail(apitest.Faults{NoLeader: true, Others: []httpapi.Member{{ID: "n2", RaftAddr: "old:7071", Voter: true}}})
	exit, out, err := holt(t.Context(), "", "status")
	if exit != cli.ExitFailed || err != "holt status: there is no leader; "+
		"member n1 cannot reach n2 at old:7071, so its writes fail: start the members that are down or, if they have moved, see 'holt readdress --help'\n" ||
		!strings.Contains(out, "n2      follower  no answer  -") {
		t.Errorf("exit status %d, stderr %q, printed\n%s\nwant 1, no leader, an unreachable n2 and advice to start or readdress it", exit, err, out)
	}
}
