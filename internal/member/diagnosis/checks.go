package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"holt/httpapi/wire"
	"holt/raftfsm/command"
)

// check examines one aspect of the cluster. docs/reference/diagnosis.md describes each for operators.
type check struct {
	name string
	run  func(*Examination, *reporter)
}

// checks is in the order in which findings of equal severity are shown, causes before their effects.
var checks = []check{
	{"second_cluster", checkSecondCluster},
	{"quorum", checkQuorum},
	{"awaiting_data", checkAwaitingData},
	{"digest", checkDigests},
	{"member_unreachable", checkReachability},
	{"task_failing", checkTasks},
	{"member_sick", checkProgress},
	{"member_lagging", checkLag},
	{"fault_tolerance", checkFaultTolerance},
	{"disk_space", checkDiskSpace},
	{"slow_disk", checkSyncs},
	{"frequent_elections", checkElections},
	{"size_limit", checkSize},
	{"quota", checkQuotas},
	{"throttled_clients", checkThrottling},
	{"session_expiry", checkExpiries},
	{"backups", checkBackups},
	{"certificate", checkCertificates},
	{"token_expiry", checkTokens},
	{"failed_logins", checkLogins},
	{"open_cluster", checkOpenAddresses},
	{"clock_skew", checkClocks},
	{"mixed_versions", checkVersions},
	{"upgrade_held", checkUpgrade},
	{"settings", checkSettings},
	{"skipped_checks", checkCoverage},
}

// finding is a wire.Finding with the parts that are not always shown.
type finding struct {
	wire.Finding
	// subject tells apart the findings of one check about one member.
	subject string
	// detail ends the summary for a caller who may learn of paths, clients and the values of settings.
	detail string
	// public, if not nil, replaces the text of the finding for any other caller. Findings that share one appear only once.
	public *publicText
	// accepted means that HOLT_ACCEPTED_FINDINGS has turned a warning into a note.
	accepted bool
}

// publicText is the wording of a finding without its private subject.
type publicText struct{ summary, action string }

type findingKey struct{ check, member, subject string }

func (f *finding) key() findingKey { return findingKey{f.Check, f.Member, f.subject} }

// reporter collects the findings of the checks.
type reporter struct {
	check    string
	findings []*finding
}

// add reports a finding about a member, or about the cluster if member is "". The caller completes it.
func (r *reporter) add(severity wire.Severity, member, format string, args ...any) *finding {
	f := &finding{Check: r.check, Severity: severity, Member: member, Summary: fmt.Sprintf(format, args...)}
	r.findings = append(r.findings, f)
	return f
}

// advise sets the action.
func (f *finding) advise(format string, args ...any) *finding {
	f.Action = fmt.Sprintf(format, args...)
	return f
}

// meaningfulChecks returns the names of the checks that the examining member can run, or nil if it can run all. The others would
// judge an outdated membership, or take the members of another cluster for unreachable.
func (e *Examination) meaningfulChecks() []string {
	switch cause := e.ownCause(); {
	case cause == command.CauseSecondCluster:
		return []string{"second_cluster", "skipped_checks"}
	case cause == command.CauseOtherCluster:
		return []string{"quorum"}
	case cause == command.CauseLineageMismatch, e.Outside:
		return []string{"second_cluster", "quorum", "task_failing"}
	}
	return nil
}

// examine runs all checks.
func examine(e *Examination) []finding {
	var r reporter
	for _, c := range checks {
		if only := e.meaningfulChecks(); only != nil && !slices.Contains(only, c.name) {
			continue
		}
		r.check = c.name
		c.run(e, &r)
	}
	findings := make([]finding, len(r.findings))
	for i, f := range r.findings {
		if f.Severity == wire.Warning && slices.Contains(e.Accepted, f.Check) {
			f.Severity = wire.Info
			f.accepted = true
		}
		findings[i] = *f
	}
	return findings
}

// publish returns the findings as a caller may see them.
func publish(findings []finding, detailed bool) []wire.Finding {
	visible := []wire.Finding{}
	shown := map[*publicText]bool{}
	for _, f := range findings {
		switch {
		case detailed && f.detail != "":
			f.Summary += ": " + f.detail
		case detailed || f.public == nil:
		case shown[f.public]:
			continue
		default:
			shown[f.public] = true
			f.Summary = f.public.summary
			f.Action = f.public.action
		}
		if f.accepted {
			f.Action = "nothing, because HOLT_ACCEPTED_FINDINGS lists this check; otherwise " + f.Action
		}
		f.Since = f.Since.UTC().Truncate(time.Second)
		visible = append(visible, f.Finding)
	}
	return visible
}

// list joins names as in "m1, m2 and m3".
func list(names []string) string {
	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " and " + names[last]
	}
	return strings.Join(names, "")
}

// roughly formats a duration with the precision that a person needs.
func roughly(d time.Duration) string {
	switch {
	case d >= 48*time.Hour:
		return fmt.Sprintf("%d days", d/(24*time.Hour))
	case d >= 2*time.Hour:
		return fmt.Sprintf("%d hours", d/time.Hour)
	case d >= 2*time.Minute:
		return fmt.Sprintf("%d minutes", d/time.Minute)
	case d >= time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
	return fmt.Sprintf("%d ms", d.Milliseconds())
}

// byteSize formats a number of bytes with a binary unit.
func byteSize[N int64 | uint64](n N) string {
	value, unit := float64(n), "B"
	for _, larger := range []string{"KiB", "MiB", "GiB", "TiB"} {
		if value < 1024 {
			break
		}
		value, unit = value/1024, larger
	}
	if unit == "B" {
		return fmt.Sprintf("%d B", n)
	}
	return fmt.Sprintf("%.1f %s", value, unit)
}

// shellWord returns a name or a path as one word of a command. The command itself is in single quotes, so any text that
// would need quoting is replaced by a placeholder.
func shellWord(text string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:@"
	switch {
	case strings.Trim(text, plain) == "" && !strings.HasPrefix(text, "-"):
		return text
	case strings.HasPrefix(text, "/"):
		return "PATH"
	}
	return "NAME"
}
