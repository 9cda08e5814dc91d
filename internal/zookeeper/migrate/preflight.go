package migrate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"holt/httpapi/wire"
	"holt/internal/base/plural"
)

// Preflight describes the state that ReadExact found, and everything that would block the switch to holt or behave
// differently afterwards. It has one Finding for each kind of problem, however many znodes are affected.
type Preflight struct {
	Servers []ServerFiles `json:"servers"` // newest first; the first is the one that was read
	Zxid    uint64        `json:"zxid"`

	Znodes       int64    `json:"znodes"`
	DataBytes    int64    `json:"data_bytes"`
	StateBytes   int64    `json:"state_bytes"` // as counted for HOLT_QUOTA_BYTES
	LargestPath  string   `json:"largest_path,omitempty"`
	LargestBytes int64    `json:"largest_bytes"`
	Containers   int64    `json:"containers"`
	TTLs         int64    `json:"ttls"`
	Quotas       int64    `json:"quotas"`
	Schemes      []string `json:"schemes"`

	Sessions          int64 `json:"sessions"`
	Ephemerals        int64 `json:"ephemerals"`
	ShortestTimeoutMs int64 `json:"shortest_timeout_ms"`
	LongestTimeoutMs  int64 `json:"longest_timeout_ms"`

	Findings []Finding `json:"findings,omitempty"`

	config      *zooConfig      // nil unless a source was a zoo.cfg
	digestUsers map[string]bool // the user names in digest entries of ACLs
}

// Finding is one line of a Preflight.
type Finding struct {
	Severity Severity `json:"severity"`
	Text     string   `json:"text"`
}

// Severity says what a Finding means for the switch.
type Severity string

// The severities.
const (
	Blocker Severity = "blocker" // the import would fail or lose something
	Warning Severity = "warning" // something will behave differently
	Setting Severity = "setting" // a setting in zoo.cfg, with its equivalent
)

// Add adds a finding.
func (p *Preflight) Add(severity Severity, format string, args ...any) {
	p.Findings = append(p.Findings, Finding{severity, fmt.Sprintf(format, args...)})
}

// Blocked reports whether any finding is a Blocker.
func (p *Preflight) Blocked() bool {
	return slices.ContainsFunc(p.Findings, func(f Finding) bool { return f.Severity == Blocker })
}

// AcceptLosses turns the blockers that have been found so far into warnings.
func (p *Preflight) AcceptLosses() {
	for i := range p.Findings {
		if p.Findings[i].Severity == Blocker {
			p.Findings[i].Severity = Warning
		}
	}
}

func (p *Preflight) countSession(timeoutMs int64) {
	if p.Sessions++; p.Sessions == 1 || timeoutMs < p.ShortestTimeoutMs {
		p.ShortestTimeoutMs = timeoutMs
	}
	p.LongestTimeoutMs = max(p.LongestTimeoutMs, timeoutMs)
}

// checkServers warns if a server that was not read may have newer files. Every committed transaction is on a majority of the
// voters, so any majority includes a server that has them all.
func (p *Preflight) checkServers() {
	voters, known := p.config.voters()
	switch read := len(p.Servers); {
	case known && read > voters/2:
	case read == 1:
		p.Add(Warning, "only one server was read, and it may have been behind the others; its last zxid is %#x. "+
			"Repeat --from-zookeeper for every server of an ensemble", p.Zxid)
	case known:
		p.Add(Warning, "only %d of %d servers were read, and they may have been behind the others; their last zxid is %#x", read, voters, p.Zxid)
	}
}

// CheckCluster adds the findings that depend on the cluster that will receive the import.
func (p *Preflight) CheckCluster(cluster *wire.Cluster) {
	if cluster.ClusterVersion == 0 {
		p.Add(Blocker, "member %s has not caught up, so the cluster's version is unknown; wait until 'holt status' succeeds", cluster.Name)
	}
	if cluster.QuotaBytes > 0 && p.StateBytes > cluster.QuotaBytes {
		p.Add(Blocker, "the state needs %d bytes, but HOLT_QUOTA_BYTES is %d", p.StateBytes, cluster.QuotaBytes)
	}
}

// CheckPort adds the findings that follow from the limits of one member. CheckMembers includes them.
func (p *Preflight) CheckPort(limits *wire.Limits) {
	p.checkLimits(limits, func(format string, args ...any) { p.Add(Warning, "the member that responded "+format, args...) })
}

func (p *Preflight) checkLimits(limits *wire.Limits, warn warnFunc) {
	if p.LargestBytes > limits.DataBytes {
		warn("limits writes to %d bytes, but %.200q has %d; raise HOLT_MAX_DATA_BYTES", limits.DataBytes, p.LargestPath, p.LargestBytes)
	}
	switch shortest, longest := limits.SessionTimeoutMinMs, limits.ZooKeeperSessionTimeoutMaxMs; {
	case longest == 0:
		warn("has no ZooKeeper port, and sessions expire unless their clients reconnect; set HOLT_ZOOKEEPER_ADDR and HOLT_ZOOKEEPER_AWAIT_IMPORT=true")
	case p.Sessions > 0 && (p.ShortestTimeoutMs < shortest || p.LongestTimeoutMs > longest):
		warn("allows only timeouts from %v to %v, so some sessions will get another one; see HOLT_SESSION_TIMEOUT_MIN, "+
			"HOLT_SESSION_TIMEOUT_MAX and HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX", milliseconds(shortest), milliseconds(longest))
	}
}

func milliseconds(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }

// Summary describes the state in a few lines.
func (p *Preflight) Summary() []string {
	source := fmt.Sprintf("Source: %s at zxid %#x", p.Servers[0].Dir, p.Zxid)
	for _, other := range p.Servers[1:] {
		source += fmt.Sprintf("; %s is at %#x", other.Dir, other.Zxid)
	}
	sessions := "Sessions: none"
	if p.Sessions > 0 {
		sessions = fmt.Sprintf("Sessions: %d with %s and timeouts from %v to %v; the pause must be shorter than %[3]v",
			p.Sessions, plural.Count(p.Ephemerals, "ephemeral"), milliseconds(p.ShortestTimeoutMs), milliseconds(p.LongestTimeoutMs))
	}
	return []string{
		source,
		fmt.Sprintf("Tree: %s with %s of data (at most %d in one); %s, %d with a TTL, %s", plural.Count(p.Znodes, "znode"),
			plural.Count(p.DataBytes, "byte"), p.LargestBytes, plural.Count(p.Containers, "container"), p.TTLs, plural.Count(p.Quotas, "quota")),
		"ACL schemes: " + strings.Join(p.Schemes, ", "),
		sessions,
	}
}

// maxExamples limits the paths that a Finding names.
const maxExamples = 3

// examples counts the znodes that have some problem, and keeps the first few in sorted order.
type examples struct {
	count int64
	first []string
}

func (e *examples) add(path, detail string) {
	text := fmt.Sprintf("%.200q", path)
	if detail != "" {
		text += fmt.Sprintf(" (%.300s)", detail)
	}
	e.count++
	e.first = append(e.first, text)
	slices.Sort(e.first)
	e.first = e.first[:min(len(e.first), maxExamples)]
}

func (e examples) String() string {
	text := strings.Join(e.first, ", ")
	if more := e.count - int64(len(e.first)); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
