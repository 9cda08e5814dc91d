package member

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/znode"
)

// expiryScene has sessions with locks, and collects what a reporter says about them.
type expiryScene struct {
	machine  *znode.Machine
	reporter *expiryReporter
	log      bytes.Buffer
	timeline []string
}

func newExpiryScene() *expiryScene {
	s := &expiryScene{machine: znode.NewMachine()}
	s.machine.SetRules(znode.NewestRules)
	s.reporter = &expiryReporter{
		log:       slog.New(slog.NewTextHandler(&s.log, nil)),
		lostLocks: func(_ uint64, detail string) { s.timeline = append(s.timeline, detail) },
	}
	return s
}

// open opens a session that queues for the given exclusive locks.
func (s *expiryScene) open(name string, locks ...string) *znode.Session {
	var key znode.SessionKey
	copy(key[:], name)
	open := znode.Op{Kind: znode.OpenSession, Session: &znode.SessionOp{Key: key, Timeout: 10_000, Label: znode.Label{Name: name, From: "10.0.0.7"}}}
	session := s.machine.Apply(&znode.Txn{Ops: []znode.Op{open}}).Ops[0].Session
	for _, lock := range locks {
		entry := znode.QueueOp(znode.Prefix(znode.MustPath(lock+"/"+session.Owner.String()+"-lock-")), "secret data")
		s.machine.Apply(&znode.Txn{Ops: []znode.Op{entry}, Session: &key})
	}
	return session
}

func (s *expiryScene) expire(session *znode.Session) {
	s.reporter.report(s.machine.State(), session, 1)
}

func TestAnExpiryNamesTheLocksThatItsSessionHeld(t *testing.T) {
	s := newExpiryScene()
	long := "/a" + strings.Repeat("x", 2*maxNamedPathBytes)
	holder := s.open("deploy-7", long, "/b", "/c", "/d", "/e")
	s.expire(s.open("waiter-9", "/b"))
	s.expire(holder)
	want := fmt.Sprintf(`%s name="deploy-7" user="" from=10.0.0.7 held %s..., /b, /c, and 2 more`, holder.Owner, long[:maxNamedPathBytes])
	if len(s.timeline) != 1 || s.timeline[0] != want {
		t.Errorf("the timeline has %q, want only %q", s.timeline, want)
	}
	lines := strings.Split(s.log.String(), "\n")
	if !strings.Contains(lines[0], "waiter-9") || strings.Contains(lines[0], "locks") || !strings.Contains(lines[1], "/b, /c, and 2 more") {
		t.Errorf("the log has %q, want the waiter without locks, and the holder with them", lines)
	}
	if strings.Contains(s.log.String(), "secret") {
		t.Errorf("the log shows the data of an entry: %s", &s.log)
	}
}

func TestAStormOfExpiriesIsReportedWithinItsBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newExpiryScene()
		for i := range 3 * expiriesPerMinute {
			s.expire(s.open(fmt.Sprint("idle-", i)))
		}
		for i := range 3 * expiriesPerMinute { // The idle sessions have not used up the budget of the holders.
			s.expire(s.open(fmt.Sprint("holder-", i), fmt.Sprint("/lock-", i)))
		}
		if lines := strings.Count(s.log.String(), "\n"); lines != 2*(expiriesPerMinute+1) || len(s.timeline) != expiriesPerMinute+1 {
			t.Errorf("the log has %d lines and the timeline %d entries, want each budget and a note", lines, len(s.timeline))
		}
		time.Sleep(time.Minute)
		s.expire(s.open("later", "/later"))
		if last := s.timeline[len(s.timeline)-1]; !strings.HasSuffix(last, "held /later") {
			t.Errorf("after a minute, the last entry is %q, want that of /later", last)
		}
	})
}
