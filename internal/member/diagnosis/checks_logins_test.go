package diagnosis

import (
	"strings"
	"testing"
	"time"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// A recently used token gives a token_expiry finding near its end: a warning for a 90-day token with 13 days left, and
// an info for a one-hour token with 10 minutes left. The warning stays after the expiry. Idle tokens give none. Only the
// detailed findings name the user.
func TestTokensInUseAreReportedShortlyBeforeTheyExpire(t *testing.T) {
	const day = 24 * time.Hour
	super, err := acl.NewWho(acl.ID{Scheme: acl.Super})
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		life, left, idle time.Duration
		want             string
	}{
		{90 * day, 13 * day, time.Hour, "warning token_expiry"},
		{90 * day, 15 * day, time.Hour, ""},
		{90 * day, 13 * day, 2 * day, ""},
		{90 * day, -time.Minute, time.Hour, "warning token_expiry"},
		{90 * day, -2 * day, 2 * day, ""},
		{time.Hour, -time.Minute, 2 * time.Minute, ""},
		{time.Hour, 10 * time.Minute, 0, "info token_expiry"},
		{time.Hour, 20 * time.Minute, 0, ""},
	} {
		machine := znode.NewMachine()
		machine.SetRules(znode.NewestRules)
		end := healthy(machine).Now.Add(tt.left)
		token := znode.Token{Hash: znode.TokenHash{1}, Created: end.Add(-tt.life).UnixMilli(), Expires: end.UnixMilli()}
		for _, change := range []znode.AccountChange{{Action: znode.SetUser, User: "billing"}, {Action: znode.CreateToken, User: "billing", Token: token}} {
			machine.Apply(&znode.Txn{Who: super, Ops: []znode.Op{change.Op()}})
		}
		e := healthy(machine)
		e.State.Accounts.Get("billing").Tokens[0].LastUsed = e.Now.Add(-tt.idle).UnixMilli()
		if got, _, _ := strings.Cut(describe(e, true), ":"); got != tt.want || strings.Contains(describe(e, false), "billing") {
			t.Errorf("%+v: got the finding %q, and without details %q; want %q, with the user only in the details", tt, got, describe(e, false), tt.want)
		}
	}
}

// A failed_logins finding appears once enough logins have failed over at least minFailingTime, and disappears after
// they stop. Only the detailed findings name the user.
func TestLoginsAreReportedWhileTheyKeepFailing(t *testing.T) {
	e := healthy(znode.NewMachine())
	r := NewRecorder(func() time.Time { return e.Now })
	check := func(want string) {
		t.Helper()
		e.Members[0].Facts.FailedLogins = r.Facts(0).FailedLogins
		if got := describe(e, true); got != want || strings.Contains(describe(e, false), "shop") {
			t.Errorf("findings = %q, and without details %q; want %q, with the user only in the details", got, describe(e, false), want)
		}
	}
	for range minFailedLogins {
		r.LoginFailed("shop")
	}
	check("")
	e.Now = e.Now.Add(minFailingTime)
	r.LoginFailed("")
	check("info failed_logins: logins keep failing on m1, 11 times so far: among them those of shop")
	e.Now = e.Now.Add(2 * loginMemory)
	check("")
}
