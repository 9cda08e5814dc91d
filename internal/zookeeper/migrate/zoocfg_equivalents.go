package migrate

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"holt/internal/base/setting"
	"holt/internal/zookeeper/fourletter"
	"holt/raftfsm/znode"
)

// ZooKeeper's default tickTime in milliseconds, and its default bounds of a session timeout in ticks.
const defaultTickMs, minSessionTicks, maxSessionTicks = 3000, 2, 20

// defaultMaxSessionTimeout is the default of HOLT_SESSION_TIMEOUT_MAX.
const defaultMaxSessionTimeout = time.Hour

// clientCAAdvice names the settings for client certificates. A member does not start with the CA alone.
const clientCAAdvice = "set HOLT_TLS_CLIENT_CA, with HOLT_REQUIRE_LOGIN=true to reject anonymous clients or HOLT_ACCEPTED_FINDINGS=open_cluster to admit them"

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
	{"ssl.crl ssl.ocsp ssl.quorum.crl ssl.quorum.ocsp", "true", Warning, "holt does not check whether a certificate has been revoked"},
	{"ssl.protocol ssl.enabledProtocols ssl.ciphersuites", "", Warning, "holt's TLS versions and cipher suites cannot be restricted"},
	{"sslQuorum portUnification ssl.quorum.", "", Setting, "set HOLT_PEER_TLS_CERT, HOLT_PEER_TLS_KEY and HOLT_PEER_TLS_CA"},
	{"ssl.", "", Setting, "set HOLT_TLS_CERT and HOLT_TLS_KEY to PEM files if any client uses TLS; for client certificates, " + clientCAAdvice},
	{"quorum.auth.", "", Setting, "set HOLT_PEER_SECRET"},
	{"DigestAuthenticationProvider.superDigest", "", Setting, "set HOLT_SUPER to the output of 'holt digest' for the same user and password"},
	{"X509AuthenticationProvider.superUser", "", Warning, "a certificate cannot be a superuser in holt; that client needs the password of HOLT_SUPER"},
	{"superUser superUser.", "", Setting, "set HOLT_SASL_SUPERUSERS, which needs HOLT_SASL_JAAS_FILE"},
	{"kerberos.removeHostFromPrincipal", "true", Setting, "set HOLT_KERBEROS_REMOVE_HOST=true, which needs HOLT_SASL_JAAS_FILE"},
	{"kerberos.removeRealmFromPrincipal", "true", Setting, "set HOLT_KERBEROS_REMOVE_REALM=true, which needs HOLT_SASL_JAAS_FILE"},
	{"security.auth_to_local", "", Setting, "set HOLT_KERBEROS_RULES, which needs HOLT_SASL_JAAS_FILE"},
	{"authProvider. jaasLoginRenew", "", Setting, "for SASL, set HOLT_SASL_JAAS_FILE; holt loads no other providers"},
	{"sessionRequireClientSASLAuth enforce.auth.enabled", "true", Warning, "set HOLT_REQUIRE_LOGIN=true, which admits a verified login of any scheme"},
	{"skipACL", "yes", Warning, "holt always checks ACLs; import with --drop-acls to keep every znode open"},
	{"maxCnxns maxClientCnxns globalOutstandingLimit", "", Setting, "holt gives each client a share of its capacity; see HOLT_MAX_REQUESTS"},
	{"jute.maxbuffer", "", Setting, "set HOLT_MAX_DATA_BYTES to the same number in decimal, but at most 16MiB"},
	{"audit.enable", "true", Setting, "set HOLT_AUDIT_LOG"},
	{"admin. metricsProvider.", "", Setting, "the HTTP port serves /metrics and the web UI"},
	{"reconfigEnabled", "true", Warning, "reconfig fails on holt; use 'holt cluster add' and 'holt cluster remove'"},
	{"localSessionsEnabled", "true", Warning, "local sessions are not in the files, so they expire at the switch; they own no ephemerals"},
	{"readonlymode.enabled", "true", Warning, "a member without a quorum accepts no ZooKeeper clients"},
}

// requiredVariables pairs settings of zoo.cfg with the variables without which identities change or a protection is lost.
var requiredVariables = []struct{ key, variable string }{
	{"sslQuorum", "HOLT_PEER_TLS_CERT"},
	{"audit.enable", "HOLT_AUDIT_LOG"},
	{"superUser", "HOLT_SASL_SUPERUSERS"},
	{"kerberos.removeHostFromPrincipal", "HOLT_KERBEROS_REMOVE_HOST"},
	{"kerberos.removeRealmFromPrincipal", "HOLT_KERBEROS_REMOVE_REALM"},
	{"security.auth_to_local", "HOLT_KERBEROS_RULES"},
}

// unneededSettings are reported on their own, or need no equivalent.
const unneededSettings = "dataDir dataLogDir clientPort clientPortAddress tickTime minSessionTimeout maxSessionTimeout 4lw.commands.whitelist " +
	"secureClientPort secureClientPortAddress client.portUnification DigestAuthenticationProvider.digestAlg " +
	"initLimit syncLimit autopurge. snapCount snapSizeLimitInKb preAllocSize snapshot. forceSync standaloneEnabled electionAlg " +
	"quorumListenOnAllIPs serverCnxnFactory extendedTypesEnabled enforceQuota enforce.auth.schemes localSessionsUpgradingEnabled"

func matchesKey(keys, key string) bool {
	return slices.ContainsFunc(strings.Fields(keys), func(k string) bool { return k == key || strings.HasSuffix(k, ".") && strings.HasPrefix(key, k) })
}

// checkWords translates the list of four-letter words.
func (p *Preflight) checkWords() {
	var known, unknown []string
	for word := range strings.FieldsSeq(strings.ReplaceAll(p.config.value("4lw.commands.whitelist"), ",", " ")) {
		if fourletter.Check(word) == nil {
			known = append(known, word)
		} else {
			unknown = append(unknown, word)
		}
	}
	if known != nil {
		p.Add(Setting, "4lw.commands.whitelist: set HOLT_ZOOKEEPER_WORDS=%s", strings.Join(known, ","))
	}
	if known != nil && !slices.Contains(known, "srvr") && !slices.Contains(known, "*") {
		p.Add(Setting, "4lw.commands.whitelist: add srvr to that list if you use it, because ZooKeeper answers it even if it is not listed")
	}
	if unknown != nil {
		p.Add(Warning, "4lw.commands.whitelist: holt does not answer %.300s", strings.Join(unknown, ", "))
	}
}

// checkDigestAlgorithm warns about password hashes that no login on holt can match. Java has several names for each algorithm.
func (p *Preflight) checkDigestAlgorithm() {
	const key = "DigestAuthenticationProvider.digestAlg"
	switch name := p.config.value(key); strings.ToUpper(name) {
	case "", "SHA", "SHA1", "SHA-1", "SHA256", "SHA-256":
	default:
		p.Add(Warning, "%s: holt supports only SHA-1 and SHA-256, so no login would match the digests that were made with %.50q", key, name)
	}
}

// checkTimeouts translates the bounds of a session timeout to the nearest values that a member accepts.
func (p *Preflight) checkTimeouts() {
	tick := p.config.number("tickTime", defaultTickMs)
	bound := func(key string, ticks int64) time.Duration {
		return milliseconds(min(max(p.config.number(key, ticks*tick), znode.MinSessionTimeout), znode.MaxSessionTimeout))
	}
	shortest, longest := bound("minSessionTimeout", minSessionTicks), bound("maxSessionTimeout", maxSessionTicks)
	upper := "HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX=%v"
	if longest > defaultMaxSessionTimeout { // The setting of the port can only lower the general limit.
		upper = "HOLT_SESSION_TIMEOUT_MAX=%v, and unset HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX"
	}
	p.Add(Setting, "tickTime, minSessionTimeout, maxSessionTimeout: set HOLT_SESSION_TIMEOUT_MIN=%v and "+upper, min(shortest, longest), longest)
}

// checkClientPorts translates ZooKeeper's plaintext and TLS ports to holt's single one.
func (p *Preflight) checkClientPorts() {
	c := p.config
	if addr := cmp.Or(c.plainAddr(), c.secureAddr()); addr != "" {
		p.Add(Setting, "clientPort: set HOLT_ZOOKEEPER_ADDR=%.100s and HOLT_ZOOKEEPER_AWAIT_IMPORT=true", addr)
		if !setting.Unspecified(addr) {
			p.Add(Setting, "clientPortAddress: on each member, use the host of the server that it replaces")
		}
	}
	for _, key := range []string{"clientPort", "secureClientPort"} {
		if _, err := strconv.ParseUint(c.value(key), 10, 16); err != nil && c.value(key) != "" {
			p.Add(Warning, "%s: %.50q is not a port number, so ZooKeeper cannot be using this file", key, c.value(key))
		}
	}
	if c.plainAddr() == "" && c.value("dynamicConfigFile") != "" {
		p.Add(Warning, "dynamicConfigFile: that file may name a plaintext port; append its lines to the copy of zoo.cfg")
	}
	switch {
	case c.requiresTLS():
		p.Add(Setting, "secureClientPort: set HOLT_TLS_CERT and HOLT_TLS_KEY, which also switch the HTTP port to HTTPS")
	case c.offersTLS():
		p.Add(Setting, "secureClientPort, client.portUnification: set HOLT_ZOOKEEPER_PLAINTEXT=true with HOLT_TLS_CERT and HOLT_TLS_KEY, "+
			"which also switch the HTTP port to HTTPS")
	}
	if c.plainAddr() != "" && c.secureAddr() != "" {
		p.Add(Warning, "secureClientPort: holt has one port for plaintext and TLS; forwarding %.100s to it keeps the TLS clients working, "+
			"but admits plaintext clients there too", c.secureAddr())
	}
	switch {
	case c.hasMutualTLS() && c.requiresLogin():
		p.Add(Warning, "ssl.clientAuth: ZooKeeper requires mutual TLS; set HOLT_TLS_CLIENT_CA and HOLT_REQUIRE_LOGIN=true, "+
			"which still admits a client that has another verified login instead of a client certificate")
	case c.hasMutualTLS():
		p.Add(Warning, "ssl.clientAuth: ZooKeeper requires mutual TLS of its TLS clients, but holt cannot require a client certificate "+
			"while it admits anonymous plaintext clients")
	}
}

// checkConfig adds the settings of zoo.cfg with their equivalents.
func (p *Preflight) checkConfig() {
	c := p.config
	if c == nil {
		p.Add(Setting, "pass zoo.cfg to --from-zookeeper to list its settings with their equivalents")
		return
	}
	p.checkClientPorts()
	for _, key := range []string{"tickTime", "minSessionTimeout", "maxSessionTimeout"} {
		if _, err := strconv.ParseInt(c.value(key), 10, 32); err != nil && c.value(key) != "" {
			p.Add(Warning, "%s: %.50q is not a number, so the default is assumed", key, c.value(key))
		}
	}
	p.checkTimeouts()
	p.checkDigestAlgorithm()
	p.checkWords()
	found := make([][]string, len(equivalents))
	var unknown []string
	for _, key := range c.keys() {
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
