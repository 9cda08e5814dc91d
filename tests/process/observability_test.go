package process

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// sum returns the total of a metric over all members.
func sum(t *testing.T, c *harness.Cluster, name string) (total float64) {
	t.Helper()
	for _, m := range c.Members {
		v, ok := samples(t, m)[name]
		if !ok {
			t.Fatalf("%s does not export %s", m.Name, name)
		}
		total += v
	}
	return total
}

// After a known series of requests, the metrics count the applied, refused and forwarded writes, a session's opening,
// renewal and closing, and a watch stream with its messages. Each member also reports its peers, leader, readiness and
// log size.
func TestMetricsCountWritesSessionsAndStreams(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	follower := c.Followers()[0]
	elections := follower.Metric("holt_raft_elections_total")
	done, forwarded := sum(t, c, `holt_writes_total{outcome="done"}`), samples(t, follower)["holt_forwarded_commands_total"]
	f := c.Follow(0, "/v1/watch/a").Open()
	for range 5 {
		if _, err := follower.Client().Put(t.Context(), "/a", []byte("x"), client.Any()); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := follower.Client().Create(t.Context(), "/a", nil, client.Persistent); err == nil {
		t.Fatal("Create() of an existing znode succeeded, want an error")
	}
	status, body := sendOnce(t, http.MethodPost, follower.URL+"/v1/sessions", "", "")
	if status != http.StatusCreated {
		t.Fatalf("opening a session returned %d %s, want 201", status, body)
	}
	var session struct{ ID string }
	if err := json.Unmarshal([]byte(body), &session); err != nil {
		t.Fatal(err)
	}
	if status, body := sendOnce(t, http.MethodPost, follower.URL+"/v1/sessions/"+session.ID+"/keepalive", "", ""); status != http.StatusOK {
		t.Fatalf("the keepalive returned %d %s, want 200", status, body)
	}
	if status, body := sendOnce(t, http.MethodDelete, follower.URL+"/v1/sessions/"+session.ID, "", ""); status != http.StatusNoContent {
		t.Fatalf("closing the session returned %d %s, want 204", status, body)
	}
	f.Await(harness.SettleTime, "the last change", hasEvent("NodeDataChanged", "/a"))
	if n := sum(t, c, `holt_writes_total{outcome="done"}`) - done; n != 7 {
		t.Errorf("the metrics count %v applied writes, want 7", n)
	}
	if n := sum(t, c, `holt_writes_total{outcome="refused"}`); n != 1 {
		t.Errorf("the metrics count %v refused writes, want 1", n)
	}
	// On a busy machine, the follower may have won an election, after which it has nothing to forward.
	after := samples(t, follower)
	if n := after["holt_forwarded_commands_total"] - forwarded; n < 8 && after["holt_raft_elections_total"] == elections {
		t.Errorf("the metrics count %v forwarded commands, want at least 8", n)
	}
	if n := sum(t, c, "holt_session_renewals_total"); n != 1 {
		t.Errorf("the metrics count %v renewals, want 1", n)
	}
	harness.Eventually(t, harness.SettleTime, "every member has counted the opened and closed session", func() bool {
		return sum(t, c, "holt_sessions_opened_total") == 3 && sum(t, c, `holt_sessions_ended_total{reason="closed"}`) == 3
	})
	harness.Eventually(t, harness.SettleTime, "one stream is open", func() bool { // The client replaces a stream that stays idle.
		return sum(t, c, `holt_event_streams{of="paths"}`) == 1
	})
	if messages := sum(t, c, "holt_event_stream_messages_total"); messages < 1 {
		t.Errorf("the metrics count %v stream messages, want at least 1", messages)
	}
	for _, m := range c.Members {
		// Two followers can be ready before they have connected to each other.
		harness.Eventually(t, harness.SettleTime, m.Name+" is connected to both peers", func() bool { return m.Metric("holt_peers_connected") == 2 })
		now := samples(t, m)
		for name, want := range map[string]float64{"holt_members": 3, "holt_voters": 3, "holt_raft_has_leader": 1, "holt_ready": 1} {
			if now[name] != want {
				t.Errorf("%s: %s is %v, want %v", m.Name, name, now[name], want)
			}
		}
		if now["holt_log_file_bytes"] == 0 || now["holt_log_entries"] == 0 || now["holt_apply_duration_seconds_count"] == 0 || now["holt_raft_leader_changes_total"] == 0 {
			t.Errorf("%s reports zero for its log size, log entries, applies or leader changes: %v", m.Name, now)
		}
	}
}

// logEntries returns the decoded lines of a member's JSON log that have the given message.
func logEntries(t *testing.T, m *harness.Member, message string) (out []map[string]any) {
	t.Helper()
	for line := range strings.Lines(m.Log.String()) {
		var l map[string]any
		if json.Unmarshal([]byte(line), &l) == nil && l["msg"] == message {
			out = append(out, l)
		}
	}
	return out
}

// An operator can trace a request ID through the logs. The receiving member logs its zxid and proposal number, and the
// leader logs the Raft entry with that proposal. No log contains the data or the idempotency key.
func TestARequestIsFoundInTheLogsOfTheMembers(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_LOG_FORMAT": "json", "HOLT_LOG_LEVEL": "debug", "HOLT_ACCESS_LOG": "true"}).Start()
	follower, leader := c.Followers()[0], c.Leader()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, follower.URL+"/v1/znodes/a", strings.NewReader("topsecret"))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Request-Id", "ticket-4711")
	r.Header.Set("Idempotency-Key", "topsecret")
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	if res.StatusCode != http.StatusCreated || res.Header.Get("X-Request-Id") != "ticket-4711" {
		t.Fatalf("the PUT returned %s %v, want 201 with the same X-Request-Id", res.Status, res.Header)
	}
	find := func(m *harness.Member, message string, matches func(map[string]any) bool) (found map[string]any) {
		t.Helper()
		harness.Eventually(t, harness.SettleTime, m.Name+" has logged the "+message, func() bool {
			for _, l := range logEntries(t, m, message) {
				if matches(l) {
					found = l
				}
			}
			return found != nil
		})
		return found
	}
	request := find(follower, "request", func(l map[string]any) bool { return l["request_id"] == "ticket-4711" })
	if request["level"] != "INFO" || request["status"] != 201.0 || request["route"] != "/v1/znodes/*" || request["method"] != "PUT" {
		t.Errorf("the request was logged as %v, want level INFO, status 201, the route and the method", request)
	}
	proposal := find(follower, "proposal", func(l map[string]any) bool { return l["zxid"] == request["zxid"] })
	entry := find(leader, "entry", func(l map[string]any) bool {
		all, _ := l["from"].([]any)
		for _, one := range all {
			origin, seqs, _ := strings.Cut(one.(string), ":")
			var first, last float64
			if _, err := fmt.Sscanf(seqs, "%f-%f", &first, &last); err != nil {
				t.Fatalf("parsing the proposal range in %v: %v", l, err)
			}
			if seq := proposal["seq"].(float64); origin == proposal["origin"] && first <= seq && seq <= last {
				return true
			}
		}
		return false
	})
	if entry["index"] == nil || entry["term"] == nil {
		t.Errorf("the Raft entry was logged as %v, want an index and a term", entry)
	}
	for _, m := range c.Members {
		if m.Log.Has("topsecret") {
			t.Errorf("the log of %s contains the znode's data or the idempotency key, want neither", m.Name)
		}
	}
}
