package process

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/tier"
)

// awaitTimeline waits until a member's timeline has an entry that contains each of the texts, and returns it.
func awaitTimeline(t *testing.T, m *harness.Member, texts ...string) (timeline wire.Timeline) {
	t.Helper()
	harness.EventuallyObserved(t, harness.SettleTime, "the timeline has "+strings.Join(texts, ", "), func() (any, bool) {
		status, body := sendAsUser(t, m, "root", "root", "GET", "/v1/diagnosis/timeline", "")
		missing := slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(body, text) })
		return fmt.Sprintf("status %d: %s", status, body), status == http.StatusOK && !missing && json.Unmarshal([]byte(body), &timeline) == nil
	})
	return timeline
}

// An ordinary user and an anonymous caller may not read the diagnosis timeline, which names another team's files and
// sessions. The user may read the load samples, which name neither. The monitor group may read the timeline, and only
// the superuser's cluster report contains may_administer.
func TestTheTimelineAndTheSamplesTellATeamNothingAboutOthers(t *testing.T) {
	t.Parallel()
	backups := filepath.Join(t.TempDir(), "payroll-backups")
	c := bin.NewCluster(t, 1, harness.Env{"HOLT_SUPER": rootDigest, "HOLT_MONITOR_GROUP": "oncall", "HOLT_BACKUP_DIR": backups, "HOLT_BACKUP_EVERY": "1s"}).Start()
	m := c.Members[0]
	o := newOnCall(t, m)
	o.awaitSuccess("echo secret >team.pw && holt user add searcher --group search --new-password-file team.pw")
	o.awaitSuccess("holt user add pager --group oncall --new-password-file team.pw")
	o.awaitSuccess("holt set --parents /payroll/key value && holt policy set /payroll group:pay:cdrwa")
	if status, body := sendAsUser(t, m, "root", "root", "POST", "/v1/sessions?timeout=2s&name=payroll-job", ""); status != http.StatusCreated {
		t.Fatalf("opening a session returned %d %s, want 201", status, body)
	}
	awaitTimeline(t, m, "a started", "a became the leader", "scheduled backup", "payroll-backups", "1 session expired")

	for _, tc := range []struct {
		user, target string
		status       int
		mentions     bool // whether the response names anything of the other team
	}{
		{"pager", "/v1/diagnosis/timeline", http.StatusOK, true},
		{"searcher", "/v1/diagnosis/timeline", http.StatusForbidden, false},
		{"searcher", "/v1/cluster/samples", http.StatusOK, false},
	} {
		status, body := sendAsUser(t, m, tc.user, "secret", "GET", tc.target, "")
		if status != tc.status || strings.Contains(body, "pay") != tc.mentions {
			t.Errorf("%s gives %s the status %d, want %d (with the other team's names: %t): %.500s", tc.target, tc.user, status, tc.status, tc.mentions, body)
		}
	}
	if status := m.Status("/v1/diagnosis/timeline"); status == http.StatusOK {
		t.Error("an anonymous request for the timeline returned 200, want a refusal")
	}
	for user, password := range map[string]string{"root": "root", "pager": "secret", "searcher": "secret"} {
		if _, body := sendAsUser(t, m, user, password, "GET", "/v1/cluster?verbose=true", ""); strings.Contains(body, "may_administer") != (user == "root") {
			t.Errorf("the report for %s is %s, want may_administer only for root", user, body)
		}
	}
}

func TestWithoutASuperuserTheTimelineHidesFileNamesOnceAnACLIsSet(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	backups := filepath.Join(t.TempDir(), "payroll-backups")
	m := bin.NewCluster(t, 1, harness.Env{"HOLT_BACKUP_DIR": backups, "HOLT_BACKUP_EVERY": "1s"}).Start().Members[0]
	o := newOnCall(t, m)
	awaitTimeline(t, m, "payroll-backups")
	if err := os.Rename(backups, backups+".gone"); err != nil {
		t.Fatal(err)
	}
	write(t, backups, nil) // A file takes the place of the directory.
	o.must("holt set --acl digest:" + rootDigest + ":cdrwa /payroll x")
	for _, e := range awaitTimeline(t, m, "failed on a").Entries {
		if strings.Contains(e.Summary, "payroll") {
			t.Errorf("after an ACL was set, the timeline has the entry %q, want no file names", e.Summary)
		}
	}
}
