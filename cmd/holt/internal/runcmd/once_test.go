package runcmd

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
)

// Two calls on one host can open their sessions in the same millisecond. If one of them starts the job and dies, the other
// must not give that turn back after its own transaction has failed.
func TestOnceGivesBackOnlyItsOwnTurn(t *testing.T) {
	server := clienttest.New()
	t.Cleanup(server.Close)
	server.Node.SetTime(time.Hour.Milliseconds())
	c, err := client.New(client.Config{Endpoints: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	open := func() *client.Session {
		s, err := c.OpenSession(t.Context(), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	cmd := &Once{Path: "/job", Every: new(time.Hour)}
	claim := func(s *client.Session) error {
		defer cli.CloseSession(t.Context(), s)
		_, err := cmd.claimPeriod(t.Context(), c, s, &cli.Console{Err: t.Output()})
		return err
	}
	loser, winner := open(), open()
	server.Before(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/txn" || r.Header.Get("Holt-Session") != string(loser.ID) {
			return
		}
		if err := claim(winner); err != nil {
			t.Errorf("the first transaction failed: %v", err)
		}
		_ = cli.CloseSession(t.Context(), loser)
	})
	if claim(loser) == nil {
		t.Fatal("a call whose session had ended got the turn")
	}
	if claim(open()) == nil {
		t.Error("a later call got a second turn in the same period")
	}
}

// Monitors parse the start of a running job, and many parsers accept no more than milliseconds.
func TestRecordOfARunningJobHasItsStartInMilliseconds(t *testing.T) {
	record := runRecord{Start: time.UnixMilli(1234).UTC(), zxid: 567891}
	if got, want := string(record.encode()), `"start":"1970-01-01T00:00:01.234Z"`; !strings.Contains(got, want) {
		t.Errorf("encode() = %s, want it to contain %s", got, want)
	}
}

// A call belongs to the last scheduled time, or to the next one if it is only slightly early, also around changes of
// daylight saving time. Invalid schedules are rejected.
func TestScheduleAssignsEachCallToOneTime(t *testing.T) {
	const nightly, berlin = "CRON_TZ=UTC 0 2 * * *", "CRON_TZ=Europe/Berlin "
	for _, test := range []struct{ name, schedule, call, want string }{
		{"on time", nightly, "2026-03-10 02:00:00", "2026-03-10 02:00:00"},
		{"late", nightly, "2026-03-10 12:00:00.5", "2026-03-10 02:00:00"},
		{"slightly early", nightly, "2026-03-11 01:59:58", "2026-03-11 02:00:00"},
		{"an hour early", nightly, "2026-03-11 01:00:00", "2026-03-10 02:00:00"},
		{"seconds, late", "*/10 * * * * *", "2026-03-10 02:00:08.9", "2026-03-10 02:00:00"},
		{"seconds, early", "*/10 * * * * *", "2026-03-10 02:00:09.5", "2026-03-10 02:00:10"},
		{"weekend", "CRON_TZ=UTC\t0 9 * * mon-fri", "2026-03-15 20:00:00", "2026-03-13 09:00:00"},
		{"date or weekday", "CRON_TZ=UTC 0 0 1 * 7", "2026-03-09 00:00:00", "2026-03-08 00:00:00"},
		{"leap day", "CRON_TZ=UTC 0 0 29 2 *", "2026-03-09 00:00:00", "2024-02-29 00:00:00"},
		{"time zone", berlin + "@daily", "2026-01-10 12:00:00", "2026-01-09 23:00:00"},
		{"skipped hour", berlin + "30 2 * * *", "2026-03-29 10:00:00", "2026-03-29 01:00:00"},
		{"skipped hour, when cron calls", berlin + "30 2 * * *", "2026-03-29 01:00:01", "2026-03-29 01:00:00"},
		{"repeated hour, first", berlin + "30 2 * * *", "2026-10-25 00:30:00", "2026-10-25 00:30:00"},
		{"repeated hour, second", berlin + "30 2 * * *", "2026-10-25 01:30:00", "2026-10-25 00:30:00"},
		{"last time before the repeated hour", berlin + "0,30 2 * * *", "2026-10-25 00:30:01", "2026-10-25 00:30:00"},
		{"retry before the repeated hour", berlin + "*/20 1-3 * * *", "2026-10-25 00:50:00", "2026-10-25 00:40:00"},
		{"repeated hour, hourly job", berlin + "30 * * * *", "2026-10-25 01:30:00", "2026-10-25 01:30:00"},
	} {
		var s schedule
		if err := s.UnmarshalText([]byte(test.schedule)); err != nil {
			t.Fatalf("%s: parsing the schedule: %v", test.name, err)
		}
		call, err := time.Parse(time.DateTime, test.call)
		if err != nil {
			t.Fatal(err)
		}
		if got := s.timeOf(call).Format(time.DateTime); got != test.want {
			t.Errorf("%s: a call at %s is for %s, want %s", test.name, test.call, got, test.want)
		}
	}
	for _, invalid := range []string{"", "0 2 * *", "61 * * * *", "0 0 30 2 *", "@every 1h", "@reboot", "CRON_TZ=Nowhere 0 2 * * *", "CRON_TZ=UTC"} {
		if err := new(schedule).UnmarshalText([]byte(invalid)); err == nil {
			t.Errorf("the schedule %q was accepted", invalid)
		}
	}
}

// If the CRON_TZ variable names a time zone that differs from the host's at any time of the year, checkZone advises
// adding it to the schedule, unless the schedule has its own zone.
func TestScheduleReportsADifferentZoneOfTheCrontab(t *testing.T) {
	winter := time.Date(2026, time.January, 10, 0, 0, 0, 0, time.UTC)
	for _, test := range []struct{ schedule, cronZone, want string }{
		{"0 2 * * *", "", ""},
		{"0 2 * * *", "Etc/UTC", ""},
		{"CRON_TZ=UTC 0 2 * * *", "Asia/Tokyo", ""},
		{"TZ=UTC 0 2 * * *", "Asia/Tokyo", ""},
		{"0  2 * * *", "Asia/Tokyo", "'CRON_TZ=Asia/Tokyo 0 2 * * *'"},
		{"@daily", ":Europe/London", "'CRON_TZ=Europe/London @daily'"}, // It differs only in summer.
		{"@daily", "JST-9", "'CRON_TZ=AREA/CITY @daily'"},
		{"@daily", "UTC0", ""},
		{"*/5 * * * *", "Asia/Kolkata", ""},
		{"17 * * * *", "JST-9", ""},
		{"@hourly", "Asia/Kolkata", ""},
		{"0 */1 * * *", "Asia/Kolkata", ""},
		{"0,10 * * * *", "Asia/Kolkata", "'CRON_TZ=Asia/Kolkata 0,10 * * * *'"},
		{"*/5 * * * 1", "Asia/Tokyo", "'CRON_TZ=Asia/Tokyo */5 * * * 1'"},
	} {
		var s schedule
		if err := s.UnmarshalText([]byte(test.schedule)); err != nil {
			t.Fatalf("UnmarshalText(%q) = %v, want nil", test.schedule, err)
		}
		s.spec.Location = time.UTC // in place of the host's zone
		err := s.checkZone(test.cronZone, winter)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%q: checkZone(%q) = %v, want the advice %q, or nil if that is empty", test.schedule, test.cronZone, err, test.want)
		}
	}
}
