package statefulset

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/httpapi/wire"
	"holt/raftfsm"
)

func replicas(voters, observers int) Replicas {
	return Replicas{Set{"holt", voters}, Set{"holt-observer", observers}}
}

func member(name string) wire.Member {
	return wire.Member{ID: name, RaftAddr: name + ".holt:7071", URL: "https://" + name + ".holt:7070"}
}

// ReadFile parses one or two NAME=COUNT entries, for the voters and the observers, also with a byte order mark, CRLF or
// UTF-16. It rejects malformed entries, counts outside the cluster's limits, a repeated name and an oversized file.
func TestReadFileParsesReplicaCountsOrReportsAnError(t *testing.T) {
	for _, tt := range []struct{ text, want string }{
		{"holt=3\nholt-observer=0\n", "holt=3 holt-observer=0"},
		{"\uFEFFholt=3\r\n\r\n  o=2", "holt=3 o=2"},
		{"\xff\xfeh\x00=\x001\x00", "h=1"},
		{"\xfe\xff\x00h\x00=\x001", "h=1"},
		{"holt=3\ro=2\r", "holt=3 o=2"},
		{"", "expected NAME=COUNT"},
		{"a=1 b=1 c=1", "expected NAME=COUNT"},
		{"holt=-1", "such as holt=3"},
		{"holt.a=3", "such as holt=3"},
		{"holt=0", "1 to 9 voters"},
		{fmt.Sprint("holt=", raftfsm.MaxVoters), "holt=9"},
		{fmt.Sprint("holt=", raftfsm.MaxVoters+1), "1 to 9 voters"},
		{fmt.Sprint("holt=1 o=", raftfsm.MaxMembers-1), "holt=1 o=62"},
		{fmt.Sprint("holt=1 o=", raftfsm.MaxMembers), "at most 63"},
		{"holt=3 holt=1", "separate StatefulSets"},
		{"holt=3" + strings.Repeat(" ", maxFileBytes), "larger than"},
	} {
		path := filepath.Join(t.TempDir(), "replicas")
		if err := os.WriteFile(path, []byte(tt.text), 0o600); err != nil {
			t.Fatal(err)
		}
		r, err := ReadFile(path)
		if err == nil && r.String() != tt.want || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("ReadFile(%.40q) = %v, %v, want %q", tt.text, r, err, tt.want)
		}
	}
}

// CheckPod accepts a member whose name is that of the voters' or observers' StatefulSet followed by an ordinal. It
// rejects other names, and a Raft address or URL whose host is not that pod.
func TestCheckPodAcceptsOnlyNamesAndAddressesOfPods(t *testing.T) {
	for m, valid := range map[wire.Member]bool{
		member("holt-0"): true, member("holt-12"): true, member("holt-observer-3"): true,
		member("holt"): false, member("holt-01"): false, member("holt--1"): false, member("7"): false, member("holt-x-1"): false,
		{ID: "holt-1", RaftAddr: "holt-10.holt:7071", URL: "http://holt-1.holt:7070"}: false,
		{ID: "holt-1", RaftAddr: "holt-1.holt:7071", URL: "http://holt-client:7070"}:  false,
	} {
		if err := replicas(3, 0).CheckPod(m); (err == nil) != valid {
			t.Errorf("CheckPod(%+v) = %v, want valid = %v", m, err, valid)
		}
	}
}
