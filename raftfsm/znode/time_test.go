package znode

import (
	"errors"
	"fmt"
	"testing"
)

const rightTime, wrongTime = 1_800_000_000_000, rightTime + 30*24*QuietPause

// newFrozenRig returns a machine at wrongTime that has a TTL znode of one minute and a container that was just emptied.
func newFrozenRig(t *testing.T) *rig {
	r := rigWithTokens(t, TimeCorrectionRules)
	r.SetSettings(Settings{HistoryBytes: 1 << 20})
	r.at(rightTime - 1000).do(put("/a", "before"))
	r.at(wrongTime).do(put("/a", "during"), Op{Kind: Create, Path: path("/ttl"), Mode: PersistentWithTTL, TTL: 60_000},
		container("/c"), create("/c/child"), remove("/c/child"))
	r.recordUses(TokenUse{TokenHash{1}, wrongTime})
	r.open("ann")
	return r
}

// When CorrectTime or a restore moves the state's time back, TTLs and container linger times restart at the new time, and
// a token's last use is capped at it. The zxid still increases, and a persistent znode keeps its stat.
func TestLifetimesStartAgainWhenTheTimeIsSetBack(t *testing.T) {
	for name, correct := range map[string]func(*rig){
		"a correction": func(r *rig) { r.CorrectTime(rightTime) },
		"a restore": func(r *rig) {
			backup := r.State().Plain()
			r.Machine = NewMachine()
			r.SetRules(TimeCorrectionRules)
			r.at(rightTime).RestoreWithAccess(backup)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFrozenRig(t)
			frozen := r.State()
			correct(r)
			s := decode(t, r.encoded())
			if s.Time != rightTime || s.Zxid <= frozen.Zxid || s.ZxidBound(rightTime) < s.Zxid {
				t.Errorf("the time is %d at zxid %d, want %d at a zxid above %d and at most ZxidBound() = %d", s.Time, s.Zxid, rightTime, frozen.Zxid, s.ZxidBound(rightTime))
			}
			if got := s.Accounts.Get("ann").Tokens[0].LastUsed; got != rightTime {
				t.Errorf("the token was last used at %d, want %d", got, rightTime)
			}
			r.wantStat("/a", frozen.Tree.Get(path("/a")).Stat())
			r.wantReaped(rightTime + ContainerLinger - 1)
			r.wantReaped(rightTime+59_999, "/c")
			r.wantReaped(rightTime+60_000, "/ttl")
		})
	}
}

// After CorrectTime moves the time backward or forward, a write with an idempotency key is still replayed for exactly
// OutcomeTime.
func TestAnOutcomeKeepsItsLifetimeThroughCorrections(t *testing.T) {
	r := newFrozenRig(t)
	txn := transaction([]Op{put("/a", "once")})
	txn.Once = NewOnce("key", txn)
	wantReplayed := func(now int64, want bool) {
		t.Helper()
		r.Machine = FromState(decode(t, r.encoded()))
		if got := r.at(now).Apply(txn).Replayed; got != want {
			t.Fatalf("at %d, Replayed = %t, want %t", now, got, want)
		}
	}
	wantReplayed(wrongTime, false)
	r.CorrectTime(rightTime)
	wantReplayed(rightTime+OutcomeTime, true)
	wantReplayed(rightTime+OutcomeTime+1, false)

	wantReplayed(wrongTime, true) // The clocks jump forward again, and the retry precedes the correction.
	r.CorrectTime(wrongTime)
	wantReplayed(wrongTime+OutcomeTime, true)
	wantReplayed(wrongTime+OutcomeTime+1, false)
}

// After CorrectTime moves the time back, a read by time distinguishes writes before and after the correction. Even after
// many corrections, the times of a znode's changes never decrease or exceed the state's time.
func TestTheHistoryStaysOrderedWhenTheTimeIsSetBack(t *testing.T) {
	r := newFrozenRig(t)
	r.CorrectTime(rightTime)
	r.at(rightTime + 1000).do(put("/a", "after"))
	s := decode(t, r.encoded())
	for at, want := range map[int64]string{rightTime: "during", rightTime + 1000: "after", wrongTime: "after"} {
		tree, err := s.Past(Root, AtTime(at), Scope{Depth: -1})
		if err != nil {
			t.Fatalf("Past() at time %d failed: %v, want the tree of that time", at, err)
		}
		if got, hasTTL := tree.Get(path("/a")).Data(), tree.Get(path("/ttl")) != nil; got != want || hasTTL != (at >= rightTime) {
			t.Errorf("at %d, /a is %q and /ttl exists = %t, want %q and %t", at, got, hasTTL, want, at >= rightTime)
		}
	}

	for i := range int64(2 * maxSetbacks) {
		r.CorrectTime(wrongTime)
		r.do(put("/a", fmt.Sprint(i)))
		r.CorrectTime(rightTime + 2000 + i)
	}
	timeline, _ := decode(t, r.encoded()).Timeline(path("/a"))
	for i := 1; i < timeline.Len(); i++ {
		if previous, next := timeline.Change(i-1).Time, timeline.Change(i).Time; next < previous || next > r.time {
			t.Errorf("change %d has the time %d, want one from %d to %d", i, next, previous, r.time)
		}
	}
}

// clockStep lets some true time pass, sets the clock's error, and writes. A sleep passes without entries.
type clockStep struct{ slept, wrongBy int64 }

// After clock corrections, a read by time returns either the value at that true time or an UncertainTimeError. Each
// case also names how many of the latest writes must be readable without that error.
func TestAReadByTimeIsRightOrUncertain(t *testing.T) {
	const second, hour = 1000, QuietPause
	var daily []clockStep
	for range maxSetbacks + 4 {
		daily = append(daily, clockStep{0, -hour}, clockStep{}, clockStep{24 * hour, 0})
	}
	for name, tt := range map[string]struct {
		steps []clockStep
		// certain is the number of final writes that must be readable by their times.
		certain int
	}{
		"briefly behind":          {[]clockStep{{0, -8 * hour}, {0, -8 * hour}, {}, {}}, 2},
		"behind in two steps":     {[]clockStep{{0, -hour}, {0, -8 * hour}, {}}, 1},
		"behind every day":        {daily, 2},
		"ahead":                   {[]clockStep{{0, 8 * hour}, {}, {}}, 2},
		"ahead, and a long sleep": {[]clockStep{{0, 8 * hour}, {}, {25 * hour, 0}}, 1},
		"ahead, and short sleeps": {[]clockStep{{0, 8 * hour}, {}, {3 * hour, 0}, {3 * hour, 0}, {3 * hour, 0}}, 4},
		"a return in two steps":   {[]clockStep{{0, -8 * hour}, {0, -hour}, {}}, 1},
		"ahead, and later behind": {[]clockStep{{0, 720 * hour}, {}, {0, -hour}, {}}, 1},
		"sleeps":                  {[]clockStep{{25 * hour, 0}, {hour, 0}}, 4},
	} {
		t.Run(name, func(t *testing.T) {
			r := rigWithTokens(t, NewestRules)
			r.SetSettings(Settings{HistoryBytes: 1 << 20})
			now, wrongBy := int64(rightTime), int64(0)
			var written []int64
			for i, step := range append([]clockStep{{}, {}}, tt.steps...) {
				now += 4 * second
				r.at(now + wrongBy)
				now += step.slept
				if step != (clockStep{0, wrongBy}) {
					wrongBy = step.wrongBy
					r.CorrectTime(now + wrongBy)
				}
				r.at(now + wrongBy).do(put("/a", fmt.Sprint(i)))
				r.Machine = FromState(decode(t, r.encoded()))
				written = append(written, now)
			}
			for i, at := range written {
				tree, err := r.State().Past(path("/a"), AtTime(at+second), Scope{})
				if errors.As(err, new(*UncertainTimeError)) && i < len(written)-tt.certain {
					continue
				}
				if err != nil {
					t.Fatalf("after write %d, Past() = %v, want no error", i, err)
				}
				if n := tree.Get(path("/a")); n == nil || n.Data() != fmt.Sprint(i) {
					t.Errorf("after write %d, /a was %v, want the value of that write", i, n)
				}
			}
		})
	}
}

// A change in the history keeps its original time after the clock is set back and then corrected again.
func TestChangesGetTheirTimesBackWhenTheClocksReturn(t *testing.T) {
	r := rigWithTokens(t, NewestRules)
	r.SetSettings(Settings{HistoryBytes: 1 << 20})
	r.at(rightTime).do(put("/a", ""))
	r.CorrectTime(rightTime - 8*QuietPause)
	r.CorrectTime(rightTime + 4000)
	if timeline, _ := r.State().Timeline(path("/a")); timeline.Last().Time != rightTime {
		t.Errorf("the change is dated %d, want %d", timeline.Last().Time, rightTime)
	}
}

// A forward clock jump counts towards a znode's TTL if it looks like a suspended machine waking up, but not if it
// undoes an earlier backward jump. Under Version10Rules, the jump after a suspension does not count either.
func TestWhichLeapsCountForATTL(t *testing.T) {
	const hour = QuietPause
	for name, tt := range map[string]struct {
		rules              Rules
		setback, lag, leap int64
		counts             bool
	}{
		"a sleep":                         {NewestRules, 0, 0, 25 * hour, true},
		"a sleep before version 11":       {Version10Rules, 0, 0, 25 * hour, false},
		"the return from a setback":       {NewestRules, 8 * hour, 0, 8 * hour, false},
		"a sleep right after a setback":   {NewestRules, hour, 0, 25 * hour, true},
		"an incomplete return":            {NewestRules, 8 * hour, 0, 7 * hour, false},
		"the return of a reset clock":     {NewestRules, 0, rightTime, 8 * hour, false},
		"a sleep after a clock was ahead": {NewestRules, 720 * hour, 0, 25 * hour, true},
	} {
		r := rigWithTokens(t, tt.rules)
		r.at(rightTime + tt.setback).do(put("/a", ""))
		r.CorrectTime(rightTime)
		r.at(rightTime - tt.lag).do(Op{Kind: Create, Path: path("/ttl"), Mode: PersistentWithTTL, TTL: hour})
		r.CorrectTime(rightTime + tt.leap)
		if got := r.tree.Get(path("/ttl")).mtime < r.time-hour; got != tt.counts {
			t.Errorf("%s: the jump counts towards the TTL = %t, want %t", name, got, tt.counts)
		}
	}
}
