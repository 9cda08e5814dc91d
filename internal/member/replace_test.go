package member

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/wire"
)

// With HOLT_REPLACE, a process demotes the old member and registers its own address only after that member has been
// unreachable for ten seconds while there is a leader. If the old member responds, the replacement fails and undoes any
// demotion. Each expected change is a time, a Raft address and whether the member votes.
func TestReplacementChangesOnlyADeadMember(t *testing.T) {
	const never = time.Hour
	for _, tt := range []struct {
		name              string
		voter             bool
		leaderAt, aliveAt time.Duration
		changes, failure  string
	}{
		{"dead voter", true, 0, never, "10s old false, 11s new true", ""},
		{"interrupted earlier", false, 0, never, "10s new true", ""},
		{"late leader", true, 30 * time.Second, never, "40s old false, 41s new true", ""},
		{"no leader", true, never, never, "", "stopped"},
		{"running", true, 0, 0, "", "still running"},
		{"restarting", true, 0, 9 * time.Second, "", "still running"},
		{"its return restores the quorum", true, 30 * time.Second, 30 * time.Second, "", "still running"},
		{"returns after its demotion", true, 0, 11 * time.Second, "10s old false, 11s old true", "still running"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, old := time.Now(), wire.Member{ID: "m3", RaftAddr: "old", Voter: tt.voter}
				var changes []string
				r := replacement{self: wire.NewMember{ID: "m3", RaftAddr: "new", Voter: new(true)}, log: slog.New(slog.DiscardHandler)}
				r.survey = func(context.Context) []*wire.ClusterReport {
					report := &wire.ClusterReport{Name: "m1", Members: []wire.MemberReport{{Member: old, Reachable: time.Since(began) >= tt.aliveAt}}}
					if time.Since(began) >= tt.leaderAt {
						report.Leader = "m1"
					}
					return []*wire.ClusterReport{report}
				}
				r.lookUp = func(context.Context) (string, error) { return old.RaftAddr, nil }
				r.change = func(_ context.Context, to wire.NewMember) error {
					changes, old.Voter = append(changes, fmt.Sprintf("%v %s %v", time.Since(began), to.RaftAddr, *to.Voter)), false
					old.RaftAddr = to.RaftAddr
					return nil
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				err := r.run(ctx)
				if (err == nil) != (tt.failure == "") || err != nil && !strings.Contains(err.Error(), tt.failure) {
					t.Errorf("run() = %v, want an error with %q, or nil if that is empty", err, tt.failure)
				}
				if got := strings.Join(changes, ", "); got != tt.changes {
					t.Errorf("got the changes %q, want %q", got, tt.changes)
				}
			})
		})
	}
}

// When two processes try to replace the same member, one gives up instead of evicting the other. It proceeds only if
// the other one never starts serving.
func TestAReplacementYieldsToAnotherOne(t *testing.T) {
	for name, tt := range map[string]struct {
		// The other process registers its address at registersAt, and serves from servesAt.
		registersAt, servesAt time.Duration
		changes, failure      string
	}{
		"while it waits":         {7 * time.Second, 10 * time.Second, "", "still running"},
		"before its demotion":    {14 * time.Second, 16 * time.Second, "", "still running"},
		"after its demotion":     {17 * time.Second, 19 * time.Second, "15s old false", "still running"},
		"after its registration": {19500 * time.Millisecond, 22 * time.Second, "15s old false, 19s new true", "still running"},
		"after a slow change":    {21 * time.Second, 26 * time.Second, "15s old false, 19s new true", "still running"},
		"and then fails":         {19500 * time.Millisecond, time.Hour, "15s old false, 19s new true, 39s new true", ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, record, registered := time.Now(), wire.Member{ID: "m3", RaftAddr: "old", Voter: true}, false
				var changes []string
				r := replacement{self: wire.NewMember{ID: "m3", RaftAddr: "new", Voter: new(true)}, log: slog.New(slog.DiscardHandler)}
				current := func() wire.Member {
					if !registered && time.Since(began) >= tt.registersAt {
						record.RaftAddr, record.Voter, registered = "other", false, true
					}
					return record
				}
				r.lookUp = func(context.Context) (string, error) { return current().RaftAddr, nil }
				r.survey = func(context.Context) []*wire.ClusterReport {
					member := wire.MemberReport{Member: current()}
					member.Reachable = member.RaftAddr == "other" && time.Since(began) >= tt.servesAt
					time.Sleep(surveyTimeout) // The dead member does not respond, so the report is old when the survey ends.
					return []*wire.ClusterReport{{Name: "m1", Leader: "m1", Members: []wire.MemberReport{member}}}
				}
				r.change = func(_ context.Context, to wire.NewMember) error {
					changes = append(changes, fmt.Sprintf("%v %s %v", time.Since(began), to.RaftAddr, *to.Voter))
					record.RaftAddr, record.Voter = to.RaftAddr, false
					return nil
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if err := r.run(ctx); (err == nil) != (tt.failure == "") || err != nil && !strings.Contains(err.Error(), tt.failure) {
					t.Errorf("run() = %v, want an error with %q, or nil if that is empty", err, tt.failure)
				}
				if got := strings.Join(changes, ", "); got != tt.changes {
					t.Errorf("got the changes %q, want %q", got, tt.changes)
				}
			})
		})
	}
}

// With HOLT_REPLACE and a TLS certificate, the http URLs in HOLT_CLUSTER become https, both for this member and for
// those that it contacts.
func TestAReplacementWithTLSUsesHTTPSForTheHTTPURLsOfTheMemberList(t *testing.T) {
	c := Config{Replace: true, TLSCert: "m1.crt", RaftAddr: ":7071", HTTPAddr: ":7070", Cluster: "m1=h1:7071=http://h1:7070,m2=h2:7071=http://h2:7070"}
	if got := fmt.Sprint(c.advertised("m1"), c.joinURLs("m1")); got != "{m1 h1:7071 https://h1:7070} [https://h2:7070]" {
		t.Errorf("the advertised member and the join URLs are %s, want https URLs for h1 and h2", got)
	}
}
