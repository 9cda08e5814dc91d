package zookeeper

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"holt/raftfsm/znode"
)

// ZooKeeper's default tickTime in milliseconds, and its default bounds of a session timeout in ticks.
const defaultTickMs, minSessionTicks, maxSessionTicks = 3000, 2, 20

// defaultMaxSessionTimeout is the default of HOLT_SESSION_TIMEOUT_MAX.
const defaultMaxSessionTimeout = time.Hour

// equivalent describes holt's replacement for some settings of zoo.cfg.
type equivalent struct {
	keys     string // separated by spaces; a key that ends in "." is a prefix
	when     string // if not empty, the setting matters only with this value
	severity Severity
	advice   string
}

// equivalents never repeat the value of a setting, because it may be a password. The first match applies.
var equivalents = []equivalent{
	{"server. dynamicConfigFile", "", Setting, "list the members in HOLT_CLUSTER"},
	{"peerType", "observer", Setting, "join with HOLT_JOIN and HOLT_VOTER=false"},
	{"group. weight.", "", Warning, "holt has no hierarchical quorums; every voter has one vote"},
	{"secureClientPort secureClientPortAddress", "", Setting, "holt has one ZooKeeper port, which requires TLS once HOLT_TLS_CERT is set"},
	{"client.portUnification", "true", Setting, "set HOLT_ZOOKEEPER_PLAINTEXT=true"},
	{"sslQuorum portUnification ssl.quorum.", "", Setting, "set HOLT_PEER_TLS_CERT, HOLT_PEER_TLS_KEY and HOLT_PEER_TLS_CA"},
	{"ssl.", "", Setting, "set HOLT_TLS_CERT, HOLT_TLS_KEY and HOLT_TLS_CLIENT_CA to PEM files"},
	{"quorum.auth.", "", Setting, "set HOLT_PEER_SECRET"},
	{"DigestAuthenticationProvider.superDigest X509AuthenticationProvider.superUser", "", Setting, "set HOLT_SUPER"},
	{"superUser superUser.", "", Setting, "set HOLT_SASL_SUPERUSERS"},
	{"kerberos.removeHostFromPrincipal", "true", Setting, "set HOLT_KERBEROS_REMOVE_HOST=true"},
	{"kerberos.removeRealmFromPrincipal", "true", Setting, "set HOLT_KERBEROS_REMOVE_REALM=true"},
	{"security.auth_to_local", "", Setting, "set HOLT_KERBEROS_RULES"},
	{"authProvider. jaasLoginRenew", "", Setting, "for SASL, set HOLT_SASL_JAAS_FILE; holt loads no other providers"},
	{"sessionRequireClientSASLAuth enforce.auth.enabled", "true", Setting, "set HOLT_REQUIRE_LOGIN=true"},
	{"skipACL", "yes", Warning, "holt always checks ACLs; import with --drop-acls to keep every znode open"},
	{"maxCnxns maxClientCnxns globalOutstandingLimit", "", Setting, "holt gives each client a share of its capacity; see HOLT_MAX_REQUESTS"},
	{"jute.maxbuffer", "", Setting, "set HOLT_MAX_DATA_BYTES to the same value"},
	{"audit.enable", "true", Setting, "set HOLT_AUDIT_LOG"},
	{"admin. metricsProvider.", "", Setting, "the HTTP port serves /metrics and the web UI"},
	{"reconfigEnabled", "true", Warning, "reconfig fails on holt; use 'holt cluster add' and 'holt cluster remove'"},
	{"localSessionsEnabled", "true", Warning, "local sessions are not in the files, so they expire at the switch; they own no ephemerals"},
	{"readonlymode.enabled", "true", Warning, "a member without a quorum accepts no ZooKeeper clients"},
}

// unneededSettings are reported on their own, or need no equivalent.
const unneededSettings = "dataDir dataLogDir clientPort clientPortAddress tickTime minSessionTimeout maxSessionTimeout 4lw.commands.whitelist " +
	"initLimit syncLimit autopurge. snapCount snapSizeLimitInKb preAllocSize snapshot. forceSync standaloneEnabled electionAlg " +
	"quorumListenOnAllIPs serverCnxnFactory extendedTypesEnabled enforceQuota enforce.auth.schemes localSessionsUpgradingEnabled"

func matchesKey(keys, key string) bool {
	return slices.ContainsFunc(strings.Fields(keys), func(k string) bool { return k == key || strings.HasSuffix(k, ".") && strings.HasPrefix(key, k) })
}

// checkWords translates the list of four-letter words.
func (p *Preflight) checkWords(check func([]string) error) {
	var known, unknown []string
	for _, word := range strings.Fields(strings.ReplaceAll(p.config.value("4lw.commands.whitelist"), ",", " ")) {
		if check == nil || check([]string{word}) == nil {
			known = append(known, word)
		} else {
			unknown = append(unknown, word)
		}
	}
	if known != nil {
		p.Add(Setting, "4lw.commands.whitelist: set HOLT_ZOOKEEPER_WORDS=%s", strings.Join(known, ","))
	}
	if unknown != nil {
		p.Add(Warning, "4lw.commands.whitelist: holt does not answer %.300s", strings.Join(unknown, ", "))
	}
}

// checkTimeouts translates the bounds of a session timeout to the nearest values that a member accepts.
func (p *Preflight) checkTimeouts() {
	tick := p.config.number("tickTime", defaultTickMs)
	bound := func(key string, ticks int64) time.Duration {
		return milliseconds(min(max(p.config.number(key, ticks*tick), znode.MinSessionTimeout), znode.MaxSessionTimeout))
	}
	shortest, longest := bound("minSessionTimeout", minSessionTicks), bound("maxSessionTimeout", maxSessionTicks)
	upper := "HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX"
	if longest > defaultMaxSessionTimeout { // The setting of the port can only lower the general limit.
		upper = "HOLT_SESSION_TIMEOUT_MAX"
	}
	p.Add(Setting, "tickTime, minSessionTimeout, maxSessionTimeout: set HOLT_SESSION_TIMEOUT_MIN=%v and %s=%v", min(shortest, longest), upper, longest)
}

// checkConfig adds the settings of zoo.cfg with their equivalents.
func (p *Preflight) checkConfig(opt ExactOptions) {
	c := p.config
	if c == nil {
		p.Add(Setting, "pass zoo.cfg to --from-zookeeper to list its settings with their equivalents")
		return
	}
	if port := cmp.Or(c.value("clientPort"), c.value("secureClientPort")); port != "" {
		addr := net.JoinHostPort(cmp.Or(c.value("clientPortAddress"), c.value("secureClientPortAddress"), "0.0.0.0"), port)
		p.Add(Setting, "clientPort: set HOLT_ZOOKEEPER_ADDR=%s and HOLT_ZOOKEEPER_AWAIT_IMPORT=true", addr)
	}
	for _, key := range []string{"tickTime", "minSessionTimeout", "maxSessionTimeout"} {
		if _, err := strconv.ParseInt(c.value(key), 10, 32); err != nil && c.value(key) != "" {
			p.Add(Warning, "%s: %.50q is not a number, so the default is assumed", key, c.value(key))
		}
	}
	p.checkTimeouts()
	p.checkWords(opt.CheckWords)
	found := make([][]string, len(equivalents))
	var unknown []string
	for _, key := range slices.Sorted(maps.Keys(c.values)) {
		i := slices.IndexFunc(equivalents, func(e equivalent) bool { return matchesKey(e.keys, key) })
		switch {
		case i < 0 && !matchesKey(unneededSettings, key):
			unknown = append(unknown, key)
		case i >= 0 && (equivalents[i].when == "" || strings.EqualFold(equivalents[i].when, c.values[key])):
			found[i] = append(found[i], key)
		}
	}
	for i, keys := range found {
		if keys != nil {
			p.Add(equivalents[i].severity, "%.300s: %s", strings.Join(keys, ", "), equivalents[i].advice)
		}
	}
	if unknown != nil {
		p.Add(Setting, "%.1000s: holt has no equivalent", strings.Join(unknown, ", "))
	}
}
