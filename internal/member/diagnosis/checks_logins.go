package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

const (
	// A token with a shorter life than longTokenLife is probably renewed by a program, so its end is only a note.
	longTokenLife = 7 * 24 * time.Hour
	// tokenIdleTime is how long a token counts as in use after its last use. It allows for a daily job.
	tokenIdleTime = 25 * time.Hour
	// maxTokenFindings limits the tokens that are reported with each severity.
	maxTokenFindings = 10
	// Logins keep failing if at least minFailedLogins are spread over minFailingTime. Typing errors cause fewer.
	minFailedLogins = 10
	minFailingTime  = 30 * time.Second
)

// checkTokens reports the tokens in use that are as close to their end as a certificate that is reported. A long-lived one
// that has expired while in use stays reported until its account has a newer token, or until it counts as idle.
func checkTokens(e *Examination, r *reporter) {
	if e.State == nil {
		return
	}
	reported := map[wire.Severity]int{}
	for account := range e.State.Accounts.All() {
		for _, t := range account.Tokens {
			end := time.UnixMilli(t.Expires)
			life, left := end.Sub(time.UnixMilli(t.Created)), end.Sub(e.Now)
			inUse := e.Now.Sub(time.UnixMilli(t.LastUsed)) <= tokenIdleTime
			expiresSoon := left > 0 && left <= min(certificateWarning, life/4)
			severity := wire.Info
			if life >= longTokenLife {
				severity = wire.Warning
			}
			hasSuccessor := slices.ContainsFunc(account.Tokens, func(other znode.Token) bool { return other.Created > t.Created })
			hasLapsed := t.Expired(e.Now.UnixMilli()) && life >= longTokenLife && !hasSuccessor
			if !inUse || !expiresSoon && !hasLapsed || reported[severity] == maxTokenFindings {
				continue
			}
			reported[severity]++
			f := r.add(severity, "", "a token that is in use expires in %s", roughly(left)).
				advise("give its clients a new one from 'holt token create', and then revoke it with 'holt token revoke'")
			if hasLapsed {
				f.Summary = fmt.Sprintf("a token that was in use expired %s ago", roughly(-left))
				f.advise("give its clients a new one from 'holt token create'")
			}
			f.subject = t.Hash.ID()
			f.detail = fmt.Sprintf("token %s of user %q", t.Hash.ID(), account.Name)
		}
	}
}

func checkLogins(e *Examination, r *reporter) {
	for m := range e.withFacts {
		failed := m.Facts.FailedLogins
		if failed.Count < minFailedLogins || failed.Last.Sub(failed.First) < minFailingTime {
			continue
		}
		f := r.add(wire.Info, m.Name, "logins keep failing on %s, %d times so far", m.Name, failed.Count).
			advise("look for a client with an old password or token; the audit log (HOLT_AUDIT_LOG) has its address")
		f.Since = m.localTime(failed.First)
		if len(failed.Users) > 0 {
			f.detail = "among them those of " + list(failed.Users)
		}
	}
}
