package docker

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// verify stops the workload. It checks that the session survived, and that every member and stream has each acknowledged
// write exactly once.
func (s *workload) verify() {
	s.t.Helper()
	var status int
	harness.EventuallyObserved(s.t, harness.SettleTime, "reading the session returns 200 or 410", func() (any, bool) {
		status, _, _ = s.c.Members[0].Get("/v1/sessions/" + s.sessionID)
		return status, status == http.StatusOK || status == http.StatusGone
	})
	if status == http.StatusGone {
		s.t.Error("the session expired although it was being renewed")
	}
	for _, m := range s.c.Members { // The session expires soon after the workload has ended.
		if _, err := m.Client().Stat(s.t.Context(), s.root+"/alive", client.Linearizable); err != nil {
			s.t.Errorf("reading the session's ephemeral znode on %s failed: %v", m.Name, err)
		}
	}
	s.end()
	bytes := s.c.Equal()
	for _, m := range s.c.Members {
		s.verifyMember(m)
	}
	var paths []string
	for _, z := range s.created {
		paths = append(paths, z.path)
	}
	slices.Sort(paths)
	if twice := len(paths) - len(slices.Compact(slices.Clone(paths))); twice > 0 {
		s.t.Errorf("%d sequential znode names were acknowledged twice, want each name to be unique", twice)
	}
	for _, f := range s.streams {
		s.verifyStream(f)
	}
	s.t.Logf("%d znodes, %d increments, %d reads and %d renewals; all members have the same state of %d bytes", len(s.created),
		s.counted, s.reads, s.renewed, bytes)
}

// verifyMember checks the sequential znodes and the counter on one member.
func (s *workload) verifyMember(m *harness.Member) {
	s.t.Helper()
	c := m.Client()
	if _, err := c.Sync(s.t.Context()); err != nil {
		s.t.Fatalf("sync on %s: %v", m.Name, err)
	}
	stored, seen := map[string]string{}, map[string]bool{}
	for child, err := range c.AllChildren(s.t.Context(), s.root+"/log", client.ChildrenQuery{WithData: true}) {
		if err != nil {
			s.t.Fatalf("reading from %s: %v", m.Name, err)
		}
		if seen[string(child.Data)] {
			s.t.Errorf("%q was written twice, on %s", child.Data, m.Name)
		}
		stored[s.root+"/log/"+child.Name], seen[string(child.Data)] = string(child.Data), true
	}
	for _, z := range s.created {
		if got, ok := stored[z.path]; !ok || got != z.data {
			s.t.Errorf("%s was acknowledged with %q, but is %q (exists: %v) on %s", z.path, z.data, got, ok, m.Name)
		}
	}
	// Each writer, including the counter's, may have been stopped with one write in flight.
	if len(stored) > len(s.created)+writers {
		s.t.Errorf("found %d znodes on %s, want the %d acknowledged ones and at most one more per writer", len(stored), m.Name, len(s.created))
	}
	count, err := c.Get(s.t.Context(), s.root+"/count", client.Local)
	if err != nil || count.Stat.Version < s.counted || count.Stat.Version > s.counted+1 || string(count.Data) != strconv.FormatInt(count.Stat.Version, 10) {
		s.t.Errorf("after %d increments, the counter on %s is %v (error: %v), want that count or one more as both data and version",
			s.counted, m.Name, count, err)
	}
}

// verifyStream checks that a stream reported every creation once and in zxid order, across all its connections and
// without a reset.
func (s *workload) verifyStream(f *harness.Follower) {
	s.t.Helper()
	var last znode
	for _, z := range s.created {
		if len(z.zxid) > len(last.zxid) || len(z.zxid) == len(last.zxid) && z.zxid > last.zxid {
			last = z
		}
	}
	f.Await(harness.SettleTime, "the last znode", func(m harness.Message) bool { return strings.Contains(m.Data, `"`+last.path+`"`) })
	f.Stop()
	var position uint64
	at := map[string]string{} // path → zxid
	for _, m := range f.Messages() {
		var data struct {
			Zxid   uint64
			Reason string
			Events []struct{ Type, Path string }
		}
		if err := json.Unmarshal([]byte(m.Data), &data); err != nil {
			s.t.Fatalf("decoding the message %s: %v", m.Data, err)
		}
		if m.Event == "reset" {
			s.t.Errorf("the stream was reset with %s, want it to resume without a reset", m.Data)
		}
		if m.Event != "message" {
			continue
		}
		if data.Zxid <= position {
			s.t.Errorf("the stream sent zxid %d after %d, want increasing zxids", data.Zxid, position)
		}
		position = data.Zxid
		for _, e := range data.Events {
			if e.Type == "NodeCreated" {
				at[e.Path] = strconv.FormatUint(data.Zxid, 10)
			}
		}
	}
	for _, z := range s.created {
		if at[z.path] != z.zxid {
			s.t.Errorf("%s was created at zxid %s, but the stream reported it at %q", z.path, z.zxid, at[z.path])
		}
	}
	s.t.Logf("a stream of %d messages over %d connections: nothing missing, nothing twice", len(f.Messages()), len(f.Connections()))
}
