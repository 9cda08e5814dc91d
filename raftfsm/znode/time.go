package znode

import (
	"cmp"
	"math"
	"slices"
)

// This file corrects the state's time after a wrong clock. docs/design/time.md explains the rules.

const (
	// MaxTimeLead is how far the state's time may be ahead of the clocks, in milliseconds, without being set back. It then
	// stands still until they have caught up.
	MaxTimeLead = 5000
	// maxSetbacks limits Versions.setbacks. Beyond it, the oldest two are merged.
	maxSetbacks = 16
	// maxHiddenSetback is by how many milliseconds a return may exceed its setback, part of which a downtime can hide. It is the
	// largest offset of a time zone. The rest of such a leap is a sleep.
	maxHiddenSetback = 14 * 60 * 60 * 1000
)

// Advance sets the time and the Raft term for the following transactions. The state's time is used instead of now if now
// is before it, or has reached State.TimeCeiling.
func (m *Machine) Advance(now int64, term uint64) {
	m.clocksLag = now < m.time-MaxTimeLead
	if m.timeCeiling != 0 && now >= m.timeCeiling {
		now = m.time
	}
	m.now, m.term = max(m.time, now), term
}

// CorrectTime moves the state's time backwards or forwards to the given time, without shortening the life of a stored outcome.
// From SleepRules on, a leap forwards counts for TTL znodes and containers, unless the clocks return from being behind. It
// uses a zxid and may visit every znode. It does nothing before TimeCorrectionRules.
func (m *Machine) CorrectTime(to int64) {
	if m.rules < TimeCorrectionRules {
		return
	}
	if to < m.time-MaxTimeLead {
		m.setTimeBack(to)
	} else {
		m.leapTo(max(to, m.now))
	}
	m.zxid++
}

// setTimeBack treats everything that is dated after now as if it had just happened. It cannot have happened any later.
func (m *Machine) setTimeBack(now int64) {
	limit := func(t int64) int64 { return min(t, now) }
	m.redateExpiringZnodes(limit)
	m.redateOutcomes(limit, now)
	m.redateSessions(now, limit)
	m.limitTokenUses(now)
	m.versions.noteSetback(setback{Moment: Moment{m.zxid, now}}, m.rules)
	m.timeCeiling = m.time
	if m.rules >= SleepRules {
		m.setBackBy = m.time - now
	}
	m.time, m.now = now, now
}

// leapTo moves the time forward to now.
func (m *Machine) leapTo(now int64) {
	if leap := now - m.now; leap > 0 {
		postpone := func(t int64) int64 { return min(t, now-leap) + leap }
		behindAt, returns := m.clocksReturn(now)
		if most := m.setBackBy + maxHiddenSetback; m.setBackBy > 0 && leap > most && !m.clocksLag {
			m.redateExpiringZnodes(func(t int64) int64 { return min(t, now-leap) + most })
		} else if returns || m.rules < SleepRules {
			m.redateExpiringZnodes(postpone)
		}
		if returns && m.rules >= SleepRules {
			m.versions.noteSetback(setback{Moment{m.zxid, now}, now - behindAt}, m.rules)
			m.setBackBy = max(m.setBackBy-leap, 0)
		}
		m.redateOutcomes(postpone, now)
		m.redateSessions(now, postpone)
	}
	if m.rules < SleepRules || now >= m.timeCeiling-MaxTimeLead {
		m.timeCeiling, m.setBackBy = 0, 0
	}
	m.time, m.now = now, now
}

// clocksReturn reports whether a leap to now may end a period in which the clocks were wrongly behind, and returns the state's
// time at the start of that period. A leap that undoes less than half of the last setback is a sleep.
func (m *Machine) clocksReturn(now int64) (behindAt int64, returns bool) {
	length := cmp.Or(m.setBackBy, m.timeCeiling-m.time)
	if m.timeCeiling != 0 && now-m.now >= length/2 {
		return min(m.timeCeiling-length, m.time), true
	}
	return m.time, m.clocksLag
}

// redateExpiringZnodes replaces the times from which containers and TTL znodes expire. Other znodes keep their stats,
// because the correction may itself come from a wrong clock.
func (m *Machine) redateExpiringZnodes(redate func(int64) int64) {
	for old := range m.tree.Copy().scan() {
		if old.extra == nil || old.extra.ttl == 0 {
			continue
		}
		n := *old
		n.ctime, n.mtime = redate(n.ctime), redate(n.mtime)
		n.extra = new(*old.extra)
		if n.extra.emptied > 0 {
			n.extra.emptied = redate(n.extra.emptied)
		}
		if n.equal(old) {
			continue
		}
		if m.versions.Enabled() { // The times in the history must not follow the stat.
			t := *old.trail()
			t.last, t.born = old.lastStamp(m.versions.since)
			m.attachTrail(&n, &t, nil)
			m.reindex(old, &n)
		}
		m.tree.set(&n)
	}
}

// redateOutcomes replaces the times from which the outcomes and the evicted keys expire, for a state whose time becomes now. It
// drops an outcome whose key was used again, which must not come back to life; see outcomeTable.dropOldest.
func (m *Machine) redateOutcomes(redate func(int64) int64, now int64) {
	m.evictedKeys.redate(redate)
	stored := m.outcomes.view()
	newest := newOutcomeTable(&stored).byKey // Unlike the machine's index, this one does not depend on restarts.
	m.outcomes = newOutcomeTable(&Outcomes{})
	for q := range stored.queues() {
		for pos := range q.all() {
			if one := q.at(pos); newest[one.key] == pos {
				one.due = redate(one.due-OutcomeTime) + OutcomeTime
				m.outcomes.store(q.client, one)
			}
		}
	}
	m.trimOutcomes(now) // A later time can have a longer encoding.
}

// redateSessions replaces the times at which sessions ended or began to wait for a login. None stays opened after now.
func (m *Machine) redateSessions(now int64, redate func(int64) int64) {
	table := m.mutableSessions()
	for _, old := range slices.Collect(table.All(0)) {
		s := *old
		s.Opened = min(s.Opened, now)
		if s.LoginDeadline != 0 {
			s.LoginDeadline = redate(s.LoginDeadline-s.loginWait()) + s.loginWait()
		}
		table.update(&s)
	}
	ended := table.tombstones
	table.evictTombstones(0, 0)
	for _, old := range ended {
		t := *old
		t.Time = redate(t.Time)
		table.addTombstone(&t)
	}
}

// limitTokenUses moves the uses of tokens from the future to now. They would otherwise hide all uses until then.
func (m *Machine) limitTokenUses(now int64) {
	if !m.accounts.hasUsedTokens() {
		return
	}
	table := m.accounts.clone()
	for old := range m.accounts.All() {
		a := *old
		a.Tokens = slices.Clone(a.Tokens)
		for i := range a.Tokens {
			a.Tokens[i].LastUsed = min(a.Tokens[i].LastUsed, now)
		}
		table.put(&a)
	}
	m.accounts = table
}

// setback records that no transaction up to its zxid happened after its time.
type setback struct {
	Moment
	// span is 0 unless the clocks have returned to Time after being behind. They were then set back to Time - span. It is unknown
	// whether they were wrong before that or afterwards, so all recorded times in between are in doubt.
	span int64
}

// start returns the earliest recorded time that s calls into question.
func (s setback) start() int64 { return s.Time - s.span }

// noteSetback adds s. A return replaces the setback that it undoes, so the changes get their recorded times back.
func (v *Versions) noteSetback(s setback, rules Rules) {
	if !v.Enabled() {
		return
	}
	all := slices.DeleteFunc(slices.Clone(v.setbacks), func(earlier setback) bool {
		if rules < SleepRules {
			return earlier.Time >= s.Time
		}
		return earlier.span == 0 && earlier.Time == s.start()
	})
	if len(all) == maxSetbacks {
		start := min(all[0].start(), all[1].start())
		if rules < SleepRules {
			all[1].Time = start
		} else {
			all[1].Time = max(all[0].Time, all[1].Time)
		}
		all[1].span = all[1].Time - start
		all = all[1:]
	}
	all = append(all, s)
	v.setbacks = all
}

// corrected returns a recorded moment with the time that readers see. That never decreases as the zxid increases, except among
// the times that are in doubt.
func (v *Versions) corrected(m Moment) Moment {
	for _, s := range v.setbacks {
		if m.Zxid <= s.Zxid {
			m.Time = min(m.Time, s.Time)
		}
	}
	return m
}

// inDoubt reports whether a setback leaves it open if the transaction that was recorded at m happened by the time t, and
// returns the end of that doubt. A transaction whose clock was ahead by some interval may have preceded the setback by as much.
func (v *Versions) inDoubt(m Moment, t int64) (until Moment, doubt bool) {
	for _, s := range v.setbacks {
		if m.Zxid > s.Zxid {
			continue
		}
		if lead := m.Time - s.start(); lead >= 0 && t >= s.start()-lead && t < s.Time {
			return s.Moment, true
		}
		m.Time = min(m.Time, s.Time)
	}
	return Moment{}, false
}

// sectionTime is the tag of timeSection, and the prefix of the hashes of its contents.
const sectionTime = 30

// timeSection stores State.TimeCeiling, the number of setbacks, and the zxid and time of each. From SleepRules on, the
// length of the last setback and the span of each follow.
var timeSection = optionalSection{
	tag:     sectionTime,
	present: func(s *State) bool { return s.TimeCeiling != 0 || len(s.Versions.setbacks) > 0 },
	encode: func(e *encoder, s *State) {
		e.write(appendNums(e.buf[:0], uint64(s.TimeCeiling), uint64(len(s.Versions.setbacks))))
		for _, at := range s.Versions.setbacks {
			e.write(appendNums(e.buf[:0], uint64(at.Zxid), uint64(at.Time)))
		}
		if s.Rules >= SleepRules {
			e.num(uint64(s.setBackBy))
			for _, at := range s.Versions.setbacks {
				e.num(uint64(at.span))
			}
		}
	},
	decode: func(d *decoder, s *State) error {
		if s.Rules < TimeCorrectionRules {
			return corrupt("the time was corrected, which rules version %d does not support", s.Rules)
		}
		s.TimeCeiling = int64(d.count(math.MaxInt64))
		for range d.count(maxSetbacks) {
			at := Moment{Zxid(d.count(uint64(s.Zxid))), int64(d.count(math.MaxInt64))}
			s.Versions.setbacks = append(s.Versions.setbacks, setback{Moment: at})
		}
		if s.Rules >= SleepRules {
			s.setBackBy = int64(d.count(uint64(s.TimeCeiling)))
			for i, at := range s.Versions.setbacks {
				s.Versions.setbacks[i].span = int64(d.count(uint64(at.Time)))
			}
		}
		return d.bad
	},
}

// hashCorrections returns the contribution of timeSection to the digest, which is 0 without that section.
func hashCorrections(ceiling, setBackBy int64, setbacks []setback) uint64 {
	sum := uint64(ceiling + setBackBy)
	for _, at := range setbacks {
		var h hasher
		h.add(sectionTime, uint64(at.Zxid), uint64(at.Time), sum+uint64(at.span))
		sum = h.sum()
	}
	return sum
}
