package diagnosis

import (
	"fmt"
	"time"

	"holt/httpapi/wire"
	"holt/internal/base/plural"
	"holt/raftfsm/znode"
)

const (
	// The state seldom reaches its size limit exactly, because the write that would cross it is rejected.
	fillingPercent, fullPercent = 80, 95
	// quotaPercent is the share of a hard quota from which it is reported.
	quotaPercent = 90
	// maxQuotaFindings limits the quotas that are reported one by one.
	maxQuotaFindings = 10
	// maxShownPathBytes limits a path in a finding.
	maxShownPathBytes = 200
	// minRejections is the length from which a run of rejections is reported.
	minRejections = 10
	// A mass expiry ends more than minExpiries sessions, and more than one in expiryShare, within expiryWindow.
	minExpiries, expiryShare = 10, 5
	expiryWindow             = 5 * time.Minute
)

func checkSize(e *Examination, r *reporter) {
	if e.State == nil || e.State.Settings.QuotaBytes == 0 {
		return
	}
	size, limit := e.State.LiveBytes(), e.State.Settings.QuotaBytes
	severity, effect := wire.Warning, "at which writes that grow it will be rejected"
	switch percent := size * 100 / limit; {
	case percent < fillingPercent:
		return
	case percent >= fullPercent:
		severity, effect = wire.Critical, "so writes that grow it are being rejected or soon will be"
	}
	r.add(severity, "", "the state has %s of its size limit of %s, %s", byteSize(size), byteSize(limit), effect).
		advise("find the writer with 'holt top --discover --sort bytes' and, if its data is not needed, delete that with 'holt rm -r --batch PATH'; " +
			"otherwise raise HOLT_QUOTA_BYTES on every member")
}

func checkQuotas(e *Examination, r *reporter) {
	if e.State == nil {
		return
	}
	public := &publicText{
		summary: "there is a subtree at or near its quota",
		action:  "run 'holt quota ls' as a user who may read that subtree; then delete znodes that are no longer needed, or raise the quota",
	}
	found := 0
	for q := range e.State.Quotas.All() {
		usage := quotaProblem(q)
		if usage == "" {
			continue
		}
		if found++; found > maxQuotaFindings {
			continue
		}
		path, word := q.Path.String(), shellWord(q.Path.String())
		if len(path) > maxShownPathBytes {
			path, word = fmt.Sprintf("%.*s...", maxShownPathBytes, path), "PATH"
		}
		f := r.add(wire.Warning, "", "%s has %s", path, usage).
			advise("delete znodes there if they are no longer needed, or raise the limits that 'holt quota get %s' shows with 'holt quota set'", word)
		f.subject = q.Path.String()
		f.public = public
	}
	if more := found - maxQuotaFindings; more > 0 {
		r.add(wire.Warning, "", "this list omits %s at or near the limit", plural.Count(more, "more quota")).
			advise("run 'holt quota ls'").public = public
	}
}

// quotaProblem describes the usage of a soft quota that is exceeded or a hard one that is nearly full, or else returns "".
func quotaProblem(q znode.Quota) string {
	kind := "soft"
	tight := func(used, limit int64) bool { return limit != znode.Unlimited && used > limit }
	if q.Hard {
		kind = "hard"
		tight = func(used, limit int64) bool {
			return limit != znode.Unlimited && used > 0 && used*100 >= limit*quotaPercent
		}
	}
	switch {
	case tight(q.Used.Count, q.Count):
		return fmt.Sprintf("%s, and its %s quota is %d", plural.Count(q.Used.Count, "znode"), kind, q.Count)
	case tight(q.Used.Bytes, q.Bytes):
		return fmt.Sprintf("%s of data, and its %s quota is %s", byteSize(q.Used.Bytes), kind, byteSize(q.Bytes))
	}
	return ""
}

func checkThrottling(e *Examination, r *reporter) {
	for m := range e.withFacts {
		t := m.Facts.Throttling
		if t.Rejections < minRejections {
			continue
		}
		f := r.add(wire.Warning, m.Name, "%s has rejected %s because a client uses too much of it", m.Name, plural.Count(t.Rejections, "request")).
			advise("find the client with 'holt top --discover', then stop or fix it")
		f.Since = m.localTime(t.Since)
		if len(t.Clients) > 0 {
			f.detail = "mostly those of " + list(t.Clients)
		}
	}
}

func checkExpiries(e *Examination, r *reporter) {
	if e.State == nil {
		return
	}
	expired, first := 0, e.Now
	for ended := range e.State.Sessions.NewestEnded() {
		at := time.UnixMilli(ended.Time)
		if e.Now.Sub(at) > expiryWindow {
			break
		}
		if ended.Reason == znode.Expired {
			expired, first = expired+1, at
		}
	}
	// Most clients open a new session at once, so the live ones stand for the number before the expiries.
	if expired > minExpiries && expired*expiryShare > e.State.Sessions.Len() {
		r.add(wire.Warning, "", "%s expired in the last %s, and their locks and ephemeral znodes were released", plural.Count(expired, "session"), roughly(expiryWindow)).
			advise("look for a network failure or a pause on the clients' machines at that time; 'holt session ls -l' shows who is back").Since = first
	}
}
